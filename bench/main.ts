/** The benchmarks. `npm run bench -- SCENARIO` runs one of them. docs/benchmark-scenarios.md describes the scenarios. */
import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import yargs from "yargs";
import { hideBin } from "yargs/helpers";
import { exitOnSignals } from "./harness/at-exit.ts";
import { withScratch } from "./harness/disk.ts";
import { describeEnvironment } from "./harness/environment.ts";
import { type BenchStorage, STORAGES, withStorage } from "./harness/nats-storage.ts";
import { moveToObserverCore } from "./harness/pinning.ts";
import { asJson, asTable, type Report } from "./harness/report.ts";
import { access } from "./scenarios/access.ts";
import { activate } from "./scenarios/activate.ts";
import { clusterThroughput } from "./scenarios/cluster-throughput.ts";
import { density } from "./scenarios/density.ts";
import { failover } from "./scenarios/failover.ts";
import { failoverNats } from "./scenarios/failover-nats.ts";
import { handover } from "./scenarios/handover.ts";
import { history } from "./scenarios/history.ts";
import { historyCost } from "./scenarios/history-cost.ts";
import { invoke } from "./scenarios/invoke.ts";
import { limits } from "./scenarios/limits.ts";
import type {
  ClusterLoadOptions,
  ClusterThroughputOptions,
  CoresOptions,
  CounterScenarioOptions,
  FailoverOptions,
  InvokeOptions,
  NativeOptions,
  OutsideOptions,
  PeerOptions,
  RecoverOptions,
  RingLoadOptions,
  RingScenarioOptions,
  ScenarioOptions,
  SoakOptions,
  UpgradeOptions,
} from "./scenarios/options.ts";
import { native } from "./scenarios/native.ts";
import { neighbours } from "./scenarios/neighbours.ts";
import { outside } from "./scenarios/outside.ts";
import { peerRestate } from "./scenarios/peer-restate.ts";
import { recover } from "./scenarios/recover.ts";
import { remoteAsk } from "./scenarios/remote-ask.ts";
import { rest } from "./scenarios/rest.ts";
import { sizing, SIZING_KINDS } from "./scenarios/sizing.ts";
import { soak } from "./scenarios/soak.ts";
import { tellDurable } from "./scenarios/tell-durable.ts";
import { tellEphemeral } from "./scenarios/tell-ephemeral.ts";
import { tellHalfLoad } from "./scenarios/tell-half-load.ts";
import { throughputCores } from "./scenarios/throughput-cores.ts";
import { upgrade } from "./scenarios/upgrade.ts";
import { web } from "./scenarios/web.ts";

type Measured = Pick<Report, "figures" | "ratios"> & Partial<Pick<Report, "environment">>;

interface CommonArguments {
  readonly json: boolean;
  readonly seconds: number;
  readonly directory: string;
  readonly storage: BenchStorage;
  readonly replicas: number;
}

interface LoadArguments extends CommonArguments {
  readonly inFlight: number;
  readonly agent: string;
}

interface RingArguments extends LoadArguments {
  readonly actors: readonly number[];
}

type CoresArguments = LoadArguments & Pick<CoresOptions, "actors" | "durability">;

interface CounterArguments extends CommonArguments {
  readonly small: number;
  readonly js: number;
}

type InvokeArguments = CommonArguments & Omit<InvokeOptions, keyof ScenarioOptions>;
type RecoverArguments = CommonArguments & Omit<RecoverOptions, keyof ScenarioOptions>;
type PeerArguments = CommonArguments & Omit<PeerOptions, keyof ScenarioOptions>;
type NativeArguments = CommonArguments & Omit<NativeOptions, keyof ScenarioOptions>;
type FailoverArguments = CommonArguments & Omit<FailoverOptions, keyof ScenarioOptions>;
type ClusterLoadArguments = CommonArguments & Omit<ClusterLoadOptions, keyof ScenarioOptions>;
type ClusterThroughputArguments = CommonArguments &
  Omit<ClusterThroughputOptions, keyof ScenarioOptions>;
type OutsideArguments = CommonArguments & Omit<OutsideOptions, keyof ScenarioOptions>;
type SoakArguments = CommonArguments & Omit<SoakOptions, keyof ScenarioOptions>;
type UpgradeArguments = CommonArguments & Omit<UpgradeOptions, keyof ScenarioOptions>;

const loadOptions = {
  inFlight: { type: "number", default: 4000, describe: "messages in flight" },
  agent: { choices: ["c", "assemblyscript"], default: "c", describe: "language of the agent" },
} as const;

const accessOptions = {
  before: { type: "string", default: "82791748", describe: "commit to compare with" },
} as const;

const ringOptions = {
  actors: {
    type: "number",
    array: true,
    default: [1000, 2, 10_000],
    describe: "one measurement for each number",
  },
  ...loadOptions,
} as const;

const halfLoadOptions = { actors: { type: "number", default: 1000 }, ...loadOptions } as const;

const coresOptions = {
  ...halfLoadOptions,
  durability: {
    array: true,
    choices: ["durable", "ephemeral"],
    default: ["durable", "ephemeral"],
    describe: "durability of the actors",
  },
} as const;

const counterOptions = (small: number, js: number) =>
  ({
    small: { type: "number", default: small, describe: "actors in AssemblyScript; 0 for none" },
    js: { type: "number", default: js, describe: "actors in TypeScript; 0 for none" },
  }) as const;

const invokeOptions = {
  agent: { choices: ["c", "typescript"], default: "c", describe: "language of the agent" },
} as const;

const recoverOptions = {
  actors: { type: "number", default: 100_000 },
  turns: { type: "number", default: 10, describe: "turns of each actor" },
  tailTurns: { type: "number", default: 1_000_000, describe: "turns to replay, of all actors" },
} as const;

const soakOptions = {
  seconds: { type: "number", default: 600, describe: "duration of the measurement" },
  actors: { type: "number", default: 1000 },
  visits: { type: "number", default: 20, describe: "messages caused by one ask" },
} as const;

const upgradeOptions = {
  sizes: { type: "number", array: true, default: [100, 1000, 10_000], describe: "KB of variables" },
  rounds: { type: "number", default: 10, describe: "deployments for each size" },
  actors: { type: "number", default: 10_000, describe: "actors that are upgraded under load" },
} as const;

const outsideOptions = {
  calls: { type: "number", default: 10_000, describe: "HTTP calls in flight" },
  people: { type: "number", default: 10_000, describe: "handlers that wait for a person" },
} as const;

const webOptions = {
  sockets: { type: "number", default: 10_000, describe: "idle WebSockets, each on its own actor" },
} as const;

const historyOptions = {
  turns: { type: "number", default: 100_000, describe: "turns of the actor that is inspected" },
  actors: { type: "number", default: 10_000, describe: "actors that are searched" },
} as const;

const historyCostOptions = {
  ...halfLoadOptions,
  rounds: { type: "number", default: 3, describe: "measurements of each server" },
  before: { type: "string", default: "7ffc499d", describe: "commit to compare with" },
} as const;

const nativeOptions = {
  messages: { type: "number", default: 100_000, describe: "messages to publish" },
  payloadBytes: { type: "number", default: 256, describe: "size of each message" },
} as const;

const failoverOptions = {
  storage: {
    choices: STORAGES,
    default: "jetstream-fast",
    describe: "storage of the server",
  },
  replicas: { choices: [3], default: 3, describe: "nats-servers" },
  rounds: {
    type: "number",
    default: 5,
    describe: "kills of the server that the node uses, and as many of another",
  },
  perSecond: { type: "number", default: 50, describe: "messages per second" },
} as const;

/** The nats-servers share a disk here. If they synced each message, that would take most of the time. */
const clusterOptions = {
  storage: {
    choices: STORAGES,
    default: "jetstream-fast",
    describe: "storage of the nodes",
  },
  replicas: { choices: [1, 3], default: 3, describe: "nats-servers that store each message" },
} as const;

const clusterLoadOptions = (rounds: string) =>
  ({
    ...clusterOptions,
    rounds: { type: "number", default: 6, describe: rounds },
    actors: { type: "number", default: 1000 },
    perSecond: { type: "number", default: 100, describe: "messages per second" },
  }) as const;

const sizingOptions = {
  kinds: { array: true, choices: SIZING_KINDS, default: SIZING_KINDS, describe: "agents" },
  scale: { type: "number", default: 1, describe: "factor for the numbers of actors" },
} as const;

const peerOptions = {
  cache: {
    type: "string",
    default: join(homedir(), ".cache/caxton-bench"),
    describe: "folder for downloaded packages",
  },
} as const;

await yargs(hideBin(process.argv))
  .scriptName("npm run bench --")
  .option("json", { type: "boolean", default: false, describe: "print JSON in the last line" })
  .option("seconds", { type: "number", default: 30, describe: "duration of each measurement" })
  .option("directory", {
    type: "string",
    default: tmpdir(),
    describe: "where to store the data",
  })
  .option("storage", {
    choices: STORAGES,
    default: "embedded" as const,
    describe: "storage of the servers",
  })
  .option("replicas", {
    choices: [1, 3],
    default: 1,
    describe: "nats-servers that store each message",
  })
  .command("limits", "the limits of this machine", {}, (args) =>
    run("limits", args as unknown as CommonArguments, limits),
  )
  .command("tell-durable", "durable messages between actors", ringOptions, (args) =>
    runRing("tell-durable", args as unknown as RingArguments, tellDurable),
  )
  .command(
    "tell-half-load",
    "latency of durable messages at half load",
    halfLoadOptions,
    (args) => {
      const { actors, ...load } = args as unknown as LoadArguments & { readonly actors: number };
      return runLoad("tell-half-load", load, (options) => tellHalfLoad({ ...options, actors }));
    },
  )
  .command("tell-ephemeral", "messages between actors without a log", ringOptions, (args) =>
    runRing("tell-ephemeral", args as unknown as RingArguments, tellEphemeral),
  )
  .command(
    "throughput-cores",
    "messages between actors on one core and on two",
    coresOptions,
    (args) => {
      const { actors, durability, ...load } = args as unknown as CoresArguments;
      return runLoad("throughput-cores", load, (options) =>
        throughputCores({ ...options, actors, durability }),
      );
    },
  )
  .command("invoke", "asks to a durable actor over gRPC", invokeOptions, (args) => {
    const { agent, ...common } = args as unknown as InvokeArguments;
    return run("invoke", common, (options) => invoke({ ...options, agent }));
  })
  .command("rest", "asks over REST, compared with a bare HTTP server", {}, (args) =>
    run("rest", args as unknown as CommonArguments, rest),
  )
  .command(
    "native",
    "messages from a plain NATS client; needs --storage jetstream",
    nativeOptions,
    (args) => {
      const { messages, payloadBytes, ...common } = args as unknown as NativeArguments;
      return run("native", common, (options) => native({ ...options, messages, payloadBytes }));
    },
  )
  .command(
    "failover-nats",
    "how long a node waits when a NATS leader dies",
    failoverOptions,
    (args) => {
      const { rounds, perSecond, ...common } = args as unknown as FailoverArguments;
      return run("failover-nats", common, (options) =>
        failoverNats({ ...options, rounds, perSecond }),
      );
    },
  )
  .command(
    "failover",
    "how long a cluster needs to replace a killed node",
    {
      ...clusterLoadOptions("kills, in turn of the leader and of another node"),
      killNats: { type: "boolean", default: false, describe: "also kill the node's nats-server" },
    },
    ({ killNats, ...args }) =>
      runClusterLoad("failover", args as unknown as ClusterLoadArguments, (options) =>
        failover({ ...options, killNats }),
      ),
  )
  .command(
    "handover",
    "how long clients wait while nodes are drained",
    clusterLoadOptions("nodes to drain"),
    (args) => runClusterLoad("handover", args as unknown as ClusterLoadArguments, handover),
  )
  .command(
    "cluster-throughput",
    "processor time of messages on one, two and three nodes",
    { ...clusterOptions, inFlight: loadOptions.inFlight },
    (args) => {
      const { inFlight, ...common } = args as unknown as ClusterThroughputArguments;
      return runOnAllCores("cluster-throughput", common, (options) =>
        clusterThroughput({ ...options, inFlight }),
      );
    },
  )
  .command(
    "remote-ask",
    "asks through a node that does not own the actor",
    clusterOptions,
    (args) => runOnAllCores("remote-ask", args as unknown as CommonArguments, remoteAsk),
  )
  .command("neighbours", "asks beside an agent that uses all it may", {}, (args) =>
    runOnAllCores("neighbours", args as unknown as CommonArguments, neighbours),
  )
  .command(
    "access",
    "asks with logins, roles and the audit log",
    accessOptions,
    ({ before, ...args }) =>
      run("access", args as unknown as CommonArguments, (options) =>
        access({ ...options, before }),
      ),
  )
  .command("outside", "agents that wait for HTTP servers and people", outsideOptions, (args) => {
    const { calls, people, ...common } = args as unknown as OutsideArguments;
    return run("outside", common, (options) => outside({ ...options, calls, people }));
  })
  .command(
    "web",
    "first words of routes, and idle WebSockets",
    webOptions,
    ({ sockets, ...args }) =>
      run("web", args as unknown as CommonArguments, (options) => web({ ...options, sockets })),
  )
  .command("density", "live actors in a gigabyte", counterOptions(10_000, 2000), (args) =>
    runCounter("density", args as unknown as CounterArguments, density),
  )
  .command(
    "sizing",
    "what a message and an actor cost",
    sizingOptions,
    ({ kinds, scale, ...args }) =>
      run("sizing", args as unknown as CommonArguments, (options) =>
        sizing({ ...options, kinds, scale }),
      ),
  )
  .command("activate", "loading actors back into memory", counterOptions(10_000, 1000), (args) =>
    runCounter("activate", args as unknown as CounterArguments, activate),
  )
  .command("recover", "a restart after a kill, with many actors", recoverOptions, (args) => {
    const { actors, turns, tailTurns, ...common } = args as unknown as RecoverArguments;
    return run("recover", common, (options) => recover({ ...options, actors, turns, tailTurns }));
  })
  .command("upgrade", "actors keep their variables under new code", upgradeOptions, (args) => {
    const { sizes, rounds, actors, ...common } = args as unknown as UpgradeArguments;
    return run("upgrade", common, (options) => upgrade({ ...options, sizes, rounds, actors }));
  })
  .command(
    "history",
    "past turns, and a search of actors",
    historyOptions,
    ({ turns, actors, ...args }) =>
      runOnAllCores("history", args as unknown as CommonArguments, (options) =>
        history({ ...options, turns, actors }),
      ),
  )
  .command(
    "history-cost",
    "tell-durable with history and an archive",
    historyCostOptions,
    ({ actors, rounds, before, ...args }) =>
      runLoad("history-cost", args as unknown as LoadArguments, (options) =>
        historyCost({ ...options, actors, rounds, before }),
      ),
  )
  .command("peer-restate", "the same work on Caxton and on Restate", peerOptions, (args) => {
    const { cache, ...common } = args as unknown as PeerArguments;
    return run("peer-restate", common, (options) => peerRestate({ ...options, cache }));
  })
  .command("soak", "memory, latency and disk space over a long time", soakOptions, (args) => {
    const { actors, visits, ...common } = args as unknown as SoakArguments;
    return run("soak", common, (options) => soak({ ...options, actors, visits }));
  })
  .demandCommand(1, "name a scenario")
  .strict()
  .parseAsync();

function runRing(
  scenario: string,
  args: RingArguments,
  measure: (options: RingScenarioOptions) => Promise<Measured>,
): Promise<void> {
  const { actors } = args;
  return runLoad(scenario, args, (options) => measure({ ...options, actors }));
}

function runLoad(
  scenario: string,
  args: LoadArguments,
  measure: (options: RingLoadOptions) => Promise<Measured>,
): Promise<void> {
  const { inFlight } = args;
  const language = args.agent === "c" ? "c" : "assemblyscript";
  return run(scenario, args, (options) => measure({ ...options, inFlight, language }));
}

function runClusterLoad(
  scenario: string,
  { actors, rounds, perSecond, ...common }: ClusterLoadArguments,
  measure: (options: ClusterLoadOptions) => Promise<Measured>,
): Promise<void> {
  return runOnAllCores(scenario, common, (options) =>
    measure({ ...options, actors, rounds, perSecond }),
  );
}

function runCounter(
  scenario: string,
  args: CounterArguments,
  measure: (options: CounterScenarioOptions) => Promise<Measured>,
): Promise<void> {
  const { small, js } = args;
  return run(scenario, args, (options) => measure({ ...options, actors: { small, js } }));
}

/** Runs a scenario with more processes than cores. They all share all cores. */
function runOnAllCores(
  scenario: string,
  args: CommonArguments,
  measure: (options: ScenarioOptions) => Promise<Measured>,
): Promise<void> {
  const environment = { server_pinned_to_one_core: "no: all share all cores" };
  const measureUnpinned = async (options: ScenarioOptions): Promise<Measured> => ({
    environment,
    ...(await measure(options)),
  });
  return run(scenario, args, measureUnpinned, false);
}

async function run(
  scenario: string,
  args: CommonArguments,
  measure: (options: ScenarioOptions) => Promise<Measured>,
  isPinned = true,
): Promise<void> {
  exitOnSignals();
  if (isPinned) moveToObserverCore();
  const say = (text: string): void => {
    process.stderr.write(`bench: ${text}\n`);
  };
  const report = await withScratch(resolve(args.directory), async (directory) => {
    const environment = await describeEnvironment(directory);
    const { seconds, storage, replicas } = args;
    const measured = await withStorage({ storage, replicas }, directory, (nats) =>
      measure({ directory, seconds, nats, say }),
    );
    return {
      scenario,
      ...measured,
      environment: { ...environment, storage, replicas, ...measured.environment },
    };
  });
  process.stdout.write(`${args.json ? asJson(report) : asTable(report)}\n`);
}
