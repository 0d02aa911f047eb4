/** The step `npm` makes the npm packages. They run on all platforms, because npm fetches Node.js and esbuild for each. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { copyFiles, filesIn } from "./files.ts";
import { OWN_FILES } from "./folder.ts";
import { UNBUNDLED } from "./npm-packages.ts";
import { folderOf, type Release } from "./release.ts";
import { run } from "./run.ts";

export function makeNpmPackages(release: Release): void {
  const { name, description, bin } = manifest;
  pack(release, { name, description, bin, private: true });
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
      ([name]) => name in UNBUNDLED || name === "@grpc/grpc-js",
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
