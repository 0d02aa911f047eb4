/**
 * Compares texts for `localeCompare` and `Intl.Collator`. Latin letters, digits and punctuation have the order of the
 * Unicode root collation, except for letters that some languages sort separately. Other scripts come last, by code
 * point.
 *
 * The comparison runs in the host because sorting calls it often. The collation of Node.js is not used, because it
 * changes with the version of Node.js, and a replay must see the same order as the first run. For the same reason the
 * order that is defined here must never change.
 */
import { pushAll } from "../../../base/collections/long-lists.ts";

const BEFORE_LETTERS =
  "\t\n\v\f\r  _-–—,;:!?.…'‘’\"“”()[]{}§¶@*/\\&#%`´^¨°©®+±÷×<=>|¬~¤¢$£¥€0123456789";
const FOLDED: Readonly<Record<string, string>> = {
  ß: "ss",
  æ: "ae",
  œ: "oe",
  ø: "o",
  ł: "l",
  đ: "d",
  ı: "i",
};
/**
 * Letters that a language sorts separately, keyed by language. In each group, the first letter is an ordinary letter,
 * and the other letters come directly after it in the order of the language.
 */
const OWN_LETTERS: Readonly<Record<string, string>> = {
  sv: "zåäö",
  fi: "zåäö",
  da: "zæøå",
  nb: "zæøå",
  nn: "zæøå",
  no: "zæøå",
  es: "nñ",
  pl: "aą cć eę lł nń oó sś zźż",
};

interface Collation {
  readonly language: string;
  /**
   * The differences between texts that matter: only letters (`base`), letters and accents (`accent`), letters and upper
   * or lower case (`case`), or all of these (`variant`).
   */
  readonly sensitivity: string;
  /** True if sequences of digits are compared as numbers. */
  readonly isNumeric: boolean;
  readonly ignoresPunctuation: boolean;
}

interface Key {
  readonly base: readonly number[];
  readonly accents: string;
  readonly cases: string;
}

const USUAL = collationOf("en variant ");

/**
 * Parses the rules that a program's Collator sends: language, sensitivity, and the flags n (numeric) and p (ignore
 * punctuation).
 */
export function collationOf(rules: string): Collation {
  const [language = "", sensitivity = "", flags = ""] = rules.split(" ");
  const [isNumeric, ignoresPunctuation] = [flags.includes("n"), flags.includes("p")];
  return { language, sensitivity, isNumeric, ignoresPunctuation };
}

/**
 * Compares two texts. Returns a negative number if `a` comes first, 0 if the texts are equal, or a positive number if
 * `b` comes first.
 */
export function compareTexts(a: string, b: string, collation = USUAL): number {
  if (a === b) return 0;
  const same = samePrefix(a, b);
  const left = keyOf(a.slice(same), collation);
  const right = keyOf(b.slice(same), collation);
  const byBase = compareLists(left.base, right.base);
  if (byBase !== 0 || collation.sensitivity === "base") return byBase;
  const byAccent = collation.sensitivity === "case" ? 0 : compare(left.accents, right.accents);
  if (byAccent !== 0 || collation.sensitivity === "accent") return byAccent;
  return compare(left.cases, right.cases);
}

/**
 * Returns the number of leading characters that are equal and can be skipped. Stops earlier if the last equal character
 * may combine with the next one, such as a letter before a combining accent.
 */
function samePrefix(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  while (at > 0 && !/[a-z ]/i.test(a[at - 1]!)) at--;
  return Math.max(at - 1, 0);
}

function keyOf(text: string, { language, isNumeric, ignoresPunctuation }: Collation): Key {
  const base: number[] = [];
  let accents = "";
  let cases = "";
  for (const piece of text.normalize("NFC").match(isNumeric ? /\d+|\D/gu : /./gsu) ?? []) {
    if (isNumeric && /^\d/.test(piece)) {
      base.push(weightOf("0"), Number(piece));
      continue;
    }
    const lower = piece.toLowerCase();
    const own = ownWeight(lower, language);
    const apart = lower.normalize("NFD");
    const plain = apart.replace(/(?<=.)\p{M}+/gu, "");
    const folded = FOLDED[plain] ?? plain;
    if (ignoresPunctuation && /^[\p{P}\s]$/u.test(folded)) continue;
    pushAll(base, own === undefined ? Array.from(folded, weightOf) : [own]);
    accents += own !== undefined || lower === folded ? " " : apart.slice(1) || lower;
    cases += lower === piece ? "0" : "1";
  }
  return { base, accents, cases };
}

function ownWeight(letter: string, language: string): number | undefined {
  if (!Object.hasOwn(OWN_LETTERS, language)) return undefined;
  const group = OWN_LETTERS[language]!.split(" ").find((one) => one.indexOf(letter) > 0);
  return group === undefined
    ? undefined
    : weightOf(group[0]!) + group.indexOf(letter) / group.length;
}

function weightOf(char: string): number {
  const at = BEFORE_LETTERS.indexOf(char);
  return at < 0 ? BEFORE_LETTERS.length + char.codePointAt(0)! : at;
}

function compareLists(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((weight, i) => weight !== b[i]);
  if (at < 0) return a.length - b.length;
  return b[at] === undefined ? 1 : a[at]! - b[at];
}

function compare(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}
