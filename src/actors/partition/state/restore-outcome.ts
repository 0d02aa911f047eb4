/** Counts how many of a partition's actors a rollback with a restore does and does not restore. The counts are not stored in checkpoints. */
import type { RestoredActors } from "../../contract/releases.ts";
import type { Actor } from "./actor.ts";
import { pendingRestore } from "./pending-restore.ts";
import type { PendingRestore } from "./restore-point.ts";

/** Maximum number of unrestored actors that a rollback's report lists by address. Documented in docs/reference/limits.md. */
export const UNRESTORED_NAMES_MAX = 100;

/** Undefined if the rollback does not concern the actor. */
export type RestoreFate = PendingRestore | "unrestored" | undefined;

/** Called when the agent has its new revision, and the actor still has its old one. */
export function fateOf(actor: Actor): RestoreFate {
  return pendingRestore(actor) ?? (mayKeepBadState(actor) ? "unrestored" : undefined);
}

export class RestoreOutcome {
  #restored = 0;
  #unrestored = 0;
  #restoredAtUnpin = 0;
  readonly #examples = new Set<string>();

  add(fate: RestoreFate, actors: number, addresses: readonly string[]): void {
    if (fate === "due") this.#restored += actors;
    if (fate === "due" || fate === undefined) return;
    if (fate === "at-unpin") this.#restoredAtUnpin += actors;
    this.#unrestored += actors;
    for (const address of addresses)
      if (this.#examples.size < UNRESTORED_NAMES_MAX) this.#examples.add(address);
  }

  /** Called when an actor is deleted. */
  forget(address: string): void {
    this.#examples.delete(address);
  }

  report(): RestoredActors {
    return {
      restored: this.#restored,
      unrestored: this.#unrestored,
      restoredAtUnpin: this.#restoredAtUnpin,
      unrestoredExamples: [...this.#examples],
    };
  }
}

/** Whether the actor may keep state from the bad version: key-value state survives a reset, and an operator's pin may have carried the state back. */
function mayKeepBadState({ hasMemory, state, revision, agent, pin }: Actor): boolean {
  if (!hasMemory && state.size === 0) return false;
  return revision.id > agent.revision.id || pin?.isByManifest === false;
}
