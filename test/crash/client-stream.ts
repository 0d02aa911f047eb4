/**
 * A client that sends the numbers 1, 2, 3 and so on to one actor. Several numbers are in flight at the same time, and
 * some of them are sent as asks.
 * 1. A number keeps its message id, and is sent until it is answered.
 * 2. Numbers are sent in order. After a crash, the unanswered numbers are sent first.
 * 3. Every second run uses a stream of batches, and the others make single calls.
 */
import { status } from "@grpc/grpc-js";
import { ensureError } from "../../src/base/errors.ts";
import { bytes, type Wire, WireError } from "../support/wire.ts";
import { ExchangeCalls } from "./exchange-calls.ts";

const IN_FLIGHT_MAX = 6;
/** One of this many numbers is sent as an ask. */
const ASK_EVERY = 3;

export class ClientStream {
  readonly name: string;
  /** Address of the actor that records the numbers. */
  readonly receiver: string;
  readonly sink: string;
  /** Address to which the client sends: the receiver, or a courier that forwards to the receiver. */
  readonly #via: string;
  /** Maximum number of requests without an answer. With 1, the server has to keep their order whatever happens. */
  readonly #inFlightMax: number;
  readonly #unanswered = new Set<number>();
  #runs: number;
  sent = 0;
  resent = 0;
  duplicates = 0;

  constructor(
    name: string,
    receiver: string,
    sink: string,
    via = receiver,
    inFlightMax = IN_FLIGHT_MAX,
  ) {
    this.#inFlightMax = inFlightMax;
    this.#runs = name.charCodeAt(name.length - 1);
    this.name = name;
    this.receiver = receiver;
    this.sink = sink;
    this.#via = via;
  }

  get inFlight(): number {
    return this.#unanswered.size;
  }

  get answered(): number {
    return this.sent - this.#unanswered.size;
  }

  /**
   * Sends the unanswered numbers, and then new numbers while `more` returns true. Resolves when all numbers are
   * answered, or when all requests have ended after one was lost. Rejects if the server refuses a message or an answer is
   * wrong.
   */
  run(wire: Wire, more: () => boolean, answered: () => void, isLostBy = isLoss): Promise<void> {
    const again = [...this.#unanswered];
    this.resent += again.length;
    let underWay = 0;
    let isLost = false;
    const exchange = this.#runs++ % 2 === 0 ? new ExchangeCalls(wire) : undefined;
    return new Promise<void>((resolve, reject) => {
      const fill = (): void => {
        while (!isLost && underWay < this.#inFlightMax) {
          const n = again.shift() ?? (more() ? this.#next() : undefined);
          if (n === undefined) break;
          underWay++;
          this.#request(exchange ?? wire, n).then(
            () => {
              underWay--;
              answered();
              fill();
            },
            (error: unknown) => {
              underWay--;
              isLost = true;
              if (isLostBy(error)) fill();
              else reject(ensureError(error));
            },
          );
        }
        if (underWay === 0) resolve();
      };
      fill();
    }).finally(() => exchange?.close());
  }

  #next(): number {
    this.#unanswered.add(++this.sent);
    return this.sent;
  }

  async #request(wire: Pick<Wire, "send" | "ask">, n: number): Promise<void> {
    const message = {
      receiver: this.#via,
      id: `${this.name}-${n}`,
      client: this.name,
      contentType: "text/plain",
      content: bytes(`${this.name} ${n} ${this.sink}`),
    };
    if (n % ASK_EVERY === 0) {
      const { duplicate, reply } = await wire.ask(message);
      const text = Buffer.from(reply!.content).toString();
      if (text !== String(n)) throw new Error(`${message.id} was answered with ${text}`);
      if (duplicate) this.duplicates++;
    } else {
      const { duplicate } = await wire.send(message);
      if (duplicate) this.duplicates++;
    }
    this.#unanswered.delete(n);
  }
}

/**
 * Returns true if the server was killed before it answered. A running server adds details to its errors. The client's own
 * timeout has none either, but says that the server still runs.
 */
export function isLoss(error: unknown): boolean {
  return (
    error instanceof WireError &&
    error.detail === undefined &&
    error.status !== status.DEADLINE_EXCEEDED
  );
}
