import { existsSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";

/** Returns the sorted relative paths of all files below a folder, in which a running server may remove folders. */
export function filesIn(folder: string): string[] {
  for (;;) {
    try {
      return readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map(({ parentPath, name }) => relative(folder, join(parentPath, name)))
        .toSorted();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT" || !existsSync(folder)) throw error;
    }
  }
}
