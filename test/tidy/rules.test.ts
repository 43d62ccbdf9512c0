import { describe, expect, test } from 'vitest';
import { clean, planted, plantedViolations } from './planted-violations.ts';
import { describeFinding, findingsOf, rules } from './rules.ts';

describe('planted violations', () => {
  test.each(plantedViolations)('$what is found and no other violation is', ({ files, found }) => {
    expect(findingsOf(planted(files)).map(describeFinding)).toEqual(found);
  });

  test('every rule has a planted violation that it finds', () => {
    const triggeredRules = new Set(
      plantedViolations.flatMap(({ files }) => findingsOf(planted(files)).map(({ rule }) => rule)),
    );
    expect(rules.map(({ name }) => name).filter((name) => !triggeredRules.has(name))).toEqual([]);
  });
});

test('a project without violations has no finding', () => {
  expect(findingsOf(planted(clean)).map(describeFinding)).toEqual([]);
});

test('a waiver with a reason applies to the line below it', () => {
  const text = 'let a;\n// tidy: ambient: the one place that may wait\nsetTimeout(a);';
  expect(findingsOf(planted({ 'src/base/a.ts': text }))).toEqual([]);
});

test('a waiver above all code applies to the whole file', () => {
  const text = '// tidy: ambient: this file is about timers\nsetTimeout(a);\nsetTimeout(b);';
  expect(findingsOf(planted({ 'src/base/a.ts': text }))).toEqual([]);
});
