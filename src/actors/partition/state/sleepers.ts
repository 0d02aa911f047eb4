/** The index and the totals of a partition's sleeping actors. ../sleep decides which actors sleep and wake, and ADR 22 has the design. */
import { supports } from "../../../base/cluster-version.ts";
import type { Actor } from "./actor.ts";
import type { AgentShare } from "./agent-share.ts";
import type { SleeperTotals } from "./agent-sleepers.ts";
import { SleeperIndex } from "./index/sleeper-index.ts";
import type { PartitionState } from "./partition-state.ts";
import { ownerHashOf } from "./pack-owners.ts";
import { dropRestorePoint } from "./restore-point.ts";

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

/** Removes an actor that has fallen asleep. Its agent's totals keep its bytes. Queues may still contain it, but it has nothing left to do. */
export function releaseActor(state: PartitionState, actor: Actor): void {
  const { grownBytes } = state.counters;
  state.actors.remove(actor);
  for (const ask of actor.asks.values()) state.takeAsk(ask, false);
  for (const id of actor.timers.keys()) state.takeTimer(actor, id);
  state.counters.grownBytes = grownBytes;
  // No entry may be written for these objects any more, such as a crash marker. A wake creates new ones.
  for (const message of actor.inbox) message.consumed = true;
  actor.inbox.arrange([], []);
  actor.state.clear();
  actor.forgetMemory();
  dropRestorePoint(actor);
  actor.pin = { revision: actor.revision, isByManifest: false };
}

/** Removes the timers and deadlines of released actors from the queues, where they would stay until they are due. */
export function dropEndedWaits(state: PartitionState): void {
  state.timerQueue.keep((timer) => state.isSet(timer));
  state.askDeadlines.keep((number) => state.asks.has(number));
}

/** Adds what sleepers hold to the totals of their agent and the partition, or subtracts it. */
export function addTotals(
  state: PartitionState,
  share: AgentShare,
  totals: SleeperTotals,
  sign: 1 | -1,
): void {
  state.counters.pending += sign * totals.messages;
  share.pendingBytes += sign * totals.pendingBytes;
  share.openBytes += sign * totals.openBytes;
  share.dataBytes += sign * totals.dataBytes;
}

/** Removes all sleepers of an agent, without reading them. Their entries and pieces become garbage. */
export function dropSleepers(state: PartitionState, share: AgentShare): void {
  if (share.sleepers === undefined) return;
  addTotals(state, share, share.sleepers.totals, -1);
  state.sleepers.count -= share.sleepers.count;
  share.sleepers = undefined;
}

/** Sets all counts of sleepers to zero, and keeps their cohorts, so that some of them can be counted again. */
export function uncountSleepers(state: PartitionState): void {
  for (const share of state.agents.values()) {
    if (share.sleepers !== undefined) addTotals(state, share, share.sleepers.totals, -1);
    share.sleepers?.clearCounts();
  }
  state.sleepers.count = 0;
}

/** Records that the next erasure round must replace the blobs that have held the actor or agent. Earlier packs don't list their owners. */
export function markErased(state: PartitionState, name: string): void {
  if (supports(state.clusterVersion, "sleepers")) state.sleepers.erased.add(name);
}
