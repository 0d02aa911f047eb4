/**
 * The periodic work of a cluster node. A tick sends the reports and heartbeats that are due, and lets standbys read. A review notes
 * what the reports say about nodes and links. A probe looks for what no message reports.
 *
 * Owns the times at which this work is due, and the result of the last review.
 */
import type { PartitionHost } from "../actors/pool/index.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import { CutLinks } from "./cut-links.ts";
import type { Leadership } from "./leadership.ts";
import { type Members, REPORT_MS } from "./membership/members.ts";
import type { OwnReport } from "./membership/own-report.ts";
import type { MessageWatch } from "./message-watch.ts";
import type { ClusterOperations } from "./operations.ts";
import type { Placer } from "./placement/placer.ts";
import { Outages } from "./status.ts";
import type { Takeovers } from "./takeovers.ts";
import { TICK_MS, type Ticker } from "./ticker.ts";
import type { NatsTransport } from "./transport/nats-transport.ts";

/** Delay of a tick from which on this node counts as having stood still. */
const STANDSTILL_MS = 100;
const PROBE_MS = 2000;
/** Interval in which a quiet node asks the storage for takeovers. Reports show all but those by a node that this one does not hear. */
const QUIET_TAKEOVERS_MS = 10_000;
const SWEEP_MS = 3_600_000;
/** Shorter than the time after which a task's failure is forgotten, so that a lasting one warns. */
const SWEEP_RETRY_MS = 100_000;
/**
 * Interval in which a standby reads what the owner of a partition has written. It is shorter than the time after which a
 * node counts as dead, so that a standby has usually read everything when it takes over.
 */
const FOLLOW_MS = 500;

export interface NodeLoopParts {
  readonly host: PartitionHost;
  readonly members: Members;
  readonly transport: NatsTransport;
  readonly ticker: Ticker;
  readonly report: OwnReport;
  readonly placer: Placer;
  readonly messages: MessageWatch;
  readonly takeovers: Takeovers;
  readonly operations: ClusterOperations;
  /** Reports a change of this node to all nodes at once. */
  readonly changed: () => void;
  /** Called after an event on which the placement may depend. */
  readonly noteNews: () => void;
  /** Passes the lead on if this node gives its partitions away. */
  readonly handOver: (leadership: Leadership) => void;
}

export class NodeLoop {
  readonly outages = new Outages();
  /** Nodes that lived at the last review. */
  living: ReadonlySet<string> = new Set();
  readonly #options: ClusterOptions;
  readonly #parts: NodeLoopParts;
  readonly #cutLinks: CutLinks;
  #tickedAtMs: number | undefined;
  #probeAtMs = 0;
  #takeoversAtMs = 0;
  #sweepAtMs = 0;

  constructor(options: ClusterOptions, parts: NodeLoopParts) {
    this.#options = options;
    this.#parts = parts;
    this.#cutLinks = new CutLinks(options);
  }

  /** Returns when the next tick is due if the cluster is quiet. */
  tick(leadership: Leadership, nowMs: number, lateMs: number): number {
    const { host, members, transport, ticker, report, placer, noteNews } = this.#parts;
    const passedMs = nowMs - (this.#tickedAtMs ?? nowMs);
    this.#tickedAtMs = nowMs;
    if (lateMs > STANDSTILL_MS) {
      // The standstill may have begun long before a quiet node's tick was due.
      const stoodMs = passedMs - TICK_MS;
      members.stoodStill(stoodMs, nowMs);
      transport.links.stoodStill(stoodMs, nowMs);
      ticker.alert();
    }
    const hasDetours = transport.hasDetours || this.#cutLinks.isCut;
    if (!leadership.isSettled || hasDetours || members.isAnyLate(nowMs)) ticker.alert();
    // Nodes, links and owners stay as they are while the cluster is quiet. The probe reviews them anyway.
    const reviews = !ticker.isQuiet() || nowMs >= this.#probeAtMs;
    if (reviews) transport.chooseBridges(nowMs);
    leadership.tick();
    if (report.pulse !== undefined || nowMs >= report.dueMs) {
      if (report.send(leadership)) noteNews();
      if (reviews) this.#review(leadership, nowMs);
    }
    if (nowMs >= this.#probeAtMs) void this.#probe(leadership, nowMs);
    host.partitions.follow(
      Math.min(passedMs, REPORT_MS) / FOLLOW_MS,
      members.likelyToMove(nowMs),
      (partition) => members.logEnd(partition, nowMs),
    );
    if (reviews) this.#noteLiving(nowMs);
    if (leadership.isLeader && placer.isDue(nowMs)) {
      void leadership.adjustVoters(members.electorate(nowMs));
      void placer.place(nowMs, leadership);
    }
    // Leaves time for the leader's heartbeat, with which the next report should go.
    return Math.min(leadership.dueMs, report.dueMs + TICK_MS);
  }

  #review(leadership: Leadership, nowMs: number): void {
    const { members, report, operations } = this.#parts;
    report.updateMetrics(leadership);
    this.outages.see(operations.status(), nowMs);
    this.#cutLinks.check(members.alive(nowMs), nowMs);
  }

  /** Looks for what no message reports, and does the leader's chores. */
  async #probe(leadership: Leadership, nowMs: number): Promise<void> {
    const { host, members, ticker, report, messages, changed, handOver } = this.#parts;
    this.#probeAtMs = nowMs + PROBE_MS;
    const seeksTakeovers = !ticker.isQuiet(2 * PROBE_MS) || nowMs >= this.#takeoversAtMs;
    if (seeksTakeovers) this.#takeoversAtMs = nowMs + QUIET_TAKEOVERS_MS;
    host.partitions.probe(seeksTakeovers);
    messages.expire();
    void leadership.adjustVoters(members.electorate(nowMs));
    if (leadership.isLeader) this.#cleanUp(nowMs);
    const isDiskFull = (await this.#options.storage.bytesFree()) === 0;
    if (isDiskFull !== report.isDiskFull) {
      report.isDiskFull = isDiskFull;
      changed();
    }
    handOver(leadership);
  }

  #cleanUp(nowMs: number): void {
    const { host, takeovers } = this.#parts;
    const { count } = this.#options.config.partitions;
    // Checked each time, because each node that has fetched the data writes the record, also after the others have opened.
    void host.tasks.run("ending the acceptance of a loss", () => takeovers.endAcceptedLoss(count));
    if (nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = nowMs + SWEEP_RETRY_MS;
    void host.tasks.run("removing unreferenced blobs", async () => {
      await host.sweepBlobs();
      this.#sweepAtMs = nowMs + SWEEP_MS;
    });
  }

  /** Fails the requests to nodes that have died, so that they are repeated at the next owner. */
  #noteLiving(nowMs: number): void {
    const { members, transport, noteNews } = this.#parts;
    const { config, log, nodeLost } = this.#options;
    const living = new Set(members.alive(nowMs).map(({ id }) => id));
    const before = this.living;
    this.living = living;
    for (const id of before.difference(living)) {
      log.warn({ node: id }, "lost a node");
      transport.lose(id);
      nodeLost?.();
    }
    for (const id of living.difference(before)) {
      if (id !== config.node.id) log.info({ node: id }, "found a node");
    }
    if (before.symmetricDifference(living).size > 0) noteNews();
  }
}
