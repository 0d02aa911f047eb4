/** The parts of a partition beside its logged state: counters, and node-local settings and callbacks. */
import type { AgentRevision } from "../../agent/agent-revision.ts";
import type { PendingAsk } from "./actor.ts";
import type { ClientOutcome } from "./client-ids.ts";
import type { GrowthRefusals } from "./growth-refusals.ts";
import type { QuotaRefusal } from "./quota-use.ts";

/** Estimated memory of an actor without its data, and of each of its timers, asks, messages and values without their bytes. */
export const ACTOR_BYTES = 1536;
export const ITEM_BYTES = 160;

/** Derived from the log entries. Used for status, metrics and checkpoint timing. */
export class PartitionCounters {
  /** Messages in all mailboxes. */
  pending = 0;
  /** `turns` and `turnsFailed` are stored in checkpoints. */
  turns = 0;
  turnsFailed = 0;
  /** Length in turns of the longest replay, among the actors that have had a turn since the last checkpoint. */
  longestReplay = 0;
  /** Estimated memory that actors, values, timers and messages have added. Actors that leave are not subtracted, so only its growth has a meaning. */
  grownBytes = 0;
}

/** The part of ../sleep/waker.ts that the state uses. */
interface LookUps {
  readonly hasDamage: boolean;
  isLookedUp(address: string): boolean;
  damageOf(address: string): Error | undefined;
  created(address: string): void;
}

/** Settings that differ between the owner, a standby and a copy that reads history. */
export class LocalSettings {
  /** Whether a quota may refuse new actors. Only the owner sets it. */
  limitsNewActors = false;
  /** Set by the owner while the newest checkpoint is at the size limit `snapshots.checkpointBytesMax`. */
  checkpointRefusal: QuotaRefusal | undefined = undefined;
  /** The reason to trim parts of large contents early, if there is one. Set by the owner before each checkpoint. */
  trimsFor: "full-log" | "erasure" | undefined = undefined;
  /** Set by the owner while its node is short of storage or memory. */
  growthRefusals: GrowthRefusals = {};
  /** Set by the owner, which must have looked up each address that has no actor in memory. A recovery trusts the `wake` entries instead. */
  lookUps: LookUps | undefined = undefined;
  /** Returns the log position of the entry that is being applied. */
  entryPosition: () => number = () => 0;
  /** False in copies that only read history. Deduplication ids affect no other state, and are slow to rebuild. */
  keepsClientIds = true;
  /** Called when the outcome of a client's ask is known. The owner answers the client when that outcome is durable. */
  completed: ((key: string, outcome: ClientOutcome) => void) | undefined;
  /** Called on the owner when an actor no longer waits for the response to an HTTP request. */
  requestEnded: ((ask: PendingAsk) => void) | undefined;
  /** Set by the owner, which keeps the tasks in queues. `watched` is called when an actor asks for a task's progress. */
  tasks: Record<"added" | "ended" | "watched", (ask: PendingAsk) => void> | undefined;
  /** Maps stack traces in the reason of a failed handler to the author's files. */
  mapTrace: (revision: AgentRevision, reason: string) => string = (_, reason) => reason;
}
