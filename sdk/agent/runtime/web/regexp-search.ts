/**
 * Speeds up `test` of a regular expression on a long text. QuickJS tries a match at every position, for about 1,000 fuel
 * each. If every match begins with the same character, this file tries only the positions of that character. Packages
 * such as `ai` check each JSON response with two such expressions.
 */
type Test = (this: RegExp, text: string) => boolean;

/** Shorter texts are left to QuickJS. Longer ones are searched in parts of this length. */
const PART_LENGTH = 8192;
/** With more candidates in a part, QuickJS is faster. */
const CANDIDATES_MAX = PART_LENGTH / 16;

const nativeTest: Test = Reflect.get(RegExp.prototype, "test");

const methods = {
  test(this: RegExp, text: string): boolean {
    if (typeof text !== "string" || text.length < PART_LENGTH) return nativeTest.call(this, text);
    const first = firstCharacter(this);
    return first === undefined ? nativeTest.call(this, text) : testFrom(first, this, text);
  },
};

/** Returns the character with which each match begins; undefined if that is not evident, or the expression has state. */
function firstCharacter(expression: RegExp): string | undefined {
  const isPlain =
    Object.getPrototypeOf(expression) === RegExp.prototype &&
    !Object.hasOwn(expression, "exec") &&
    /^[dmsu]*$/.test(expression.flags);
  if (!isPlain || !/^[\w !"#%&',:;<=>@`~-](?![*?{])/.test(expression.source)) return undefined;
  let depth = 0;
  for (const token of expression.source.match(/\\.|\[(?:\\.|[^\\\]])*\]|[()|]/gs) ?? []) {
    if (token === "(") depth++;
    else if (token === ")") depth--;
    else if (token === "|" && depth === 0) return undefined;
  }
  return expression.source[0];
}

function testFrom(first: string, { source, flags }: RegExp, text: string): boolean {
  const testAt = (expression: RegExp, at: number): boolean => {
    expression.lastIndex = at;
    return nativeTest.call(expression, text);
  };
  const sticky = new RegExp(source, `${flags}y`);
  for (let start = 0; start < text.length; start += PART_LENGTH) {
    // `split` finds a character many times faster than `indexOf`.
    const gaps = text.slice(start, start + PART_LENGTH).split(first, CANDIDATES_MAX);
    if (gaps.length === CANDIDATES_MAX) return testAt(new RegExp(source, `${flags}g`), start);
    for (let i = 0, at = start; i < gaps.length - 1; i++, at++) {
      at += gaps[i]!.length;
      if (testAt(sticky, at)) return true;
    }
  }
  return false;
}

const value: unknown = Reflect.get(methods, "test");
Object.defineProperty(RegExp.prototype, "test", { value, writable: true, configurable: true });
