/**
 * Keeps a client's calls to an actor in order when the node gives up on a send, because its partition has had no owner for too long.
 *
 * The client repeats that send, perhaps through another node. Its other calls may still be waiting here or be on their
 * way, and would race with the repeat. So they fail too, until the oldest comes again: the client repeats them in order.
 */
import type { SendInput } from "../actors/contract/index.ts";
import type { CaxtonError } from "../base/errors.ts";
import type { Scheduler } from "../base/scheduler.ts";

/** The repeat may go to another node, or never come. After this time, the client has seen the failure, and no earlier call is on its way. */
const REFUSAL_MS = 2000;

type Call = Pick<SendInput, "id" | "client" | "receiver">;

interface Oldest {
  id: string;
  /** See `CallOrder.next`. */
  number: number;
  readonly error: CaxtonError;
}

export class AbandonedSends {
  readonly #scheduler: Scheduler;
  readonly #oldest = new Map<string, Oldest>();

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** Ignores a send without an id, which can't be repeated safely. */
  add(send: Call, number: number, error: CaxtonError): void {
    const [key, { id }] = [keyOf(send), send];
    if (id === undefined || this.#oldest.has(key)) return;
    const oldest = { id, number, error };
    this.#oldest.set(key, oldest);
    this.#scheduler.after(REFUSAL_MS, () => {
      if (this.#oldest.get(key) === oldest) this.#oldest.delete(key);
    });
  }

  /** Throws if the call would race with the repeat of an abandoned send. */
  check(call: Call, number: number): void {
    if (this.#oldest.size === 0) return;
    const oldest = this.#oldest.get(keyOf(call));
    if (oldest === undefined) return;
    if (oldest.id === call.id) {
      this.#oldest.delete(keyOf(call));
      return;
    }
    if (number < oldest.number && call.id !== undefined)
      Object.assign(oldest, { id: call.id, number });
    throw oldest.error;
  }
}

const keyOf = ({ client, receiver }: Call): string => JSON.stringify([client, receiver]);
