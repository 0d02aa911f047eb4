/** Finds the actors that are near their memory limit, so that an operator learns of them before their turns fail. */
import { PAGE_BYTES } from "../../../base/quantities/units.ts";
import { LOG_WARN } from "../../contract/watch.ts";
import type { TurnBatch } from "./turn-batch.ts";

const NEAR_SHARE = 0.8;

/** Called for each turn that has a result. */
export function checkHeadroom(batch: TurnBatch, i: number): void {
  const actor = batch.actors[i]!;
  const { live, revision } = actor;
  const { memoryPagesMax } = revision.manifest.limits;
  if (batch.incidents.get(i)?.limit === "memoryPagesMax") actor.nearLimitPages = memoryPagesMax;
  // A failed turn's memory is discarded.
  else if (live === undefined || batch.failures.has(i)) return;
  // A module may declare all its memory at the start.
  else if (live.memoryBytes < NEAR_SHARE * memoryPagesMax * PAGE_BYTES || !live.hasGrown)
    actor.nearLimitPages = 0;
  else if (actor.nearLimitPages !== memoryPagesMax) {
    actor.nearLimitPages = memoryPagesMax;
    const text = `uses ${live.memoryBytes / PAGE_BYTES} of its ${memoryPagesMax} pages of memory: keep less, or raise spec.limits.memoryPagesMax in the manifest`;
    batch.logs.push({ actor, level: LOG_WARN, text, turn: i });
  }
}
