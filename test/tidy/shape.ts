/**
 * Rules about the length of functions, the names of files, header comments and exports.
 */
import { functionsOf } from './functions.ts';
import { exportsOf, importsOf } from './module-syntax.ts';
import { baseNameOf, isSource, isTest, isTypeScript, perFile, type Rule, type SourceFile } from './source-file.ts';

export const functionLinesMax = 70;

/** Entry points of the package, and one file whose format a generator requires. */
const mayReexport = new Set([
  'src/index.ts',
  'src/testing/index.ts',
  'src/client/index.ts',
  'src/wire/protobuf-runtime.ts',
]);
const mayExportDefault = new Set(['src/wire/protobuf-runtime.ts']);

export const shapeRules: readonly Rule[] = [
  perFile('function-length', `has functions of at most ${functionLinesMax} lines`, (file) =>
    functionsOf(file)
      .filter(({ lineCount }) => lineCount > functionLinesMax)
      .map(({ name, line, lineCount }) => ({ line, what: `${name} has ${lineCount} lines` })),
  ),
  perFile('file-name', 'has a kebab-case name', (file) =>
    isTypeScript(file) && !/^[a-z0-9]+(?:-[a-z0-9]+)*(?:\.test)?$/.test(baseNameOf(file.path))
      ? [{ line: 0, what: 'not kebab-case' }]
      : [],
  ),
  perFile('default-export', 'exports by name', (file) =>
    mayExportDefault.has(file.path)
      ? []
      : exportsOf(file)
          .filter(({ name }) => name === 'default')
          .map(({ line }) => ({ line, what: 'a default export' })),
  ),
  perFile('barrel', 'in src exports only what it defines', (file) =>
    !isSource(file) || mayReexport.has(file.path)
      ? []
      : importsOf(file)
          .filter(({ exportedAgain }) => exportedAgain)
          .map(({ line, specifier }) => ({ line, what: `exports from ${specifier}` })),
  ),
  perFile('header', 'starts with a header comment', (file) => (needsHeader(file) ? findMissingHeader(file) : [])),
];

function needsHeader(file: SourceFile): boolean {
  return isSource(file) || (isTest(file) && !file.path.endsWith('.test.ts'));
}

function findMissingHeader({ tokens }: SourceFile): { line: number; what: string }[] {
  const [first] = tokens;
  const text = first?.kind === 'comment' && first.text.startsWith('/**') ? first.text : '';
  const words = text.split(/\s+/).filter((word) => /\w/.test(word));
  return words.length >= 5 ? [] : [{ line: 1, what: 'no header comment' }];
}
