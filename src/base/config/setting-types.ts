/** Kinds of values in the configuration and in manifests. */
import { homedir } from "node:os";
import * as z from "zod";

/** Returns the schema of a setting that is a whole number. */
export function count(
  min: number,
  max: number,
  byDefault: number,
  description: string,
  more: { readonly reloadable?: true } = {},
) {
  return z
    .int()
    .min(min)
    .max(max)
    .default(byDefault)
    .meta({ description, ...more });
}

/** Returns the schema of a name, such as the one of an agent. */
export function shortName(description: string) {
  return z
    .string()
    .regex(/^[a-z0-9-]{1,63}$/, "must be 1 to 63 of a-z, 0-9 and -")
    .meta({ description, valueText: "text, 1 to 63 of `a-z`, `0-9` and `-`" });
}

/** Returns the schema of a setting that is the path of a file or directory, or that is not set. */
export function filePath(description: string) {
  return z.string().min(1).transform(expandHome).optional().meta({ description });
}

/** Replaces a leading `~` by the home directory. Shells do this, but not in files or in `--set key=~/path`. */
export function expandHome(path: string): string {
  return path.replace(/^~(?=\/|$)/, () => homedir());
}

/** Splits a setting at its commas. Such a setting is one string, so that an environment variable can set it. */
export function itemsOf(text: string): string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

/**
 * Metadata of settings that a reload can change. Code that uses such a setting must read the current value each time.
 */
export const RELOADABLE = { reloadable: true } as const;
