/**
 * Opens and closes the partitions of this node, so that they match the newest placement table.
 *
 *   closed ─→ opening ─→ open ─→ closing ─→ closed
 *     ↑  ↓       ↑
 *   following ───┘
 *
 * 1. Each partition changes its phase independently of the others, and never does two things at once. When a change has
 *    ended, the partition is compared with the newest table again.
 * 2. Before a partition is opened, its previous owner is asked to close it, if that node lives. This only saves time: if
 *    the previous owner doesn't answer, the new epoch of the partition keeps it from writing.
 * 3. A partition that can't be opened is tried again later. The other partitions are not affected.
 * 4. A standby follows the partition: it reads what the owner writes, so that it can open the partition quickly.
 */
import type { PartitionHost } from "../actors/index.ts";
import type { Clock } from "../base/clock.ts";
import { CaxtonError, ensureError } from "../base/errors.ts";
import type { Logger } from "../base/log/log.ts";
import type { Scheduler } from "../base/scheduler.ts";
import type { PlacementTable } from "./placement/plan.ts";

const RETRY_MS = 1000;

export interface HostingPorts {
  readonly self: string;
  readonly host: Pick<PartitionHost, "open" | "reconcile" | "follow" | "close">;
  readonly log: Logger;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly scheduler: Scheduler;
  /**
   * Asks the nodes on which the partition is open to close it. Resolves to false if the partition was open on a node
   * that did not close it.
   */
  release(partition: number): Promise<boolean>;
  /** Called when partitions were opened or closed. */
  changed(): void;
}

interface Hosted {
  isOpen: boolean;
  /** Whether this node may have data of a partition that it does not own. */
  isFollowed: boolean;
  /** Whether the last call of `follow` has read everything that the owner had written. */
  isCaughtUp: boolean;
  /** Start of the last read that reached the log end. Before the first such read, the time when this node became a standby. */
  lagsSinceMs: number;
  /** The read of the partition's log that is in progress. */
  following: Promise<void> | undefined;
  /** Number of the last read of this partition's log. Reads are numbered over all partitions. */
  lastRead: number;
  /** Ends when the partition matches the table, or when its last change has failed. */
  working: Promise<void> | undefined;
}

export class Hosting {
  private readonly ports: HostingPorts;
  private readonly partitions = new Map<number, Hosted>();
  private table: PlacementTable | undefined;
  /** Partitions that other nodes have taken over since this node last began to open them. */
  private readonly takenPartitions = new Set<number>();
  private isStopped = false;
  /** Number of reads that are due. Can be a fraction. */
  private readsDue = 0;
  /** Number of the newest read. */
  private newestRead = 0;
  private openedCount = 0;

  constructor(ports: HostingPorts) {
    this.ports = ports;
  }

  /** Partitions that are open here. */
  get open(): number[] {
    return [...this.partitions].flatMap(([partition, { isOpen }]) => (isOpen ? [partition] : []));
  }

  /** Partitions that this node follows and has caught up with. */
  get caughtUp(): number[] {
    return [...this.partitions].flatMap(([partition, { isCaughtUp }]) =>
      isCaughtUp && this.roleIn(partition) === "standby" ? [partition] : [],
    );
  }

  /** Number of times that this node has opened a partition. */
  get opened(): number {
    return this.openedCount;
  }

  /** Highest lag of the partitions that this node follows. 0 if it follows none. */
  get standbyLagMs(): number {
    const nowMs = this.ports.clock.monotonicMs();
    const lags = this.followed().map((partition) => nowMs - this.hosted(partition).lagsSinceMs);
    return Math.max(0, ...lags);
  }

  /** Takes a new table. Resolves when this node's partitions match it, as far as they can. */
  async apply(table: PlacementTable): Promise<void> {
    const nowMs = this.ports.clock.monotonicMs();
    for (const partition of table.partitions.keys()) {
      // The new table may make this node a standby of the partition.
      if (this.roleIn(partition) !== "standby") this.hosted(partition).lagsSinceMs = nowMs;
    }
    this.table = table;
    await Promise.all(table.partitions.map((_, partition) => this.settle(partition)));
  }

  /**
   * Resolves when the partition is open, or when this node does not own it or can't open it. Undefined if it is open. The
   * calls that wait for it continue in their order.
   */
  untilOpen(partition: number): Promise<void> | undefined {
    const { isOpen, working } = this.hosted(partition);
    return isOpen ? undefined : (working ?? Promise.resolve());
  }

  /** Called when another node has taken over a partition that was open here. */
  takenOver(partition: number): void {
    this.hosted(partition).isOpen = false;
    this.takenPartitions.add(partition);
    this.ports.changed();
    // Opens the partition again if the newest table still gives it to this node. The other node has then followed an
    // older table.
    this.retryLater(partition);
  }

  /** Closes all partitions. Called when the node stops. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all([...this.partitions.keys()].map((partition) => this.settle(partition)));
  }

  /** Resolves when the partition matches the newest table, or when its last change has failed. */
  settle(partition: number): Promise<void> {
    const hosted = this.hosted(partition);
    hosted.working ??= this.work(partition, hosted).finally(() => {
      hosted.working = undefined;
    });
    return hosted.working;
  }

  /**
   * Reads the new frames of some partitions that this node follows. Called regularly. `share` is the share of these
   * partitions that one call reads: with 0.1, each partition is read in every tenth call.
   */
  follow(share: number): void {
    const followed = this.followed();
    this.readsDue = Math.min(this.readsDue + share * followed.length, followed.length);
    for (; this.readsDue >= 1; this.readsDue--) this.followOne(followed);
  }

  /**
   * Reads the partition that was not read for the longest time. A partition that this node is about to own comes first.
   * Only one partition at a time is read from its beginning, because that takes much processor time.
   */
  private followOne(followed: readonly number[]): void {
    const isBeginning = [...this.partitions.values()].some(
      ({ following, isCaughtUp }) => following !== undefined && !isCaughtUp,
    );
    const rankOf = (partition: number): number => {
      const { isCaughtUp, lastRead } = this.hosted(partition);
      const isNext = this.table?.partitions[partition]?.nextOwner === this.ports.self;
      return isNext && !isCaughtUp ? -1 : lastRead;
    };
    const [partition] = followed
      .filter((each) => {
        const { working, following, isCaughtUp } = this.hosted(each);
        return working === undefined && following === undefined && (isCaughtUp || !isBeginning);
      })
      .sort((one, other) => rankOf(one) - rankOf(other));
    if (partition === undefined) return;
    const hosted = this.hosted(partition);
    hosted.lastRead = ++this.newestRead;
    hosted.isFollowed = true;
    hosted.following = this.readOn(partition, hosted).finally(() => {
      hosted.following = undefined;
    });
  }

  private async readOn(partition: number, hosted: Hosted): Promise<void> {
    const startMs = this.ports.clock.monotonicMs();
    let isCaughtUp = false;
    try {
      isCaughtUp = await this.ports.host.follow(partition);
    } catch (error) {
      if (this.isStopped) return;
      this.ports.log.warn({ err: ensureError(error), partition }, "could not follow a partition");
    }
    // The partition may have been opened or closed meanwhile.
    if (!hosted.isFollowed) return;
    if (isCaughtUp) hosted.lagsSinceMs = startMs;
    if (hosted.isCaughtUp === isCaughtUp) return;
    hosted.isCaughtUp = isCaughtUp;
    this.ports.changed();
  }

  private async work(partition: number, hosted: Hosted): Promise<void> {
    for (;;) {
      const role = this.roleIn(partition);
      try {
        if (hosted.isOpen && role !== "owner") await this.closeHere(partition, hosted);
        else if (!hosted.isOpen && role === "owner") await this.openHere(partition, hosted);
        else if (hosted.isFollowed && role === "none") await this.closeHere(partition, hosted);
        else return;
      } catch (error) {
        this.ports.log.error({ err: ensureError(error), partition }, "could not open a partition");
        await this.ports.host.close(partition);
        this.retryLater(partition);
        return;
      }
      this.ports.changed();
    }
  }

  private async openHere(partition: number, hosted: Hosted): Promise<void> {
    // Reads on while the previous owner closes the partition, so that less is left to read afterwards.
    const read = hosted.isFollowed ? this.readOn(partition, hosted) : undefined;
    const [wasReleased] = await Promise.all([this.ports.release(partition), read]);
    if (this.roleIn(partition) !== "owner") return;
    hosted.isFollowed = false;
    hosted.isCaughtUp = false;
    this.takenPartitions.delete(partition);
    await this.ports.host.open(partition, wasReleased);
    if (this.takenPartitions.has(partition)) throw new CaxtonError("PARTITION_FENCED");
    hosted.isOpen = true;
    this.openedCount++;
    void this.reconcile(partition);
  }

  /** Tries until it succeeds or the partition is closed. The partition works meanwhile. */
  private async reconcile(partition: number): Promise<void> {
    if (!this.hosted(partition).isOpen) return;
    try {
      await this.ports.host.reconcile(partition);
    } catch (error) {
      const facts = { err: ensureError(error), partition };
      this.ports.log.info(facts, "delayed the check for changed agents");
      this.ports.scheduler.after(RETRY_MS, () => void this.reconcile(partition));
    }
  }

  private async closeHere(partition: number, hosted: Hosted): Promise<void> {
    hosted.isOpen = false;
    hosted.isFollowed = false;
    hosted.isCaughtUp = false;
    await this.ports.host.close(partition);
  }

  /** Returns the partitions of which this node is a standby. */
  private followed(): number[] {
    return [...this.partitions.keys()].filter((partition) => this.roleIn(partition) === "standby");
  }

  /** Returns what the newest table wants this node to do with the partition. */
  private roleIn(partition: number): "owner" | "standby" | "none" {
    const placement = this.table?.partitions[partition];
    const { self } = this.ports;
    if (this.isStopped || placement === undefined) return "none";
    if (placement.owner === self) return "owner";
    return placement.standbys.includes(self) ? "standby" : "none";
  }

  private retryLater(partition: number): void {
    this.ports.scheduler.after(RETRY_MS, () => {
      if (!this.isStopped) void this.settle(partition);
    });
  }

  private hosted(partition: number): Hosted {
    let hosted = this.partitions.get(partition);
    if (hosted === undefined) {
      hosted = {
        isOpen: false,
        isFollowed: false,
        isCaughtUp: false,
        lagsSinceMs: 0,
        following: undefined,
        lastRead: 0,
        working: undefined,
      };
      this.partitions.set(partition, hosted);
    }
    return hosted;
  }
}
