/** The kernel of one node. Creates the node's parts, starts and stops them, and passes the workers' messages to them. */
import { residentBytes } from "./pool/resident-bytes.ts";
import { systemClock } from "../base/clock.ts";
import { CLUSTER_VERSION } from "../base/cluster-version.ts";
import { CaxtonError } from "../base/errors.ts";
import type { Logger } from "../base/log/log.ts";
import { systemScheduler } from "../base/scheduler.ts";
import {
  type NodeIdentity,
  withRetries,
  type Storage,
  StorageAvailability,
  type StorageHold,
} from "../storage/index.ts";
import { ActorAdmin } from "./admin/actor-admin.ts";
import { AgentAdmin } from "./admin/agent-admin.ts";
import { AgentAnnouncer } from "./deploy/agent-announcer.ts";
import type { AgentLog } from "./admin/agent-log.ts";
import type { AgentRegistry } from "./deploy/agent-registry.ts";
import type { Cluster, PartitionCalls, PartitionHost } from "./pool/cluster-port.ts";
import type { KernelOptions } from "./kernel-options.ts";
import { LocalPartitions } from "./pool/local-partitions.ts";
import { Egress } from "./egress/egress.ts";
import { HttpRequests } from "./pool/http-requests.ts";
import { InterruptedChanges } from "./admin/interrupted-changes.ts";
import { UnusedVersions } from "./admin/unused-versions.ts";
import { BlobSweep } from "./admin/blob-sweep.ts";
import { DeadLetterAdmin } from "./admin/dead-letter-admin.ts";
import { Deployer } from "./deploy/deployer.ts";
import { EventFeed } from "./history/event-feed.ts";
import { ClockWatch } from "./pool/clock-watch.ts";
import { MemoryWatch } from "./pool/memory-watch.ts";
import type { MessageOperations, NodeKernel } from "./contract/kernel.ts";
import { type KernelWatcher, NO_WATCHER } from "./contract/kernel-watcher.ts";
import { LogAppender } from "./log/log-appender.ts";
import { LogHistory } from "./history/log-history.ts";
import { LogRetention } from "./log/log-retention.ts";
import { MessageFeed } from "./pool/message-feed.ts";
import { NodeAdmin } from "./admin/node-admin.ts";
import { NodeHealth } from "./pool/node-health.ts";
import { positionIdentityOf, sendNoMinOf } from "./log/node-identity.ts";
import { OnlineBackup } from "./admin/online-backup.ts";
import { OpenPartitions } from "./pool/open-partitions.ts";
import { OwnershipCheck } from "./pool/ownership-check.ts";
import { PartitionAccess } from "./pool/partition-access.ts";
import { IngressRouter } from "./pool/ingress-router.ts";
import { ScheduleAdmin } from "./admin/schedule-admin.ts";
import { ScheduleRunner } from "./pool/schedule-runner.ts";
import { SlowTurns } from "./admin/slow-turns.ts";
import { Subscriptions } from "./history/subscriptions.ts";
import { BuildProcesses } from "./deploy/pipeline/build-processes.ts";
import { WorkerBlobs } from "./pool/worker-blobs.ts";
import { WorkerPool } from "./pool/worker-pool.ts";
import { startWorkerThread } from "./pool/worker-thread.ts";
import type { FromWorker } from "./worker/worker-protocol.ts";

export type RunningKernel = NodeKernel & { stop(): Promise<void> };

function eventFeedOf(options: KernelOptions, incarnation: number): EventFeed {
  const { storage, log: logger, expectedConsumer } = options;
  const scheduler = systemScheduler;
  return new EventFeed({ storage, logger, scheduler, incarnation, expectedConsumer });
}

export class LocalKernel implements RunningKernel {
  readonly agents: AgentAdmin;
  readonly agentLogs: AgentLog;
  readonly messages: MessageOperations;
  readonly history: LogHistory;
  readonly events: EventFeed;
  readonly actors: ActorAdmin;
  readonly deadLetters: DeadLetterAdmin;
  readonly schedules: ScheduleAdmin;
  readonly node: NodeAdmin;
  readonly backups: OnlineBackup;
  private readonly scheduleRunner: ScheduleRunner;
  private readonly log: Logger;
  private readonly registry: AgentRegistry;
  private readonly options: KernelOptions;
  private readonly watcher: KernelWatcher;
  private readonly appender: LogAppender;
  private readonly pool: WorkerPool;
  private readonly local: LocalPartitions;
  private readonly cluster: Cluster | undefined;
  private readonly partitions: PartitionAccess;
  private readonly open = new OpenPartitions();
  private readonly egress: Egress;
  private readonly httpRequests: HttpRequests;
  private readonly streams: IngressRouter;
  private readonly feed: MessageFeed;
  private readonly subscriptions: Subscriptions;
  private readonly blobSweep: BlobSweep;
  /** The regular check of the agents. In a cluster, the leader deletes unused versions. */
  private readonly agentCheck: UnusedVersions | InterruptedChanges;
  private readonly slowTurns: SlowTurns;
  private readonly memory: MemoryWatch;
  private readonly clock: ClockWatch;
  private readonly builds: BuildProcesses;
  private readonly health: NodeHealth;
  private readonly announcer: AgentAnnouncer;
  private readonly failing = Promise.withResolvers<never>();

  constructor(
    options: KernelOptions,
    registry: AgentRegistry,
    identity: NodeIdentity,
    agentLogs: AgentLog,
    hold: StorageHold,
  ) {
    const { config, log, storage } = options;
    const count = config.partitions.count;
    this.log = log;
    this.registry = registry;
    this.failing.promise.catch(() => undefined);
    this.options = options;
    this.watcher = options.watcher ?? NO_WATCHER;
    const availability = options.availability ?? new StorageAvailability();
    this.appender = new LogAppender(hold.log, log, availability);
    this.events = eventFeedOf(options, identity.incarnation);
    this.pool = this.createPool(options, registry, identity);
    this.memory = this.watchMemory(config.limits.memoryBytesMax);
    const { appender, pool, memory, events } = this;
    this.health = new NodeHealth({ availability, appender, pool, memory, events });
    this.announcer = new AgentAnnouncer(registry, pool, options.join !== undefined);
    this.egress = new Egress(options);
    this.httpRequests = new HttpRequests({
      call: (call) => this.egress.call(call),
      revision: (id) => registry.revision(id),
      pool: this.pool,
    });
    this.local = new LocalPartitions({
      pool: this.pool,
      partitions: count,
      limits: config.limits,
      health: this.health,
      ownership: options.join && new OwnershipCheck(appender, storage.log, count),
      refreshAgents: () => this.announcer.refresh(),
      checkChange: (agent, control) => registry.checkChange(agent, control),
      agentChanged: (partition) => this.scheduleRunner.check(partition),
    });
    this.cluster = options.join?.(this.partitionHost());
    const calls = this.cluster?.calls ?? this.local;
    const partitions = (this.partitions = new PartitionAccess(calls, count));
    this.streams = new IngressRouter({ own: this.local, partitions: calls, workers: pool });
    this.feed = new MessageFeed((observation) => {
      this.pool.observe(observation);
    });
    this.subscriptions = this.createSubscriptions(storage, identity);
    this.blobSweep = this.createBlobSweep(storage);
    this.builds = new BuildProcesses(config.limits);
    this.agents = this.createAgents(options, registry, partitions);
    const { agents, announcer, open, local: own } = this;
    this.agentCheck =
      this.cluster === undefined
        ? new UnusedVersions(registry, agents, config.snapshots.intervalMs)
        : new InterruptedChanges({ registry, announcer, agents, open, own, log });
    this.agentLogs = agentLogs;
    this.slowTurns = new SlowTurns(log, systemClock);
    this.actors = new ActorAdmin(registry, partitions, this.announcer);
    this.history = new LogHistory(storage.log, partitions, this.actors, systemClock);
    this.deadLetters = new DeadLetterAdmin(partitions);
    this.schedules = new ScheduleAdmin(partitions, systemClock);
    this.scheduleRunner = this.createScheduleRunner();
    this.messages = this.messageOperations(calls);
    this.node = new NodeAdmin(options, pool, this.local, this.health, systemClock.wallMs());
    this.clock = this.watchClock();
    this.backups = new OnlineBackup(hold, config.node.id, systemClock, () => {
      if (this.cluster !== undefined) throw new CaxtonError("BACKUP_UNAVAILABLE");
      return this.appender.durable(count);
    });
    availability.onLongOutage((error) => this.local.failAll(error));
  }

  private createSubscriptions({ log }: Storage, identity: NodeIdentity): Subscriptions {
    const { count } = this.partitions;
    return new Subscriptions({
      log,
      partitions: count,
      incarnation: positionIdentityOf(identity),
      durable: () => (this.cluster ?? this.appender).durable(count),
      watch: (watcher) => {
        const ends = [this.feed.watch(watcher), this.cluster?.watchMessages(watcher)];
        return () => {
          for (const end of ends) end?.();
        };
      },
    });
  }

  private createScheduleRunner(): ScheduleRunner {
    const { log, local: own } = this;
    const timing = { clock: systemClock, scheduler: systemScheduler };
    const runner = new ScheduleRunner({ own, log, ...timing });
    this.open.watch((open) => runner.follow(open));
    return runner;
  }

  private createBlobSweep({ blobs }: Storage): BlobSweep {
    return new BlobSweep({
      blobs,
      partitions: this.partitions,
      log: this.log,
      agentBlobs: async () => {
        await this.announcer.refresh();
        return this.registry.blobs();
      },
    });
  }

  private watchMemory(bytesMax: number): MemoryWatch {
    return new MemoryWatch({
      bytesMax,
      log: this.log,
      usedBytes: residentBytes,
      relieve: () => {
        this.pool.broadcast({ kind: "relieve" });
        this.builds.endIdle();
      },
      collectGarbage: () => {
        globalThis.gc?.();
      },
    });
  }

  private watchClock(): ClockWatch {
    return new ClockWatch({
      clock: systemClock,
      log: this.log,
      jumped: () => {
        this.watcher.clockJumped();
        this.scheduleRunner.checkAll();
        // Ignores partitions that can't write now. The log of such a partition records the new time with its next
        // frame.
        for (const partition of this.pool.owned) {
          this.local.control(partition, { kind: "clock-set" }).catch(() => undefined);
        }
      },
    });
  }

  private partitionHost(): PartitionHost {
    return {
      own: this.local,
      open: async (partition, wasClean) => {
        this.feed.opening(partition);
        await this.pool.open(partition, wasClean);
        this.opened([partition]);
      },
      reconcile: async (partition) => {
        await this.announcer.refresh();
        await this.agents.reconcile([partition], this.local);
      },
      follow: (partition) => this.pool.follow(partition),
      close: async (partition) => {
        const saved = this.closing(partition);
        await Promise.all([this.pool.close(partition), saved]);
      },
      newestFrame: (partition) => this.appender.newestFrame(partition),
      watchMessages: (watcher) => this.feed.watch(watcher),
      kernel: () => this,
      sweepBlobs: async () => {
        await this.agents.removeUnused();
        await this.blobSweep.run();
      },
      probe: () => {
        void this.pool.probe();
      },
      failed: this.failed,
    };
  }

  private takenOver(partition: number, error: CaxtonError): void {
    if (this.cluster === undefined) {
      this.failed(error);
      return;
    }
    void this.closing(partition);
    this.cluster.takenOver(partition);
  }

  /** Called when a partition leaves this node. Resolves when the next owner can continue the delivery of its events. */
  private closing(partition: number): Promise<void> {
    // Stops the NATS gateway. If it went on reading, messages would be skipped when the partition is opened here again.
    this.open.delete(partition);
    this.feed.closing(partition);
    return this.events.closed(partition);
  }

  private opened(partitions: readonly number[]): void {
    for (const partition of partitions) this.events.opened(partition);
    this.open.add(partitions);
  }

  private messageOperations(calls: PartitionCalls): MessageOperations {
    return {
      send: (input) => calls.send(input),
      ask: (input) => calls.ask(input),
      openIngress: (listener) => this.streams.open(listener),
      watchPartitions: (listener) => this.open.watch(listener),
      subscribe: (subscriber, token) => this.subscriptions.add(subscriber, token),
      resumeToken: () => this.subscriptions.resumeToken,
    };
  }

  private createAgents(
    { config, log, faultPoint }: KernelOptions,
    registry: AgentRegistry,
    partitions: PartitionAccess,
  ): AgentAdmin {
    const deployer = new Deployer({
      registry,
      limits: config.limits,
      partitions,
      builds: this.builds,
      nowMs: () => systemClock.wallMs(),
      faultPoint: faultPoint ?? (() => undefined),
      health: this.health,
      announcer: this.announcer,
    });
    return new AgentAdmin(registry, deployer, partitions, this.announcer, log);
  }

  private createPool(
    options: KernelOptions,
    registry: AgentRegistry,
    identity: NodeIdentity,
  ): WorkerPool {
    const { config, log } = options;
    const retrying = withRetries(options.storage, () => this.health.isStopping);
    const usage = () => retrying.log.usage(this.pool.owned);
    const storage = { ...retrying, log: { ...retrying.log, usage } };
    const retained = options.retention ?? (() => config.retention);
    const partitions = config.partitions.count;
    const retention = new LogRetention({
      log: storage.log,
      config: retained,
      keptFrom: (partition) => this.events.floor(partition),
      clock: systemClock,
      scheduler: systemScheduler,
    });
    return new WorkerPool({
      workers: Math.min(config.workers.count, partitions),
      partitions,
      incarnation: identity.incarnation,
      eventKey: identity.eventKey,
      sendNoMin: sendNoMinOf(identity),
      limits: config.limits,
      snapshots: config.snapshots,
      slowTurnMs: config.log.slowTurnMs,
      tracing: options.spans !== undefined,
      clock: systemClock,
      scheduler: systemScheduler,
      startThread: startWorkerThread,
      blobs: new WorkerBlobs(storage, log, retention, {
        watcher: this.watcher,
        faultPoint: options.faultPoint ?? (() => undefined),
        dropped: (bytes) => {
          this.memory.dropped(bytes);
        },
      }),
      watcher: this.watcher,
      storage,
      registry,
      refreshAgents: () => this.announcer.refresh(),
      clocksAheadMs: () => this.cluster?.clocksAheadMs() ?? [],
      appender: this.appender,
      committed: (frames) => {
        this.events.committed(frames);
      },
      log,
      received: (message) => {
        this.received(message);
      },
      lost: (lost, error) => {
        this.local.failAll(error, new Set(lost));
        this.streams.lost(lost);
        this.httpRequests.lost(lost);
      },
      takenOver: (partition, error) => this.takenOver(partition, error),
      elsewhere: (message) => {
        this.cluster?.calls.deliver(message);
      },
      failed: this.failed,
    });
  }

  async start(): Promise<void> {
    this.memory.start();
    this.clock.start();
    await this.egress.start();
    const partitions = this.cluster === undefined ? this.partitions.ids : [];
    if (this.cluster === undefined) this.pool.raiseClusterVersion(CLUSTER_VERSION);
    const { clean } = this.options.storage.opening;
    await Promise.race([this.pool.start(partitions, clean), this.failing.promise]);
    this.opened(partitions);
    if (this.cluster === undefined) {
      await this.agents.reconcile(partitions, this.local);
      await this.agents.removeUnused();
    }
    this.agentCheck.start();
  }

  get secrets(): NodeKernel["secrets"] {
    return this.egress.secrets;
  }

  /** Stops a kernel whose start has failed. */
  async abandon(): Promise<void> {
    this.health.isStopping = true;
    this.scheduleRunner.stop();
    this.memory.stop();
    this.clock.stop();
    await Promise.all([this.pool.stop(), this.egress.stop()]);
  }

  async stop(): Promise<void> {
    this.health.isStopping = true;
    this.scheduleRunner.stop();
    this.agentCheck.stop();
    this.local.failAll(new CaxtonError("NOT_READY", "The node is stopping."));
    this.memory.stop();
    this.clock.stop();
    this.subscriptions.close();
    this.agentLogs.close();
    await Promise.all([this.builds.stop(), this.pool.stop(), this.egress.stop()]);
    await this.agentLogs.flush();
  }

  private received(message: FromWorker): void {
    switch (message.kind) {
      case "results":
        this.local.results(message);
        return;
      case "streamed":
        this.streams.streamed(message);
        return;
      case "http-request":
      case "http-ended":
        this.httpRequests.received(message);
        return;
      case "activated":
        for (const tookMs of message.tookMs) this.watcher.activated(tookMs);
        return;
      case "upgraded":
        this.options.faultPoint?.("upgrade.after-import");
        this.watcher.upgraded();
        return;
      case "logs":
        this.agentLogs.append(message.lines);
        return;
      case "observing":
        this.feed.started(message);
        return;
      case "slow":
        this.slowTurns.warn(message.turns);
        return;
      case "spans":
        for (const span of message.spans) this.options.spans?.add(span);
        return;
      case "messages":
        this.feed.publish(message);
        return;
      case "escalate":
        void this.agents.escalate(message.agent, message.reason);
        return;
      default:
    }
  }

  private readonly failed = (error: CaxtonError): void => {
    if (this.health.isStopping || this.health.failure !== undefined) return;
    this.health.failure = error;
    this.failing.reject(error);
    this.log.fatal({ err: error, code: error.code }, "the node can't go on");
    this.local.failAll(error);
  };
}
