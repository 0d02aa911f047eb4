/** Counts what a rollback with a restore does to the actors of a partition. It is in no checkpoint. */
import type { RestoredActors } from "../../contract/releases.ts";
import type { Actor } from "./actor.ts";
import { mustRestore } from "./restore-point.ts";

/** Maximum number of actors that a rollback names because it could not restore them. docs/limits.md has it. */
export const UNRESTORED_NAMES_MAX = 100;

export class RestoreOutcome {
  #restored = 0;
  #unrestored = 0;
  readonly #examples: Actor[] = [];

  /** Called when the agent has its new revision, and the actor still has its old one. */
  count(actor: Actor): void {
    if (mustRestore(actor)) this.#restored++;
    else if (actor.hasMemory && actor.revision.id > actor.agent.revision.id) {
      if (this.#unrestored++ < UNRESTORED_NAMES_MAX) this.#examples.push(actor);
    }
  }

  report(): RestoredActors {
    const existing = this.#examples.filter((actor) => actor.agent.actors.has(actor));
    return {
      restored: this.#restored,
      unrestored: this.#unrestored,
      unrestoredExamples: existing.map(({ address }) => address),
    };
  }
}
