import { expect, test, vi } from 'vitest';
import { requestLimit, TopicRegex } from '../../src/group/topic-regex.ts';
import * as fc from '../properties.ts';

function matches(source: string, name: string): boolean {
  const parsed = TopicRegex.parse(source);
  if (!parsed.ok) throw new Error(`${source} ${parsed.problem}`);
  return parsed.value.matches(name);
}

test('a regular expression matches the same names as in JavaScript', () => {
  const part = fc.constantFrom('a', 'b', '-', '.', '[ab]', '[^a]', '\\w', '\\W', '(', '(?:', ')', '|', '*', '+', '?');
  const other = fc.constantFrom('{2}', '{1,2}', '{0,}', '^', '$', '\\b', '\\B');
  const source = fc.array(fc.oneof(part, other), { maxLength: 10 }).map((parts) => parts.join(''));
  const name = fc.array(fc.constantFrom('a', 'b', '-'), { maxLength: 8 }).map((letters) => letters.join(''));
  fc.assert(
    fc.property(source, fc.array(name, { minLength: 5, maxLength: 5 }), (text, names) => {
      const parsed = TopicRegex.parse(text);
      // JavaScript repeats neither a position nor a lazy repetition, and it rejects the empty list of flags in `(?)`.
      fc.pre(parsed.ok && !/(\^|\$|\\[bB])[*+?{]|\(\?\)/.test(text));
      const expected = new RegExp(`^(?:${text})$`);
      for (const one of names) expect([one, matches(text, one)]).toEqual([one, expected.test(one)]);
    }),
    { numRuns: 2_000 },
  );
});

test.each([
  ['orders\\.v[0-9]+', 'orders.v12', true],
  ['orders\\.v[0-9]+', 'orders-v12', false],
  ['\\Qorders.v1\\E.*', 'orders.v1-copy', true],
  ['\\Qorders.v1\\E', 'orders-v1', false],
  ['(?i)ORDERS', 'orders', true],
  ['(?i:OR)DERS', 'orders', false],
  ['(?)orders', 'orders', true],
  ['(?P<kind>orders|payments)\\x2dv1', 'payments-v1', true],
  ['[[:alpha:]]+[\\d_-]', 'orders_', true],
  ['[]a]', 'a', true],
  ['.*', '', true],
] as const)('%s matches %s: %s', (source, name, isMatch) => {
  expect(matches(source, name)).toBe(isMatch);
});

test.each([
  ['(a', 'contains ( without )'],
  ['a)', 'contains ) without ('],
  ['[a', 'contains [ without ]'],
  ['*a', 'contains a repetition without an expression before it'],
  ['a{2,1}', 'contains the invalid repetition {2,1}'],
  ['[b-a]', 'contains a range of characters in reverse order'],
  ['(?=a)', 'contains an unknown type of group after "(?"'],
  ['(a)\\1', 'contains the unknown escape \\1'],
  ['a\\', 'contains the unknown escape \\'],
  ['((a{100}){100}){100}', 'contains too many repetitions'],
  ['(((){1000}){1000}){1000}', 'contains too many repetitions'],
  ['('.repeat(5_000), 'contains more than 100 nested groups'],
] as const)('%s %s', (source, problem) => {
  expect(TopicRegex.parse(source)).toEqual({ ok: false, problem });
});

test.each(['()', '(?i)', 'a{0}', '\\Q\\E'])(
  'the empty part %s counts for the size limit in each repetition',
  (part) => {
    expect(matches(`(a${part}){100}`, 'a'.repeat(100))).toBe(true);
    const problem = 'contains too many repetitions';
    expect(TopicRegex.parse(`(${part.repeat(1_000)}){1000}`)).toEqual({ ok: false, problem });
  },
);

test('an empty alternative counts for the size limit in each repetition', () => {
  expect(matches('(a||){100}', 'a'.repeat(50))).toBe(true);
  expect(TopicRegex.parse(`(${'|'.repeat(100)}){1000}`)).toEqual({
    ok: false,
    problem: 'contains too many repetitions',
  });
});

test('a character class is compiled without duplicate elements', () => {
  const parsed = TopicRegex.parse(`(?i)[${'\\W'.repeat(100)}]`);
  const tested = vi.spyOn(RegExp.prototype, 'test');
  const isMatch = parsed.ok && parsed.value.matches('-');
  const compiled = [...tested.mock.contexts];
  tested.mockRestore();
  expect(isMatch).toBe(true);
  expect(compiled).toContainEqual(/[\W]/iu);
});

test('a hostile regular expression ends quickly', () => {
  const names = Array.from({ length: 200 }, (_, at) => at.toString(2).padStart(20, '0').repeat(12));
  const parsed = TopicRegex.parse('(0|1)*1(0|1){80}((0*)*)*x');
  expect(names.filter((name) => parsed.ok && parsed.value.matches(name))).toEqual([]);
});

test('an expression that has used up its work limit matches no name', () => {
  const parsed = TopicRegex.parse('((.?){1000}){3}');
  const results = ['a', 'a'.repeat(249), 'a'].map((name) => parsed.ok && parsed.value.matches(name));
  expect(results).toEqual([true, false, false]);
});

test('ordinary expressions stay below the work limit with 100,000 topics', () => {
  const names = Array.from({ length: 100_000 }, (_, at) => `team-${at % 97}.orders-${at.toString(36)}.v${at % 3}`);
  const listed = names.slice(0, 150).join('|').replaceAll('.', '\\.');
  for (const source of ['.*', '.*orders.*\\.v[12]', '.*(orders|payments|audit|users)-[a-z0-9]{1,8}.*', listed]) {
    const parsed = TopicRegex.parse(source);
    const count = names.filter((name) => parsed.ok && parsed.value.matches(name)).length;
    const reference = new RegExp(`^(?:${source})$`);
    expect(count).toBe(names.filter((name) => reference.test(name)).length);
  }
});

test('a list of a hundred words with wildcards stays below the work limit', () => {
  const words = Array.from({ length: 100 }, (_, at) => `w${(at * 7_919).toString(36)}`);
  const names = Array.from({ length: 500 }, (_, at) =>
    [1, 3, 7].map((step) => words[(at * step + (at >> 4)) % 100]).join('.'),
  );
  const parsed = TopicRegex.parse(words.map((word) => `.*${word}.*`).join('|'));
  expect(names.filter((name) => parsed.ok && parsed.value.matches(name))).toEqual(names);
});

test('long names do not raise the work limit of a request', () => {
  const parsed = TopicRegex.parse('.*a.{900}c', requestLimit);
  const name = Array.from({ length: 1_000 }, (_, at) => 'ab'[((at * at) % 1_009) % 2]).join('');
  for (let at = 0; at < 5 && parsed.ok; at += 1) parsed.value.matches(name.slice(at));
  expect(parsed).toMatchObject({ value: { isExhausted: true } });
});
