/**
 * Runs the project's checks on two cores and counts them.
 * Usage: node scripts/suites.ts NAME..., with the suites and groups of scripts/suite-lists.ts
 * A suite that uses one core runs beside another one, and its output is printed when it has ended.
 * Every suite has a budget. A suite that exceeds it is marked in the summary; one that exceeds it four times over is
 * killed and fails. The last line is "N passed, N failed": a static check counts as one, a vitest suite as its tests.
 * A skipped test fails unless test/skipped-tests.txt lists it; the summary then names it. With SUITES_SKIPS=none, it always fails.
 * A suite in which no test has passed fails too.
 * If the variable SUITES_TALLY names a file, the summary also has the suites of earlier runs with the same file.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { OTHER_FORMATS, RELEASES } from "../test/upgrade/versions.ts";
import type { Count } from "./count-reporter.ts";
import { filesOf, GROUPS, SHARING_BUILDS, type Suite, SUITES } from "./suite-lists.ts";

const NOTHING: Count = { passed: 0, failed: 0, skipped: [], failures: [] };
const NAME_CHARS = 20;

/** How much slower than the budgets assume a machine may be. */
const HANG_FACTOR = 4;

const CORES = 2;
const FETCH_MS_MAX = 180_000;

const MEMORY_FOLDER = "/dev/shm";
/** Several times what the tests write at once. */
const MEMORY_BYTES_MIN = 8 * 1024 ** 3;

const ROOT = join(import.meta.dirname, "..");

/** Folders into which scripts/prepare-installations.sh installs programs. */
const TOOLS = ["kubelet", "coredns"].map((name) => join(ROOT, ".cache/tools", name, "bin"));

const startsServers = (suite: Suite): boolean => "tests" in suite || suite.startsServers === true;

function choose(name: string): readonly Suite[] {
  const chosen = GROUPS.get(name) ?? SUITES.filter((suite) => suite.name === name);
  if (chosen.length > 0) return chosen;
  const known = [...GROUPS.keys(), ...SUITES.map((suite) => suite.name)];
  console.error(`no suite '${name}'; there are: ${known.join(", ")}`);
  process.exit(2);
}

/** For tests on real servers, which are never skipped. The script says why when there is none. */
async function findNatsServer(...args: string[]): Promise<string | undefined> {
  const child = spawn("sh", [join(ROOT, "scripts/nats-server.sh"), ...args], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  // The script removes what it has fetched by halves.
  process.once("exit", () => child.kill());
  const path = text(child.stdout);
  const [code] = (await once(child, "close")) as [number | null];
  return code === 0 ? (await path).trim() : undefined;
}

/**
 * Bundles the sources, and then starts and stops a server once, which stores the compiled code. Both together save two
 * thirds of the time that a start takes. The servers of the tests are killed, and a killed process stores nothing.
 * Returns false if the sources can't be bundled.
 */
async function prepareStarts(): Promise<boolean> {
  const bundling = spawn(process.execPath, [join(ROOT, "scripts/bundle.ts")], { stdio: "inherit" });
  const [code] = (await once(bundling, "close")) as [number | null];
  // Tests would start their threads from an outdated bundle.
  if (code !== 0) return false;
  const sets = ["api.grpc.port=0", "api.http.port=0", "api.rest.port=0", "api.console.port=0"];
  sets.push("workers.count=1", `storage.directory=${join(scratch, "first-server")}`);
  const args = ["server", "--stop-on-eof", ...sets.flatMap((set) => ["--set", set])];
  const child = spawn(join(ROOT, "bin/caxton"), args, { stdio: "ignore", timeout: 60_000 });
  process.once("exit", () => child.kill());
  await once(child, "close");
  return true;
}

/** Resolves with the socket on which scripts/shared-builds.ts listens, or with undefined if it fails. It ends with this process. */
async function startSharedBuilds(): Promise<string | undefined> {
  const socket = join(scratch, "builds");
  const child = spawn(process.execPath, [join(ROOT, "scripts/shared-builds.ts"), socket], {
    stdio: ["pipe", "pipe", "inherit"],
    env: { ...process.env, SUITES_BUNDLED_ROOT: ROOT, SUITES_BUILDS_SOCKET: undefined },
  });
  child.unref();
  for await (const _ of child.stdout) return socket;
  return undefined;
}

/** Completes a shallow clone that lacks earlier versions. If that fails, so do the suites that need them. */
function fetchHistory(): void {
  const git = (...args: string[]) =>
    spawnSync("git", args, { cwd: ROOT, encoding: "utf8", timeout: FETCH_MS_MAX });
  const has = (commit: string): boolean => git("cat-file", "-e", `${commit}^{commit}`).status === 0;
  if ([...RELEASES, ...OTHER_FORMATS].every(has)) return;
  console.log("This clone lacks the commits of earlier releases. Fetching its history.");
  git("fetch", "--unshallow");
}

/** Returns a folder in memory, or undefined if this machine has none that is large enough. */
function folderInMemory(): string | undefined {
  try {
    const { bavail, bsize } = statfsSync(MEMORY_FOLDER);
    if (bavail * bsize < MEMORY_BYTES_MIN) return undefined;
    return mkdtempSync(join(MEMORY_FOLDER, "caxton-"));
  } catch {
    return undefined;
  }
}

/** Resolves with the exit code, or with undefined when the suite was killed for its budget. */
async function run(
  suite: Suite,
  [program, ...words]: readonly string[],
  options: {
    readonly natsServer: string | undefined;
    readonly buildsSocket: string | undefined;
    readonly output: number | "inherit";
  },
): Promise<number | undefined> {
  // A process group of its own, so that the processes the suite started end with it.
  const child = spawn(program!, words, {
    cwd: ROOT,
    detached: true,
    stdio: ["ignore", options.output, options.output],
    env: {
      ...process.env,
      PATH: [join(ROOT, "node_modules/.bin"), process.env["PATH"] ?? "", ...TOOLS].join(":"),
      ...("tests" in suite && { SUITES_BUNDLED_ROOT: ROOT }),
      SUITES_BUILDS_SOCKET: options.buildsSocket,
      ...(options.natsServer !== undefined && { CAXTON_NATS_SERVER: options.natsServer }),
      ...(suite.inMemory === true && memory !== undefined && { TMPDIR: memory }),
    },
  });
  const killGroup = () => {
    if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
  };
  process.once("exit", killGroup);
  const hangs = AbortSignal.timeout(suite.budgetS * HANG_FACTOR * 1000);
  hangs.addEventListener("abort", killGroup);
  const [code] = (await once(child, "exit")) as [number | null];
  hangs.removeEventListener("abort", killGroup);
  process.off("exit", killGroup);
  return hangs.aborted ? undefined : (code ?? 1);
}

/** Reads what scripts/count-reporter.ts has written. All numbers are 0 if vitest ended before that. */
function readReport(file: string): Count {
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Count) : NOTHING;
}

async function runCounted(suite: Suite, output: number | "inherit"): Promise<Count> {
  const failure = (why: string): Count => ({
    ...NOTHING,
    failed: 1,
    failures: [`${suite.name}: ${why}`],
  });
  const finding = suite.hasOldestNats === true ? findNatsServer("oldest") : natsServer;
  if (startsServers(suite) && (await compiled) === false)
    return failure("the sources can't be bundled");
  const sharesBuilds = "tests" in suite && SHARING_BUILDS.has(suite.tests.project);
  const options = {
    natsServer: startsServers(suite) ? await finding : undefined,
    buildsSocket: sharesBuilds ? await (sharedBuilds ??= startSharedBuilds()) : undefined,
    output,
  };
  if (sharesBuilds && options.buildsSocket === undefined)
    return failure("the shared build processes don't start");
  if (startsServers(suite) && options.natsServer === undefined) return failure("no nats-server");
  if (suite.prepare !== undefined && (await run(suite, suite.prepare, options)) !== 0) {
    return failure(`'${suite.prepare.join(" ")}' failed`);
  }
  const why = (code?: number): string =>
    code === undefined ? "killed, it hangs" : `exit code ${code}`;
  if (!("tests" in suite)) {
    const code = await run(suite, suite.command, options);
    if (code === 0) return { ...NOTHING, passed: 1 };
    return failure(`${why(code)}: ${suite.command.join(" ")}`);
  }
  const report = join(scratch, `${suite.name}.json`);
  const vitest = ["vitest", "run", "--project", suite.tests.project, `--outputFile=${report}`];
  vitest.push("--reporter=default", "--reporter=./scripts/count-reporter.ts");
  const code = await run(suite, [...vitest, ...filesOf(suite.tests)], options);
  const count = readReport(report);
  if (count.failed > 0 || (code === 0 && count.passed > 0)) return count;
  const { passed, skipped } = count;
  return { ...failure(code === 0 ? "no test has run" : why(code)), passed, skipped };
}

/** Runs a suite, shows its output and returns its line of the summary. */
async function runShown(suite: Suite): Promise<{ readonly count: Count; readonly row: string }> {
  const command = "command" in suite ? `: ${suite.command.join(" ")}` : "";
  const heading = `\n== ${suite.name} (budget ${suite.budgetS} s)${command}\n`;
  const isShared = suite.cores < CORES && suites.length > 1;
  const outputFile = join(scratch, `${suite.name}.txt`);
  const output = isShared ? openSync(outputFile, "w") : "inherit";
  if (!isShared) process.stdout.write(heading);
  const startedAtMs = performance.now();
  const count = await runCounted(suite, output);
  const tookMs = performance.now() - startedAtMs;
  if (isShared) process.stdout.write(heading + readFileSync(outputFile, "utf8"));
  const isOver = tookMs > suite.budgetS * 1000;
  const row = [
    suite.name.padEnd(NAME_CHARS),
    `${(tookMs / 1000).toFixed(1)} s of ${suite.budgetS} s${isOver ? " OVER" : ""}`.padStart(22),
    `${count.passed} passed`.padStart(13),
    `${count.failed} failed`.padStart(11),
    `${count.skipped.length} skipped`.padStart(12),
  ].join("");
  return { count, row };
}

type Results = readonly Awaited<ReturnType<typeof runShown>>[];

/** Starts the suites in their order, each as soon as there are cores for it. */
async function runAll(): Promise<Results> {
  const results = [];
  const running = new Set<Promise<unknown>>();
  let coresFree = CORES;
  for (const suite of suites) {
    while (coresFree < suite.cores) await Promise.race(running);
    coresFree -= suite.cores;
    const result = runShown(suite);
    results.push(result);
    const ended = result.finally(() => {
      coresFree += suite.cores;
      running.delete(ended);
    });
    running.add(ended);
  }
  return Promise.all(results);
}

const names = process.argv.slice(2);
const suites = [...new Set((names.length > 0 ? names : [""]).flatMap(choose))];
if (suites.some(({ needsHistory }) => needsHistory === true)) fetchHistory();
const scratch = mkdtempSync(join(tmpdir(), "caxton-suites-"));
const memory = suites.some(({ inMemory }) => inMemory) ? folderInMemory() : undefined;
process.once("exit", () => {
  for (const folder of [scratch, memory]) {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  }
});
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
/** Looked for, and fetched if need be, while the static checks run. */
const natsServer = suites.some(startsServers) ? findNatsServer() : undefined;
// Stores into NODE_COMPILE_CACHE, which vitest.config.ts has set.
const compiled = suites.some(startsServers) ? prepareStarts() : undefined;

let sharedBuilds: Promise<string | undefined> | undefined;

const tally = process.env["SUITES_TALLY"];
// Tests may run this script too.
delete process.env["SUITES_TALLY"];
const earlier = tally === undefined ? "" : readFileSync(tally, "utf8");
const results = [...(JSON.parse(earlier || "[]") as Results), ...(await runAll())];
if (tally !== undefined) writeFileSync(tally, JSON.stringify(results));
const rows = results.map(({ row }) => row);
const failures = results.flatMap(({ count }) => count.failures);
const sum = (counts: readonly number[]) => counts.reduce((total, each) => total + each, 0);
const passed = sum(results.map(({ count }) => count.passed));
const failed = sum(results.map(({ count }) => count.failed));
const skipped = results.flatMap(({ count }) => count.skipped);
const lines = [
  ...skipped.map((test) => `SKIPPED ${test}\n`),
  ...failures.map((test) => `FAILED ${test}\n`),
];
console.log(`\n${rows.join("\n")}\n\n${lines.join("")}${passed} passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
