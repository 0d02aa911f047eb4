import type { Config, NodeLimits, RetentionConfig } from "../base/config/config-schema.ts";
import type { Logger } from "../base/log/log.ts";
import type { NodeRates } from "../base/rate-limits/node-rates.ts";
import type { SpanSink } from "../base/tracing/trace.ts";
import type { NodeIdentity, Storage, StorageAvailability, StorageHold } from "../storage/index.ts";
import type { KernelWatcher, WaitingMessages } from "../actors/contract/index.ts";
import type { AgentRefusal } from "../actors/message/index.ts";
import type { Cluster, PartitionHost } from "../actors/pool/index.ts";
import type { AgentRegistry, NamespaceRegistry } from "../control/index.ts";
import type { TombstoneStore } from "../actors/log/index.ts";

export interface KernelOptions {
  readonly storage: Storage;
  /** Knows whether the storage servers are reachable. May be left out for embedded storage, which has no servers. */
  readonly availability?: StorageAvailability;
  readonly config: Config;
  /** Returns the current retention settings, which a reload of the configuration may change. */
  readonly retention?: () => RetentionConfig;
  /** Returns the current limits, which a reload of the configuration may change. */
  readonly limits?: () => NodeLimits;
  /** The rate limits that this node shares with others. If undefined, the kernel limits its HTTP calls locally. */
  readonly rates?: NodeRates;
  readonly log: Logger;
  readonly watcher?: KernelWatcher;
  /** Called when an agent was refused a message or a secret, for the audit log. */
  readonly onRefusal?: (refusal: AgentRefusal) => void;
  /** Name of the event consumer that will connect. The log keeps all events that this consumer has not received, even before it first connects. */
  readonly expectedConsumer?: string | undefined;
  /** The NATS streams in which messages wait until a partition accepts them. Backups include those messages. Undefined with embedded storage. */
  readonly waiting?: WaitingMessages | undefined;
  /** Receives the tracing spans of turns, HTTP calls and tasks. If undefined, no spans are created. */
  readonly spans?: SpanSink | undefined;
  /** Time by which a test has moved the agents' clock ahead, in shared memory. */
  readonly skippedMs?: Float64Array | undefined;
  /** Called at named points in the code, so that tests can kill the process there. */
  readonly faultPoint?: (name: string) => void;
  /** Connects the node to its cluster, which then assigns its partitions. If undefined, the node owns all partitions. */
  readonly join?: ((host: PartitionHost) => Cluster) | undefined;
}

export interface KernelData {
  readonly registry: AgentRegistry;
  readonly namespaces: NamespaceRegistry;
  readonly identity: NodeIdentity;
  readonly tombstones: TombstoneStore;
  readonly hold: StorageHold;
}

export function retentionOf({ retention, config }: KernelOptions): RetentionConfig {
  return retention?.() ?? config.retention;
}
