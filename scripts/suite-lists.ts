/** The suites that scripts/suites.ts runs, their groups, and the test files of each. test/tidy/suites.test.ts checks them. */
import { randomInt } from "node:crypto";
import { globSync } from "node:fs";
import { join } from "node:path";
import { RELEASES } from "../test/upgrade/versions.ts";
import config from "../vitest.config.ts";
import { SLOW_TESTS } from "./slow-tests.ts";

interface Project {
  readonly name: string;
  readonly include: readonly string[];
  readonly exclude: readonly string[];
}

interface Tests {
  /** A project of vitest.config.ts. */
  readonly project: string;
  /** Default: all files of the project. */
  readonly only?: readonly string[];
  readonly except?: readonly string[];
}

export type Suite = {
  readonly name: string;
  readonly budgetS: number;
  readonly cores: 1 | 2;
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
} & (
  | { readonly tests: Tests }
  | {
      /** A script of node_modules/.bin or of the repository, with its arguments. */
      readonly command: readonly string[];
      /** True if it needs nats-server and the bundle, as tests do. */
      readonly startsServers?: boolean;
    }
);

/** Returns the files that vitest is given. Throws if a list names a file that its project lacks. */
export function filesOf({ project, only, except = [] }: Tests): string[] {
  const projects = config.test!.projects as readonly { readonly test: Project }[];
  const { include, exclude } = projects.find(({ test }) => test.name === project)!.test;
  const all = globSync(include, { cwd: join(import.meta.dirname, ".."), exclude });
  const unknown = [...(only ?? []), ...except].filter((file) => !all.includes(file));
  if (unknown.length > 0) throw new Error(`The project ${project} lacks ${unknown.join(", ")}.`);
  return (only ?? all).filter((file) => !except.includes(file));
}

/** The files of a project that are neither slow nor in `elsewhere`. */
const usual = (project: string, elsewhere: readonly string[] = []): Tests => ({
  project,
  except: [...(SLOW_TESTS[project] ?? []), ...elsewhere],
});

/** Projects whose nodes share their build processes. In the others, such as `unit`, `crash` and `install`, each node starts its own. */
export const SHARING_BUILDS: ReadonlySet<string> = new Set([
  ...["access", "agents", "cluster-cases", "history", "integration", "model", "python", "releases"],
  ...["upgrade", "web"],
]);

/** The seed of the long runs. The summary has it with each command that fails. */
const SEED = process.env["SUITES_SEED"] ?? String(randomInt(2 ** 31));

const script = (
  name: string,
  args = "",
): { readonly command: readonly string[]; readonly startsServers: true } => ({
  command: `node scripts/${name}.ts ${args}`.trim().split(" "),
  startsServers: true,
});

const PYTHON = ["sh", "scripts/cached-python.sh"];
const CHROMIUM = ["sh", "scripts/chromium.sh"];

/** The longest first, so that both cores end at about the same time. */
const STATIC: readonly Suite[] = [
  // Finds type errors too.
  { name: "lint", budgetS: 45, cores: 1, command: ["oxlint", "--threads=1"] },
  { name: "format", budgetS: 5, cores: 1, command: ["oxfmt", "--check", "--threads=1"] },
  {
    name: "imports",
    budgetS: 20,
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
  { name: "dead-code", budgetS: 15, cores: 1, command: ["knip"] },
  { name: "proto", budgetS: 5, cores: 1, command: ["buf", "lint", "proto"] },
  {
    name: "generated",
    budgetS: 10,
    cores: 1,
    command: ["node", "scripts/generate.ts", "--check"],
  },
];

/** Nearly all of it is one file, so a second core would idle. */
const SIM: Suite = { name: "sim", budgetS: 250, cores: 1, tests: usual("sim") };
/** Counts as one core although it uses two. Otherwise a core would idle until `agents` ends. */
const UNIT: Suite = { name: "unit", budgetS: 300, cores: 1, tests: usual("unit"), inMemory: true };

/** `npm test` has no time for these. */
const STORAGE_FAULTS = [
  "test/integration/bad-input/after-a-crash.test.ts",
  "test/integration/bad-input/storage-full.test.ts",
  "test/integration/nats/moved-leaders.test.ts",
  "test/integration/nats/node.test.ts",
];

const TEST: readonly Suite[] = [
  { name: "agents", budgetS: 450, cores: 1, tests: usual("agents"), inMemory: true },
  { name: "crash", budgetS: 155, cores: 1, tests: usual("crash") },
  SIM,
  // Waits for the disk most of the time.
  { name: "contract", budgetS: 60, cores: 1, tests: usual("contract") },
  ...STATIC,
  UNIT,
  {
    name: "integration",
    budgetS: 380,
    cores: 2,
    tests: usual("integration", STORAGE_FAULTS),
    inMemory: true,
  },
];

const breaking = (commit: string): string =>
  `git rev-parse --verify ${commit} >/dev/null && git archive ${commit} buf.yaml proto | buf breaking --against '-#format=tar'`;

/**
 * The suites that `.ci/run` runs after `npm test`. The long ones come first, so that both cores end together. `install` needs
 * the interpreter that `python` builds.
 */
const CI: readonly Suite[] = [
  // Builds the interpreter, with its packages in Rust, which takes most of the budget, unless the machine has it from an earlier run.
  {
    name: "python",
    budgetS: 1000,
    cores: 1,
    prepare: PYTHON,
    tests: usual("python"),
    needsHistory: true,
  },
  { name: "cluster-cases", budgetS: 900, cores: 1, tests: usual("cluster-cases") },
  {
    name: "history",
    budgetS: 700,
    cores: 1,
    prepare: ["sh", "scripts/seaweedfs.sh"],
    tests: usual("history"),
    inMemory: true,
  },
  // Builds nats-server. The usual compression would take four more minutes, so `install-all` checks the size of the archive.
  {
    name: "install",
    budgetS: 850,
    cores: 1,
    prepare: [
      "sh",
      "-c",
      `XZ_OPT=-0 node scripts/release.ts --out .cache/dist --platform ${process.platform}-${process.arch} --only folder archive npm checksums`,
    ],
    tests: {
      project: "install",
      only: ["archive", "npm", "embedded"].map((name) => `test/install/${name}.test.ts`),
    },
  },
  // Installs earlier versions, and waits for servers much of the time.
  { name: "upgrade", budgetS: 800, cores: 1, tests: usual("upgrade"), needsHistory: true },
  { name: "web", budgetS: 400, cores: 1, prepare: CHROMIUM, tests: usual("web"), inMemory: true },
  // On a new machine, this and clients-lint download the tools of each language first.
  { name: "clients", budgetS: 340, cores: 1, tests: usual("clients") },
  {
    name: "console",
    budgetS: 270,
    cores: 1,
    prepare: CHROMIUM,
    tests: usual("console"),
    inMemory: true,
  },
  { name: "access", budgetS: 270, cores: 1, tests: usual("access"), inMemory: true },
  { name: "model", budgetS: 240, cores: 1, tests: usual("model") },
  {
    name: "clients-lint",
    budgetS: 190,
    cores: 1,
    command: ["sh", "-c", 'for check in sdk/client-*/check.sh; do sh "$check" || exit; done'],
  },
  { name: "releases", budgetS: 180, cores: 1, tests: usual("releases"), inMemory: true },
  {
    name: "storage-faults",
    budgetS: 150,
    cores: 1,
    tests: { project: "integration", only: STORAGE_FAULTS },
    inMemory: true,
  },
  { name: "types", budgetS: 110, cores: 1, command: ["sh", "-c", "tsc && tsc --project console"] },
  // Three nats-servers, and clocks that are one hour apart.
  {
    name: "chaos",
    budgetS: 120,
    cores: 1,
    ...script("chaos", "--minutes 0.5 --seed 2 --nats-servers 3 --no-skips"),
  },
  { name: "python-lint", budgetS: 60, cores: 1, command: ["sh", "scripts/check-python.sh"] },
  // Shows that the script works. All mutants take hours.
  {
    name: "mutants",
    budgetS: 60,
    cores: 1,
    ...script("mutants", "answers-after-commit dedup-cursor"),
  },
  { name: "workflow-lint", budgetS: 40, cores: 1, command: ["sh", "scripts/check-workflows.sh"] },
  { name: "shell-lint", budgetS: 30, cores: 1, command: ["sh", "scripts/check-shell.sh"] },
  {
    name: "breaking",
    budgetS: 15,
    cores: 1,
    command: [
      "sh",
      "-c",
      [...RELEASES.map(breaking), "node scripts/check-compatibility.ts"].join(" && "),
    ],
    needsHistory: true,
  },
];

/** The slow files of the suites above, and all tests of NATS again with the oldest nats-server. */
const SLOW: readonly Suite[] = [
  ...[...TEST, ...CI].flatMap((suite): Suite[] => {
    const only = SLOW_TESTS[suite.name];
    if (only === undefined) return [];
    return [{ ...suite, name: `${suite.name}-slow`, tests: { project: suite.name, only } }];
  }),
  // Builds its nats-server with Go, which takes a third of the budget on a new machine.
  {
    name: "oldest-nats",
    budgetS: 700,
    cores: 2,
    tests: usual("oldest-nats"),
    inMemory: true,
    hasOldestNats: true,
  },
];

/** Tests of scripts/more-rounds.ts, with their rounds. */
const MORE_ROUNDS = {
  "fuzz:api": 200_000,
  "fuzz:rewriter": 100_000,
  "handler-model": 1000,
  "history-property": 50,
  "replay-property": 10_000,
  "upgrade-property": 300,
};

/** Everything that CI has no time for. */
const NIGHTLY: readonly Suite[] = [
  ...SLOW,
  // CI skips it without root.
  {
    name: "power-loss",
    budgetS: 300,
    cores: 1,
    tests: { project: "cluster-cases", only: ["test/cluster-cases/power-loss.test.ts"] },
  },
  // CI skips them without strace or root.
  {
    name: "file-system",
    budgetS: 120,
    cores: 1,
    tests: {
      project: "unit",
      only: ["test/unit/storage/embedded/crash.test.ts", "test/unit/storage/other-users.test.ts"],
    },
  },
  // Downloads HAProxy and nginx if the machine has none.
  { name: "proxies", budgetS: 90, cores: 2, tests: usual("proxies") },
  // Tests the benchmarks, not the product.
  { name: "bench", budgetS: 310, cores: 2, tests: usual("bench") },
  {
    name: "chaos-long",
    budgetS: 1200,
    cores: 2,
    ...script("chaos", `--minutes 10 --seeds 2 --seed ${SEED} --no-skips`),
  },
  { name: "restore-drill", budgetS: 900, cores: 2, ...script("restore-drill", `--seed ${SEED}`) },
  { name: "cluster-starts", budgetS: 600, cores: 2, ...script("cluster-starts") },
  {
    name: "install-all",
    budgetS: 1500,
    cores: 2,
    prepare: ["sh", "scripts/prepare-installations.sh"],
    tests: usual("install"),
  },
  {
    name: "mutants-all",
    budgetS: 14_400,
    cores: 1,
    prepare: PYTHON,
    ...script("mutants"),
    needsHistory: true,
  },
  ...[0, 1].map((half): Suite => ({
    name: `model-long-${half + 1}`,
    budgetS: 7200,
    cores: 1,
    ...script("more-rounds", `model 150 ${Number(SEED) + 150 * half}`),
  })),
  { name: "sim-long", budgetS: 3000, cores: 1, ...script("sim", `--seeds 2000 --seed ${SEED}`) },
  ...["embedded", "jetstream"].map((storage): Suite => ({
    name: `crash-${storage}`,
    budgetS: 1200,
    cores: 1,
    ...script("crash", `--kills 50 --seed ${SEED} --storage ${storage}`),
  })),
  ...Object.entries(MORE_ROUNDS).map(([name, rounds]): Suite => ({
    name,
    budgetS: 3600,
    cores: 1,
    ...script("more-rounds", `${name} ${rounds} ${SEED}`),
  })),
  {
    name: "python-packages",
    budgetS: 1800,
    cores: 1,
    prepare: PYTHON,
    ...script("python-packages"),
  },
  // Boots an emulated machine.
  {
    name: "cgroup",
    budgetS: 600,
    cores: 1,
    prepare: ["sh", "scripts/prepare-guest.sh"],
    tests: usual("cgroup"),
  },
];

export const SUITES: readonly Suite[] = [...TEST, ...CI, ...NIGHTLY];

export const GROUPS: ReadonlyMap<string, readonly Suite[]> = new Map([
  ["verify", [SIM, ...STATIC, UNIT]],
  ["test", TEST],
  ["ci", CI],
  ["slow", SLOW],
  ["model-long", NIGHTLY.filter(({ name }) => name.startsWith("model-long-"))],
  ["nightly-rest", NIGHTLY.filter(({ name }) => !/^(model-long-|mutants-all)/.test(name))],
  ["nightly", NIGHTLY],
]);
