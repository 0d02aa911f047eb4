/** Bundles a TypeScript agent on the author's machine, where linked packages and workspaces are found. */
import { existsSync, realpathSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { BuildFailure, Plugin } from "esbuild";
import { bundleAgent, bundleFinding } from "../src/base/bundling/bundling.ts";
import { CaxtonError, ensureError } from "../src/base/errors.ts";
import { readText } from "../src/base/read-text.ts";
import { UsageError } from "./usage-error.ts";
import { isWatching, watchAlso } from "./watch.ts";

/** The bundler puts this character in place of bytes that are not UTF-8. */
const REPLACEMENT = "\uFFFD";
const ENTRIES = ["index.ts", "index.js", "src/index.ts"];

/** Watches each file before the bundler reads it, also in a build that fails. */
const WATCH_INPUTS: Plugin = {
  name: "watch",
  setup(build) {
    build.onLoad({ filter: /./, namespace: "file" }, ({ path }): undefined => {
      watchAlso(".", [path]);
    });
    // Watches an import's path and folder too, because its file, or the index file of an imported folder, may be created later.
    build.onResolve({ filter: /^\./ }, ({ resolveDir, path }): undefined => {
      watchAlso(resolveDir, [path, dirname(path)]);
    });
  },
};

/** Returns the name of the file that exports onMessage. Returns undefined if the folder has no TypeScript agent. */
export function typeScriptEntry(folder: string): string | undefined {
  return ENTRIES.find((entry) => existsSync(join(folder, entry)));
}

/** Returns the text of the bundle. Throws COMPILE_FAILED with all findings if the sources have errors. */
export async function bundleFolder(folder: string, entry: string): Promise<string> {
  try {
    const plugins = isWatching() ? [WATCH_INPUTS] : [];
    const { text, files } = await bundleAgent(resolve(folder), entry, { plugins });
    if (text.includes(REPLACEMENT)) refuseOtherEncodings(realpathSync(folder), files);
    return text;
  } catch (error) {
    const { errors } = error as Partial<BuildFailure>;
    if (errors === undefined) throw error;
    throw new CaxtonError("COMPILE_FAILED", undefined, { findings: errors.map(bundleFinding) });
  }
}

/** Throws UsageError for a file of the agent's author that is not UTF-8. Ignores packages, which the author can't change. */
function refuseOtherEncodings(folder: string, files: readonly string[]): void {
  for (const file of files) {
    const path = join(folder, file);
    if (file.includes("node_modules/") || !existsSync(path)) continue;
    try {
      readText(path);
    } catch (error) {
      throw new UsageError(ensureError(error).message);
    }
  }
}
