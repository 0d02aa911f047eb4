/** Accepts the names that settings had in earlier releases. */
import { type Deprecation, DEPRECATIONS } from "../deprecations.ts";
import { isObject } from "../json-object.ts";
import type { ConfigSources } from "./config.ts";

/**
 * Replaces deprecated names in all sources, also in `file`, the content of the configuration file. If the file or the
 * environment has both names of a setting, today's name counts. Returns the deprecated names that were used, too.
 * Both names of a setting must be in the same section.
 */
export function withCurrentNames(
  file: Record<string, unknown>,
  sources: ConfigSources,
  variableName: (path: string) => string,
): { sources: ConfigSources; used: Deprecation[] } {
  const env = { ...sources.env };
  const used: Deprecation[] = [];
  let sets = sources.sets ?? [];
  for (const renamed of DEPRECATIONS.filter(({ kind }) => kind === "setting")) {
    const { name, replacement } = renamed;
    const isOld = (pair: string): boolean => pair.startsWith(`${name}=`);
    const path = name.split(".");
    const key = path.pop()!;
    const section = path.reduce<unknown>((here, part) => isObject(here) && here[part], file);
    const found = [
      isObject(section) && rename(section, key, replacement.split(".").at(-1)!),
      rename(env, variableName(name), variableName(replacement)),
      sets.some(isOld),
    ];
    sets = sets.map((pair) => (isOld(pair) ? pair.replace(name, replacement) : pair));
    if (found.includes(true)) used.push(renamed);
  }
  return { sources: { ...sources, env, sets }, used };
}

function rename(values: Record<string, unknown>, from: string, to: string): boolean {
  const value = values[from];
  if (value === undefined) return false;
  Reflect.deleteProperty(values, from);
  if (values[to] === undefined || values[to] === "") values[to] = value;
  return true;
}
