/** Finds the erasures that a recovery from one node undoes: those that are in the node's records, but not yet in its logs. */
import type { Stores } from "../../storage/index.ts";
import {
  TombstoneStore,
  type Deletions,
  isKeptId,
  tombstoneIdOf,
  readProgress,
} from "../../actors/log/index.ts";
import { plainAddress } from "../../actors/message/index.ts";
import { type PartitionState, type RangeSource, sequenceOf } from "../../actors/partition/index.ts";
import type { PossibleEnd } from "./partition-ends.ts";
import { namesIn } from "./restored-names.ts";

/** A period whose erasures a partition may have lost, so that it still has the erased actors. Their names are unknown: the tombstones are deleted. */
interface UnnamedErasures {
  readonly partition: number;
  readonly fromMs: number;
  readonly toMs: number;
}

export class UndoneErasures {
  /** The erased actors and agents that the recovery brings back. */
  readonly names = new Set<string>();
  readonly unnamed: UnnamedErasures[] = [];
  readonly #blobs: RangeSource;
  readonly #deletions: Deletions;
  readonly #droppedMs: number;

  static async read(stores: Stores): Promise<UndoneErasures> {
    const deletions = await new TombstoneStore(stores).read();
    return new UndoneErasures(stores.blobs, deletions, (await readProgress(stores)).dropped.atMs);
  }

  private constructor(blobs: RangeSource, deletions: Deletions, droppedMs: number) {
    this.#blobs = blobs;
    this.#deletions = deletions;
    this.#droppedMs = droppedMs;
  }

  /** Called with the state at the end of each partition's log. */
  async add(state: PartitionState, { frameNo, wallMs }: PossibleEnd): Promise<void> {
    const { id: partition } = state;
    // A tombstone is deleted only after every log has a frame that is newer than its erasure. So a log that ends before the newest deleted
    // tombstone's time has lost that frame, and may have lost the erasure too.
    if (frameNo > 0 && wallMs < this.#droppedMs)
      this.unnamed.push({ partition, fromMs: wallMs, toMs: this.#droppedMs });
    const later = new Set<string>();
    for (const [id, { positions }] of this.#deletions.tombstones) {
      if (!isKeptId(id) && sequenceOf(positions[partition] ?? 0) > frameNo) later.add(id);
    }
    if (later.size === 0) return;
    for await (const name of namesIn(this.#blobs, state)) {
      if (later.has(tombstoneIdOf(name))) this.names.add(plainAddress(name));
    }
  }
}
