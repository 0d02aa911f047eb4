/** Reads the sleepers that frames wake, before a recovery applies these frames, which it does synchronously. */
import { wokenIn } from "../../../storage/frame-entries.ts";
import type { Actor } from "../state/actor.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { BlobReading } from "../state/index/reading.ts";
import {
  readSleeper,
  shareWithSleepers,
  type StoredSleeper,
  wakeSleeper,
} from "./stored-sleeper.ts";

export class RecoveredWakes {
  readonly #state: PartitionState;
  /** Undefined for an address that does not sleep in this state. Its actor may be created by an entry before its `wake`. */
  readonly #read = new Map<string, StoredSleeper | undefined>();

  constructor(state: PartitionState) {
    this.#state = state;
  }

  /** Returns the readings that must have ended before the frames are applied. They may run at the same time. */
  readingsFor(frames: readonly Buffer[]): BlobReading<void>[] {
    if (this.#state.sleepers.count === 0) return [];
    const addresses = new Set(frames.flatMap(wokenIn));
    return [...addresses].filter((each) => this.#mustRead(each)).map((each) => this.read(each));
  }

  #mustRead(address: string): boolean {
    return this.#state.actorByAddress(address) === undefined && !this.#read.has(address);
  }

  *read(address: string): BlobReading<void> {
    if (!this.#mustRead(address)) return;
    this.#read.set(address, yield* readSleeper(this.#state, address));
  }

  /** Wakes the actor if it was read and still sleeps. Returns it in that case. */
  take(address: string): Actor | undefined {
    const state = this.#state;
    const stored = this.#read.get(address);
    this.#read.delete(address);
    if (stored === undefined || shareWithSleepers(state, address)?.sleepers !== stored.sleepers)
      return undefined;
    return wakeSleeper(state, stored).actor;
  }
}
