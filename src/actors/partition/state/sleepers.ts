/** The index and the totals of a partition's sleeping actors. ../sleep has the code that changes it, and ADR 22 the design. */
import { SleeperIndex } from "./index/sleeper-index.ts";
import type { PartitionState } from "./partition-state.ts";
import { ownerHashOf } from "./pack-owners.ts";

/** Beyond this many deletions between two erasure rounds, the next round replaces all packs and checks all entries. */
const ERASED_MAX = 65_536;

export class Sleepers {
  readonly index = new SleeperIndex();
  /** Number of sleeping actors of all agents. */
  count = 0;
  /** Highest `Actor.newestSeq` among the actors that have ever slept, or -1. Every recovery has the actors with a higher one in memory. */
  newestSeq = -1;
  lastAgentNumber = 0;
  /** Whether a sleeper may have an ask with a deadline. Only the owner sets it. */
  hasDeadlines = false;
  readonly erased = new ErasedNames();
}

export interface ErasedSnapshot {
  /** Number of deletions. */
  readonly count: number;
  /** Whether some hashes are missing, so that `has` is true for all. */
  readonly isAll: boolean;
  readonly has: (hash: number) => boolean;
  /** Removes these deletions from the list, and none that were added later. */
  readonly forget: () => void;
}

/** Hashes of the actors and agents that were deleted, until an erasure round has replaced the blobs that held them. */
class ErasedNames {
  /** The oldest first. */
  hashes: number[] = [];
  /** Number of deletions whose hashes found no space. */
  unlisted = 0;

  add(name: string): void {
    if (this.hashes.length < ERASED_MAX) this.hashes.push(ownerHashOf(name));
    else this.unlisted++;
  }

  /** Returns the deletions so far. */
  snapshot(): ErasedSnapshot {
    const [hashes, { length }, { unlisted }] = [new Set(this.hashes), this.hashes, this];
    return {
      count: length + unlisted,
      isAll: unlisted > 0,
      has: (hash) => unlisted > 0 || hashes.has(hash),
      forget: () => {
        this.hashes.splice(0, length);
        this.unlisted -= unlisted;
      },
    };
  }
}

/** Returns the bytes that the sleepers use in each pack, by the pack's number. */
export function sleeperPacksOf({ agents }: PartitionState): Map<number, number> {
  const packs = new Map<number, number>();
  for (const { sleepers } of agents.values()) {
    for (const [pack, bytes] of sleepers?.packBytes ?? [])
      packs.set(pack, (packs.get(pack) ?? 0) + bytes);
  }
  return packs;
}
