import { join } from "node:path";
import { defineConfig } from "vitest/config";

// Worker threads and servers that tests start load compiled sources from here, in half the time.
process.env["NODE_COMPILE_CACHE"] ??= join(import.meta.dirname, ".cache/node-compile");

// Keeps the contexts and logins of the developer away from the commands that tests run.
process.env["CAXTON_CONTEXTS_FILE"] = join(import.meta.dirname, ".cache/no-contexts.json");
delete process.env["CAXTON_ENDPOINT"];

/** Folders of test/ whose tests need more than a process of their own; all others are unit tests. */
const SPECIAL = {
  contract: ["contract"],
  sim: ["sim"],
  agents: ["agents"],
  integration: ["integration", "api", "cli"],
  releases: ["releases"],
  access: ["access"],
  web: ["web"],
  console: ["console"],
  history: ["history", "backup"],
  bench: ["bench"],
  upgrade: ["upgrade"],
  python: ["python"],
  crash: ["crash"],
  proxies: ["proxies"],
  install: ["install"],
  cgroup: ["cgroup"],
  clients: ["clients"],
  model: ["model"],
  clusterCases: ["cluster-cases"],
} as const;

/**
 * These run with the cluster cases, and not among the five workers of `integration`. They expect partitions and the leadership
 * to stay where they are, and a node that gets no processor for a second counts as dead.
 */
const STEADY_CLUSTERS = [
  "test/integration/cluster/{interrupted-deploy,operations,reconnect,recover}.test.ts",
  "test/integration/nats/server-cluster.test.ts",
];

/**
 * For projects whose tests create and copy thousands of WebAssembly memories in their own process. With the defaults, V8 collects
 * its whole heap for each 64 MB of buffers, and each 4 KiB of a new buffer costs a page fault.
 */
const MANY_MEMORIES = {
  v8Flags: [
    "--external-memory-accounted-in-global-limit",
    "--initial-old-space-size=1024",
    "--min-semi-space-size=64",
  ],
  env: { GLIBC_TUNABLES: "glibc.malloc.hugetlb=1" },
};

const globs = (folders: readonly string[]) => folders.map((name) => `test/${name}/**/*.test.ts`);

const project = (
  name: string,
  options: {
    include: readonly string[];
    exclude?: readonly string[];
    testTimeout: number;
    maxWorkers: number;
    isolate?: boolean;
    v8Flags?: readonly string[];
    env?: Record<string, string>;
  },
) => ({
  test: {
    name,
    include: [...options.include],
    exclude: [...(options.exclude ?? [])],
    testTimeout: options.testTimeout,
    hookTimeout: options.testTimeout,
    teardownTimeout: 10_000,
    maxWorkers: options.maxWorkers,
    isolate: options.isolate ?? true,
    setupFiles: ["test/support/after-each-file.ts"],
    // A wait ends when it is so; on a busy machine the usual second is no sign that it won't be.
    expect: { poll: { timeout: 30_000, interval: 50 } },
    environment: "node" as const,
    // Worker threads refuse the flag that allows many WebAssembly memories.
    pool: "forks" as const,
    execArgv: ["--disable-wasm-trap-handler", ...(options.v8Flags ?? [])],
    // Many short-lived processes share two cores. With V8's usual four background threads, a process optimises much code that it never runs again.
    env: { NODE_OPTIONS: `--v8-pool-size=1 ${process.env["NODE_OPTIONS"] ?? ""}`, ...options.env },
    // Node.js loads the sources itself, as in a server. That uses the compile cache, and rules out `vi.mock`.
    experimental: { viteModuleRunner: false, nodeLoader: false },
  },
});

export default defineConfig({
  test: {
    projects: [
      project("unit", {
        include: ["test/**/*.test.ts"],
        exclude: globs(Object.values(SPECIAL).flat()),
        testTimeout: 60_000,
        // One more than there are cores, because some of these wait.
        maxWorkers: 3,
        // Importing the sources takes longer than most files, so each process does it once.
        isolate: false,
      }),
      project("contract", {
        include: globs(SPECIAL.contract),
        testTimeout: 60_000,
        maxWorkers: 2,
        isolate: false,
      }),
      project("sim", { include: globs(SPECIAL.sim), testTimeout: 180_000, maxWorkers: 1 }),
      // One process, so that the compiler is loaded and warmed up once.
      project("agents", {
        include: globs(SPECIAL.agents),
        testTimeout: 120_000,
        maxWorkers: 1,
        isolate: false,
        ...MANY_MEMORIES,
      }),
      project("integration", {
        include: globs(SPECIAL.integration),
        exclude: STEADY_CLUSTERS,
        testTimeout: 120_000,
        // Most of these wait: for servers that start, that are killed, and that notice it.
        maxWorkers: 5,
        isolate: false,
      }),
      // The tests of other projects that depend on how nats-server behaves.
      project("oldest-nats", {
        include: [
          "test/contract/storage/jetstream*.test.ts",
          "test/unit/storage/jetstream/**/*.test.ts",
          "test/integration/nats/**/*.test.ts",
          "test/access/nats.test.ts",
        ],
        // full-disk-unseen needs a server that is silent after a failed write. The oldest one reports the error.
        exclude: ["**/{script,nats-documents,full-disk-unseen}.test.ts"],
        testTimeout: 120_000,
        // Has one of STEADY_CLUSTERS.
        maxWorkers: 2,
        isolate: false,
      }),
      project("releases", {
        include: globs(SPECIAL.releases),
        testTimeout: 120_000,
        maxWorkers: 2,
        isolate: false,
      }),
      project("access", {
        include: globs(SPECIAL.access),
        testTimeout: 120_000,
        maxWorkers: 3,
        isolate: false,
      }),
      project("web", {
        include: globs(SPECIAL.web),
        testTimeout: 120_000,
        maxWorkers: 2,
        isolate: false,
      }),
      project("history", {
        include: globs(SPECIAL.history),
        testTimeout: 120_000,
        maxWorkers: 2,
        isolate: false,
      }),
      project("console", {
        include: globs(SPECIAL.console),
        testTimeout: 120_000,
        maxWorkers: 1,
        isolate: false,
      }),
      project("upgrade", {
        include: globs(SPECIAL.upgrade),
        testTimeout: 600_000,
        maxWorkers: 1,
        ...MANY_MEMORIES,
      }),
      // One process, so that the interpreter is rewritten and optimised once.
      project("python", {
        include: globs(SPECIAL.python),
        testTimeout: 120_000,
        maxWorkers: 1,
        isolate: false,
        ...MANY_MEMORIES,
      }),
      project("bench", { include: globs(SPECIAL.bench), testTimeout: 120_000, maxWorkers: 1 }),
      project("install", {
        include: globs(SPECIAL.install),
        testTimeout: 1_200_000,
        maxWorkers: 1,
      }),
      project("cgroup", { include: globs(SPECIAL.cgroup), testTimeout: 1_200_000, maxWorkers: 1 }),
      project("clients", { include: globs(SPECIAL.clients), testTimeout: 600_000, maxWorkers: 1 }),
      project("proxies", { include: globs(SPECIAL.proxies), testTimeout: 120_000, maxWorkers: 1 }),
      project("cluster-cases", {
        include: [...globs(SPECIAL.clusterCases), ...STEADY_CLUSTERS],
        testTimeout: 180_000,
        // They wait for elections about half of the time.
        maxWorkers: 2,
      }),
      // Shrinking a failure takes many runs.
      project("model", { include: globs(SPECIAL.model), testTimeout: 3_600_000, maxWorkers: 1 }),
      project("crash", { include: globs(SPECIAL.crash), testTimeout: 300_000, maxWorkers: 1 }),
    ],
  },
});
