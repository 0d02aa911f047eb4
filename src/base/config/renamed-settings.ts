/** Accepts the names that settings had in earlier releases. */
import { isObject } from "../json-object.ts";
import type { ConfigSources } from "./config.ts";

export interface RenamedSetting {
  readonly deprecated: string;
  readonly current: string;
}

/** Both names of each setting are in the section `limits`. */
export const RENAMED_SETTINGS: readonly RenamedSetting[] = [
  { deprecated: "limits.residentActorsMax", current: "limits.liveActorsMax" },
  { deprecated: "limits.crashIntentsMax", current: "limits.crashesPerMessageMax" },
];

/**
 * Replaces deprecated names in all sources, also in `file`, the content of the configuration file. If the file or the
 * environment has both names of a setting, today's name counts. Returns the deprecated names that were used, too.
 */
export function withCurrentNames(
  file: Record<string, unknown>,
  sources: ConfigSources,
  variableName: (path: string) => string,
): { sources: ConfigSources; used: RenamedSetting[] } {
  const env = { ...sources.env };
  const used: RenamedSetting[] = [];
  const rename = (values: Record<string, unknown>, from: string, to: string): boolean => {
    const value = values[from];
    if (value === undefined) return false;
    Reflect.deleteProperty(values, from);
    if (values[to] === undefined || values[to] === "") values[to] = value;
    return true;
  };
  let sets = sources.sets ?? [];
  for (const renamed of RENAMED_SETTINGS) {
    const { deprecated, current } = renamed;
    const isOld = (pair: string): boolean => pair.startsWith(`${deprecated}=`);
    const [from, to] = [deprecated.split(".")[1]!, current.split(".")[1]!];
    const found = [
      isObject(file["limits"]) && rename(file["limits"], from, to),
      rename(env, variableName(deprecated), variableName(current)),
      sets.some(isOld),
    ];
    sets = sets.map((pair) => (isOld(pair) ? pair.replace(deprecated, current) : pair));
    if (found.includes(true)) used.push(renamed);
  }
  return { sources: { ...sources, env, sets }, used };
}
