/** The options of the scenarios on the command line. */
import { homedir } from "node:os";
import { join } from "node:path";
import { CHATS } from "./harness/chat-agents.ts";
import { STORAGES } from "./harness/nats-storage.ts";
import { SLEEPER_KINDS } from "./harness/sleeper-agent.ts";
import { PROGRAMS } from "./scenarios/peer-workerd.ts";
import { SIZING_KINDS } from "./scenarios/sizing.ts";

/** The last release without batches and shared templates. */
const BEFORE_BATCHES = "118b8a33";

const load = {
  inFlight: { type: "number", default: 4000, describe: "messages in flight" },
  agent: { choices: ["c", "assemblyscript"], default: "c", describe: "language of the agent" },
} as const;

export const access = {
  before: { type: "string", default: "82791748", describe: "commit to compare with" },
} as const;

export const ring = {
  actors: {
    type: "number",
    array: true,
    default: [1000, 2, 10_000],
    describe: "one measurement for each number",
  },
  ...load,
} as const;

export const halfLoad = { actors: { type: "number", default: 1000 }, ...load } as const;

export const cores = {
  ...halfLoad,
  durability: {
    array: true,
    choices: ["durable", "ephemeral"],
    default: ["durable", "ephemeral"],
    describe: "durability of the actors",
  },
} as const;

export const counter = (small: number, js: number) =>
  ({
    small: { type: "number", default: small, describe: "actors in AssemblyScript; 0 for none" },
    js: { type: "number", default: js, describe: "actors in TypeScript; 0 for none" },
  }) as const;

export const invoke = {
  agent: { choices: ["c", "typescript"], default: "c", describe: "language of the agent" },
} as const;

export const door = {
  ...halfLoad,
  rounds: { type: "number", default: 3, describe: "measurements of each kind" },
  before: { type: "string", default: BEFORE_BATCHES, describe: "commit to compare with" },
} as const;

export const recover = {
  actors: { type: "number", default: 100_000 },
  turns: { type: "number", default: 10, describe: "turns of each actor" },
  tailTurns: { type: "number", default: 1_000_000, describe: "turns to replay, of all actors" },
} as const;

export const sleepers = {
  kind: { choices: SLEEPER_KINDS, default: "plain", describe: "what each sleeper has" },
  many: {
    type: "number",
    describe: "sleepers of the large node",
    defaultDescription: "1000000 if plain, else 100000",
  },
  few: {
    type: "number",
    describe: "sleepers of the small node; 0 for no such node",
    defaultDescription: "3 % of --many",
  },
  bytes: { type: "number", default: 1000, describe: "size of a sleeper's state or backlog" },
  intervalMs: { type: "number", default: 5000, describe: "time between checkpoints, from 250" },
  rounds: { type: "number", default: 8, describe: "measured checkpoints of each partition" },
  checks: { type: "number", default: 10_000, describe: "random sleepers that are verified" },
  archive: { type: "boolean", default: true, describe: "also measure the archived bytes" },
  kill: { type: "boolean", default: false, describe: "kill the node after filling it" },
  takeover: { type: "boolean", default: false, describe: "also measure a takeover in a cluster" },
  split: { type: "number", default: 0, describe: "also measure a split into this many partitions" },
  set: {
    type: "string",
    array: true,
    default: [],
    describe: "settings of the nodes, as KEY=VALUE",
  },
} as const;

export const growth = {
  seconds: { type: "number", default: 1800, describe: "duration of the churn; 0 for none" },
  perSecond: { type: "number", default: 200, describe: "new actors per second in the churn" },
  expireMs: { type: "number", default: 60_000, describe: "idle time after which they expire" },
  keepMs: { type: "number", default: 60_000, describe: "time for which their history is kept" },
  agents: { type: "number", default: 300, describe: "agents to deploy; 0 for none" },
  deployments: { type: "number", default: 200, describe: "versions of one agent; 0 for none" },
  actors: { type: "number", default: 200, describe: "new actors of each agent or version" },
  bytes: { type: "number", default: 1000, describe: "key-value state of each actor" },
  intervalMs: sleepers.intervalMs,
} as const;

export const standbys = {
  actors: { type: "number", default: 10_000, describe: "actors that get one message" },
  bytes: {
    type: "number",
    default: 3000,
    describe: "key-value state of each; from 4096 they sleep early",
  },
  idleMs: { type: "number", default: 3_600_000, describe: "time after which they may sleep" },
  intervalMs: { type: "number", default: 2000, describe: "time between checkpoints" },
  rounds: { type: "number", default: 8, describe: "measured checkpoints of each partition" },
} as const;

export const soak = {
  seconds: { type: "number", default: 600, describe: "duration of the measurement" },
  actors: { type: "number", default: 1000 },
  visits: { type: "number", default: 20, describe: "messages caused by one ask" },
} as const;

export const upgrade = {
  sizes: { type: "number", array: true, default: [100, 1000, 10_000], describe: "KB of variables" },
  rounds: { type: "number", default: 10, describe: "deployments for each size" },
  actors: { type: "number", default: 10_000, describe: "actors that are upgraded under load" },
} as const;

export const outside = {
  calls: { type: "number", default: 10_000, describe: "HTTP calls in flight" },
  people: { type: "number", default: 10_000, describe: "handlers that wait for a person" },
} as const;

export const web = {
  sockets: { type: "number", default: 10_000, describe: "idle WebSockets, each on its own actor" },
} as const;

export const history = {
  turns: { type: "number", default: 100_000, describe: "turns of the actor that is inspected" },
  actors: { type: "number", default: 10_000, describe: "actors that are searched" },
} as const;

export const historyCost = {
  ...halfLoad,
  rounds: { type: "number", default: 3, describe: "measurements of each server" },
  before: { type: "string", default: "7ffc499d", describe: "commit to compare with" },
} as const;

export const consoles = {
  ...load,
  actors: { type: "number", default: 100_000 },
  turns: { type: "number", default: 100_000, describe: "turns of one actor" },
  rounds: { type: "number", default: 6, describe: "measurements with and without consoles" },
} as const;

export const native = {
  messages: { type: "number", default: 100_000, describe: "messages to publish" },
  payloadBytes: { type: "number", default: 256, describe: "size of each message" },
} as const;

export const failoverNats = {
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
export const cluster = {
  storage: {
    choices: STORAGES,
    default: "jetstream-fast",
    describe: "storage of the nodes",
  },
  replicas: { choices: [1, 3], default: 3, describe: "nats-servers that store each message" },
} as const;

export const clusterLoad = (rounds: string) =>
  ({
    ...cluster,
    rounds: { type: "number", default: 6, describe: rounds },
    actors: { type: "number", default: 1000 },
    perSecond: { type: "number", default: 100, describe: "messages per second" },
  }) as const;

export const failover = {
  ...clusterLoad("kills, in turn of the leader and of another node"),
  killNats: { type: "boolean", default: false, describe: "also kill the node's nats-server" },
} as const;

export const cancellation = {
  ...cluster,
  rounds: { type: "number", default: 60, describe: "jobs to cancel" },
} as const;

export const clusterThroughput = {
  ...cluster,
  inFlight: load.inFlight,
  rounds: { type: "number", default: 1, describe: "measurements of each cluster" },
} as const;

const before = {
  type: "string",
  default: BEFORE_BATCHES,
  describe: "commit to compare with; empty for none",
} as const;

export const idleCluster = {
  before: { type: "string", default: "", describe: "commit or launcher to compare with" },
  partitions: { type: "number", default: 16 },
  settleSeconds: { type: "number", default: 120, describe: "wait for the first checkpoints" },
  sharedNats: { type: "boolean", default: false, describe: "one nats-server for all nodes" },
} as const;

export const realAgents = {
  agents: { array: true, choices: CHATS, default: CHATS, describe: "chats to measure" },
  actors: { type: "number", default: 40 },
  messages: { type: "number", default: 18, describe: "measured messages to each actor" },
  idleSeconds: {
    type: "number",
    default: 20,
    describe: "wait before memory and wakes are measured",
  },
  before,
} as const;

export const clients = { before } as const;

export const neighbours = { before } as const;

export const fanOut = {
  asks: { type: "number", default: 800, describe: "asks of one handler" },
  rounds: { type: "number", default: 5, describe: "handlers of each kind" },
  before,
} as const;

export const largeContents = {
  small: { type: "number", default: 3, describe: "MiB of the smaller content" },
  large: { type: "number", default: 30, describe: "MiB of the larger content" },
  rounds: { type: "number", default: 20, describe: "round trips of each size" },
} as const;

export const sizing = {
  kinds: { array: true, choices: SIZING_KINDS, default: SIZING_KINDS, describe: "agents" },
  scale: { type: "number", default: 1, describe: "factor for the numbers of actors" },
} as const;

export const peer = {
  cache: {
    type: "string",
    default: join(homedir(), ".cache/caxton-bench"),
    describe: "folder for downloaded packages",
  },
} as const;

export const workerd = {
  ...peer,
  programs: { array: true, choices: PROGRAMS, default: PROGRAMS, describe: "programs to measure" },
  actors: { type: "number", default: 8, describe: "actors that get requests at the same time" },
  warmUps: { type: "number", default: 3, describe: "rounds that are not measured" },
  rounds: { type: "number", default: 3, describe: "measurements of each server" },
} as const;

export const tasks = {
  ...peer,
  seconds: { type: "number", default: 10, describe: "duration of each measurement" },
  waiting: { type: "number", default: 100_000, describe: "tasks in a queue that nobody serves" },
  waitingActors: { type: "number", default: 10_000, describe: "actors that share these tasks" },
} as const;
