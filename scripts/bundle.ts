/**
 * Bundles the server, the command line interface and their threads into a few files in .cache/bundle, from which they
 * start in half the time. bin/caxton uses the bundle unless a source is newer.
 * Usage: node scripts/bundle.ts
 */
import { readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";

const ROOT = join(import.meta.dirname, "..");
const FOLDER = ".cache/bundle";

/** Files that a process or thread starts with, by the name of their bundle. */
const ENTRIES: Readonly<Record<string, string>> = {
  server: "src/main.ts",
  cli: "cli/main.ts",
  worker: "src/actors/worker/worker-main.ts",
  "long-turns": "src/actors/wasm/long-turns/long-turn-main.ts",
  build: "src/actors/deploy/pipeline/build-main.ts",
  egress: "src/actors/egress/sender/gateway-main.ts",
};

/** Packages that read files of their own, or that only builds use. */
const EXTERNAL = ["assemblyscript", "esbuild", "pino", "pino-pretty", "@grpc/reflection"];

/**
 * Keeps the places that a source computes from its own location: other files of the repository stay where they are, and
 * the entries are taken from the bundle.
 */
const locations: Plugin = {
  name: "locations",
  setup: (bundler) => {
    bundler.onLoad({ filter: /\.[jt]s$/ }, ({ path }) => {
      const text = readFileSync(path, "utf8");
      const isModule = path.endsWith(".ts");
      if (!text.includes(isModule ? "import.meta." : "__dirname")) return undefined;
      const own = (file: string): string =>
        `new URL(${JSON.stringify(file.slice(ROOT.length + 1))}, bundledRoot)`;
      const ownPath = `require("node:url").fileURLToPath(${own(dirname(path))})`;
      if (!isModule) {
        return { contents: `const __dirname = ${ownPath};${text}` };
      }
      const contents = text
        .replace(/new URL\("(\.[^"]*)", import\.meta\.url\)/g, (_, target: string) => {
          const file = fileURLToPath(new URL(target, pathToFileURL(path)));
          const entry = Object.keys(ENTRIES).find((name) => join(ROOT, ENTRIES[name]!) === file);
          return entry === undefined ? own(file) : `new URL("./${entry}.js", import.meta.url)`;
        })
        .replaceAll("import.meta.dirname", ownPath);
      return { contents, loader: "ts" };
    });
  },
};

/**
 * Gets node:http without the checks that an import makes. They read all exports, and so load the client for `fetch`, which
 * takes 50 ms.
 */
const lazyHttp: Plugin = {
  name: "lazy http",
  setup: (bundler) => {
    bundler.onResolve({ filter: /^(node:)?https?$/ }, ({ path }) => ({ path, namespace: "http" }));
    bundler.onLoad({ filter: /.*/, namespace: "http" }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)});`,
    }));
  },
};

const startedAt = new Date();
const made = `${FOLDER}.${process.pid}`;
await build({
  absWorkingDir: ROOT,
  entryPoints: ENTRIES,
  outdir: made,
  bundle: true,
  splitting: true,
  format: "esm",
  platform: "node",
  external: EXTERNAL,
  logLevel: "warning",
  // The generated code has one for each alias in an enum of the protocol.
  logOverride: { "duplicate-case": "silent" },
  banner: {
    js: 'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url); const bundledRoot = new URL("../../", import.meta.url);',
  },
  plugins: [locations, lazyHttp],
});
// Sources that change during the build are newer than this file.
writeFileSync(join(ROOT, made, "sources"), "");
utimesSync(join(ROOT, made, "sources"), startedAt, startedAt);
rmSync(join(ROOT, FOLDER), { recursive: true, force: true });
renameSync(join(ROOT, made), join(ROOT, FOLDER));
