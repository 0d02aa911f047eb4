/** Reads the sleepers and the pages of mail that frames need, before a recovery applies these frames, which it does synchronously. */
import { invariant } from "../../../base/assert.ts";
import { pushAll } from "../../../base/collections/long-lists.ts";
import { supports } from "../../../base/cluster-version.ts";
import type { WakeFields } from "../../../storage/frame-codec.ts";
import { wakesIn } from "../../../storage/frame-entries.ts";
import { type BlobReading, Unreadable } from "../state/index/reading.ts";
import { pageIn } from "../state/paged-mail.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { orDamage } from "./job.ts";
import { readPage } from "./mail-pages.ts";
import {
  ALL_PIECES,
  type IndexedSleeper,
  isStillListed,
  readSleeper,
  shareWithSleepers,
  type StoredSleeper,
  unlistSleeper,
  wakeSleeper,
} from "./stored-sleeper.ts";

export class RecoveredWakes {
  readonly #state: PartitionState;
  /** Undefined for an address that does not sleep in this state. Its actor may be created by an entry before its `wake`. */
  readonly #read = new Map<string, IndexedSleeper | StoredSleeper | undefined>();
  /** Messages of pages, by the `seq` of the first one. */
  readonly #pages = new Map<number, PendingMessage[]>();
  /** Failed reads, which count only if the actor still exists when its entry is applied. It may have been deleted because of the damage. */
  readonly #damaged = new Map<string, Unreadable>();

  constructor(state: PartitionState) {
    this.#state = state;
  }

  /** Returns the readings that must have ended before the frames are applied. They may run at the same time. */
  readingsFor(frames: readonly Buffer[]): BlobReading<void>[] {
    if (!supports(this.#state.clusterVersion, "sleepers")) return [];
    const byAddress = Map.groupBy(frames.flatMap(wakesIn), ({ address }) => address);
    // Only an earlier frame can have deleted the actor whose data can't be read.
    return Array.from(byAddress.values(), (wakes) =>
      frames.length === 1 ? this.read(wakes) : this.#readAhead(wakes),
    );
  }

  *#readAhead(wakes: readonly WakeFields[]): BlobReading<void> {
    const { address } = wakes[0]!;
    if (this.#damaged.has(address)) return;
    const damage = yield* orDamage(this.read(wakes));
    if (damage instanceof Unreadable) this.#damaged.set(address, damage);
  }

  /** Reads what the entries of one actor need. */
  *read(wakes: readonly WakeFields[]): BlobReading<void> {
    const state = this.#state;
    for (const { address, mailUpToSeq = 0, isHeadOnly = false } of wakes) {
      const actor = state.actorByAddress(address);
      if (actor === undefined && !this.#isRead(address, isHeadOnly))
        this.#read.set(address, yield* readSleeper(state, address, isHeadOnly ? [] : ALL_PIECES));
      if (isHeadOnly) return;
      for (const page of (actor?.inbox ?? this.#read.get(address)?.head)?.pages ?? []) {
        if (page.firstSeq > mailUpToSeq) break;
        if (!this.#pages.has(page.firstSeq))
          this.#pages.set(page.firstSeq, yield* readPage(state.images, page));
      }
    }
  }

  #isRead(address: string, isHeadOnly: boolean): boolean {
    const found = this.#read.get(address);
    return found === undefined ? this.#read.has(address) : isHeadOnly || "work" in found;
  }

  /** Applies the entry. Returns the messages that have entered memory. Throws `Unreadable`. */
  take({ address, mailUpToSeq = 0, isHeadOnly = false }: WakeFields): PendingMessage[] {
    const state = this.#state;
    const [found, damage] = [this.#read.get(address), this.#damaged.get(address)];
    this.#read.delete(address);
    const loaded: PendingMessage[] = [];
    if (found !== undefined && isStillListed(state, found)) {
      if (isHeadOnly) unlistSleeper(state, found);
      else pushAll(loaded, wakeSleeper(state, found as StoredSleeper).actor.inbox);
    }
    const actor = state.actorByAddress(address);
    const isUnread = found === undefined && shareWithSleepers(state, address) !== undefined;
    if (damage !== undefined && actor === undefined && isUnread) throw damage;
    if (actor === undefined) return loaded;
    const { inbox } = actor;
    for (let page = inbox.pages[0]; page && page.firstSeq <= mailUpToSeq; page = inbox.pages[0]) {
      const messages = this.#pages.get(page.firstSeq);
      if (messages === undefined && damage !== undefined) throw damage;
      invariant(messages !== undefined, "a page is read before its entry is applied");
      this.#pages.delete(page.firstSeq);
      pageIn(state, actor, messages);
      pushAll(loaded, messages);
    }
    return loaded;
  }
}
