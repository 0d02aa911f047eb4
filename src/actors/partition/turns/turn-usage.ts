/** Counts finished turns for the comparison of two versions (see ../state/usage.ts), and for advice. */
import type { Actor } from "../state/actor.ts";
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
}

export function countFailure(actor: Actor, code: string): void {
  const usage = actor.agent.usageOf(actor.revision.id);
  if (usage !== undefined && code !== "AGENT_REFUSED") usage.failures++;
}
