/**
 * One node of a cluster. Several nodes with the same storage form one server: they elect a leader, the leader gives each
 * partition to a node, and every node passes calls on to the owners.
 *
 *   raft/         elects the leader (leadership.ts does the I/O)
 *   membership/   knows which nodes live
 *   placement/    decides who owns which partition; the leader stores the decision as a record
 *   transport/    carries messages between the nodes
 *   hosting.ts    opens and closes this node's partitions
 *   router.ts     passes calls to the owners of partitions
 *
 * Nothing here is needed for safety: the log of a partition accepts frames from one owner at a time. The cluster only
 * decides how soon the right node works.
 */
import type { BetweenPartitions, Cluster, FrameWatcher, PartitionHost } from "../actors/index.ts";
import { CaxtonError, ensureError, usedId } from "../base/errors.ts";
import { nodeSubjectsOf } from "../base/nats/subjects.ts";
import { SeededRandom } from "../base/random.ts";
import { pause } from "../base/scheduler.ts";
import { withTimeout } from "../base/with-timeout.ts";
import { VERSION } from "../base/version.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import { Hosting } from "./hosting.ts";
import { Leadership } from "./leadership.ts";
import { MessageWatch } from "./message-watch.ts";
import { mayHaveLostRequests, Members, type NodeReport, REPORT_MS } from "./membership/members.ts";
import { canElect, type Electorate } from "./membership/next-voters.ts";
import {
  type ClusterOperations,
  type ClusterStatus,
  type NodePart,
  partsOf,
} from "./operations.ts";
import { NewestTable } from "./placement/newest-table.ts";
import { Placer } from "./placement/placer.ts";
import { readTable } from "./placement/table-record.ts";
import { EVERYONE } from "./raft/messages.ts";
import { Router } from "./router.ts";
import { shortfallOf, statusOf } from "./status.ts";
import { checkSharedSettings } from "./shared-settings.ts";
import { NatsTransport } from "./transport/nats-transport.ts";
import type {
  NodeMessage,
  NodePartKind,
  NodeRequestKind,
  NodeRequests,
} from "./transport/node-messages.ts";

const TICK_MS = 30;
/** Delay of a tick from which on this node counts as having stood still. */
const STANDSTILL_MS = 100;
const PROBE_MS = 2000;
/** Time in which a living node must close a partition for its next owner. */
const RELEASE_MS_MAX = 3000;
/** Time for which a starting node listens for another node with its id. */
const LISTEN_MS = 3 * REPORT_MS;
/** Time after which a voter that does not report is replaced. */
const VOTER_ABSENCE_MS_MAX = 30_000;
const STOP_MS_MAX = 10_000;
/** Number of ticks after which a starting node logs that there is no leader. */
const LEADERLESS_TICKS = 100;
const SWEEP_MS = 3_600_000;
/**
 * Interval in which a standby reads what the owner of a partition has written. It is shorter than the time after which a
 * node counts as dead, so that a standby has usually read everything when it takes over.
 */
const FOLLOW_MS = 500;
/** Maximum time that a status waits for the storage. */
const COPIES_MS_MAX = 1000;
/** Time for which another node may take to answer an operation. */
const CALL_MS_MAX = 5000;

export class ClusterNode implements Cluster, ClusterOperations {
  readonly calls: Router;
  private readonly options: ClusterOptions;
  private readonly host: PartitionHost;
  private readonly self: string;
  private readonly processId: number;
  private readonly random: SeededRandom;
  private readonly members = new Members();
  private readonly transport: NatsTransport;
  private readonly hosting: Hosting;
  private readonly messages: MessageWatch;
  private leadership!: Leadership;
  private readonly placement: NewestTable;
  private readonly placer: Placer;
  private isDraining = false;
  /** Whether the disk of this node's own nats-server is full. This node can't write then, but other nodes can. */
  private isDiskFull = false;
  private sweepAtMs = 0;
  private isStopped = false;
  private tickedAtMs: number;
  private reportAtMs = 0;
  private reportNumber = 0;
  private probeAtMs = 0;
  /** Nodes that lived at the last tick. */
  private living: ReadonlySet<string> = new Set();

  constructor(options: ClusterOptions, host: PartitionHost) {
    const { config, log, scheduler, connection, clock, seed, watcher } = options;
    this.options = options;
    this.host = host;
    this.self = config.node.id;
    this.tickedAtMs = clock.monotonicMs();
    this.random = new SeededRandom(seed);
    this.processId = this.random.nextUint32();
    const { self, random } = this;
    const subjects = nodeSubjectsOf(config.storage.nats.cluster);
    this.transport = new NatsTransport(
      { connection, subjects, self, scheduler, random },
      {
        received: (from, message) => {
          this.received(from, message);
        },
        reconnected: () => {
          this.reportNumber++;
        },
        answer: (kind, request) => this.answer(kind, request),
      },
    );
    this.hosting = new Hosting({
      self,
      host,
      log,
      clock,
      scheduler,
      release: (partition) => this.release(partition),
      changed: () => {
        this.report();
        this.placer.planSoon();
      },
    });
    this.placement = new NewestTable(options, (table) => {
      // A node that is still joining also receives tables. It applies the newest one when it has joined.
      if (this.joined !== undefined) void this.hosting.apply(table);
    });
    this.placer = new Placer(options, this.members, this.placement, {
      areOpen: () => this.status().partitions.every(({ isOpen }) => isOpen),
      post: (table) => {
        this.transport.post(EVERYONE, { kind: "table", table });
      },
    });
    this.messages = new MessageWatch({
      host,
      clock,
      scheduler,
      newRequest: () => random.nextUint32(),
      post: (to, message) => {
        this.transport.post(to, message);
      },
    });
    this.calls = new Router({
      self,
      partitions: config.partitions.count,
      own: host.own,
      transport: this.transport,
      clock,
      scheduler,
      ownerOf: (partition) => this.livingOwnerOf(partition),
      tableVersion: () => this.placement.version,
      untilOpen: (partition) => this.hosting.untilOpen(partition),
      forwarded: () => {
        watcher.callForwarded();
      },
    });
  }

  /** This node's part in the election. Undefined until `start` has created it, although messages can arrive earlier. */
  private get joined(): Leadership | undefined {
    return this.leadership;
  }

  async incompleteCopies(): Promise<readonly string[]> {
    const copies = this.options.storage.incompleteCopies().catch(() => []);
    return (await withTimeout(COPIES_MS_MAX, copies)) ?? [];
  }

  /** Joins the cluster. Resolves when this node has opened its partitions. */
  async start(): Promise<void> {
    const { storage, config, clock, scheduler, log } = this.options;
    await pause(scheduler, LISTEN_MS);
    this.checkId();
    const isAlone = (): boolean =>
      this.members.alive(clock.monotonicMs()).every(({ id }) => id === this.self);
    await checkSharedSettings(storage, config, isAlone);
    this.placement.take(await readTable(storage));
    this.leadership = await Leadership.join({
      self: this.self,
      storage,
      directory: `${config.storage.directory}/cluster`,
      clock,
      random: this.random,
      log,
      tableTerm: this.placement.table?.term ?? 0,
      post: (to, message) => {
        this.transport.post(to, { kind: "election", message });
      },
    });
    this.tick();
    await this.untilPlaced();
    await checkSharedSettings(storage, config, isAlone);
    await this.hosting.apply(this.placement.table!);
    this.checkId();
  }

  /** Throws if this node has given up during its start, because another one has its id. */
  private checkId(): void {
    if (this.isStopped) throw usedId(this.self);
  }

  /** Waits until the present leader has written the placement table. An older table may be outdated. */
  private async untilPlaced(): Promise<void> {
    const { scheduler, log, stopRequest } = this.options;
    for (let ticks = 0; !this.isPlaced(); ticks++) {
      this.checkId();
      if (stopRequest.aborted) {
        this.isStopped = true;
        throw new CaxtonError("NOT_READY", "Stopped while waiting for a leader of the cluster.");
      }
      if (ticks === LEADERLESS_TICKS) {
        log.warn({ voters: this.leadership.votingIds }, "waiting for a leader of the cluster");
      }
      await pause(scheduler, TICK_MS);
    }
  }

  private isPlaced(): boolean {
    const { table } = this.placement;
    const leader = this.leadership.leader;
    return table !== undefined && leader !== undefined && table.leader === leader;
  }

  /** Gives the partitions to other nodes if any can take them, and leaves the cluster. */
  async stop(): Promise<void> {
    const { clock, scheduler, log } = this.options;
    this.calls.close();
    this.drain(true);
    const endMs = clock.monotonicMs() + STOP_MS_MAX;
    // Answers the other nodes until they have opened all partitions, because they ask this node whether it has closed them.
    // Also votes until they can elect a leader without this node.
    const isOver = (): boolean => {
      const { staying } = this.electorate();
      // When all nodes are stopped together, none of them gets partitions any more.
      if (staying.length === 0) return true;
      const { partitions, voters } = this.status();
      const areOpen = partitions.every(({ owner, isOpen }) => owner !== this.self && isOpen);
      return areOpen && canElect(voters, staying);
    };
    while (!isOver() && clock.monotonicMs() < endMs) await pause(scheduler, TICK_MS);
    log.info({ partitions: this.hosting.open }, "left the cluster");
    this.isStopped = true;
    // While the storage is unreachable, a partition can't be closed. It then ends with the kernel.
    await Promise.race([this.hosting.stop(), pause(scheduler, RELEASE_MS_MAX)]);
    this.transport.close();
  }

  private electorate(): Electorate {
    return this.members.electorate(VOTER_ABSENCE_MS_MAX, this.options.clock.monotonicMs());
  }

  private drain(isDraining: boolean): void {
    this.isDraining = isDraining;
    this.report();
    this.placer.planSoon();
    this.handOverLeadership();
  }

  /** Makes another node the leader if this one leads, but gives its partitions away. */
  private handOverLeadership(): void {
    if (!(this.isDraining || this.isDiskFull) || !this.leadership.isLeader) return;
    const next = this.members
      .alive(this.options.clock.monotonicMs())
      .find(({ id, isDraining }) => !isDraining && this.leadership.votingIds.includes(id));
    if (next !== undefined) this.leadership.transferTo(next.id);
  }

  watchMessages(watcher: FrameWatcher): () => void {
    return this.messages.watch(watcher);
  }

  durable(count: number): number[] | undefined {
    return this.members.durable(count);
  }

  clocksAheadMs(): number[] {
    return this.members.clocksAheadMs();
  }

  takenOver(partition: number): void {
    this.options.log.warn({ partition }, "another node has taken over a partition");
    this.hosting.takenOver(partition);
    void this.placement.read();
  }

  /** Returns the owner of a partition. Undefined if there is none, or if the leader has not replaced a dead one yet. */
  private livingOwnerOf(partition: number): string | undefined {
    const owner = this.placement.table?.partitions[partition]?.owner;
    return owner !== undefined && this.living.has(owner) ? owner : undefined;
  }

  // --- The loop -----------------------------------------------------------------------------------------

  private tick(): void {
    if (this.isStopped) return;
    const { clock, scheduler } = this.options;
    const nowMs = clock.monotonicMs();
    const lateMs = nowMs - this.tickedAtMs - TICK_MS;
    if (lateMs > STANDSTILL_MS) this.members.stoodStill(lateMs);
    this.tickedAtMs = nowMs;
    this.leadership.tick();
    if (nowMs >= this.reportAtMs) this.report();
    if (nowMs >= this.probeAtMs) {
      this.probeAtMs = nowMs + PROBE_MS;
      this.host.probe();
      this.messages.expire();
      void this.leadership.adjustVoters(this.electorate());
      void this.checkDisk();
    }
    this.hosting.follow(TICK_MS / FOLLOW_MS);
    this.noteLiving(nowMs);
    if (this.leadership.isLeader) this.lead(nowMs);
    scheduler.after(TICK_MS, () => {
      this.tick();
    });
  }

  /** Gives the partitions to other nodes while the disk is full. */
  private async checkDisk(): Promise<void> {
    const isDiskFull = (await this.options.storage.bytesFree()) === 0;
    if (isDiskFull !== this.isDiskFull) {
      this.isDiskFull = isDiskFull;
      this.report();
      this.placer.planSoon();
    }
    this.handOverLeadership();
  }

  private report(): void {
    const { config, clock } = this.options;
    const report: NodeReport = {
      id: this.self,
      processId: this.processId,
      number: ++this.reportNumber,
      version: VERSION,
      wallMs: clock.wallMs(),
      zone: config.cluster.zone,
      isDraining: this.isDraining || this.isDiskFull,
      votersVersion: this.leadership.votersVersion,
      tableVersion: this.placement.version,
      open: this.hosting.open.map((p) => [p, this.host.newestFrame(p) ?? 0]),
      caughtUp: this.hosting.caughtUp,
    };
    this.members.heard(report, clock.monotonicMs(), clock.wallMs());
    this.transport.post(EVERYONE, { kind: "report", report });
    this.reportAtMs = clock.monotonicMs() + REPORT_MS;
    this.options.watcher.clusterSeen({
      nodes: this.living.size,
      isLeader: this.leadership.isLeader,
      term: this.leadership.term,
      partitionsOpen: report.open.length,
      partitionsOpened: this.hosting.opened,
      standbys: report.caughtUp.length,
      standbyLagMs: this.hosting.standbyLagMs,
      placementVersion: report.tableVersion,
      ...shortfallOf(this.members.alive(clock.monotonicMs()), config),
    });
  }

  /** Fails the requests to nodes that have died, so that they are repeated at the next owner. */
  private noteLiving(nowMs: number): void {
    const living = new Set(this.members.alive(nowMs).map(({ id }) => id));
    const { living: before } = this;
    this.living = living;
    for (const id of before.difference(living)) {
      this.options.log.warn({ node: id }, "lost a node");
      this.transport.failRequests(id);
    }
    for (const id of living.difference(before)) {
      if (id !== this.self) this.options.log.info({ node: id }, "found a node");
    }
    if (before.symmetricDifference(living).size > 0) this.placer.planSoon();
  }

  private lead(nowMs: number): void {
    if (nowMs >= this.sweepAtMs) this.sweepBlobs(nowMs);
    if (!this.placer.isDue(nowMs)) return;
    void this.leadership.adjustVoters(this.electorate());
    void this.placer.place(nowMs, this.leadership.term);
  }

  private sweepBlobs(nowMs: number): void {
    this.sweepAtMs = nowMs + SWEEP_MS;
    this.host.sweepBlobs().catch((error: unknown) => {
      this.options.log.info({ err: ensureError(error) }, "kept unreferenced blobs for now");
    });
  }

  // --- Other nodes --------------------------------------------------------------------------------------

  private received(from: string, message: NodeMessage): void {
    if (from === this.self) {
      // Messages to all nodes come back to their sender.
      if (message.kind === "report") this.checkOwn(message.report);
      return;
    }
    switch (message.kind) {
      case "report":
        this.reported(message.report);
        return;
      case "election":
        this.joined?.received(from, message.message);
        return;
      case "table":
        // The revision is only needed by the leader, which reads the record again if it has an outdated one.
        this.placement.take({ table: message.table, revision: -1 });
        return;
      case "partitions":
        this.host.own.deliver(compact(message.message));
        return;
      default:
        this.messages.received(from, message);
    }
  }

  /** Notices another node with the id of this one. A starting node ends. Of two running nodes, one gives up. */
  private checkOwn({ processId }: NodeReport): void {
    if (processId === this.processId || this.isStopped) return;
    if (this.reportAtMs > 0 && processId < this.processId) return;
    this.isStopped = true;
    this.calls.close();
    // The other node gets the same messages, and both would answer them.
    this.transport.close();
    this.host.failed(usedId(this.self));
    void this.hosting.stop();
  }

  private reported(report: NodeReport): void {
    const { clock } = this.options;
    const before = this.members.heard(report, clock.monotonicMs(), clock.wallMs());
    if (before !== undefined && mayHaveLostRequests(before, report)) {
      this.transport.failRequests(report.id);
    }
    const isSame =
      before?.isDraining === report.isDraining &&
      before.open.length === report.open.length &&
      before.caughtUp.join() === report.caughtUp.join();
    if (!isSame) this.placer.planSoon();
    this.joined?.heardOfVoters(report.votersVersion);
    if (report.tableVersion > this.placement.version) void this.placement.read();
  }

  private answer<K extends NodeRequestKind>(
    kind: K,
    request: NodeRequests[K]["request"],
  ): Promise<NodeRequests[K]["answer"]> {
    const { own } = this.host;
    const answers: {
      readonly [Kind in NodeRequestKind]: (
        request: NodeRequests[Kind]["request"],
      ) => Promise<NodeRequests[Kind]["answer"]>;
    } = {
      send: async ({ partition, version, input }) => {
        await this.untilOwner(partition, version);
        return own.send(input);
      },
      ask: async ({ partition, version, input }) => {
        await this.untilOwner(partition, version);
        return own.ask(input);
      },
      query: async (query) => {
        await this.hosting.untilOpen(query.partition);
        return own.query(query);
      },
      control: async ({ partition, control }) => {
        await this.hosting.untilOpen(partition);
        await own.control(partition, control);
        return undefined;
      },
      "node-status": () => this.host.kernel().node.status(),
      "supervisor-tree": (options) => this.host.kernel().node.supervisorTree(options),
      "agent-log": async (part) => this.host.kernel().agentLogs.part(part),
      drain: async ({ isDraining }) => {
        this.checkJoined();
        this.drain(isDraining);
        return undefined;
      },
      "transfer-leadership": async ({ to }) => {
        this.checkJoined();
        this.leadership.transferTo(to);
        return undefined;
      },
      release: async ({ partition, version }) => {
        await this.placement.followUpTo(version);
        await this.hosting.settle(partition);
        return undefined;
      },
    };
    return answers[kind](request);
  }

  /** Throws while this node starts. Other nodes may take it for its previous process, and send it their requests. */
  private checkJoined(): void {
    if (this.joined === undefined) throw new CaxtonError("NOT_READY", "The node is starting.");
  }

  /**
   * Waits until the partition is open here, if this node owns it. The caller may know the newest table before this node
   * does. Refusing its messages meanwhile could change their order.
   */
  private async untilOwner(partition: number, version: number): Promise<void> {
    await this.placement.followUpTo(version);
    const opening = this.hosting.untilOpen(partition);
    if (opening !== undefined) await opening;
  }

  private async release(partition: number): Promise<boolean> {
    const version = this.placement.version;
    const owners = this.members
      .alive(this.options.clock.monotonicMs())
      .filter(({ id, open }) => id !== this.self && open.some(([each]) => each === partition));
    const released = owners.map(({ id }) =>
      this.transport.request(id, "release", { partition, version }, RELEASE_MS_MAX).then(
        () => true,
        () => false,
      ),
    );
    return owners.length > 0 && !(await Promise.all(released)).includes(false);
  }

  // --- Operations ---------------------------------------------------------------------------------------

  status(): ClusterStatus {
    const { self, members, leadership } = this;
    const { table } = this.placement;
    return statusOf({ self, members, leadership, table }, this.options.clock.monotonicMs());
  }

  askAll<K extends NodePartKind>(
    kind: K,
    requestFor: (node: string) => NodeRequests[K]["request"],
  ): Promise<NodePart<K>[]> {
    const members = this.members.all(this.options.clock.monotonicMs());
    return partsOf(members, (node) =>
      node === this.self
        ? this.answer(kind, requestFor(node))
        : this.transport.request(node, kind, requestFor(node), CALL_MS_MAX),
    );
  }

  async setDraining(node: string, isDraining: boolean): Promise<void> {
    if (!this.living.has(node)) throw notFound(node, "is not alive");
    await this.transport.request(node, "drain", { isDraining }, CALL_MS_MAX);
  }

  async transferLeadership(node: string): Promise<void> {
    const { leader, votingIds } = this.leadership;
    if (!this.living.has(node)) throw notFound(node, "is not alive");
    if (!votingIds.includes(node)) throw notFound(node, "does not vote, so it can't lead");
    if (leader === undefined) throw new CaxtonError("NOT_READY", "The cluster has no leader now.");
    await this.transport.request(leader, "transfer-leadership", { to: node }, CALL_MS_MAX);
  }
}

/** Returns a message whose bytes have a buffer of their own, because whole buffers are copied to the workers. */
function compact(message: BetweenPartitions): BetweenPartitions {
  return message.kind === "relay" ? { ...message, bytes: Uint8Array.from(message.bytes) } : message;
}

function notFound(node: string, why: string): CaxtonError {
  return new CaxtonError("NODE_NOT_FOUND", `Node ${node} ${why}.`);
}
