/**
 * Speeds up `test` of a regular expression on a long text. QuickJS tries a match at every position, for about 1,000 fuel
 * each. If the first characters of every match are evident, this file tries only the positions of these. Packages
 * such as `ai` check each JSON response with two such expressions.
 */
type Test = (this: RegExp, text: string) => boolean;

/** An expression whose matches all begin with one of `starts`, and a copy that matches only at its `lastIndex`. */
interface Search {
  readonly starts: readonly string[];
  readonly sticky: RegExp;
}

/** Shorter texts are left to QuickJS. */
const TEXT_LENGTH_MIN = 256;
/** Texts are searched in parts of this length. */
const PART_LENGTH = 8192;
/** QuickJS is faster if the candidates are closer to each other on average. */
const DISTANCE_MIN = 16;
const SEARCHES_MAX = 16;

const nativeTest: Test = Reflect.get(RegExp.prototype, "test");
/** Searches by the flags and source of their expressions. Preparing one costs as much as testing a thousand characters. */
const searches = new Map<string, Search | undefined>();

const methods = {
  test(this: RegExp, text: string): boolean {
    const isLong = typeof text === "string" && text.length >= TEXT_LENGTH_MIN;
    const search = isLong ? searchFor(this) : undefined;
    return search === undefined ? nativeTest.call(this, text) : testFrom(search, this, text);
  },
};

/** Returns undefined if the first character of the matches is not evident, or the expression has state. */
function searchFor(expression: RegExp): Search | undefined {
  const isPlain =
    Object.getPrototypeOf(expression) === RegExp.prototype && !Object.hasOwn(expression, "exec");
  // A search finds any match, not the first, and uses other expressions. Programs with `RegExp.$1` would notice (see regexp-statics.ts).
  if (!isPlain || Object.hasOwn(RegExp, "$1")) return undefined;
  const { source, flags } = expression;
  const key = `${flags}/${source}`;
  if (searches.has(key)) return searches.get(key);
  if (!/^[dmsu]*\/[\w !"#%&',:;<=>@`~-](?![*?{])/y.test(key)) return undefined;
  if (searches.size === SEARCHES_MAX) searches.clear();
  const search = hasAlternatives(source)
    ? undefined
    : { starts: startsOf(source), sticky: new RegExp(source, `${flags}y`) };
  searches.set(key, search);
  return search;
}

/** Adds the second character if a plain group follows the first one, as in /"(?:_|\\u005f)/. */
function startsOf(source: string): string[] {
  const first = source[0]!;
  const group = /^.\(\?:((?:[\w|]|\\\\|\[\w+\])+)\)(?![*?{])/y.exec(source)?.[1] ?? "";
  const seconds = new Set(group.split("|").map((choice) => choice.charAt(0)));
  // `split` would miss occurrences that overlap.
  if (["", "[", first].some((one) => seconds.has(one))) return [first];
  return Array.from(seconds, (second) => first + second);
}

function hasAlternatives(source: string): boolean {
  let depth = 0;
  for (const token of source.match(/\\.|\[(?:\\.|[^\\\]])*\]|[()|]/gs) ?? []) {
    if (token === "(") depth++;
    else if (token === ")") depth--;
    else if (token === "|" && depth === 0) return true;
  }
  return false;
}

function testFrom({ starts, sticky }: Search, expression: RegExp, text: string): boolean {
  for (let offset = 0; offset < text.length; offset += PART_LENGTH) {
    // The parts overlap, because a start may have two characters.
    const part = text.slice(offset, offset + PART_LENGTH + 1);
    const gapsMax = Math.ceil(Math.max(part.length, TEXT_LENGTH_MIN) / DISTANCE_MIN);
    for (const start of starts) {
      // `split` finds a text many times faster than `indexOf`.
      const gaps = part.split(start, gapsMax);
      if (gaps.length === gapsMax) {
        if (offset === 0) return nativeTest.call(expression, text);
        return testAt(new RegExp(expression.source, `${expression.flags}g`), text, offset);
      }
      for (let i = 0, at = offset; i < gaps.length - 1; i++, at += start.length) {
        at += gaps[i]!.length;
        if (testAt(sticky, text, at)) return true;
      }
    }
  }
  return false;
}

function testAt(copy: RegExp, text: string, at: number): boolean {
  copy.lastIndex = at;
  return nativeTest.call(copy, text);
}

const value: unknown = Reflect.get(methods, "test");
Object.defineProperty(RegExp.prototype, "test", { value, writable: true, configurable: true });
