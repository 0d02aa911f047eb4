/** The step `folder` makes one self-contained folder for each platform. All other forms of a release are made from it. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { describeComponents, npmComponent } from "./components.ts";
import { copyFile, copyFiles, filesIn, writeChecksums } from "./files.ts";
import { folderOfPackage, withDependencies } from "./npm-packages.ts";
import { programsFor } from "./programs.ts";
import { folderOf, type Platform, type Release, REPOSITORY } from "./release.ts";
import { run } from "./run.ts";
import { UNBUNDLED } from "./unbundled.ts";

/** Files of a release that are the same for all platforms. */
export const OWN_FILES = [
  "lib/*.js",
  "lib/console/*",
  "{CHANGELOG.md,CONTRIBUTING.md,LICENSE,README.md,SECURITY.md}",
  "bin/caxton",
  "cli/shells/*",
  "{deploy,docs,proto}/**",
  "examples/wordcount/*/**",
  // The templates of `agent init`.
  "examples/{chat,room,webhook,workflow}/**",
  "scripts/{nats-server,debian-packages}.sh",
  "sdk/agent/*.d.ts",
  "sdk/agent/{node,runtime,templates}/**",
  "sdk/{assemblyscript,c,go,wit}/**",
  "sdk/{browser,content}/*",
  "sdk/client-*/README.md",
  "sdk/python/caxton.pyi",
  "sdk/python/{runtime,script}/**/*.py",
  "sdk/rust/*.*",
  // The runtime of agents imports these.
  "src/actors/message/{envelope-codes,http-parts,large-bodies,socket-headers,task-headers,web-headers}.ts",
  "src/actors/wasm/host/vector-form.ts",
  "src/base/bundling/other-ways.ts",
  "src/api/rest/docs-page.html",
  "src/gen/{descriptors.binpb,openapi.json}",
];

/** Files of a package that UNBUNDLED has no list for. */
const CODE = ["**/*.{js,cjs,mjs,json,proto}"];
const UNUSED = [
  "node_modules",
  "**/{test,tests,example,examples,benchmark,benchmarks,coverage}",
  "**/*.{test,config}.*",
];

export function makeFolders(release: Release): void {
  for (const platform of release.platforms) makeFolder(release, platform);
}

function makeFolder(release: Release, platform: Platform): void {
  const { version } = release;
  const folder = folderOf(release, platform);
  const programs = programsFor(platform);
  rmSync(folder, { recursive: true, force: true });
  copyFiles(REPOSITORY, folder, filesIn(REPOSITORY, OWN_FILES, ["lib"]));
  run([process.execPath, "scripts/bundle.ts", join(folder, "lib"), version]);
  rmSync(join(folder, "lib/sources"));
  const { name, description, license, type } = manifest;
  const own = JSON.stringify(
    { name, version, description, license, type, private: true },
    undefined,
    2,
  );
  writeFileSync(join(folder, "package.json"), `${own}\n`);
  // @grpc/reflection has grpc-js only as a peer.
  for (const found of withDependencies([...Object.keys(UNBUNDLED), "@grpc/grpc-js"])) {
    const from = folderOfPackage(found);
    const paths = filesIn(from, ["package.json", ...(UNBUNDLED[found.name] ?? CODE)], UNUSED);
    copyFiles(from, join(folder, found.path), paths);
  }
  for (const { file, path } of programs) copyFile(file, join(folder, path));
  describeComponents(folder, version, [
    ...programs.flatMap(({ components }) => components),
    ...withDependencies(Object.keys(manifest.dependencies)).map(npmComponent),
  ]);
  writeChecksums(folder, ["**/*"]);
}
