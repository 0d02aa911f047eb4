/** Downloads the systems that benchmarks compare with from npm into a cache folder. They are no dependencies of Caxton. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

export const PEERS = {
  restate: { "@restatedev/restate-server": "1.7.12", "@restatedev/restate-sdk": "1.17.2" },
  dbos: { "@dbos-inc/dbos-sdk": "5.3.0" },
  workerd: { workerd: "1.20270101.1" },
} as const;
const FETCH_TIMEOUT_MS = 600_000;

/** Resolves with the folder whose node_modules contains the packages. */
export async function peerPackages(
  peer: keyof typeof PEERS,
  cache: string,
  say: (text: string) => void,
): Promise<string> {
  const directory = join(cache, [peer, ...Object.values(PEERS[peer])].join("-"));
  if (existsSync(directory)) return directory;
  const packages = Object.entries(PEERS[peer]).map((each) => each.join("@"));
  say(`fetching ${packages.join(" and ")} into ${directory}`);
  await mkdir(cache, { recursive: true });
  // Installs into a temporary folder, which gets its final name when the installation is complete.
  const fetched = await mkdtemp(`${directory}-`);
  try {
    await writeFile(join(fetched, "package.json"), '{ "private": true }\n');
    const quiet = [
      "--prefix",
      fetched,
      "--ignore-scripts",
      "--no-audit",
      "--no-fund",
      "--loglevel=error",
    ];
    const options = { cwd: fetched, timeout: FETCH_TIMEOUT_MS };
    await promisify(execFile)("npm", ["install", ...quiet, ...packages], options);
    await rename(fetched, directory);
  } catch (cause) {
    throw new Error(`The packages of ${peer} can't be fetched: ${String(cause)}`, { cause });
  } finally {
    await rm(fetched, { recursive: true, force: true });
  }
  return directory;
}
