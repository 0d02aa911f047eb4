/**
 * Prepends the agent runtime to an agent's bundle. The result is one program for QuickJS. The runtime contains only the
 * web globals and locales that the agent uses.
 */
import { readFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { parse, type Program } from "acorn";
import type { Plugin } from "esbuild";
import { asset } from "../../base/assets.ts";
import { RUNTIME_VARIABLE, runBundler, VECTORS_MODULE } from "../../base/bundling/bundling.ts";
import { wrapAwaits, WRAPPERS } from "./awaits.ts";
import { cleanupsIn, needsShields, shieldCleanups } from "./cleanups.ts";
import { Insertions } from "./insertions.ts";
import { localeModule } from "./locale-data.ts";
import { timeZoneModule } from "./time-zones.ts";
import { declareVariables } from "./variables/declare.ts";
import type { MapOfBundle } from "./variables/original-names.ts";
import { upgradeCodeModule } from "./variables/upgrade-code.ts";
import { webGlobalsOf } from "./web-globals.ts";

export interface LinkedProgram {
  readonly program: Uint8Array;
  /** The author's bundle, without its source map. */
  readonly bundle: string;
  /** Source map of the program. It has positions only for the agent's own code. */
  readonly sourceMap: string;
}

const FOLDER = asset("sdk/agent/runtime");
const SOURCE_MAP = /\n\/\/# sourceMappingURL=data:application\/json;base64,([\w+/=]+)\s*$/;

/** Cache of bundled runtimes, by entry source and locales. Most agents use the same few web globals. */
const runtimes = new Map<string, Promise<string>>();
const RUNTIMES_MAX = 16;

export async function withRuntime(
  bundle: string,
  keepsBundlerNames = false,
): Promise<LinkedProgram> {
  const [comment = "", map = ""] = SOURCE_MAP.exec(bundle) ?? [];
  const code = bundle.slice(0, bundle.length - comment.length);
  const globals = webGlobalsOf(code);
  const program = parsed(code);
  const cleanups = cleanupsIn(program, code);
  const hasOwners =
    globals.some((file) => /\/(fetch|abort)\.ts$/.test(file)) || needsShields(code, cleanups);
  const runtime = (await runtimeFor(code, globals, hasOwners)) + (hasOwners ? WRAPPERS : "");
  const sourceMap = readSourceMap(map);
  const { sources, mappings } = sourceMap;
  const shift = ";".repeat(runtime.split("\n").length - 1);
  const insertions = new Insertions(code);
  if (program !== undefined) {
    if (hasOwners) {
      wrapAwaits(program, insertions);
      shieldCleanups(cleanups, insertions);
    }
    // An agent with `exportState` keeps the bundler's function names: its exported state may contain them, and the node can't check that.
    const restoresNames = !keepsBundlerNames && !/^ +exportState: \(\) => /m.test(code);
    declareVariables(program, insertions, sourceMap, restoresNames);
  }
  return {
    bundle: code,
    program: Buffer.from(`${runtime}${insertions.apply()}\n`),
    sourceMap: JSON.stringify({ version: 3, sources, names: [], mappings: shift + mappings }),
  };
}

function parsed(code: string): Program | undefined {
  try {
    return parse(code, { ecmaVersion: "latest" });
  } catch {
    // QuickJS reports the error when it compiles the program.
    return undefined;
  }
}

/** Decodes the bundle's inline source map. Returns an empty map if the bundle has none or an invalid one. */
function readSourceMap(base64: string): MapOfBundle {
  try {
    const {
      sources,
      names = [],
      mappings,
    } = JSON.parse(Buffer.from(base64, "base64").toString()) as {
      sources: readonly unknown[];
      names?: readonly unknown[];
      mappings: unknown;
    };
    return { sources: sources.map(String), names: names.map(String), mappings: String(mappings) };
  } catch {
    return { sources: [], names: [], mappings: "" };
  }
}

/** `hasOwners` is true if the program uses shields, or globals such as `fetch`, for which the runtime must track the handler that is running. */
function runtimeFor(code: string, files: readonly string[], hasOwners: boolean): Promise<string> {
  const globals = files.map((file) => `import "${file}";`);
  // Loads owners.ts first, because it replaces `Promise.prototype.then`. The streams would otherwise take that for a replacement by the program.
  if (hasOwners) globals.unshift('export * from "caxton:owners.ts";');
  if (/\bfromAsync\b/.test(code)) globals.push('import "caxton:from-async.ts";');
  if (code.includes(VECTORS_MODULE)) globals.push('export * as vectors from "caxton:vectors.ts";');
  const entry = `export * from "caxton:index.ts"; export { digest, hmac } from "caxton:digest.ts"; export { serve } from "caxton:serve.ts"; export { program } from "caxton:variables/program.ts"; ${globals.join(" ")}`;
  const locales = localeModule(code);
  const key = entry + locales;
  if (!runtimes.has(key) && runtimes.size >= RUNTIMES_MAX) runtimes.clear();
  return runtimes.getOrInsertComputed(key, () => bundleRuntime(entry, locales));
}

async function bundleRuntime(entry: string, locales: string): Promise<string> {
  const { text } = await runBundler({
    globalName: RUNTIME_VARIABLE,
    stdin: { contents: entry },
    plugins: [
      runtimeFiles({
        locales: () => locales,
        "time-zones": timeZoneModule,
        "upgrade-code": upgradeCodeModule,
      }),
    ],
  });
  return text;
}

/** Returns a bundler plugin that loads the runtime's files. `made` maps the name of each generated module to a function that returns its source. */
function runtimeFiles(made: Readonly<Record<string, () => string | Promise<string>>>): Plugin {
  return {
    name: "runtime-files",
    setup(build) {
      build.onResolve({ filter: /.*/ }, ({ path, importer }) => ({
        path: path.startsWith("caxton:")
          ? path.slice("caxton:".length)
          : posix.join(posix.dirname(importer), path),
        namespace: "caxton",
      }));
      build.onLoad({ filter: /.*/, namespace: "caxton" }, async ({ path }) => ({
        contents: await (made[path]?.() ?? readFile(join(FOLDER, path), "utf8")),
        loader: "ts",
      }));
    },
  };
}
