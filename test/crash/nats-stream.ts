/**
 * A NATS client that sends the numbers 1, 2, 3 and so on to one actor, each after the answer to the one before. It uses
 * either sends or asks, because an ask may overtake messages that wait in the send stream.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Sent } from "./ledger.ts";
import type { IdHeader, NatsClient } from "./nats-client.ts";

/** JetStream acknowledges sends also while no node runs. Without a pause they would take all processor time. */
const SEND_PAUSE_MS = 100;

export class NatsStream implements Sent {
  readonly name: string;
  readonly receiver: string;
  readonly sink: string;
  sent = 0;

  constructor(name: string, receiver: string, sink: string) {
    this.name = name;
    this.receiver = receiver;
    this.sink = sink;
  }

  /** Sends while `more` returns true. Resolves when the last number is acknowledged. */
  async runSends(client: NatsClient, idHeader: IdHeader, more: () => boolean): Promise<void> {
    while (more()) {
      const { text, id } = this.#next();
      await client.send(this.receiver, text, id, idHeader);
      await sleep(SEND_PAUSE_MS);
    }
  }

  /** Asks while `more` returns true. Resolves when the last number is answered. */
  async runAsks(client: NatsClient, more: () => boolean): Promise<void> {
    while (more()) {
      const { text, id } = this.#next();
      const reply = await client.ask(this.receiver, text, id);
      if (reply !== String(this.sent)) throw new Error(`${id} was answered with ${reply}`);
    }
  }

  #next(): { text: string; id: string } {
    const n = ++this.sent;
    return { text: `${this.name} ${n} ${this.sink}`, id: `${this.name}-${n}` };
  }
}
