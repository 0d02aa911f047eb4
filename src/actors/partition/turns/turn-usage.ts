/** Counts finished turns for the comparison of two versions (see ../state/usage.ts). */
import type { Actor } from "../state/actor.ts";
import type { TurnBatch } from "./turn-batch.ts";

/** Called for each turn that has a result, before the result is applied. */
export function countTurn(batch: TurnBatch, i: number): void {
  const actor = batch.actors[i]!;
  const usage = actor.agent.usageOf(actor.revision.id);
  if (usage === undefined || batch.messages[i]!.attempts > 0) return;
  usage.fuel += batch.fuel[i]!;
  usage.fuelSquares += batch.fuel[i]! ** 2;
  if (batch.handlers[i] === undefined) usage.messages++;
  const failure = batch.failures.get(i);
  if (failure !== undefined) countFailure(actor, failure.code);
}

export function countFailure(actor: Actor, code: string): void {
  const usage = actor.agent.usageOf(actor.revision.id);
  if (usage !== undefined && code !== "AGENT_REFUSED") usage.failures++;
}
