/** Makes the files of a release. Usage: npm run release -- --help */
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import yargs from "yargs";
import { VERSION } from "../src/base/version.ts";
import { listFiles, makeArchives } from "./release/archive.ts";
import { makeClients } from "./release/clients.ts";
import { makeDebs } from "./release/deb.ts";
import { packChart } from "./release/chart.ts";
import { makeFolders } from "./release/folder.ts";
import { makeFormula } from "./release/homebrew.ts";
import { copyInstallScript } from "./release/install-script.ts";
import { buildImages } from "./release/image.ts";
import { makeNpmPackages } from "./release/npm.ts";
import { PLATFORMS, type Release, ReleaseError, REPOSITORY } from "./release/release.ts";
import { makeRepositories } from "./release/repositories.ts";
import { makeRpms } from "./release/rpm.ts";

/** The steps in the order in which they run. Each may use the results of earlier ones. */
const STEPS: Readonly<Record<string, (release: Release) => void | Promise<void>>> = {
  folder: makeFolders,
  archive: makeArchives,
  npm: makeNpmPackages,
  clients: makeClients,
  deb: makeDebs,
  rpm: makeRpms,
  repositories: makeRepositories,
  homebrew: makeFormula,
  "install-script": copyInstallScript,
  image: buildImages,
  chart: packChart,
  checksums: listFiles,
};

const fromCaller = (path: string): string => resolve(process.env["INIT_CWD"] ?? "", path);
const options = yargs(process.argv.slice(2))
  .usage("Usage: npm run release -- [options]")
  .version(false)
  .options({
    platform: { array: true, choices: PLATFORMS, default: PLATFORMS, describe: "build only these" },
    only: { array: true, choices: Object.keys(STEPS), describe: "run only these steps" },
    out: { type: "string", coerce: fromCaller, describe: "folder for the results (default: dist)" },
    version: { type: "string", default: VERSION, describe: "version of the release" },
    url: { type: "string", describe: "address at which the folder will be published" },
    "signing-key": { type: "string", coerce: fromCaller, describe: "secret OpenPGP key, a file" },
  })
  .strict()
  .parseSync();

const release: Release = {
  version: options.version,
  out: options.out ?? join(REPOSITORY, "dist"),
  platforms: options.platform,
  url: options.url?.replace(/\/$/, ""),
  signingKey: options.signingKey,
};

// Every user must be able to read an installation.
process.umask(0o022);
try {
  mkdirSync(release.out, { recursive: true });
  for (const [name, step] of Object.entries(STEPS)) {
    if (options.only?.includes(name) === false) continue;
    console.error(`release: ${name}`);
    await step(release);
  }
  console.error(`release: Caxton ${release.version} is in ${release.out}`);
} catch (error) {
  if (!(error instanceof ReleaseError)) throw error;
  console.error(`error: ${error.message}\n  fix: ${error.fix}`);
  process.exitCode = 1;
}
