import { readFileSync } from "node:fs";
import { ensureError } from "../src/base/errors.ts";
import { UsageError } from "./usage-error.ts";

/** Reads a file that an option names. */
export function textOf(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    throw new UsageError(`Can't read ${file}: ${ensureError(error).message}`);
  }
}
