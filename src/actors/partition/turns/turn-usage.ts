/** Counts finished turns, for a rollout's comparison of two versions (see ../state/usage.ts) and for `caxton advise`. */
import { hashAddressText } from "../../message/address.ts";
import { sentMessages } from "../../message/effects.ts";
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeFlags, findHeader } from "../../message/envelope.ts";
import { isServerError, STATUS_HEADER } from "../../message/web-headers.ts";
import type { Actor, Handler } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { TurnPeaks } from "../state/turn-peaks.ts";
import type { TurnBatch } from "./turn-batch.ts";

/** Called for each turn that has a result, before the result is applied. */
export function countTurn(batch: TurnBatch, i: number, wallMs: number): void {
  const actor = batch.actors[i]!;
  const failure = batch.failures.get(i);
  const { agent } = actor;
  if (actor.revision.id === agent.revision.id) {
    if (agent.peaks?.revision !== agent.revision.id) {
      agent.peaks = new TurnPeaks(agent.revision.id, wallMs);
    }
    agent.peaks.count(actor, batch.fuel[i]!, wallMs);
    if (failure !== undefined) agent.peaks.countFailure(failure);
  }
  const usage = actor.agent.usageOf(actor.revision.id);
  if (usage === undefined || batch.messages[i]!.attempts > 0) return;
  usage.fuel += batch.fuel[i]!;
  usage.fuelSquares += batch.fuel[i]! ** 2;
  if (batch.handlers[i] === undefined) usage.messages++;
  if (failure !== undefined) countFailure(actor, failure.code);
  else usage.failures += serverErrors(batch.ring.bytes, batch.ringFrom[i]!, batch.ringTo[i]!);
}

/** Counts the responses with a status of 5xx among a turn's effects. They count as failures, because web frameworks send them instead of throwing. */
function serverErrors(bytes: Buffer, from: number, to: number): number {
  let count = 0;
  for (const envelope of sentMessages(bytes, from, to)) {
    if ((envelopeFlags(bytes, envelope) & FLAG_CLIENT) === 0) continue;
    if (isServerError(findHeader(bytes, envelope, STATUS_HEADER))) count++;
  }
  return count;
}

/** Called after the first turn of a handler that stays open. */
export function countOpen(actor: Actor, handler: Handler): void {
  actor.agent.usageOf(actor.revision.id)?.open.set(handler, actor);
}

/** Called when a client stops waiting for the actor's reply. */
export function countTimeout(actor: Actor | undefined): void {
  if (actor !== undefined) countFailure(actor, "ASK_TIMEOUT");
}

/** Returns a function that counts an ask's timeout against the receiver's version. If the receiver is in another partition, that version is inferred. */
export function timeoutCounter(
  state: PartitionState,
  agent: AgentShare,
  address: string,
): () => void {
  const hash = hashAddressText(address);
  const { usage } = agent;
  return () => {
    // The counts were reset since the ask was sent, so the timeout belongs to an earlier step of the rollout.
    if (agent.usage !== usage) return;
    if (state.destinationOf(hash) === state.id) countTimeout(state.actorByAddress(address));
    else if (agent.newest.manifest.upgrade.existingActors !== "pin") {
      const counts = agent.usageOf(agent.assignedTo({ hash }).id);
      if (counts !== undefined) counts.remoteTimeouts++;
    }
  };
}

export function countFailure(actor: Actor, code: string): void {
  const usage = actor.agent.usageOf(actor.revision.id);
  if (usage !== undefined && code !== "AGENT_REFUSED" && code !== "MESSAGE_CANCELLED")
    usage.failures++;
}
