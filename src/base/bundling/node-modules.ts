/** Gives agents modules of Node.js whose code needs only JavaScript, not the functions of an operating system. */
import { readFile } from "node:fs/promises";
import { builtinModules } from "node:module";
import { join, relative } from "node:path";
import type { Message, OnLoadResult, OnResolveResult, Plugin } from "esbuild";
import { asset, packageFile } from "../assets.ts";
import { otherWay } from "./other-ways.ts";

/** Modules from a library that replaces them in browsers. */
const LIBRARY_MODULES = [
  ...["assert", "assert/strict", "constants", "diagnostics_channel", "os", "path"],
  ...["path/posix", "process", "punycode", "querystring", "stream", "stream/promises"],
  ...["stream/web", "string_decoder", "util/types"],
];
/**
 * The bundler writes the addresses of files into the bundle, whose hash is part of the agent's version. So this address and
 * OWN are the same wherever Caxton is installed, and `load` finds the real files.
 */
const LIBRARY = "file:///caxton/node_modules/@jspm/core/nodelibs/browser/";

/** Modules that the library lacks, or that do less there. */
const OWN_MODULES = [
  ...["async_hooks", "buffer", "crypto", "events", "perf_hooks", "timers", "timers/promises"],
  ...["url", "util"],
];
const OWN_ROOT = "file:///caxton/";
const OWN = `${OWN_ROOT}sdk/agent/node/`;

const PROVIDED = new Set([...LIBRARY_MODULES, ...OWN_MODULES]);

/** The import that defines the globals of Node.js. The bundler adds it where a program uses one of them. */
export const NODE_GLOBALS = "caxton:node-globals";

/** Matches the files of packages that need `process` as a global. Other packages would take it as a sign of Node.js. */
const NEEDS_PROCESS = /[\\/]node_modules[\\/]@mastra[\\/].*\.m?js$/;
const PROCESS_GLOBAL = "caxton:process-global";

/** Declares a browser global. The library needs it. */
const BROWSER = 'const navigator = { language: "en" };';

/**
 * Names that the bundler uses for three kinds of modules: those that agents have, wrappers of these for calls of
 * `require`, and those that agents don't have, or not completely.
 */
const NODE = "node";
const REQUIRED = "required";
const ABSENT = "absent";

/** Marks calls of `build.resolve` by a plugin, so that no plugin handles them again. */
export const ASKED = "asked";

/**
 * Provides the modules of Node.js. A package that has the same name comes first. `absent` has the imports that
 * `absentImports` returned for an earlier build.
 */
export function nodeModules(folder: string, absent: ReadonlySet<string>): Plugin {
  return {
    name: "node-modules",
    setup(build) {
      build.onResolve({ filter: new RegExp(`^${NODE_GLOBALS}$`) }, () => ownFile("globals.ts"));
      build.onResolve({ filter: new RegExp(`^${PROCESS_GLOBAL}$`) }, () => ({
        ...ownFile("process-global.ts"),
        sideEffects: true,
      }));
      build.onLoad({ filter: NEEDS_PROCESS, namespace: "file" }, async ({ path }) => {
        const text = await readFile(path, "utf8");
        // The import adds no line, so that stack traces stay right.
        const usesProcess = /\bprocess\./.test(text) && !text.startsWith("#!");
        return usesProcess ? { contents: `import "${PROCESS_GLOBAL}";${text}` } : undefined;
      });
      build.onResolve({ filter: /.*/, namespace: NODE }, ({ path, importer }) => {
        if (path.startsWith(".")) return fileAt(new URL(path, importer).href);
        const name = nameOf(path);
        // A module of ours extends the one of the library with the same name.
        return importer.endsWith(`/node/${name}.ts`) ? libraryFile(name) : nodeModule(name);
      });
      build.onLoad({ filter: /.*/, namespace: NODE }, ({ path }) => load(path));
      build.onResolve({ filter: /.*/, namespace: REQUIRED }, ({ path }) => nodeModule(path));
      build.onLoad({ filter: /.*/, namespace: REQUIRED }, ({ path }) => ({
        contents: `module.exports = require(${JSON.stringify(path)}).default;`,
      }));
      build.onResolve({ filter: /.*/, namespace: ABSENT }, ({ path }) =>
        path === ABSENT ? ownFile("absent.ts") : nodeModule(path),
      );
      build.onLoad({ filter: /.*/, namespace: ABSENT }, ({ path }) => {
        const name = JSON.stringify(path);
        const present = PROVIDED.has(path) ? `require(${name}).default` : "{}";
        const rest = `Object.create(require("${ABSENT}").absent(${name}))`;
        return { contents: `module.exports = Object.assign(${rest}, ${present});` };
      });
      build.onResolve({ filter: /^[a-z]/ }, async ({ path, pluginData, ...from }) => {
        const name = nameOf(path);
        const { importer, resolveDir, kind } = from;
        const isAbsent = absent.has(importKey(relative(folder, importer), name));
        if (pluginData === ASKED || (!isAbsent && !PROVIDED.has(name))) return undefined;
        const options = { importer, resolveDir, kind, pluginData: ASKED };
        const found = await build.resolve(path, options);
        if (found.errors.length === 0) return undefined;
        if (isAbsent) return { path: name, namespace: ABSENT };
        return kind === "require-call" ? { path: name, namespace: REQUIRED } : nodeModule(name);
      });
    },
  };
}

/**
 * Returns the imports by which packages failed to get something of Node.js. Another build with them succeeds, and what
 * they import throws when it is called. A failed import in the agent's own code stays an error, which its author can
 * correct. So does one that a package catches: it has a replacement.
 */
export function absentImports(errors: readonly Message[]): Set<string> {
  const found = errors.flatMap(({ text, location }) => {
    const name = missingModule(text);
    return name !== undefined && location !== null && isOfPackage(location.file)
      ? [importKey(location.file, name)]
      : [];
  });
  return new Set(found);
}

/** Returns the name of the module of Node.js that an error of the bundler is about. */
function missingModule(text: string): string | undefined {
  const [, path] = /^Could not resolve "(.*)"$/.exec(text) ?? [];
  if (path !== undefined && isNodeModule(path)) return nameOf(path);
  const file = /^No matching export in "node:.*\/(?:node|browser)\/(.*)\.[jt]s" for/.exec(text);
  return file?.[1]!.replace("-", "_");
}

/** Explains an import of something of Node.js that agents don't have. */
export function explainNodeModule(text: string): { message: string; hint: string } | undefined {
  const name = missingModule(text);
  if (name === undefined) return undefined;
  const [, part] = /for import "(.*)"$/.exec(text) ?? [];
  const what = part === undefined ? `"${name}"` : `"${part}" of "${name}"`;
  const way = otherWay(name);
  return {
    message: `${what} is part of Node.js, which agents don't run on.`,
    hint: `${way[0]!.toUpperCase()}${way.slice(1)}.`,
  };
}

function isNodeModule(path: string): boolean {
  return path.startsWith("node:") || builtinModules.includes(path);
}

function isOfPackage(file: string): boolean {
  return file.split("/").includes("node_modules");
}

function importKey(file: string, name: string): string {
  return `${name} in ${file}`;
}

function nameOf(path: string): string {
  return path.replace(/^node:/, "").replace(/\/$/, "");
}

function nodeModule(name: string): OnResolveResult {
  return OWN_MODULES.includes(name) ? ownFile(`${name.replace("_", "-")}.ts`) : libraryFile(name);
}

const ownFile = (file: string): OnResolveResult => fileAt(new URL(file, OWN).href);
const libraryFile = (name: string): OnResolveResult => fileAt(new URL(`${name}.js`, LIBRARY).href);

function fileAt(href: string): OnResolveResult {
  return { path: href, namespace: NODE, sideEffects: false };
}

async function load(href: string): Promise<OnLoadResult> {
  const file = href.startsWith(LIBRARY)
    ? join(packageFile("@jspm/core/nodelibs/events"), "../../browser", href.slice(LIBRARY.length))
    : asset(href.slice(OWN_ROOT.length));
  const text = await readFile(file, "utf8");
  if (href.endsWith(".ts")) return { contents: text, loader: "ts" };
  // Runs callbacks of process.nextTick before all timers, as Node.js does, and not in a turn of their own.
  return {
    contents: BROWSER + text.replace("setTimeout(drainQueue, 0)", "queueMicrotask(drainQueue)"),
  };
}
