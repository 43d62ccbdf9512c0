/**
 * Regular expressions for topic names, in the syntax of RE2, as in Kafka. JavaScript's regular expressions can need
 * exponential time, so one hostile expression could block the process. This file uses a finite automaton instead, which
 * reads each character only once.
 */
import { ok, refused, type Result } from '../base/result.ts';

type State =
  | { readonly type: 'read'; readonly id: number; readonly character: RegExp; readonly next: State }
  | { readonly type: 'branch'; readonly id: number; readonly targets: State[] }
  | { readonly type: 'position'; readonly id: number; readonly test: PositionTest; readonly next: State }
  | { readonly type: 'end'; readonly id: number };

/**
 * Tests a position in the name, for example for `^` or `\b`. `before` and `after` are the characters around the
 * position; an empty string stands for the start or the end of the name.
 */
type PositionTest = (before: string, after: string) => boolean;

/**
 * Creates the states for one part of the expression, and returns the first of these states. After this part, the
 * automaton continues with the state `next`.
 */
type Part = (next: State) => State;

interface Position {
  readonly states: readonly State[];
  readonly before: string;
  readonly next: Map<string, Position>;
  /** True if a name that ends at this position is a match. The value is computed when the first name ends here. */
  isMatch?: boolean;
}

/**
 * Maximum number of states, alternatives and empty parts in an automaton. A repetition such as `(a{99}){99}` needs many
 * states.
 */
const sizeMax = 10_000;
const nestingMax = 100;
/** Maximum number in a repetition such as `a{99}`. RE2 has the same limit. */
const repetitionsMax = 1_000;
const knownPositionsMax = 1_000;

/**
 * One `TopicRegex` may visit `atStart` states in total, plus `perCharacter` states for each character that it reads.
 */
interface WorkLimit {
  readonly atStart: number;
  readonly perCharacter: number;
}

/**
 * Even with 100 alternatives such as `.*orders.*`, an expression stays below this limit and misses no matching topic.
 */
const subscriptionLimit: WorkLimit = { atStart: 500_000, perCharacter: 1_000 };
/**
 * A stricter limit for requests such as ListTransactions, which can return an error. The limit does not grow with the
 * length of the names, because clients can create long names, such as transactional ids.
 */
export const requestLimit: WorkLimit = { atStart: 500_000, perCharacter: 0 };

const isWord = (character: string): boolean => /^\w$/.test(character);
const isWordBoundary: PositionTest = (before, after) => isWord(before) !== isWord(after);
const positionTests: ReadonlyMap<string, PositionTest> = new Map([
  ['^', (before) => before === ''],
  ['\\A', (before) => before === ''],
  ['$', (_before, after) => after === ''],
  ['\\z', (_before, after) => after === ''],
  ['\\b', isWordBoundary],
  ['\\B', (before, after) => !isWordBoundary(before, after)],
]);
const controlCharacters: ReadonlyMap<string, string> = new Map([
  ['\\a', '\u0007'],
  ['\\f', '\f'],
  ['\\n', '\n'],
  ['\\r', '\r'],
  ['\\t', '\t'],
  ['\\v', '\v'],
]);
/** Character classes such as `[:alpha:]`, written as elements of a character class in JavaScript. */
const namedClasses: ReadonlyMap<string, string> = new Map([
  ['alnum', '0-9A-Za-z'],
  ['alpha', 'A-Za-z'],
  ['digit', '0-9'],
  ['lower', 'a-z'],
  ['punct', '!-\\/:-@\\[-`\\{-~'],
  ['space', '\\s'],
  ['upper', 'A-Z'],
  ['word', '\\w'],
  ['xdigit', '0-9A-Fa-f'],
]);

class SyntaxProblem extends Error {}

class Parser {
  readonly #source: string;
  #at = 0;
  #nesting = 0;
  #ignoresCase = false;
  #size = 0;

  constructor(source: string) {
    this.#source = source;
  }

  parse(): State {
    if (this.#source.length > sizeMax) throw new SyntaxProblem('is too long');
    const whole = this.#choice();
    if (this.#at < this.#source.length) throw new SyntaxProblem('contains ) without (');
    return whole({ type: 'end', id: this.#nextId() });
  }

  #nextId(): number {
    this.#grow(1);
    return this.#size;
  }

  #grow(count: number): void {
    this.#size += count;
    if (this.#size > sizeMax) throw new SyntaxProblem('contains too many repetitions');
  }

  #take(sticky: RegExp): RegExpExecArray | undefined {
    sticky.lastIndex = this.#at;
    const found = sticky.exec(this.#source) ?? undefined;
    this.#at += found?.[0].length ?? 0;
    return found;
  }

  #choice(): Part {
    const options = [this.#sequence()];
    while (this.#take(/\|/y) !== undefined) options.push(this.#sequence());
    if (options.length === 1) return options[0] as Part;
    return (next) => {
      // Each alternative counts towards the limit `sizeMax`, because even an empty alternative adds a target to the
      // branch.
      this.#grow(options.length);
      return this.#branch(options.map((option) => option(next)));
    };
  }

  #sequence(): Part {
    const parts: Part[] = [];
    while (this.#at < this.#source.length && !'|)'.includes(this.#source.charAt(this.#at)))
      parts.push(this.#repeated(this.#element()));
    return (next) =>
      parts.reduceRight((following, part) => {
        const first = part(following);
        // An empty part such as `()` or `a{0}` creates no state, but each repetition of it still costs time, so the
        // part counts towards `sizeMax`.
        if (first === following) this.#nextId();
        return first;
      }, next);
  }

  #branch(targets: State[]): State & { readonly type: 'branch' } {
    return { type: 'branch', id: this.#nextId(), targets };
  }

  #repeated(part: Part): Part {
    const found = this.#take(/(?:([*+?])|\{(\d+)(?:(,)(\d*))?\})\??/y);
    if (found === undefined) return part;
    const [, sign, least = sign === '+' ? '1' : '0', comma, most = ''] = found;
    const min = Number(least);
    const isUnlimited = sign === '*' || sign === '+' || (comma !== undefined && most === '');
    const max = isUnlimited ? min : Number(sign === '?' ? 1 : comma === undefined ? least : most);
    if (max > repetitionsMax || max < min) throw new SyntaxProblem(`contains the invalid repetition ${found[0]}`);
    return (next) => {
      let first = next;
      if (isUnlimited) {
        const loop = this.#branch([next]);
        loop.targets.push(part(loop));
        first = loop;
      }
      for (let count = min; count < max; count += 1) first = this.#branch([part(first), next]);
      // Each repetition creates a state, even if the repeated part is empty. Otherwise, `sizeMax` would not limit the
      // repetitions of an empty part.
      for (let count = 0; count < min; count += 1) first = this.#branch([part(first)]);
      return first;
    };
  }

  #element(): Part {
    if (this.#take(/\(/y) !== undefined) return this.#group();
    const position = this.#take(/[\^$]|\\[AzbB]/y)?.[0];
    const test = position === undefined ? undefined : positionTests.get(position);
    if (test !== undefined) return (next) => ({ type: 'position', id: this.#nextId(), test, next });
    const quoted = this.#take(/\\Q(.*?)(?:\\E|$)/sy)?.[1];
    if (quoted !== undefined) {
      const parts = Array.from(quoted, (character) => this.#read(elementOf(codeOf(character))));
      return (next) => parts.reduceRight((following, part) => part(following), next);
    }
    if (this.#take(/\./y) !== undefined) return this.#read('^\\n');
    if (this.#take(/\[/y) !== undefined) return this.#read(this.#characterClass());
    if (this.#take(/[*+?]|\{\d+(?:,\d*)?\}/y) !== undefined)
      throw new SyntaxProblem('contains a repetition without an expression before it');
    return this.#read(this.#take(/\\[dDsSwW]/y)?.[0] ?? elementOf(this.#character()));
  }

  /** `elements` is the content of a character class in JavaScript. */
  #read(elements: string): Part {
    const character = new RegExp(`[${elements}]`, this.#ignoresCase ? 'iu' : 'u');
    return (next) => ({ type: 'read', id: this.#nextId(), character, next });
  }

  #group(): Part {
    const ignoredCase = this.#ignoresCase;
    const flags = this.#take(/\?([imsU]*)(?:-([imsU]+))?([:)])/y);
    if (flags?.[1]?.includes('i') === true) this.#ignoresCase = true;
    if (flags?.[2]?.includes('i') === true) this.#ignoresCase = false;
    // Flags that stand alone, such as (?i), apply until the end of the enclosing group.
    if (flags?.[3] === ')') return (next) => next;
    if (flags === undefined && this.#take(/\?P?<\w+>/y) === undefined && this.#take(/\?/y) !== undefined)
      throw new SyntaxProblem('contains an unknown type of group after "(?"');
    this.#nesting += 1;
    if (this.#nesting > nestingMax) throw new SyntaxProblem(`contains more than ${nestingMax} nested groups`);
    const part = this.#choice();
    if (this.#take(/\)/y) === undefined) throw new SyntaxProblem('contains ( without )');
    this.#nesting -= 1;
    this.#ignoresCase = ignoredCase;
    return part;
  }

  #characterClass(): string {
    const negation = this.#take(/\^/y)?.[0] ?? '';
    // The set removes duplicates. With the flag `i`, JavaScript needs quadratic time to compile a class like `[\W\W…]`.
    const elements = new Set<string>();
    let isFirst = true;
    while (isFirst || this.#take(/\]/y) === undefined) {
      isFirst = false;
      const named = this.#take(/\[:(\^?\w+):\]/y)?.[1];
      const known = named === undefined ? this.#take(/\\[dDsSwW]/y)?.[0] : namedClasses.get(named);
      if (named !== undefined && known === undefined) throw new SyntaxProblem(`contains the unknown class ${named}`);
      elements.add(known ?? this.#range());
    }
    return negation + [...elements].join('');
  }

  #range(): string {
    const first = this.#character();
    if (this.#take(/-(?!\])/y) === undefined) return elementOf(first);
    const last = this.#character();
    if (last < first) throw new SyntaxProblem('contains a range of characters in reverse order');
    return `${elementOf(first)}-${elementOf(last)}`;
  }

  /** Returns the code point of a character, which can be escaped. */
  #character(): number {
    const code = this.#take(/\\x(?:\{([0-9A-Fa-f]{1,5})\}|([0-9A-Fa-f]{2}))/y);
    if (code !== undefined) return Number.parseInt(code[1] ?? code[2] ?? '', 16);
    const text = this.#take(/\\?./suy)?.[0];
    if (text === undefined) throw new SyntaxProblem('contains [ without ]');
    if (!text.startsWith('\\')) return codeOf(text);
    const character = controlCharacters.get(text) ?? text.slice(1);
    if (/^[0-9A-Za-z]?$/.test(character)) throw new SyntaxProblem(`contains the unknown escape ${text}`);
    return codeOf(character);
  }
}

function codeOf(character: string): number {
  return character.codePointAt(0) ?? 0;
}

/** Returns the character as an element of a character class in JavaScript. */
function elementOf(code: number): string {
  return `\\u{${code.toString(16)}}`;
}

export class TopicRegex {
  readonly #start: Position;
  /**
   * Cache of the positions that the automaton has reached in any name so far. With many topics, most characters lead to
   * a cached position.
   */
  readonly #known = new Map<string, Position>();
  readonly #visitsPerCharacter: number;
  #visitsLeft: number;

  private constructor(start: State, { atStart, perCharacter }: WorkLimit) {
    this.#visitsLeft = atStart;
    this.#visitsPerCharacter = perCharacter;
    this.#start = { states: [start], before: '', next: new Map() };
  }

  /** If the expression is invalid, the returned text completes the sentence "The regular expression …". */
  static parse(source: string, limit = subscriptionLimit): Result<TopicRegex, string> {
    try {
      return ok(new TopicRegex(new Parser(source).parse(), limit));
    } catch (problem) {
      if (problem instanceof SyntaxProblem) return refused(problem.message);
      throw problem;
    }
  }

  /** True if the expression has used up its work limit. From then on, the expression matches no name. */
  get isExhausted(): boolean {
    return this.#visitsLeft < 0;
  }

  matches(name: string): boolean {
    let position = this.#start;
    for (const character of name) {
      if (this.isExhausted) return false;
      this.#visitsLeft += this.#visitsPerCharacter;
      position = position.next.get(character) ?? this.#read(position, character);
    }
    position.isMatch ??= this.#reachableStates(position, '').some(({ type }) => type === 'end');
    return position.isMatch;
  }

  #read(from: Position, character: string): Position {
    const states = new Set<State>();
    for (const state of this.#reachableStates(from, character))
      if (state.type === 'read' && state.character.test(character)) states.add(state.next);
    const ids = Array.from(states, ({ id }) => id).sort((one, other) => one - other);
    // The key does not need the character itself. A test such as `\b` only checks whether the previous character is a
    // word character.
    const key = `${isWord(character)} ${ids.join()}`;
    const position = this.#known.get(key) ?? { states: [...states], before: character, next: new Map() };
    if (this.#known.size >= knownPositionsMax) {
      this.#known.clear();
      this.#start.next.clear();
    }
    this.#known.set(key, position);
    from.next.set(character, position);
    return position;
  }

  #reachableStates({ states, before }: Position, after: string): readonly State[] {
    const found = new Set<State>();
    const left = [...states];
    for (let state = left.pop(); state !== undefined; state = left.pop()) {
      this.#visitsLeft -= 1;
      if (found.has(state)) continue;
      found.add(state);
      if (state.type === 'branch') left.push(...state.targets);
      if (state.type === 'position' && state.test(before, after)) left.push(state.next);
    }
    return [...found];
  }
}
