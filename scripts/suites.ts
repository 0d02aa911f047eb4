/**
 * Runs the project's checks on two cores and counts them.
 * Usage: node scripts/suites.ts test | verify | ci | slow | <suite>...
 * A suite that uses one core runs beside another one, and its output is printed when it has ended.
 * Every suite has a budget. A suite that exceeds it is marked in the summary; one that exceeds it four times over is
 * killed and fails. The last line is "N passed, N failed": a static check counts as one, a vitest suite as its tests.
 * The files of scripts/slow-tests.ts run only with `slow`.
 * A skipped test fails unless test/skipped-tests.txt lists it.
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
import { SLOW_TESTS } from "./slow-tests.ts";

interface Suite {
  readonly name: string;
  readonly budgetS: number;
  readonly cores: 1 | 2;
  /** A script of node_modules/.bin or of the repository, with its arguments. */
  readonly command: readonly string[];
  /**
   * True if its temporary files may be in memory, so that its tests don't wait for the disk. The other suites show that
   * the log can be written to a disk, and what a kill in the middle of such a write does.
   */
  readonly inMemory?: boolean;
  /** True to use the oldest nats-server that Caxton accepts. */
  readonly hasOldestNats?: boolean;
  /** A command that must succeed first. */
  readonly prepare?: readonly string[];
  /** True if it needs earlier commits of the repository. */
  readonly needsHistory?: boolean;
}

const NOTHING: Count = { passed: 0, failed: 0, skipped: 0, failures: [] };
const NAME_CHARS = 16;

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

const vitest = (project: string) => ["vitest", "run", "--project", project];
const isVitest = ({ command }: Suite) => command[0] === "vitest";

/** The longest first, so that both cores end at about the same time. */
const STATIC: readonly Suite[] = [
  // Finds type errors too.
  { name: "lint", budgetS: 25, cores: 1, command: ["oxlint", "--threads=1"] },
  { name: "format", budgetS: 5, cores: 1, command: ["oxfmt", "--check", "--threads=1"] },
  {
    name: "imports",
    budgetS: 10,
    cores: 1,
    command: [
      "depcruise",
      "--config",
      ".dependency-cruiser.cjs",
      "src",
      "cli",
      "console",
      "sdk/agent/testing",
      "sdk/client-ts",
      "sdk/embedded",
      "bench",
      "examples",
    ],
  },
  { name: "dead-code", budgetS: 10, cores: 1, command: ["knip"] },
  { name: "proto", budgetS: 5, cores: 1, command: ["buf", "lint", "proto"] },
  {
    name: "generated",
    budgetS: 10,
    cores: 1,
    command: ["node", "scripts/generate.ts", "--check"],
  },
];

/** Nearly all of it is one file, so a second core would idle. */
const SIM: Suite = { name: "sim", budgetS: 145, cores: 1, command: vitest("sim") };
const UNIT: Suite = {
  name: "unit",
  budgetS: 90,
  cores: 2,
  command: vitest("unit"),
  inMemory: true,
};

const VERIFY = [SIM, ...STATIC, UNIT];

const ALL: readonly Suite[] = [
  { name: "crash", budgetS: 155, cores: 1, command: vitest("crash") },
  { name: "agents", budgetS: 175, cores: 1, command: vitest("agents"), inMemory: true },
  SIM,
  // Waits for the disk most of the time.
  { name: "contract", budgetS: 60, cores: 1, command: vitest("contract") },
  ...STATIC,
  UNIT,
  {
    name: "integration",
    budgetS: 340,
    cores: 2,
    command: vitest("integration"),
    inMemory: true,
  },
];

const breaking = (commit: string): string =>
  `git rev-parse --verify ${commit} >/dev/null && git archive ${commit} buf.yaml proto | buf breaking --against '-#format=tar'`;

/** The suites that `.ci/run` runs after `npm test`. `python` is first, because it is the longest, and `install` waits for its interpreter. */
const CI: readonly Suite[] = [
  // Builds the interpreter, with its packages in Rust, which takes most of the budget, unless the machine has it from an earlier run.
  {
    name: "python",
    budgetS: 1000,
    cores: 1,
    prepare: ["sh", "scripts/cached-python.sh"],
    command: vitest("python"),
  },
  { name: "releases", budgetS: 120, cores: 1, command: vitest("releases"), inMemory: true },
  { name: "access", budgetS: 240, cores: 1, command: vitest("access"), inMemory: true },
  {
    name: "web",
    budgetS: 360,
    cores: 1,
    prepare: ["sh", "scripts/chromium.sh"],
    command: vitest("web"),
    inMemory: true,
  },
  {
    name: "console",
    budgetS: 180,
    cores: 1,
    prepare: ["sh", "scripts/chromium.sh"],
    command: vitest("console"),
    inMemory: true,
  },
  {
    name: "history",
    budgetS: 300,
    cores: 1,
    prepare: ["sh", "scripts/seaweedfs.sh"],
    command: vitest("history"),
    inMemory: true,
  },
  // Installs earlier versions, and waits for servers much of the time.
  { name: "upgrade", budgetS: 540, cores: 1, command: vitest("upgrade"), needsHistory: true },
  // Builds nats-server, and compresses the release.
  {
    name: "install",
    budgetS: 600,
    cores: 1,
    prepare: [
      "sh",
      "-c",
      `node scripts/release.ts --out .cache/dist --platform ${process.platform}-${process.arch} --only folder archive npm checksums`,
    ],
    command: [
      ...vitest("install"),
      "install/archive.test",
      "install/npm.test",
      "install/embedded.test",
    ],
  },
  { name: "shell-lint", budgetS: 30, cores: 1, command: ["sh", "scripts/check-shell.sh"] },
  { name: "python-lint", budgetS: 60, cores: 1, command: ["sh", "scripts/check-python.sh"] },
  // On a new machine, both download the tools of each language first.
  { name: "clients", budgetS: 240, cores: 1, command: vitest("clients") },
  {
    name: "clients-lint",
    budgetS: 150,
    cores: 1,
    command: ["sh", "-c", 'for check in sdk/client-*/check.sh; do sh "$check" || exit; done'],
  },
  { name: "types", budgetS: 90, cores: 1, command: ["sh", "-c", "tsc && tsc --project console"] },
  {
    name: "breaking",
    budgetS: 10,
    cores: 1,
    command: [
      "sh",
      "-c",
      [...RELEASES.map(breaking), "node scripts/check-compatibility.ts"].join(" && "),
    ],
    needsHistory: true,
  },
];

/** What CI has no time for: the slow files of its suites, and all tests of NATS again with the oldest nats-server. */
const SLOW: readonly Suite[] = [
  ...[...ALL, ...CI]
    .filter(({ name }) => name in SLOW_TESTS)
    .map((suite) => ({
      ...suite,
      name: `${suite.name}-slow`,
      command: [...suite.command, ...SLOW_TESTS[suite.name]!],
    })),
  // Builds its nats-server with Go, which takes a third of the budget on a new machine.
  {
    name: "oldest-nats",
    budgetS: 240,
    cores: 2,
    command: vitest("oldest-nats"),
    inMemory: true,
    hasOldestNats: true,
  },
];

/** Run by name only. */
const SPECIAL: readonly Suite[] = [
  {
    name: "install-all",
    budgetS: 1500,
    cores: 2,
    prepare: ["sh", "scripts/prepare-installations.sh"],
    command: vitest("install"),
  },
  // Boots an emulated machine.
  {
    name: "cgroup",
    budgetS: 600,
    cores: 1,
    prepare: ["sh", "scripts/prepare-guest.sh"],
    command: vitest("cgroup"),
  },
  // Tests the benchmarks, not the product.
  { name: "bench", budgetS: 240, cores: 2, command: vitest("bench") },
  // Downloads HAProxy and nginx if the machine has none.
  { name: "proxies", budgetS: 90, cores: 2, command: vitest("proxies") },
  // Waits for several elections of NATS servers.
  { name: "cluster-cases", budgetS: 700, cores: 2, command: vitest("cluster-cases") },
];

function choose(names: readonly string[]): readonly Suite[] {
  if (names.length === 1 && names[0] === "test") return ALL;
  if (names.length === 1 && names[0] === "verify") return VERIFY;
  if (names.length === 1 && names[0] === "ci") return CI;
  if (names.length === 1 && names[0] === "slow") return SLOW;
  return names.map((name) => {
    const suites = [...ALL, ...CI, ...SLOW, ...SPECIAL];
    const suite = suites.find((candidate) => candidate.name === name);
    if (!suite) {
      console.error(`no suite '${name}'; there are: ${suites.map((each) => each.name).join(", ")}`);
      process.exit(2);
    }
    return suite;
  });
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
 */
async function prepareStarts(): Promise<void> {
  const bundling = spawn(process.execPath, [join(ROOT, "scripts/bundle.ts")], { stdio: "inherit" });
  await once(bundling, "close");
  const sets = ["api.grpc.port=0", "api.http.port=0", "api.rest.port=0", "api.console.port=0"];
  sets.push("workers.count=1", `storage.directory=${join(scratch, "first-server")}`);
  const args = ["server", "--stop-on-eof", ...sets.flatMap((set) => ["--set", set])];
  const child = spawn(join(ROOT, "bin/caxton"), args, { stdio: "ignore", timeout: 60_000 });
  process.once("exit", () => child.kill());
  await once(child, "close");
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
  extraArguments: readonly string[],
  options: { readonly natsServer: string | undefined; readonly output: number | "inherit" },
): Promise<number | undefined> {
  const [program, ...programArguments] = suite.command;
  // A process group of its own, so that the processes the suite started end with it.
  const child = spawn(program!, [...programArguments, ...extraArguments], {
    cwd: ROOT,
    detached: true,
    stdio: ["ignore", options.output, options.output],
    env: {
      ...process.env,
      PATH: [join(ROOT, "node_modules/.bin"), process.env["PATH"] ?? "", ...TOOLS].join(":"),
      SUITES_OMITTED: SLOW_TESTS[suite.name]?.join(":"),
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
  const finding = suite.hasOldestNats === true ? findNatsServer("oldest") : natsServer;
  const server = isVitest(suite) ? await finding : undefined;
  if (isVitest(suite)) await compiled;
  if (isVitest(suite) && server === undefined) {
    return { ...NOTHING, failed: 1, failures: [`${suite.name}: no nats-server`] };
  }
  if (suite.prepare !== undefined) {
    const prepared = await run({ ...suite, command: suite.prepare }, [], {
      natsServer: server,
      output,
    });
    const failure = `${suite.name}: '${suite.prepare.join(" ")}' failed`;
    if (prepared !== 0) return { ...NOTHING, failed: 1, failures: [failure] };
  }
  const report = join(scratch, `${suite.name}.json`);
  const code = await run(
    suite,
    isVitest(suite)
      ? ["--reporter=default", "--reporter=./scripts/count-reporter.ts", `--outputFile=${report}`]
      : [],
    { natsServer: server, output },
  );
  const count = isVitest(suite) ? readReport(report) : NOTHING;
  if (code === 0) return isVitest(suite) ? count : { ...count, passed: 1 };
  const why = code === undefined ? "killed, it hangs" : `exit code ${code}`;
  // A suite may fail without a failed test: a file that does not load, an unhandled rejection.
  return {
    ...count,
    failed: Math.max(1, count.failed),
    failures: count.failures.length > 0 ? count.failures : [`${suite.name}: ${why}`],
  };
}

/** Runs a suite, shows its output and returns its line of the summary. */
async function runShown(suite: Suite): Promise<{ readonly count: Count; readonly row: string }> {
  const heading = `\n== ${suite.name} (budget ${suite.budgetS} s)\n`;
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
    `${count.skipped} skipped`.padStart(12),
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

const suites = choose(process.argv.slice(2));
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
const natsServer = suites.some(isVitest) ? findNatsServer() : undefined;
// The same folder as in vitest.config.ts.
process.env["NODE_COMPILE_CACHE"] ??= join(ROOT, ".cache/node-compile");
const compiled = suites.some(isVitest) ? prepareStarts() : undefined;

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
const failedLines = failures.map((failure) => `FAILED ${failure}\n`);
console.log(`\n${rows.join("\n")}\n\n${failedLines.join("")}${passed} passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
