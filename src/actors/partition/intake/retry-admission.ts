/** Refuses the retry of a dead letter if it would run no code, or code that belongs to other work. The dead letter is kept. */
import {
  FLAG_CANCEL,
  FLAG_CLIENT,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
} from "../../message/envelope-codes.ts";
import { AT_CORRELATION, envelopeFlags, findHeader } from "../../message/envelope.ts";
import { BODY_ID_HEADER } from "../../message/large-bodies.ts";
import { receiverAt } from "../mail/over-quota.ts";
import { hasPromises } from "../state/actor.ts";
import { hasLostCallback } from "../state/dead-letter-store.ts";
import { isImported } from "../state/fired-timers.ts";
import { mustRestore } from "../state/pending-restore.ts";
import type { TurnHost } from "../turns/turn-host.ts";
import type { Refusal } from "./admission.ts";
import { socketRetryRefusal } from "./socket-admission.ts";

export function futileRetryRefusal(host: TurnHost, envelope: Buffer): Refusal | undefined {
  const why = whyOutdated(host, envelope);
  if (why === undefined) return socketRetryRefusal(host.state, envelope);
  return { code: "DEAD_LETTER_OUTDATED", reason: `The dead letter can't be retried: ${why}.` };
}

function whyOutdated({ state, upgrades }: TurnHost, envelope: Buffer): string | undefined {
  const flags = envelopeFlags(envelope, 0);
  if ((flags & (FLAG_REPLY | FLAG_FAILURE)) !== 0 && state.awaited(envelope, 0) === undefined)
    return "it is an answer for which its actor no longer waits";
  if ((flags & FLAG_CANCEL) !== 0) return "it is about a handler that has ended";
  const { actor, share } = receiverAt(state, envelope, 0);
  const isScript = share !== undefined && hasPromises(actor?.revision ?? share.revision);
  // The SDK would answer with an error status that no client gets, and the message would count as handled.
  if (
    isScript &&
    (flags & FLAG_CLIENT) !== 0 &&
    findHeader(envelope, 0, BODY_ID_HEADER) !== undefined
  )
    return "it lacks the body of its request, which was sent in parts. The caller must send the request again, with a new id";
  if ((flags & FLAG_TIMER) === 0) return undefined;
  // Dead letters from earlier releases lack the flag for a lost callback, so this also checks whether the actor still has its memory.
  if (hasLostCallback(envelope) || (isScript && actor?.hasMemory !== true))
    return "its actor no longer has the callback of the timer, or the handler that waited for it";
  if (actor === undefined) return undefined;
  const id = envelope.readBigUInt64LE(AT_CORRELATION);
  if (mustRestore(actor)) return "its actor is about to get its state from before an upgrade";
  if (isScript && upgrades.precedesMessage(actor) && !isImported(actor, actor.target, id))
    return "its actor is about to get a version that does not import the timer";
  // The retry would be mistaken for the newer timer with the same id.
  if (actor.timers.has(id)) return "its actor has set another timer with the same id";
  return undefined;
}
