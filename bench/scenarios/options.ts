import type { CounterKind } from "../harness/counter.ts";
import type { NatsServer } from "../harness/nats-server.ts";
import type { AgentLanguage, Durability } from "../harness/ring.ts";

/** Options of every scenario. */
export interface ScenarioOptions {
  /** Empty directory on a disk. It is deleted after the scenario. */
  readonly directory: string;
  /** Duration of each measurement. */
  readonly seconds: number;
  /** The nats-servers that store the data; empty with embedded storage. */
  readonly nats: readonly NatsServer[];
  /** Prints the progress of the scenario. */
  readonly say: (text: string) => void;
}

export interface InvokeOptions extends ScenarioOptions {
  /** Language of the agent that is asked. */
  readonly agent: "c" | "typescript";
}

export interface RingLoadOptions extends ScenarioOptions {
  readonly language: AgentLanguage;
  readonly inFlight: number;
}

export interface RingScenarioOptions extends RingLoadOptions {
  /**
   * Numbers of actors. Each number gets its own measurement. In the report, the results of the first measurement have
   * names without a suffix.
   */
  readonly actors: readonly number[];
}

/** Options of a scenario that measures one number of actors. */
export interface OneRingOptions extends RingLoadOptions {
  readonly actors: number;
}

export interface CoresOptions extends OneRingOptions {
  readonly durability: readonly Durability[];
}

export interface CounterScenarioOptions extends ScenarioOptions {
  /** Number of actors of each kind. A kind with 0 actors is not measured. */
  readonly actors: Readonly<Record<CounterKind, number>>;
}

/** Measures each kind of actor. Returns the results of all kinds. */
export async function eachKind(
  { actors }: CounterScenarioOptions,
  measure: (kind: CounterKind, actors: number) => Promise<Record<string, number>>,
): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  for (const kind of ["small", "js"] as const) {
    if (actors[kind] > 0) Object.assign(figures, await measure(kind, actors[kind]));
  }
  return figures;
}

export interface RecoverOptions extends ScenarioOptions {
  readonly actors: number;
  /** Number of turns of each actor. */
  readonly turns: number;
  /** Total number of turns that the server replays when the replay rate is measured. */
  readonly tailTurns: number;
}

export interface OutsideOptions extends ScenarioOptions {
  /** Number of HTTP calls in flight at the same time. */
  readonly calls: number;
  /** Number of handlers that wait for a person at the same time. */
  readonly people: number;
}

export interface PeerOptions extends ScenarioOptions {
  /** Folder for downloaded packages. It is not deleted. */
  readonly cache: string;
}

export interface NativeOptions extends ScenarioOptions {
  /** Number of messages to publish. */
  readonly messages: number;
  /** Size of each message. */
  readonly payloadBytes: number;
}

export interface FailoverOptions extends ScenarioOptions {
  /**
   * Number of kills in each of two cases: the node is connected to the nats-server that is killed, or to another
   * nats-server.
   */
  readonly rounds: number;
  /** Number of messages per second that the node gets. The plain publisher sends the same number. */
  readonly perSecond: number;
}

export interface ClusterLoadOptions extends ScenarioOptions {
  readonly actors: number;
  /** Number of nodes that are killed or drained, one after the other. */
  readonly rounds: number;
  /** Number of messages per second that the cluster gets. */
  readonly perSecond: number;
}

export interface ClusterThroughputOptions extends ScenarioOptions {
  readonly rounds: number;
  readonly inFlight: number;
}

export interface SoakOptions extends ScenarioOptions {
  readonly actors: number;
  /** Number of messages that each ask causes. */
  readonly visits: number;
}

export interface UpgradeOptions extends ScenarioOptions {
  /** Sizes of an actor's variables, in KB of JSON. */
  readonly sizes: readonly number[];
  /** Number of deployments that are measured for each size. */
  readonly rounds: number;
  /** Number of actors that are upgraded under load. */
  readonly actors: number;
}
