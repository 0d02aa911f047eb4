/** Loads the pages of long mailboxes on a partition's owner. A page enters the state together with its `wake` entry, and only in `step`. */
import { Queue } from "../../../base/collections/queue.ts";
import { WAKE_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import { type Readings, Unreadable } from "../state/index/reading.ts";
import type { MailPage } from "../state/message-queue.ts";
import { pageIn } from "../state/paged-mail.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { readPage } from "./mail-pages.ts";

/** Gets the damage if the page can't be read. Otherwise the page was loaded, or is no longer the actor's first one. */
type Loaded = (damage?: Unreadable) => void;

interface ReadPage {
  readonly actor: Actor;
  readonly page: MailPage;
  readonly result: PendingMessage[] | Unreadable;
}

export class PageLoader {
  readonly #host: Pick<PartitionProcessor, "state" | "frames" | "ports">;
  readonly #readings: Readings;
  /** The actors whose first page is being read, or waits in `#read`. */
  readonly #waiting = new Map<Actor, Loaded[]>();
  readonly #read = new Queue<ReadPage>();

  constructor(host: Pick<PartitionProcessor, "state" | "frames" | "ports">, readings: Readings) {
    this.#host = host;
    this.#readings = readings;
  }

  /** Loads the first page of the actor's mailbox, and calls `then` in a later `step`. */
  load(actor: Actor, then?: Loaded): void {
    const isReading = this.#waiting.has(actor);
    const waiting = this.#waiting.getOrInsert(actor, []);
    if (then !== undefined) waiting.push(then);
    if (isReading) return;
    const { state, ports } = this.#host;
    const page = actor.inbox.pages[0]!;
    this.#readings.run(readPage(state.images, page), (result) => {
      this.#read.push({ actor, page, result });
      ports.schedule();
    });
  }

  step(): void {
    for (let next = this.#read.peek(); next !== undefined; next = this.#read.peek()) {
      const { actor } = next;
      if (!this.#host.frames.openFrame.reserve(WAKE_OVERHEAD_BYTES + actor.address.length)) return;
      const damage = this.#take(this.#read.shift()!);
      const waiting = this.#waiting.get(actor)!;
      this.#waiting.delete(actor);
      for (const then of waiting) then(damage);
    }
  }

  #take({ actor, page, result }: ReadPage): Unreadable | undefined {
    const { state, frames, ports } = this.#host;
    const { address, inbox } = actor;
    // During the read, the page may have been copied to another pack, and the actor may have been deleted or have fallen asleep.
    if (inbox.pages[0] !== page) return undefined;
    if (result instanceof Unreadable) {
      ports.damaged(address, result);
      return result;
    }
    pageIn(state, actor, result);
    actor.isUsed = true;
    frames.writer.wake({ address, mailUpToSeq: inbox.frontEndSeq });
    return undefined;
  }
}
