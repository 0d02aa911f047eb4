/**
 * Bundles the code of a TypeScript agent. The CLI does it on the author's machine, and a node does it for clients that
 * upload source files. The node then puts the agent runtime before the bundle.
 */
import { existsSync } from "node:fs";
import { readFile, realpath } from "node:fs/promises";
import { dirname, posix } from "node:path";
import type { BuildFailure, BuildOptions, Message, Plugin } from "esbuild";
import { listingEnums } from "./enum-members.ts";
import type { Finding } from "../errors.ts";
import { absentImports, explainNodeModule, NODE_GLOBALS, nodeModules } from "./node-modules.ts";
import { PACKAGE_HINT, packageObstacle } from "./outside-packages.ts";

/** First line of a finished bundle. A node adds the runtime to it and does not bundle it again. */
export const BUNDLE_MARK = "// bundle for caxton 1\n";

/** The variable in which a bundle finds the runtime: everything that "caxton" exports, and `serve`. */
export const RUNTIME_VARIABLE = "__caxton";

/** Names that agents can import from "caxton", besides types. They are the exports of sdk/agent/runtime/index.ts. */
const RUNTIME_NAMES = ["address", "AskError", "isInterrupted", "TerminalError"];

/** The expression by which a bundle finds "caxton/vectors". The node adds that module only if the bundle has this text. */
export const VECTORS_MODULE = `${RUNTIME_VARIABLE}.vectors`;

/** The sources of the modules that the runtime provides, by their files in sdk/agent/runtime. */
const RUNTIME_MODULES: Readonly<Record<string, string>> = {
  "index.ts": `export const { ${RUNTIME_NAMES.join(", ")} } = ${RUNTIME_VARIABLE};`,
  "vectors.ts": `if (!${VECTORS_MODULE}) throw new Error('This server has no "caxton/vectors": upgrade it');
export const { cosine, distance, dot, nearest } = ${VECTORS_MODULE};`,
};

/** Name that the bundler uses for the agent runtime. */
const CAXTON = "caxton";

export interface Bundle {
  readonly text: string;
  readonly warnings: readonly Message[];
  /** Files whose code is in the text. */
  readonly files: readonly string[];
}

/** Settings for all code that runs in QuickJS. */
const OPTIONS = {
  bundle: true,
  write: false,
  format: "iife",
  platform: "browser",
  target: "es2023",
  charset: "utf8",
  legalComments: "none",
  logLevel: "silent",
  metafile: true,
} as const satisfies BuildOptions;

let builds = 0;

/** Runs the bundler. Throws its BuildFailure if the sources have errors. */
export async function runBundler(options: BuildOptions): Promise<Bundle> {
  // Loads the bundler only when it is needed, because many servers have no agents in TypeScript.
  const { build, stop } = await import("esbuild");
  builds++;
  try {
    const { outputFiles, warnings, metafile } = await build({ ...options, ...OPTIONS });
    const files = Object.values(metafile.outputs).flatMap(({ inputs }) =>
      Object.keys(inputs).filter((file) => inputs[file]!.bytesInOutput > 0),
    );
    return { text: outputFiles[0]!.text, warnings, files };
  } finally {
    builds--;
    // Ends the bundler's process, which would keep this process alive.
    if (builds === 0) await stop();
  }
}

type AgentOptions = Pick<BuildOptions, "plugins" | "tsconfigRaw" | "supported">;

/** Makes the bundler convert async functions to promises, for programs that use the module "async_hooks". */
const WITHOUT_AWAIT = { "async-await": false, "async-generator": false, "for-await": false };

/**
 * Bundles the entry file of an agent and its imports into a script with an inline source map. Throws the bundler's
 * BuildFailure if the sources have errors.
 */
export async function bundleAgent(
  path: string,
  entry: string,
  options: AgentOptions = {},
): Promise<Bundle> {
  // The bundler follows links to files. Their paths in the source map would otherwise leave the folder, and name this machine's.
  const folder = await realpath(path);
  const absent = new Set<string>();
  for (;;) {
    try {
      const bundle = await buildAgent(folder, entry, options, absent);
      if (!bundle.files.some((file) => file.endsWith("/sdk/agent/node/async-hooks.ts")))
        return bundle;
      const supported = WITHOUT_AWAIT;
      return await buildAgent(folder, entry, { ...options, supported }, absent);
    } catch (error) {
      // Repeats the build, because the bundler checks the names of imports only when all files are found.
      const { size } = absent;
      for (const one of absentImports((error as Partial<BuildFailure>).errors ?? [])) {
        absent.add(one);
      }
      if (absent.size === size) throw error;
    }
  }
}

async function buildAgent(
  folder: string,
  entry: string,
  options: AgentOptions,
  absent: ReadonlySet<string>,
): Promise<Bundle> {
  const enums: string[] = [];
  const bundle = await runBundler({
    ...options,
    absWorkingDir: folder,
    outfile: posix.join(folder, "agent.js"),
    stdin: {
      contents: `import * as agent from ${JSON.stringify(`./${entry}`)}; ${RUNTIME_VARIABLE}.serve(agent)`,
      resolveDir: folder,
      sourcefile: "caxton:entry",
    },
    banner: { js: BUNDLE_MARK.trimEnd() },
    // Adds a source map, so that stack traces show the lines of the sources.
    sourcemap: "inline",
    sourcesContent: false,
    define: { "process.env.NODE_ENV": '"production"' },
    loader: { ".css": "empty", ".html": "text", ".md": "text", ".svg": "text" },
    // Chooses the files of packages that are for browsers, but need no document. "module" is a default of the bundler.
    conditions: ["worker", "module"],
    inject: [NODE_GLOBALS],
    plugins: [
      agentRuntime,
      nodeModules(folder, absent),
      ...(options.plugins ?? []),
      withoutDocument,
      listingEnums(folder, enums),
    ],
  });
  const { text } = bundle;
  const at = text.lastIndexOf("//# sourceMappingURL=");
  return { ...bundle, text: text.slice(0, at) + enums.sort().join("") + text.slice(at) };
}

/** Replaces "caxton" and "caxton/vectors" by the runtime that the node puts before the bundle. */
const agentRuntime: Plugin = {
  name: "agent-runtime",
  setup(build) {
    build.onResolve({ filter: /^caxton(\/vectors)?$/ }, ({ path }) => ({
      path: path === CAXTON ? "index.ts" : "vectors.ts",
      namespace: CAXTON,
      sideEffects: false,
    }));
    build.onLoad({ filter: /.*/, namespace: CAXTON }, ({ path }) => ({
      contents: RUNTIME_MODULES[path]!,
    }));
  },
};

/**
 * Some packages have two variants of a file, such as xml.js and xml.browser.js. Takes the first one if the second one
 * needs the document of a web page.
 */
const withoutDocument: Plugin = {
  name: "without-document",
  setup(build) {
    const REPLACED = "replaced";
    build.onLoad({ filter: /\.browser\.[^/]*$/ }, async ({ path }) => {
      const other = path.replace(".browser.", ".");
      const needsDocument = /\b(DOMParser|document)\b/.test(await readFile(path, "utf8"));
      if (!needsDocument || !existsSync(other)) return undefined;
      return {
        contents: await readFile(other),
        resolveDir: dirname(other),
        pluginData: REPLACED,
      };
    });
    // Resolves the packages that such a file imports from outside of its own package, which may disable them for
    // browsers.
    build.onResolve(
      { filter: /^[^.]/ },
      async ({ path, pluginData, importer, kind, resolveDir }) => {
        const [, around] = /^(.*)\/node_modules\//.exec(resolveDir) ?? [];
        if (pluginData !== REPLACED || around === undefined) return undefined;
        const found = await build.resolve(path, { importer, kind, resolveDir: around });
        return found.errors.length > 0 ? undefined : found;
      },
    );
  },
};

/** Turns a message of the bundler into a finding for the agent's author. */
export function bundleFinding({ text, location, notes }: Message): Finding {
  const at =
    location === null
      ? "source"
      : `${location.file}:${String(location.line)}:${String(location.column + 1)}`;
  const node = explainNodeModule(text);
  if (node !== undefined) return { at, ...node };
  const missing = /^Could not resolve "([^./][^"]*)"/.exec(text)?.[1];
  if (missing !== undefined) return { at, ...explainMissing(missing, text, notes) };
  if (/^Could not resolve (require|import)\(|did not match any files/.test(text)) {
    const hint = "Import the files by their names.";
    return { at, message: "A computed import matches none of the agent's files.", hint };
  }
  if (text.startsWith("Top-level await")) {
    const hint = "It runs once, at the deployment. Await in onMessage instead.";
    return { at, message: "The top level of an agent can't await anything.", hint };
  }
  const [note] = notes;
  return note === undefined ? { at, message: text } : { at, message: text, hint: note.text };
}

function explainMissing(name: string, text: string, notes: Message["notes"]): Omit<Finding, "at"> {
  // Uses the explanation that the bundler gives if an installed package does not have the file.
  const reason = notes.find((note) => !note.text.startsWith("You can mark the path"));
  if (reason !== undefined) return { message: `${text}.`, hint: reason.text };
  const [scope, second] = name.split("/");
  const packageName = name.startsWith("@") ? `${scope!}/${second!}` : scope!;
  const obstacle = packageObstacle(packageName);
  if (obstacle !== undefined)
    return { message: `${text}. The package ${obstacle}.`, hint: PACKAGE_HINT };
  const hint = `Install the package beside the agent (npm install ${packageName}) and deploy its folder: what it imports is sent along.`;
  return { message: `${text}.`, hint };
}
