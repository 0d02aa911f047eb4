import { maxOf } from "../../base/collections/long-lists.ts";
import type { PartitionProcessor } from "../partition/processor.ts";
import type { Account, FairShares } from "../partition/turns/fair-shares.ts";
import type { TurnBatch } from "../partition/turns/turn-batch.ts";
import type { HostedPartition } from "./hosted-partition.ts";

/** The turns of one partition have the indexes [from, to) in the batch. */
export type Planned = [processor: PartitionProcessor, from: number, to: number];

export class BatchPlanner {
  private readonly shares: FairShares;
  /** Incremented for each batch, so that a different partition's turns come first each time. */
  private rotation = 0;

  constructor(shares: FairShares) {
    this.shares = shares;
  }

  /** Begins the next batch. Returns the partitions that have turns in it. */
  plan(batch: TurnBatch, all: readonly HostedPartition[]): Planned[] {
    const { shares } = this;
    if (all.length === 0) return [];
    // Uses the newest clock of all partitions, because time must never go back for any partition.
    batch.start(maxOf(all.map(({ processor }) => processor.clock.nowMs())));
    batch.bytesMax = shares.writtenBytesMax;
    batch.sliceMs = shares.sliceMs;
    const open = all.filter(({ phase }) => phase === "open").map(({ processor }) => processor);
    const ready: Account[] = [];
    const held: Account[] = [];
    for (const { turns } of open) turns.offer(ready, held);
    shares.choose(ready, held);
    const planned: Planned[] = [];
    for (let k = 0; k < open.length; k++) {
      const processor = open[(k + this.rotation) % open.length]!;
      const from = batch.count;
      processor.turns.plan(batch);
      if (batch.count > from) planned.push([processor, from, batch.count]);
    }
    this.rotation++;
    return planned;
  }
}
