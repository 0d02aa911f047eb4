/**
 * Declares the modules that the server generates when it bundles a program. The generators are in
 * src/compile/languages.
 */
declare module "caxton:locales" {
  // Imports the type inline, because a module declaration can't contain a relative import statement.
  export type LocaleData =
    // eslint-disable-next-line @typescript-eslint/consistent-type-imports
    import("../../../../../src/compile/languages/locale-data.ts").LocaleData;
  export const LOCALES: Readonly<Record<string, LocaleData>>;
}

declare module "caxton:time-zones" {
  /** The rules of all zones, separated by `;`. Each rule contains the clock changes of one year. */
  export const RULES: string;
  /**
   * One line for all zones with the same history: their names, the offset at the start of 1970, and `year:rule` for
   * each change of the rule. `year` counts from 1970, and `rule` is an index in RULES.
   */
  export const ZONES: string;
  /** One line for each pair of abbreviations in en-US, such as `EST/EDT`, followed by the zones that use the pair. */
  export const ABBREVIATIONS: string;
}
