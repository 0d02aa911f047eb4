/**
 * Ends the actors that have called `destroy`. Such an actor takes no new message, so its other work gets only a limited time.
 *
 * The deadlines are not logged, so the wait begins again when the partition is opened.
 */
import { MinHeap } from "../../../base/collections/heap.ts";
import type { Actor } from "../state/actor.ts";
import type { TurnHost } from "./turn-host.ts";

const ENDING_MS_MAX = 300_000;
const OVERDUE_REASON = "it was still open five minutes after its actor had called destroy";

export class Endings {
  readonly #host: TurnHost;
  readonly #deadlines = new MinHeap<Actor>();

  constructor(host: TurnHost) {
    this.#host = host;
  }

  get nextTickMs(): number {
    return this.#deadlines.minKey;
  }

  /** Called whenever an actor that has called `destroy` may have got work. Returns whether `advance` has something to do. */
  review(actor: Actor): boolean {
    if (actor.mayEnd || mustEndHandlers(actor)) return true;
    if (actor.endDeadline === undefined) this.#setDeadline(actor);
    return false;
  }

  /** Called between two turns of the actor. */
  advance(actor: Actor): void {
    if (mustEndHandlers(actor)) this.#host.endHandlers(actor, "AGENT_FAILED", OVERDUE_REASON);
    else this.endIfDone(actor);
  }

  endIfDone(actor: Actor): void {
    if (!actor.mayEnd) return;
    const { address, openCalls } = actor;
    if (openCalls > 0) {
      const text = `ended the actor five minutes after destroy, and cancelled the HTTP calls that no handler awaited (${openCalls})`;
      this.#host.ports.logError(address, text);
    }
    this.#host.control({ kind: "destroy", actor: address });
  }

  tick(): void {
    const { clock, oldWork, turns } = this.#host;
    while (this.#deadlines.minKey <= clock.servedMs()) {
      const actor = this.#deadlines.pop()!;
      const { isEnding, endDeadline, agent, phase } = actor;
      if (!isEnding || endDeadline === undefined || endDeadline.atMs > clock.servedMs()) continue;
      // The work could not go on, so it gets the whole time again.
      if (agent.suspended !== undefined || phase.kind === "quarantined" || oldWork.holdMs > 0)
        this.#setDeadline(actor);
      else {
        endDeadline.hasPassed = true;
        turns.wake(actor);
      }
    }
  }

  #setDeadline(actor: Actor): void {
    actor.endDeadline = { atMs: this.#host.clock.servedMs() + ENDING_MS_MAX, hasPassed: false };
    this.#deadlines.push(actor.endDeadline.atMs, actor);
  }
}

/** The handler of an agent that is not reentrant has no limit, because it would hold up the mailbox without `destroy` too. */
function mustEndHandlers({ isEnding, endDeadline, handlers, revision }: Actor): boolean {
  if (!isEnding || endDeadline?.hasPassed !== true) return false;
  return handlers.size > 0 && revision.manifest.reentrant;
}
