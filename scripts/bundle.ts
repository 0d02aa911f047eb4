/**
 * Bundles the server, the command line interface, their threads and the console into a few files. Releases have only
 * these. In a clone they start in half the time, and bin/caxton uses them unless a source is newer.
 * Usage: node scripts/bundle.ts [FOLDER [VERSION]]
 */
import { mkdirSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { build, type Plugin } from "esbuild";
import { buildPage } from "../src/api/console/build-page.ts";
import { ENTRIES, ROOT } from "../src/base/assets.ts";
import { VERSION } from "../src/base/version.ts";
import { UNBUNDLED } from "./release/unbundled.ts";

const [path = "lib", version = VERSION] = process.argv.slice(2);
const folder = resolve(ROOT, path);

const ownVersion: Plugin = {
  name: "version",
  setup: (bundler) => {
    bundler.onLoad({ filter: /package\.json$/ }, (file) =>
      file.path === join(ROOT, "package.json")
        ? { contents: JSON.stringify({ version }), loader: "json" }
        : undefined,
    );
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
const made = `${folder}.${process.pid}`;
await build({
  absWorkingDir: ROOT,
  entryPoints: ENTRIES,
  outdir: made,
  bundle: true,
  splitting: true,
  format: "esm",
  platform: "node",
  external: Object.keys(UNBUNDLED),
  logLevel: "warning",
  // The generated code has one for each alias in an enum of the protocol.
  logOverride: { "duplicate-case": "silent" },
  banner: {
    js: 'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url);',
  },
  plugins: [ownVersion, lazyHttp],
});
mkdirSync(join(made, "console"));
for (const [name, bytes] of await buildPage()) writeFileSync(join(made, "console", name), bytes);
// Sources that change during the build are newer than this file.
writeFileSync(join(made, "sources"), "");
utimesSync(join(made, "sources"), startedAt, startedAt);
rmSync(folder, { recursive: true, force: true });
renameSync(made, folder);
