/** Applies the last part of a replacement to a partition's state, in live processing and in recovery. */
import { invariant } from "../../../base/assert.ts";
import { ownCopyOf } from "../../../base/bytes.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { hashAddressText, plainAddress } from "../../message/address.ts";
import { type Actor, IDLE } from "../state/actor.ts";
import { endFiredTimers } from "../state/fired-timers.ts";
import { enterFlags } from "../state/flags/actor-flags.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { dropRestorePoint } from "../state/restore-point.ts";
import type { IndexedTurn } from "../state/turn-index.ts";
import { keepEvents } from "../state/unhandled-events.ts";
import { type BrokenPromise, failHandlers } from "../turns/open-handlers.ts";
import type { Replacement } from "./replacement.ts";

const REVERT_FAILURE = {
  code: "AGENT_FAILED",
  reason: "its actor was reverted to an earlier turn",
};

export interface LoggedReplacement {
  readonly address: string;
  readonly revision: AgentRevision;
  readonly nowMs: number;
  /** Positions of the log entries. */
  readonly parts: readonly IndexedTurn[];
}

/** Returns the actor, which a fork creates, and the failures to send for the handlers that were open. */
export function applyReplacement(
  state: PartitionState,
  { address, revision, nowMs, parts }: LoggedReplacement,
  replacement: Replacement,
): { actor: Actor; broken: readonly BrokenPromise[] } {
  const { origin, memory } = replacement;
  const actor = state.actorByAddress(address) ?? createActor(state, address);
  const broken = endWork(state, actor, nowMs, replacement);
  // Drops the restore point, so that a later rollback can't bring back the state that the revert has removed.
  dropRestorePoint(actor);
  for (const key of actor.state.keys()) state.putState(actor, key, undefined);
  for (const [key, value] of replacement.state) {
    state.putState(actor, key, ownCopyOf(value, 0, value.length));
  }
  state.resetMemory(actor, nowMs);
  for (const { payload, ...timer } of replacement.timers) {
    state.setTimer({ ...timer, actor, payload: ownCopyOf(payload, 0, payload.length) });
  }
  actor.turnsTotal++;
  actor.activeMs = nowMs;
  actor.isEnding = false;
  if (memory.form !== "initial") {
    actor.revision = revision;
    if (memory.form === "image") actor.baseState = undefined;
    for (const { turn, message, messageBytes } of parts)
      actor.turns.add(turn, message, messageBytes);
    enterFlags(actor, true);
  }
  if (replacement.isQuarantined) {
    const reason = `it has the timers of ${plainAddress(origin.address)}, which run when it is released`;
    actor.phase = { kind: "quarantined", code: "FORKED", reason };
  } else if (actor.phase.kind === "backoff" || actor.phase.kind === "running") actor.phase = IDLE;
  return { actor, broken };
}

function createActor(state: PartitionState, address: string): Actor {
  const bytes = Buffer.from(address, "latin1");
  const actor = state.createActor(bytes, 0, bytes.length, hashAddressText(address));
  invariant(actor !== undefined, "the agent of a fork is deployed");
  return actor;
}

/**
 * Ends all handlers, asks and timers of the old memory. The new memory may use the same ids for other timers, so timers that
 * have already fired must not be delivered to it.
 */
function endWork(
  state: PartitionState,
  actor: Actor,
  nowMs: number,
  { timers }: Replacement,
): BrokenPromise[] {
  const broken = failHandlers(state, actor, REVERT_FAILURE, nowMs);
  endFiredTimers(state, actor, nowMs, timers);
  for (const ask of actor.asks.values()) state.takeAsk(ask);
  for (const id of actor.timers.keys()) state.takeTimer(actor, id);
  keepEvents(state, actor, actor.answers, nowMs, REVERT_FAILURE.reason);
  while (actor.answers.first !== undefined) state.consume(actor, actor.answers.first.seq);
  return broken;
}
