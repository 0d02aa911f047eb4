/**
 * Removes guards from the code, one at a time, and checks that the test of each guard fails.
 * Usage: node scripts/mutants.ts [<name>...]
 *
 * A mutant is a patch in test/mutants that begins with `# guard: what it removes` and
 * `# test: <project> <file> -t "<full name>"`. The patches are applied to a copy of the working tree. Exits with 1 if a
 * mutant survives, its patch does not apply, or its test fails without the patch.
 */
import { spawn } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { natsServerPath } from "../examples/wordcount/nats-server.ts";

const ROOT = join(import.meta.dirname, "..");
const PATCHES = "test/mutants";
const NOT_COPIED = new Set([
  ".git",
  "node_modules",
  ".cache",
  ".caxton",
  "coverage",
  "dist",
  "lib",
]);
/**
 * A test hangs if it takes HANG_MS more than HANG_FACTOR times what the guards' tests in its file take without the mutant. The mutant then counts as
 * caught. It is listed separately, because the machine may have become slow.
 */
const HANG_MS = 60_000;
const HANG_FACTOR = 2;
/** Maximum duration of the run that looks for tests that fail in the unchanged code, for each project. */
const BASELINE_MS = 3_600_000;
const HANGS: Results = new Map();

interface Mutant {
  readonly name: string;
  readonly guard: string;
  readonly project: string;
  readonly file: string;
  readonly test: string;
}

/** By the full name of each test. */
type Results = ReadonlyMap<string, { readonly status: string; readonly fileMs: number }>;

interface TestReport {
  readonly testResults: readonly {
    readonly startTime: number;
    readonly endTime: number;
    readonly assertionResults: readonly { readonly fullName: string; readonly status: string }[];
  }[];
}

type Outcome =
  | "caught"
  | "hangs"
  | "SURVIVED"
  | "PATCH DOES NOT APPLY"
  | "TEST DOES NOT RUN"
  | "TEST FAILS WITHOUT IT";

const wanted = process.argv.slice(2);
const mutants = readdirSync(join(ROOT, PATCHES))
  .filter((name) => name.endsWith(".patch"))
  .map((name) => readMutant(basename(name, ".patch")))
  .filter(({ name }) => wanted.length === 0 || wanted.includes(name));
const unknown = wanted.filter((name) => !mutants.some((mutant) => mutant.name === name));
if (unknown.length > 0) {
  console.error(`no mutant of ${PATCHES} is called ${unknown.join(", ")}`);
  process.exit(2);
}

const copy = mkdtempSync(join(tmpdir(), "caxton-mutants-"));
process.once("SIGINT", () => process.exit(130)).once("SIGTERM", () => process.exit(143));
process.once("exit", () => {
  rmSync(copy, { recursive: true, force: true });
});
cpSync(ROOT, copy, { recursive: true, filter: (path) => !NOT_COPIED.has(basename(path)) });
// The tests of upgrades need the history. Those of Python need `npm run python`.
mkdirSync(join(copy, ".cache"));
for (const path of ["node_modules", ".git", ".cache/python"]) {
  if (existsSync(join(ROOT, path))) symlinkSync(join(ROOT, path), join(copy, path));
}
process.env["CAXTON_NATS_SERVER"] ??= natsServerPath();

const passing = await passingTests(mutants);
const outcomes: Outcome[] = [];
for (const mutant of mutants) {
  const fileMs = passing.get(mutant.test);
  const outcome = fileMs === undefined ? "TEST FAILS WITHOUT IT" : await tryMutant(mutant, fileMs);
  outcomes.push(outcome);
  console.log(`${mutant.name.padEnd(24)} ${outcome.padEnd(22)} ${mutant.guard}`);
  if (outcome !== "caught") console.log(`  ${mutant.file}: ${mutant.test}`);
}
const count = (outcome: Outcome): number => outcomes.filter((it) => it === outcome).length;
const noticed = count("caught") + count("hangs");
const failed = mutants.length - noticed;
console.log(
  `\n${noticed} caught (${count("hangs")} of them by a test that hung), ${failed} failed`,
);
process.exitCode = failed === 0 ? 0 : 1;

function readMutant(name: string): Mutant {
  const text = readFileSync(join(ROOT, PATCHES, `${name}.patch`), "utf8");
  const match = /^# guard: (.+)\n# test: (\S+) (\S+) -t "(.+)"\n/.exec(text);
  if (match === null) throw new Error(`${PATCHES}/${name}.patch does not begin with its header`);
  const [, guard, project, file, test] = match as unknown as [string, ...string[]];
  return { name, guard: guard!, project: project!, file: file!, test: test! };
}

/** Returns the names of the tests that pass in the unchanged code, with the durations of their files. */
async function passingTests(of: readonly Mutant[]): Promise<Map<string, number>> {
  const passed = new Map<string, number>();
  // One project at a time: vitest refuses some combinations.
  for (const [project, members] of Map.groupBy(of, (mutant) => mutant.project)) {
    const files = new Set(members.map(({ file }) => file));
    const args = [...files, ...only(members.map(({ test }) => test))];
    for (const [name, { status, fileMs }] of await runTests(project, args, BASELINE_MS)) {
      if (status === "passed") passed.set(name, fileMs);
    }
  }
  return passed;
}

async function tryMutant({ name, project, file, test }: Mutant, fileMs: number): Promise<Outcome> {
  const patch = join(ROOT, PATCHES, `${name}.patch`);
  if ((await run("git", ["apply", patch])) !== 0) return "PATCH DOES NOT APPLY";
  const results = await runTests(project, [file, ...only([test])], HANG_MS + HANG_FACTOR * fileMs);
  if ((await run("git", ["apply", "--reverse", patch])) !== 0) {
    throw new Error(`${name}.patch can't be taken back`);
  }
  if (results === HANGS) return "hangs";
  const status = results.get(test)?.status;
  if (status === "passed") return "SURVIVED";
  return status === "failed" ? "caught" : "TEST DOES NOT RUN";
}

/** Returns the arguments of vitest that select tests by their full names. */
function only(tests: readonly string[]): string[] {
  // vitest matches names whose parts are joined with " > ", but reports them joined with a space.
  const patterns = tests.map((test) =>
    test
      .split(" ")
      .map((word) => RegExp.escape(word))
      .join("(?: >)? "),
  );
  return ["-t", `^(${patterns.join("|")})$`];
}

/** Runs tests. Returns no results if vitest wrote no report. */
async function runTests(
  project: string,
  args: readonly string[],
  limitMs: number,
): Promise<Results> {
  const report = join(copy, "mutants-report.json");
  rmSync(report, { force: true });
  const output = ["--reporter=json", `--outputFile=${report}`];
  const code = await run("vitest", ["run", "--project", project, ...output, ...args], limitMs);
  if (code === undefined) return HANGS;
  if (!existsSync(report)) return new Map();
  const { testResults } = JSON.parse(readFileSync(report, "utf8")) as TestReport;
  return new Map(
    testResults.flatMap(({ assertionResults, startTime, endTime }) =>
      assertionResults.map(
        ({ fullName, status }) => [fullName, { status, fileMs: endTime - startTime }] as const,
      ),
    ),
  );
}

/** Runs a command. Resolves with its exit code, or with undefined if the command was killed after `limitMs`. */
function run(
  command: string,
  args: readonly string[],
  limitMs = HANG_MS,
): Promise<number | undefined> {
  const path = `${join(ROOT, "node_modules/.bin")}:${process.env["PATH"] ?? ""}`;
  // Starts the command in its own process group, so that its looping workers are killed too.
  const child = spawn(command, [...args], {
    cwd: copy,
    detached: true,
    stdio: "ignore",
    // Prevents git from using a repository in a folder above the copy.
    env: { ...process.env, PATH: path, GIT_CEILING_DIRECTORIES: tmpdir() },
  });
  const killGroup = () => {
    if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, "SIGKILL");
  };
  process.once("exit", killGroup);
  return new Promise((resolve, reject) => {
    let hangs = false;
    const timer = setTimeout(() => {
      hangs = true;
      killGroup();
    }, limitMs);
    child.once("error", reject);
    child.once("exit", (code) => {
      clearTimeout(timer);
      process.off("exit", killGroup);
      resolve(hangs ? undefined : (code ?? 1));
    });
  });
}
