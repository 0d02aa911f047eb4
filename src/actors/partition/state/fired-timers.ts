/**
 * Timers that have fired, or whose dead letters were retried, and whose messages still wait when the actor's memory is replaced.
 * The new memory lacks their callbacks, and may use their ids for other timers.
 */
import { supports } from "../../../base/cluster-version.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { FLAG_TIMER, SLEEP_TIMER_ID_MIN } from "../../message/envelope-codes.ts";
import { AT_CORRELATION } from "../../message/envelope.ts";
import type { Actor } from "./actor.ts";
import type { PartitionState } from "./partition-state.ts";
import type { PendingMessage } from "./pending-message.ts";

const REASON = "its actor's memory was replaced before the timer was handled";

interface FiredTimer {
  readonly id: bigint;
  readonly message: PendingMessage;
  /** Whether it is neither a tick nor part of a handler. That is true of every retried dead letter. */
  readonly isTimeout: boolean;
}

/** Whether an upgrade to `next` passes a timer that belongs to the actor to `importTimers`. */
export function isImported({ revision }: Actor, next: AgentRevision, id: bigint): boolean {
  return revision.guestKind === "quickjs" && next.importsTimers === true && id < SLEEP_TIMER_ID_MIN;
}

/**
 * Returns the ids of the timers that may still run. The actor's memory also has each timeout whose dead letter is gone, because
 * its failed turn was undone.
 */
export function wantedTimers({ deadLetters }: PartitionState, actor: Actor): bigint[] {
  const fired = firedTimers(actor).map(({ id }) => id);
  return [...actor.timers.keys(), ...fired, ...deadLetters.timerIdsOf(actor.address)];
}

/** Called before an upgrade. Sets the imported timeouts again, so that the restore point has them and they leave no dead letters. */
export function unfireImported(state: PartitionState, actor: Actor, next: AgentRevision): void {
  if (!supports(state.clusterVersion, "firedTimerLetters")) return;
  for (const { id, message, isTimeout } of firedTimers(actor)) {
    if (!isTimeout || !isImported(actor, next, id)) continue;
    take(state, actor, message);
    state.setTimer({ id, actor, rootSeq: 0, dueMs: 0, everyMs: 0, payload: Buffer.alloc(0) });
  }
}

/** Removes the messages of timers from the mailbox. Called while the actor still has its timers. */
export function endFiredTimers(state: PartitionState, actor: Actor): void {
  if (!supports(state.clusterVersion, "firedTimerLetters")) return;
  for (const { message, isTimeout } of firedTimers(actor)) {
    take(state, actor, message);
    if (!isTimeout || actor.agent.isEphemeral) continue;
    state.deadLetter(message, message.attempts, state.time.lastNowMs, "AGENT_FAILED", REASON);
  }
}

function firedTimers({ answers, timers }: Actor): FiredTimer[] {
  return [...answers].flatMap((message) => {
    const { flags, bytes, offset, rootSeq } = message;
    if ((flags & FLAG_TIMER) === 0) return [];
    const id = bytes.readBigUInt64LE(offset + AT_CORRELATION);
    return { id, message, isTimeout: rootSeq === 0 && !timers.get(id)?.everyMs };
  });
}

function take(state: PartitionState, actor: Actor, message: PendingMessage): void {
  actor.answers.moveToFront(message);
  state.consume(actor, message.seq);
}
