/** Refuses the retry of a dead letter that would run nothing, or other work than its own. The letter stays. */
import { FLAG_FAILURE, FLAG_REPLY, FLAG_TIMER } from "../../message/envelope-codes.ts";
import { AT_CORRELATION, envelopeFlags } from "../../message/envelope.ts";
import { receiverAt } from "../mail/over-quota.ts";
import { hasLostCallback } from "../state/dead-letter-store.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { Refusal } from "./admission.ts";
import { socketRetryRefusal } from "./socket-admission.ts";

export function futileRetryRefusal(state: PartitionState, envelope: Buffer): Refusal | undefined {
  const why = whyOutdated(state, envelope);
  if (why === undefined) return socketRetryRefusal(state, envelope);
  return { code: "DEAD_LETTER_OUTDATED", reason: `The dead letter can't be retried: ${why}.` };
}

function whyOutdated(state: PartitionState, envelope: Buffer): string | undefined {
  const flags = envelopeFlags(envelope, 0);
  if ((flags & (FLAG_REPLY | FLAG_FAILURE)) !== 0 && state.awaited(envelope, 0) === undefined)
    return "it is an answer for which its actor no longer waits";
  if ((flags & FLAG_TIMER) === 0) return undefined;
  if (hasLostCallback(envelope)) return "its actor no longer has the callback of the timer";
  // The retry would take the place of that timer.
  if (receiverAt(state, envelope, 0).actor?.timers.has(envelope.readBigUInt64LE(AT_CORRELATION)))
    return "its actor has set another timer with the same id";
  return undefined;
}
