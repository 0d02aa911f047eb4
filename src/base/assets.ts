/**
 * Finds the files that Caxton reads and starts besides its own modules. No other file of src/ or cli/ may compute a path from
 * its own location, because the bundle moves it.
 *
 * A clone and a release have these files at the same paths below their root. scripts/release/folder.ts lists those of a release.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** True in the bundle of scripts/bundle.ts, which is the folder lib. */
export const IS_BUNDLED = import.meta.filename.endsWith(".js");

export const ROOT = join(import.meta.dirname, IS_BUNDLED ? ".." : "../..");

/** Files with which a process or a thread starts, by their names in the bundle. */
export const ENTRIES = {
  server: "src/main.ts",
  cli: "cli/main.ts",
  storage: "src/commands/storage-main.ts",
  restore: "src/commands/restore-main.ts",
  verify: "src/commands/verify-main.ts",
  recover: "src/commands/recover-main.ts",
  demo: "examples/wordcount/demo.ts",
  worker: "src/actors/worker/worker-main.ts",
  "long-turns": "src/actors/wasm/long-turns/long-turn-main.ts",
  inspector: "src/node/inspector-main.ts",
  build: "src/compile/pipeline/build-main.ts",
  egress: "src/actors/egress/sender/gateway-main.ts",
  archive: "src/backup/archive/upload/archive-main.ts",
  "archive-status": "src/commands/archive-status-main.ts",
  "test-register": "sdk/agent/testing/register.ts",
  "test-kit": "sdk/agent/testing/index.ts",
} as const;

/** scripts/suites.ts sets the variable to the clone that it has just bundled, because threads and builds start faster from a bundle. */
export const IS_BUNDLED_BY_SUITES = process.env["SUITES_BUNDLED_ROOT"] === ROOT;
const HAS_BUNDLE = IS_BUNDLED || IS_BUNDLED_BY_SUITES;

export function entryFile(name: keyof typeof ENTRIES): string {
  return join(ROOT, HAS_BUNDLE ? `lib/${name}.js` : ENTRIES[name]);
}

/** Returns the absolute path of a file or folder. `path` begins at the root of the repository. */
export function asset(path: string): string {
  return join(ROOT, path);
}

/** Returns the path of a file of an npm package, wherever the package manager has put it. */
export function packageFile(specifier: string): string {
  return fileURLToPath(import.meta.resolve(specifier));
}

/** Loads a CommonJS package at once. The bundle must leave such a package out. */
export const requirePackage: (name: string) => unknown = createRequire(import.meta.url);
