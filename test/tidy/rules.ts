/**
 * The list of all rules, and the exceptions from them.
 *
 * An exception is a comment line, `// tidy: <rule>: <reason>`, above the affected line, or above the first line of code
 * for the whole file. The check also reports an exception without a reason, or without an effect.
 */
import { ambientRules } from './ambient.ts';
import { importCycleRules } from './import-cycles.ts';
import { layerRules } from './layers.ts';
import { testNameRules } from './test-names-and-invariants.ts';
import { referenceRules } from './references.ts';
import { shapeRules } from './shape.ts';
import type { Finding, Project, Rule } from './source-file.ts';
import { wordRules } from './words.ts';

export const rules: readonly Rule[] = [
  ...layerRules,
  ...importCycleRules,
  ...shapeRules,
  ...ambientRules,
  ...testNameRules,
  ...referenceRules,
  ...wordRules,
];

interface Waiver {
  readonly path: string;
  readonly line: number;
  readonly rule: string;
  readonly reason: string;
  readonly isAboveAllCode: boolean;
}

/** Returns the findings of all rules, except findings with an exception. */
export function findingsOf(project: Project): readonly Finding[] {
  const waivers = project.flatMap(waiversOf);
  const findings = rules.flatMap((rule) => rule.check(project));
  const excused = (finding: Finding): boolean => waivers.some((waiver) => excuses(waiver, finding));
  const idle = waivers.filter((waiver) => !findings.some((finding) => excuses(waiver, finding)));
  return [
    ...findings.filter((finding) => !excused(finding)),
    ...idle.map(({ path, line, rule }) => ({ rule: 'waiver', path, line, what: `excuses nothing from ${rule}` })),
  ];
}

export function describeFinding({ rule, path, line, what }: Finding): string {
  return `${path}${line === 0 ? '' : `:${line}`} ${rule}: ${what}`;
}

function waiversOf({ path, tokens, code }: Project[number]): Waiver[] {
  const firstLine = code[0]?.line ?? Infinity;
  return tokens.flatMap(({ kind, text, line }) => {
    const [, rule, reason = ''] = (kind === 'comment' && /^\/\/ tidy: ([a-z-]+): (.+)$/.exec(text)) || [];
    return rule === undefined ? [] : [{ path, line, rule, reason, isAboveAllCode: line < firstLine }];
  });
}

function excuses({ path, line, rule, reason, isAboveAllCode }: Waiver, finding: Finding): boolean {
  const isInScope = finding.path === path && (isAboveAllCode || finding.line === line + 1);
  return isInScope && finding.rule === rule && reason.split(/\s+/).length >= 3;
}
