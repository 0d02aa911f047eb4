/** Generates the ids of messages. `OutgoingMessage.id` in message.proto says why they come in series. */
import { randomUUID } from "node:crypto";

export interface Series {
  readonly prefix: string;
  last: number;
}

export class IdSeries {
  readonly #free: Series[] = [];

  /** Returns a series whose next id belongs to the caller. */
  take(): Series {
    const series = this.#free.pop() ?? { prefix: newPrefix(), last: 0 };
    series.last++;
    return series;
  }

  /** Called when the call with the last id has succeeded. */
  putBack(series: Series): void {
    this.#free.push(series);
  }
}

/** Takes the random digits of a UUID, because Node.js makes those in bulk. */
function newPrefix(): string {
  const uuid = randomUUID();
  return `cx.${uuid.slice(0, 8)}${uuid.slice(9, 13)}${uuid.slice(24)}.`;
}
