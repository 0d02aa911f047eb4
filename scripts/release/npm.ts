/** The step `npm` makes the npm packages. They run on all platforms, because npm fetches Node.js and esbuild for each. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import manifest from "../../package.json" with { type: "json" };
import { copyFile, copyFiles, filesIn } from "./files.ts";
import { OWN_FILES } from "./folder.ts";
import { folderOf, type Release, REPOSITORY } from "./release.ts";
import { run } from "./run.ts";
import { UNBUNDLED } from "./unbundled.ts";

const OF_THE_CLIENT = ["@bufbuild/protobuf", "@grpc/grpc-js"];

export function makeNpmPackages(release: Release): void {
  const { name, description, bin } = manifest;
  pack(release, { name, description, bin, private: true });
  const embedded = {
    name: "@caxton/embedded",
    description: "A Caxton node that belongs to a Node.js program",
    exports: { types: "./types/sdk/embedded/index.d.ts", default: "./lib/embedded.js" },
    // sdk/embedded/node.sh says why. Yarn needs no such file, and would run one in `bin` as JavaScript.
    directories: { bin: "shims" },
  };
  pack(release, embedded, addLibrary);
}

/** The library runs on the program's Node.js. So it is not part of the bundle, which is made for the pinned one. */
function addLibrary(folder: string): void {
  buildSync({
    entryPoints: [join(REPOSITORY, "sdk/embedded/index.ts")],
    outfile: join(folder, "lib/embedded.js"),
    ...{ bundle: true, format: "esm", platform: "node", target: "node26", packages: "external" },
    logLevel: "error",
  });
  run([
    "node_modules/.bin/tsc",
    "-p",
    "sdk/embedded",
    "--noCheck",
    "--outDir",
    join(folder, "types"),
  ]);
  copyFile(join(REPOSITORY, "sdk/embedded/node.sh"), join(folder, "shims/node"));
}

/** Packs the files of a release folder that are the same for all platforms. `add` may put more into the package's folder. */
function pack(release: Release, fields: object, add?: (folder: string) => void): void {
  const from = folderOf(release, release.platforms[0]!);
  const folder = join(release.out, "folders/npm");
  rmSync(folder, { recursive: true, force: true });
  copyFiles(from, folder, filesIn(from, [...OWN_FILES, "libexec/python.wasm", "licenses/*"]));
  add?.(folder);
  const { license, type, engines, optionalDependencies } = manifest;
  const dependencies = Object.fromEntries(
    Object.entries(manifest.dependencies).filter(
      ([name]) => name in UNBUNDLED || OF_THE_CLIENT.includes(name),
    ),
  );
  const all = {
    version: release.version,
    license,
    type,
    engines,
    dependencies,
    optionalDependencies,
    ...fields,
  };
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(all, undefined, 2)}\n`);
  run(["npm", "pack", "--silent", "--pack-destination", release.out], { cwd: folder });
  rmSync(folder, { recursive: true });
}
