/**
 * Defines `Intl`, and finds the data of a locale. An agent has the data of en-US and of the locales that its program
 * contains as strings.
 */
import { LOCALES } from "caxton:locales";
import type { LocaleData } from "caxton:locales";
import { define } from "../define.ts";

export type Locales = string | Intl.Locale | readonly (string | Intl.Locale)[] | undefined;

export interface Locale {
  readonly name: string;
  readonly data: LocaleData;
}

const DEFAULT = "en-US";

/** Adds format classes to `Intl`. Programs can also call these classes without `new`. */
export function addToIntl(
  formats: Readonly<Record<string, new (...args: never[]) => object>>,
): void {
  for (const [name, Format] of Object.entries(formats)) {
    Object.defineProperty(Format, "name", { value: name });
    Object.assign(Format, { supportedLocalesOf });
    // oxlint-disable-next-line caxton/no-list-as-arguments -- the caller's own arguments
    const value = new Proxy(Format, { apply: (_, __, args) => new Format(...(args as never[])) });
    Object.defineProperty(Format.prototype, "constructor", { value, configurable: true });
    Object.defineProperty(Intl, name, { value, writable: true, configurable: true });
  }
}

/**
 * Returns the first requested locale that the agent has. Throws if there is none, because a text in another locale
 * would be wrong and nobody would notice.
 */
export function localeOf(locales: Locales): Locale {
  const wanted = namesOf(locales);
  if (wanted.length === 0) return { name: DEFAULT, data: LOCALES[DEFAULT]! };
  for (const name of wanted) {
    const found = find(name);
    if (found !== undefined) return { name: found, data: LOCALES[found]! };
  }
  throw new RangeError(
    `The locale ${wanted[0]!} is not in this agent: it has those that stand in its program as a text, such as "de-DE"`,
  );
}

const FORMATS_MAX = 32;

/**
 * Returns a function that caches formats, because creating a format costs more than using it. Used by toLocaleString
 * and similar methods.
 */
export function cached<F>(make: (locales?: Locales, options?: object) => F) {
  const formats = new Map<string, F>();
  return (locales?: Locales, options?: object): F => {
    const key = `${String(locales)} ${options === undefined ? "" : JSON.stringify(options)}`;
    let format = formats.get(key);
    if (format === undefined) {
      format = make(locales, options);
      if (formats.size >= FORMATS_MAX) formats.clear();
      formats.set(key, format);
    }
    return format;
  };
}

/** Returns the language of the first requested locale, for formats that need no data of the locale. */
export function languageOf(locales: Locales): string {
  return namesOf(locales)[0]?.split("-")[0] ?? "en";
}

/** Throws for another language than English, for formats that have no data of locales. */
export function requireEnglish(what: string, locales: Locales): void {
  const language = languageOf(locales);
  if (language !== "en") refuse(`${what} for`, language);
}

/** Throws for an option that a format does not support, instead of ignoring the option. */
export function refuse(option: string, value: unknown): never {
  throw new RangeError(`Intl in agents has no ${option} "${String(value)}"`);
}

function namesOf(locales: Locales): string[] {
  const list = locales === undefined ? [] : Array.isArray(locales) ? locales : [locales];
  return [...new Set(list.map((locale) => canonical(String(locale))))];
}

function canonical(name: string): string {
  if (!/^[a-z]{2,8}(-[a-z\d]{1,8})*$/i.test(name)) {
    throw new RangeError(`Incorrect locale information provided: ${name}`);
  }
  const [language, ...others] = name.split("-");
  const rest = others.map((part) => {
    if (part.length === 4) return part[0]!.toUpperCase() + part.slice(1).toLowerCase();
    return part.length === 2 ? part.toUpperCase() : part.toLowerCase();
  });
  return [language!.toLowerCase(), ...rest].join("-");
}

function find(name: string): string | undefined {
  const plain = name.replace(/-u-.*/, "");
  if (plain in LOCALES) return plain;
  const language = plain.split("-")[0]!;
  // If no region is given, uses the first built-in locale of that language.
  if (plain === language)
    return Object.keys(LOCALES).find((known) => known.startsWith(`${language}-`));
  return undefined;
}

function supportedLocalesOf(locales: Locales): string[] {
  return namesOf(locales).filter((name) => find(name) !== undefined);
}

const Intl = { getCanonicalLocales: namesOf };
Object.defineProperty(Intl, Symbol.toStringTag, { value: "Intl", configurable: true });
define({ Intl });
