/**
 * Collects the sends and asks to each node, and their answers, so that those of one turn of the event loop share a NATS
 * message. Each call still has its own id, timeout and answer.
 */
import type { Scheduler } from "../../base/scheduler.ts";
import type { CallContent, Content } from "./envelope.ts";

const CALLS_MAX = 500;
/** Size of the contents at which a batch takes no further call. */
const BATCH_BYTES = 512 * 1024;

export class CallBatches {
  readonly #scheduler: Scheduler;
  readonly #send: (to: string, content: Content) => void;
  readonly #open = new Map<string, { readonly calls: CallContent[]; bytes: number }>();

  constructor(scheduler: Scheduler, send: (to: string, content: Content) => void) {
    this.#scheduler = scheduler;
    this.#send = send;
  }

  add(to: string, call: CallContent, bytes: number): void {
    if (this.#open.size === 0) this.#scheduler.soon(() => this.flush());
    const batch = this.#open.get(to) ?? { calls: [], bytes: 0 };
    this.#open.set(to, batch);
    batch.bytes += bytes;
    if (batch.calls.push(call) === CALLS_MAX || batch.bytes >= BATCH_BYTES) this.flush();
  }

  /** Also called before any other message is sent, which must not overtake the calls. */
  flush(): void {
    for (const [to, { calls }] of this.#open) {
      this.#open.delete(to);
      this.#send(to, { type: "batch", calls });
    }
  }
}
