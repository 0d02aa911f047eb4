/** Runs the commands of a user who has the files of a release, and nothing of this checkout on PATH. */
import { spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect } from "vitest";

export const REPOSITORY = join(import.meta.dirname, "../../..");
export const SUPPORT = import.meta.dirname;
export const DIST = process.env["CAXTON_DIST"] ?? join(REPOSITORY, ".cache/dist");
export const VERSION = readFileSync(join(DIST, "VERSION"), "utf8").trim();

export const archiveFor = (platform: string): string =>
  join(DIST, `caxton-${VERSION}-${platform}.tar.xz`);

// npm needs the registry of this machine, and its CA.
const OF_THE_TEST_RUN =
  /^(CAXTON_|NODE_(?!EXTRA_CA_CERTS)|npm_(?!config_registry)|INIT_CWD$|VITEST)/;
const USER_ENV = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !OF_THE_TEST_RUN.test(name)),
  ),
  PATH: process.env["PATH"]!.split(":")
    .filter((folder) => !folder.includes("node_modules"))
    .join(":"),
};

/** Makes a folder whose name has a space. Call it at the top of a test file, after whose tests it is deleted. */
export function scratchFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "caxton install-"));
  chmodSync(folder, 0o755);
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Runs a shell script, and returns its standard output and error. Fails the test unless the script ends with `status`. */
export function sh(
  cwd: string,
  script: string,
  env: Readonly<Record<string, string>> = {},
  status = 0,
): string {
  const ended = spawnSync("sh", ["-euc", `exec 2>&1\n${script}`], {
    cwd,
    env: { ...USER_ENV, DIST, SUPPORT, REPOSITORY, VERSION, ...env },
    encoding: "utf8",
    timeout: 1_200_000,
  });
  expect(ended.status, `${script}\n${ended.stdout}`).toBe(status);
  return ended.stdout;
}
