/** Generates the ids of messages. `OutgoingMessage.id` in message.proto says why they come in series, and gives their form. */
import { randomUUID } from "node:crypto";

/** Number of receivers from which on all free series are forgotten. */
const RECEIVERS_MAX = 65_536;

export interface Series {
  readonly prefix: string;
  last: number;
  /** The free series of the same receiver. */
  readonly free: Series[];
}

export class IdSeries {
  readonly #free = new Map<string, Series[]>();

  /** Returns a series whose next id belongs to the caller. */
  take(receiver: string): Series {
    let free = this.#free.get(receiver);
    if (free === undefined) {
      if (this.#free.size === RECEIVERS_MAX) this.#free.clear();
      this.#free.set(receiver, (free = []));
    }
    const series = free.pop() ?? { prefix: newPrefix(receiver), last: 0, free };
    series.last++;
    return series;
  }

  /** Called when the call with the last id has succeeded. */
  putBack(series: Series): void {
    series.free.push(series);
  }
}

/** Takes the random digits of a UUID, because Node.js makes those in bulk. */
function newPrefix(receiver: string): string {
  const hasKey = receiver.indexOf("/") !== receiver.lastIndexOf("/");
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(hasKey ? receiver : `${receiver}/default`)) {
    hash = Math.imul(hash ^ byte, 0x01000193);
  }
  const uuid = randomUUID();
  return `cx.${(hash >>> 0).toString(16).padStart(8, "0")}${uuid.slice(9, 13)}${uuid.slice(24)}.`;
}
