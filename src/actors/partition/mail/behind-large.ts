/** Holds back the messages to a receiver while an earlier, large one is logged in parts, so that they don't overtake it. */
import { receiverOf } from "../../message/envelope.ts";

export class BehindLarge<T extends { readonly envelope: Buffer }> {
  /** For each receiver, the large message and then the later ones. */
  readonly #lines = new Map<string, T[]>();

  /** Returns false if the message need not wait. */
  holds(message: T): boolean {
    if (this.#lines.size === 0) return false;
    return this.#lines.get(receiverOf(message.envelope))?.push(message) !== undefined;
  }

  /** Drops the matching message if it waits behind one that it repeats. */
  dropRepeat(matches: (message: T) => boolean, keyOf: (message: T) => string | undefined): void {
    for (const line of this.#lines.values()) {
      const at = line.findIndex(matches);
      if (at > 0 && line.findIndex((each) => keyOf(each) === keyOf(line[at]!)) < at)
        line.splice(at, 1);
    }
  }

  begin(large: T): void {
    this.#lines.set(receiverOf(large.envelope), [large]);
  }

  /** Returns the messages that have waited, oldest first. */
  end(large: T): T[] {
    const receiver = receiverOf(large.envelope);
    const later = this.#lines.get(receiver)!.slice(1);
    this.#lines.delete(receiver);
    return later;
  }
}
