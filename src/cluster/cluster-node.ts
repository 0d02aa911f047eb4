/**
 * One node of a cluster. Several nodes with the same storage form one server: they elect a leader, the leader gives each
 * partition to a node, and every node passes calls on to the owners.
 *
 *   raft/          elects the leader (leadership.ts does the I/O)
 *   membership/    knows which nodes live
 *   placement/     decides who owns which partition; the leader stores the decision as a record
 *   transport/     carries messages between the nodes
 *   router.ts      passes calls to the owners of partitions, where answers.ts takes them
 *   takeovers.ts   asks other nodes before this one opens a partition
 *   operations.ts  serves operators
 *   node-loop.ts   does the periodic work, at the times that ticker.ts chooses
 *
 * Nothing here is needed for safety: the log of a partition accepts frames from one owner at a time. The cluster only
 * decides how soon the right node works.
 */
import type { BetweenPartitions, Cluster, PartitionHost } from "../actors/pool/index.ts";
import { checkClusterVersion } from "../base/cluster-version.ts";
import { asCaxtonError, CaxtonError, hasCode, usedId } from "../base/errors.ts";
import { SeededRandom } from "../base/random.ts";
import { pause } from "../base/scheduler.ts";
import { createAnswer } from "./answers.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import { Leadership } from "./leadership.ts";
import {
  hasNews,
  mayHaveLostRequests,
  Members,
  type NodeReport,
  REPORT_MS,
} from "./membership/members.ts";
import { canElect } from "./membership/next-voters.ts";
import { OwnReport } from "./membership/own-report.ts";
import { MessageWatch } from "./message-watch.ts";
import { NodeLoop } from "./node-loop.ts";
import { ClusterOperations } from "./operations.ts";
import { NewestTable } from "./placement/newest-table.ts";
import { Placer } from "./placement/placer.ts";
import { readTable, rolesOf, type StampedTable } from "./placement/table-record.ts";
import { EVERYONE, type Message } from "./raft/messages.ts";
import { Router } from "./router.ts";
import { checkSharedSettings } from "./shared-settings.ts";
import { RELEASE_MS_MAX, Takeovers } from "./takeovers.ts";
import { TICK_MS, Ticker } from "./ticker.ts";
import { isPulse } from "./transport/beats.ts";
import { NatsTransport } from "./transport/nats-transport.ts";
import type { NodeMessage } from "./transport/node-messages.ts";

/** Time for which a starting node listens for another node with its id. */
const LISTEN_MS = 3 * REPORT_MS;
const STOP_MS_MAX = 10_000;
/** Number of ticks after which a starting node logs that there is no leader. */
const LEADERLESS_TICKS = 100;

export class ClusterNode implements Cluster {
  readonly calls: Router;
  readonly operations: ClusterOperations;
  readonly #options: ClusterOptions;
  readonly #host: PartitionHost;
  readonly #self: string;
  readonly #processId: number;
  readonly #random: SeededRandom;
  readonly #members = new Members();
  readonly #transport: NatsTransport;
  readonly #report: OwnReport;
  readonly #messages: MessageWatch;
  readonly #placement: NewestTable;
  readonly #placer: Placer;
  readonly #takeovers: Takeovers;
  readonly #loop: NodeLoop;
  readonly #ticker: Ticker;
  /** Undefined until `start` has created it, although messages can arrive earlier. */
  #leadership: Leadership | undefined;
  /** Set when the node has left the cluster, with the reason. */
  #end: CaxtonError | undefined;
  /** Shows a starting node that it is not alone, before the report that it has asked for arrives. */
  #hasHeardBeat = false;

  constructor(options: ClusterOptions, host: PartitionHost) {
    const { config, scheduler, clock, seed, watcher } = options;
    this.#options = options;
    this.#host = host;
    this.#ticker = new Ticker(options, (nowMs, lateMs) =>
      this.#end === undefined ? this.#loop.tick(this.#joined, nowMs, lateMs) : Infinity,
    );
    const [members, self] = [this.#members, (this.#self = config.node.id)];
    const random = (this.#random = new SeededRandom(seed));
    const processId = (this.#processId = random.nextUint32());
    const placement = (this.#placement = new NewestTable(options, (table) => this.#apply(table)));
    const answer = createAnswer({
      host,
      placement,
      drain: (isDraining) => this.#drain(isDraining),
      transferLeadership: (to) => this.#joined.transferTo(to),
    });
    const transport = (this.#transport = new NatsTransport(options, random, {
      answer,
      clusterVersion: () => placement.clusterVersion,
      received: (from, message) => this.#received(from, message),
      lacksReport: (from, process) => this.#askForReport(from, process),
      reconnected: () => this.#report.skipNumber(),
      outdated: (error) => this.#giveUp(error),
    }));
    const parts = { host, members, placement, transport };
    this.#report = new OwnReport(options, { ...parts, processId, ticker: this.#ticker });
    this.#takeovers = new Takeovers(options, { ...parts, partitions: host.partitions });
    this.operations = new ClusterOperations(options, {
      ...parts,
      answer,
      leadership: () => this.#joined,
    });
    this.#placer = new Placer(options, members, placement, {
      areOpen: () => this.operations.status().partitions.every(({ isOpen }) => isOpen),
      post: (table) => transport.post(EVERYONE, { kind: "table", table }),
    });
    this.#messages = new MessageWatch({
      host,
      clock,
      scheduler,
      newRequest: () => random.nextUint32(),
      post: (to, message) => transport.post(to, message),
    });
    this.#loop = new NodeLoop(options, {
      ...parts,
      ticker: this.#ticker,
      report: this.#report,
      placer: this.#placer,
      messages: this.#messages,
      takeovers: this.#takeovers,
      operations: this.operations,
      changed: () => this.changed(),
      noteNews: () => this.#noteNews(),
      handOver: (leadership) => this.#handOver(leadership),
    });
    this.calls = new Router({
      self,
      partitions: config.partitions.count,
      transport,
      answer,
      placement,
      clock,
      scheduler,
      random,
      isAlive: (node) => this.#loop.living.has(node),
      forwarded: () => watcher.callForwarded(),
    });
  }

  /** Throws while this node starts. Other nodes may take it for its previous process, and send it their requests. */
  get #joined(): Leadership {
    if (this.#leadership === undefined) throw new CaxtonError("NOT_READY", "The node is starting.");
    return this.#leadership;
  }

  // --- Joining and leaving ------------------------------------------------------------------------------

  /** Joins the cluster. Resolves when this node has opened its partitions. */
  async start(): Promise<void> {
    const { storage, config, clock, scheduler, log } = this.#options;
    this.#host.partitions.started();
    await pause(scheduler, LISTEN_MS);
    this.#checkMember();
    const isAlone = (): boolean =>
      !this.#hasHeardBeat &&
      this.#members.alive(clock.monotonicMs()).every(({ id }) => id === this.#self);
    await checkSharedSettings(storage, config, isAlone);
    this.#placement.take(await readTable(storage));
    this.#checkMember();
    this.#leadership = await Leadership.join({
      self: this.#self,
      storage,
      directory: `${config.storage.directory}/cluster`,
      clock,
      random: this.#random,
      log,
      tableTerm: this.#placement.table?.term ?? 0,
      slownessMs: () => this.#members.slownessMs(clock.monotonicMs()),
      post: (to, message) => {
        if (isPulse(message) && this.#ticker.isQuiet()) this.#report.pulse = { to, message };
        else this.#transport.post(to, { kind: "election", message });
      },
    });
    this.#ticker.tickNow();
    await this.#untilPlaced();
    await checkSharedSettings(storage, config, isAlone);
    this.#checkMember();
    await this.#host.partitions.assign(rolesOf(this.#placement.table!, this.#self));
    this.#checkMember();
  }

  /** Throws if this node has given up during its start. */
  #checkMember(): void {
    if (this.#end !== undefined) throw this.#end;
  }

  /** Waits until the present leader has written the placement table. An older table may be outdated. */
  async #untilPlaced(): Promise<void> {
    const { scheduler, log, stopRequest } = this.#options;
    const leadership = this.#joined;
    const isPlaced = (): boolean =>
      leadership.leader !== undefined && this.#placement.table?.leader === leadership.leader;
    for (let ticks = 0; !isPlaced(); ticks++) {
      if (stopRequest.aborted) {
        this.#end ??= new CaxtonError(
          "NOT_READY",
          "Stopped while waiting for a leader of the cluster.",
        );
      }
      this.#checkMember();
      if (ticks === LEADERLESS_TICKS) {
        log.warn({ voters: leadership.votingIds }, "waiting for a leader of the cluster");
      }
      await pause(scheduler, TICK_MS);
    }
  }

  #apply(table: StampedTable): void {
    const { partitions } = this.#host;
    this.#ticker.alert();
    try {
      partitions.raiseClusterVersion(
        checkClusterVersion(this.#placement.clusterVersion, "The cluster"),
      );
    } catch (error) {
      this.#giveUp(asCaxtonError(error));
    }
    // A node that is still joining also receives tables. It applies the newest one when it has joined.
    if (this.#leadership === undefined || this.#end !== undefined) return;
    void partitions.assign(rolesOf(table, this.#self));
  }

  /** Gives the partitions to other nodes if any can take them, and leaves the cluster. */
  async stop(): Promise<void> {
    const { clock, scheduler, log } = this.#options;
    const { partitions: hosted } = this.#host;
    this.calls.close();
    this.#drain(true);
    const endMs = clock.monotonicMs() + STOP_MS_MAX;
    // Answers the other nodes until they have opened all partitions, because they ask this node whether it has closed them.
    // Also votes until they can elect a leader without this node.
    const isOver = (): boolean => {
      const { staying } = this.#members.electorate(clock.monotonicMs());
      // When all nodes are stopped together, none of them gets partitions any more.
      if (staying.length === 0) return true;
      const { partitions, voters } = this.operations.status();
      const areOpen = partitions.every(({ owner, isOpen }) => owner !== this.#self && isOpen);
      return areOpen && canElect(voters, staying);
    };
    while (!isOver() && clock.monotonicMs() < endMs) await pause(scheduler, TICK_MS);
    log.info({ partitions: hosted.summary().open.map(([id]) => id) }, "left the cluster");
    this.#end ??= new CaxtonError("NOT_READY", "The node is stopping.");
    // While the storage is unreachable, a partition can't be closed. It then ends with the kernel.
    await Promise.race([hosted.assign([]), pause(scheduler, RELEASE_MS_MAX)]);
    this.#transport.close();
  }

  /** Leaves at once, because this node may not be part of the cluster. */
  #giveUp(error: CaxtonError): void {
    if (this.#end !== undefined) return;
    this.#end = error;
    this.calls.close();
    // Another node with the same id gets the same messages, and both would answer them.
    this.#transport.close();
    this.#host.failed(error);
    void this.#host.partitions.assign([]);
  }

  #drain(isDraining: boolean): void {
    const leadership = this.#joined;
    this.#report.isDraining = isDraining;
    this.changed();
    this.#handOver(leadership);
  }

  /** Makes another node the leader if this one leads, but gives its partitions away. */
  #handOver(leadership: Leadership): void {
    if (!this.#report.givesUpPartitions || !leadership.isLeader) return;
    const next = this.#members
      .alive(this.#options.clock.monotonicMs())
      .find(({ id, isDraining }) => !isDraining && leadership.votingIds.includes(id));
    if (next !== undefined) leadership.transferTo(next.id);
  }

  // --- For the kernel -----------------------------------------------------------------------------------

  readonly watchMessages: Cluster["watchMessages"] = (watcher) => this.#messages.watch(watcher);
  readonly durable: Cluster["durable"] = (count) => this.#members.durable(count);
  readonly durableAsOfNow = this.#members.durableAsOfNow.bind(this.#members);
  readonly clocksAheadMs: Cluster["clocksAheadMs"] = () => this.#members.clocksAheadMs();
  readonly release: Cluster["release"] = (partition) => this.#takeovers.release(partition);
  readonly evidence: Cluster["evidence"] = (partition) => this.#takeovers.evidence(partition);

  unreachable(): number[] {
    return this.#loop.outages.lasting(this.#options.clock.monotonicMs());
  }

  changed(): void {
    this.#report.send(this.#joined);
    this.#report.updateMetrics(this.#joined);
    this.#noteNews();
  }

  #noteNews(): void {
    this.#placer.planSoon();
    this.#ticker.alert();
  }

  /** The partition is opened again if the newest table still gives it to this node. Another node has then followed an older table. */
  lost(partition: number, error: Error): boolean {
    const { log } = this.#options;
    if (hasCode(error, "PARTITION_FENCED")) {
      log.warn({ partition }, "another node has taken over a partition");
      void this.#placement.read();
    } else log.error({ err: error, partition }, "could not open a partition");
    return true;
  }

  // --- Messages of other nodes --------------------------------------------------------------------------

  #received(from: string, message: NodeMessage): void {
    if (from === this.#self) {
      // Messages to all nodes come back to their sender.
      if (message.kind === "report") this.#checkOwn(message.report.processId);
      return;
    }
    switch (message.kind) {
      case "report":
        this.#reported(message.report);
        return;
      case "report-wanted":
        this.#ticker.alert();
        if (this.#leadership !== undefined) this.#report.send(this.#leadership);
        return;
      case "election":
        this.#electing(from, message.message);
        return;
      case "table":
        // The revision is only needed by the leader, which reads the record again if it has an outdated one.
        this.#placement.take({ table: message.table, revision: -1 });
        return;
      case "forget":
        this.#members.forget(message.node);
        return;
      case "partitions":
        this.#host.own.deliver(compact(message.message));
        return;
      case "watch":
      case "watch-began":
      case "watch-published":
        this.#messages.received(from, message);
        return;
      default:
        throw new Error(`this node does not know the message "${(message as NodeMessage).kind}"`);
    }
  }

  /**
   * A quiet node reports when it answers a heartbeat, and the leader when it sends one. So the messages of all nodes travel
   * together, and wake each node and NATS server less often.
   */
  #electing(from: string, message: Message): void {
    if (this.#leadership === undefined) return;
    if (!isPulse(message)) this.#ticker.alert();
    this.#leadership.received(from, message);
    if (this.#report.pulse !== undefined) this.#ticker.tickNow();
  }

  #askForReport(node: string, processId: number): void {
    if (node === this.#self) {
      this.#checkOwn(processId);
      return;
    }
    this.#hasHeardBeat = true;
    this.#transport.post(node, { kind: "report-wanted" });
  }

  /** Notices another node with the id of this one. A starting node ends. Of two running nodes, one gives up. */
  #checkOwn(processId: number): void {
    const isRunning = this.#report.dueMs > 0;
    if (processId === this.#processId || (isRunning && processId < this.#processId)) return;
    this.#giveUp(usedId(this.#self));
  }

  #reported(report: NodeReport): void {
    const { clock } = this.#options;
    if (this.#members.isKnown(report)) return;
    const before = this.#members.heard(report, clock.monotonicMs(), clock.wallMs());
    if (before !== undefined && mayHaveLostRequests(before, report)) {
      this.#transport.failRequests(report.id);
    }
    if (hasNews(before, report)) this.#noteNews();
    this.#leadership?.heardOfVoters(report.votersVersion);
    if (report.tableVersion > this.#placement.version) void this.#placement.read();
  }
}

/** Returns a message whose bytes have a buffer of their own, because whole buffers are copied to the workers. */
function compact(message: BetweenPartitions): BetweenPartitions {
  return message.kind === "relay" ? { ...message, bytes: Uint8Array.from(message.bytes) } : message;
}
