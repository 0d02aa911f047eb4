/** The parts of a partition that no log entry sets: its counters, and the settings and callbacks of the node that has it. */
import type { AgentRevision } from "../../agent/agent-revision.ts";
import type { PendingAsk } from "./actor.ts";
import type { ClientOutcome } from "./client-ids.ts";
import type { QuotaRefusal } from "./quota-use.ts";

/** Derived from the entries, for status, metrics and the timing of checkpoints. */
export class PartitionCounters {
  /** Messages in all mailboxes. */
  pending = 0;
  /** Checkpoints store this total and the next one. */
  turns = 0;
  turnsFailed = 0;
  /** Most turns that a replay of one actor would run, of the actors that had a turn since the last checkpoint. */
  longestReplay = 0;
}

/** Differs between the owner, a standby and a copy for the history. */
export class LocalSettings {
  /** Whether a quota may refuse new actors. Only the owner sets it. */
  limitsNewActors = false;
  /** Set by the owner while the newest checkpoint has `snapshots.checkpointBytesMax`. */
  sizeRefusal: QuotaRefusal | undefined = undefined;
  /** False in copies that only show the past. Ids of clients change nothing else, and take long to rebuild. */
  keepsClientIds = true;
  /** Called when the outcome of a client's ask is known. The owner answers the client when that outcome is durable. */
  completed: ((key: string, outcome: ClientOutcome) => void) | undefined;
  /** Called on the owner when an actor no longer waits for the response to an HTTP request. */
  requestEnded: ((ask: PendingAsk) => void) | undefined;
  /** Maps stack traces in the reason of a failed handler to the author's files. */
  mapTrace: (revision: AgentRevision, reason: string) => string = (_, reason) => reason;
}
