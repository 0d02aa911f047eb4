/** Makes the files of a release. Usage: npm run release -- --help */
import { existsSync, mkdirSync } from "node:fs";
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

interface Step {
  readonly make: (release: Release) => void | Promise<void>;
  /** Programs without which the step is left out, unless --only names it. */
  readonly needs?: readonly string[];
}

/** The steps in the order in which they run. Each may use the results of earlier ones. */
const STEPS: Readonly<Record<string, Step>> = {
  folder: { make: makeFolders },
  archive: { make: makeArchives },
  npm: { make: makeNpmPackages },
  clients: { make: makeClients, needs: ["python3", "go", "javac", "mvn"] },
  deb: { make: makeDebs },
  rpm: { make: makeRpms, needs: ["rpmbuild", "rpmsign", "createrepo_c"] },
  repositories: { make: makeRepositories, needs: ["gpg", "apt-ftparchive"] },
  homebrew: { make: makeFormula },
  "install-script": { make: copyInstallScript },
  image: { make: buildImages, needs: ["buildah", "skopeo"] },
  chart: { make: packChart, needs: ["helm"] },
  checksums: { make: listFiles },
};

const isMissing = (program: string): boolean =>
  !process.env["PATH"]!.split(":").some((folder) => existsSync(join(folder, program)));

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
  .check(
    ({ version }) =>
      /^\d+\.\d+\.\d+(-[\da-z.-]+)?(\+[\da-z.-]+)?$/i.test(version) ||
      "--version must be a semantic version, such as 1.2.3 or 1.2.3-rc.1",
  )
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
  const leftOut: string[] = [];
  for (const [name, { make, needs = [] }] of Object.entries(STEPS)) {
    if (options.only?.includes(name) === false) continue;
    const missing = options.only === undefined ? needs.filter(isMissing) : [];
    if (missing.length > 0) {
      leftOut.push(`release: NOT MADE: ${name}, because this machine lacks ${missing.join(", ")}`);
      continue;
    }
    console.error(`release: ${name}`);
    await make(release);
  }
  for (const line of leftOut) console.error(line);
  console.error(`release: Caxton ${release.version} is in ${release.out}`);
} catch (error) {
  if (!(error instanceof ReleaseError)) throw error;
  console.error(`error: ${error.message}\n  fix: ${error.fix}`);
  process.exitCode = 1;
}
