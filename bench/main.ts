/** The benchmarks. `npm run bench -- SCENARIO` runs one of them. docs/internals/benchmark-scenarios.md describes the scenarios. */
import yargs from "yargs";
import { hideBin } from "yargs/helpers";
import * as flags from "./flags.ts";
import type { AgentLanguage } from "./harness/ring.ts";
import { COMMON_OPTIONS, scenario } from "./harness/scenario.ts";
import { access } from "./scenarios/access.ts";
import { activate } from "./scenarios/activate.ts";
import { clients } from "./scenarios/clients.ts";
import { tasks } from "./scenarios/tasks.ts";
import { cancellation } from "./scenarios/cancellation.ts";
import { clusterThroughput } from "./scenarios/cluster-throughput.ts";
import { density } from "./scenarios/density.ts";
import { door } from "./scenarios/door.ts";
import { failover } from "./scenarios/failover.ts";
import { failoverNats } from "./scenarios/failover-nats.ts";
import { fanOut } from "./scenarios/fan-out.ts";
import { consoles } from "./scenarios/console.ts";
import { growth } from "./scenarios/growth.ts";
import { handover } from "./scenarios/handover.ts";
import { history } from "./scenarios/history.ts";
import { historyCost } from "./scenarios/history-cost.ts";
import { idleCluster } from "./scenarios/idle-cluster.ts";
import { interpreter } from "./scenarios/interpreter.ts";
import { invoke } from "./scenarios/invoke.ts";
import { largeContents } from "./scenarios/large-contents.ts";
import { limits } from "./scenarios/limits.ts";
import { native } from "./scenarios/native.ts";
import { neighbours } from "./scenarios/neighbours.ts";
import { outside } from "./scenarios/outside.ts";
import { peerRestate } from "./scenarios/peer-restate.ts";
import { peerWorkerd } from "./scenarios/peer-workerd.ts";
import { realAgents } from "./scenarios/real-agents.ts";
import { recover } from "./scenarios/recover.ts";
import { remoteAsk } from "./scenarios/remote-ask.ts";
import { rest } from "./scenarios/rest.ts";
import { retrieval } from "./scenarios/retrieval.ts";
import { sizing } from "./scenarios/sizing.ts";
import { sleepers } from "./scenarios/sleepers.ts";
import { soak } from "./scenarios/soak.ts";
import { standbys } from "./scenarios/standbys.ts";
import { tellDurable } from "./scenarios/tell-durable.ts";
import { tellEphemeral } from "./scenarios/tell-ephemeral.ts";
import { tellHalfLoad } from "./scenarios/tell-half-load.ts";
import { throughputCores } from "./scenarios/throughput-cores.ts";
import { upgrade } from "./scenarios/upgrade.ts";
import { web } from "./scenarios/web.ts";

/** Passes the option `--agent` to a ring of actors as its language. */
const ofRing = <O extends { readonly agent: AgentLanguage }>(options: O) => ({
  ...options,
  language: options.agent,
});

const SCENARIOS = [
  scenario("limits", "the limits of this machine", {}, limits),
  scenario("tell-durable", "durable messages between actors", flags.ring, (options) =>
    tellDurable(ofRing(options)),
  ),
  scenario(
    "tell-half-load",
    "latency of durable messages at half load",
    flags.halfLoad,
    (options) => tellHalfLoad(ofRing(options)),
  ),
  scenario("tell-ephemeral", "messages between actors without a log", flags.ring, (options) =>
    tellEphemeral(ofRing(options)),
  ),
  scenario(
    "throughput-cores",
    "messages between actors on one core and on two",
    flags.cores,
    (options) => throughputCores(ofRing(options)),
  ),
  scenario("invoke", "asks to a durable actor over gRPC", flags.invoke, invoke),
  scenario("door", "sends and asks through the client library", flags.door, (options) =>
    door(ofRing(options)),
  ),
  scenario("rest", "asks over REST, compared with a bare HTTP server", {}, rest),
  scenario(
    "native",
    "messages from a plain NATS client; needs --storage jetstream",
    flags.native,
    native,
  ),
  scenario(
    "failover-nats",
    "how long a node waits when a NATS leader dies",
    flags.failoverNats,
    failoverNats,
  ),
  scenario(
    "failover",
    "how long a cluster needs to replace a killed node",
    flags.failover,
    failover,
    "shared",
  ),
  scenario(
    "handover",
    "how long clients wait while nodes are drained",
    flags.clusterLoad("nodes to drain"),
    handover,
    "shared",
  ),
  scenario(
    "cancellation",
    "how long agents on three nodes call a model after their job is cancelled",
    flags.cancellation,
    cancellation,
    "shared",
  ),
  scenario("tasks", "tasks in outside programs, beside DBOS", flags.tasks, tasks, "shared"),
  scenario(
    "cluster-throughput",
    "CPU time of messages on one, two and three nodes",
    flags.clusterThroughput,
    clusterThroughput,
    "shared",
  ),
  scenario(
    "remote-ask",
    "asks through a node that does not own the actor",
    flags.cluster,
    remoteAsk,
    "shared",
  ),
  scenario(
    "neighbours",
    "asks beside an agent that uses all it may",
    flags.neighbours,
    neighbours,
    "shared",
  ),
  scenario(
    "large-contents",
    "contents of two sizes, and asks beside them",
    flags.largeContents,
    largeContents,
    "shared",
  ),
  scenario("access", "asks with logins, roles and the audit log", flags.access, access),
  scenario("outside", "agents that wait for HTTP servers and people", flags.outside, outside),
  scenario("web", "first words of routes, and idle WebSockets", flags.web, web),
  scenario("density", "live actors in a gigabyte", flags.counter(10_000, 2000), (options) =>
    density({ ...options, actors: options }),
  ),
  scenario("real-agents", "chats with the SDKs of models", flags.realAgents, realAgents),
  scenario("clients", "overlapping sends through each client library", flags.clients, clients),
  scenario("retrieval", "nearest neighbours in the host and in the agent", {}, retrieval),
  scenario("interpreter", "JavaScript in an actor and in the bare interpreter", {}, interpreter),
  scenario("fan-out", "many asks of one handler at once", flags.fanOut, fanOut),
  scenario("sizing", "what a message and an actor cost", flags.sizing, sizing),
  scenario("activate", "loading actors back into memory", flags.counter(10_000, 1000), (options) =>
    activate({ ...options, actors: options }),
  ),
  scenario("recover", "a restart after a kill, with many actors", flags.recover, recover),
  scenario(
    "sleepers",
    "a node with many idle actors, and with few",
    flags.sleepers,
    sleepers,
    "shared",
  ),
  scenario(
    "growth",
    "expiring actors, many agents and many deployments",
    flags.growth,
    growth,
    "shared",
  ),
  scenario(
    "standbys",
    "what standbys read beside large checkpoints",
    flags.standbys,
    standbys,
    "shared",
  ),
  scenario(
    "idle-cluster",
    "CPU time of three idle nodes",
    flags.idleCluster,
    idleCluster,
    "shared",
  ),
  scenario("upgrade", "actors keep their variables under new code", flags.upgrade, upgrade),
  scenario("history", "past turns, and a search of actors", flags.history, history, "shared"),
  scenario(
    "history-cost",
    "tell-durable with history and an archive",
    flags.historyCost,
    (options) => historyCost(ofRing(options)),
  ),
  scenario(
    "console",
    "pages of a large server, and what five open ones cost",
    flags.consoles,
    (options) => consoles(ofRing(options)),
  ),
  scenario("peer-restate", "the same work on Caxton and on Restate", flags.peer, peerRestate),
  scenario("peer-workerd", "CPU time of HTTP routes, against workerd", flags.workerd, peerWorkerd),
  scenario("soak", "memory, latency and disk space over a long time", flags.soak, soak),
];

await yargs(hideBin(process.argv))
  .scriptName("npm run bench --")
  .options(COMMON_OPTIONS)
  .command(SCENARIOS)
  .demandCommand(1, "name a scenario")
  .strict()
  .parseAsync();
