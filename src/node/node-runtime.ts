/**
 * The parts of the kernel that run partitions: the workers, the ways of messages to and from them, and the cluster that
 * says which partitions these are. node-kernel.ts adds the operations of the API.
 */
import { systemClock } from "../base/clock.ts";
import { supports } from "../base/cluster-version.ts";
import { CaxtonError } from "../base/errors.ts";
import { Rates } from "../base/rates/rates.ts";
import { systemScheduler } from "../base/scheduler.ts";
import { Tasks } from "../base/tasks.ts";
import {
  type NodeIdentity,
  repeatUntil,
  type Storage,
  StorageAvailability,
  type StorageHold,
  withRetries,
} from "../storage/index.ts";
import { Archiver, ServerPause } from "../backup/index.ts";
import { NO_WATCHER } from "../actors/contract/index.ts";
import {
  AgentAnnouncer,
  type AgentRegistry,
  keepMsByNamespace,
  longestKeepMs,
  type NamespaceRegistry,
} from "../control/index.ts";
import { HttpGateway, type SecretSharing, SecretStore } from "../actors/egress/index.ts";
import {
  type TombstoneStore,
  LogAppender,
  LogRetention,
  PURGE_DELAY_MS,
  sendNoMinOf,
} from "../actors/log/index.ts";
import { EventFeed, RecentOutputs } from "../actors/feeds/index.ts";
import type { Inspector } from "../history/index.ts";
import { openInspector } from "./node-inspector.ts";
import type { KernelOptions } from "./kernel-options.ts";
import {
  ClockWatch,
  type Cluster,
  HttpRequests,
  IngressRouter,
  LocalPartitions,
  MemoryWatch,
  MessageFeed,
  NodeHealth,
  OwnershipCheck,
  type PartitionHost,
  residentBytes,
  ScheduleRunner,
  SingleNode,
  startWorkerThread,
  templateSharing,
  WorkerBlobs,
  WorkerPool,
  type WorkerPoolOptions,
} from "../actors/pool/index.ts";
import type { FromWorker } from "../actors/worker/index.ts";

const TIME = { clock: systemClock, scheduler: systemScheduler };

/** The stored data that a kernel starts from. */
export interface KernelData {
  readonly registry: AgentRegistry;
  readonly namespaces: NamespaceRegistry;
  readonly identity: NodeIdentity;
  readonly tombstones: TombstoneStore;
  readonly hold: StorageHold;
}

/** The calls of the runtime to the rest of the kernel. */
export interface RuntimePorts extends Pick<PartitionHost, "kernel" | "sweepBlobs"> {
  /** Called with the messages of workers that only concern operators. */
  reported(message: FromWorker): void;
  /** Called when the process is short of memory. */
  relieve(): void;
}

export class NodeRuntime {
  readonly tasks: Tasks;
  readonly appender: LogAppender;
  readonly events: EventFeed;
  readonly archiver: Archiver | undefined;
  readonly outputs = new RecentOutputs({
    ...TIME,
    newestFrame: (partition) => this.appender.newestFrame(partition)!,
  });
  readonly pool: WorkerPool;
  readonly health: NodeHealth;
  readonly announcer: AgentAnnouncer;
  readonly secrets: SecretStore;
  readonly local: LocalPartitions;
  readonly feed: MessageFeed;
  readonly cluster: Cluster;
  readonly streams: IngressRouter;
  readonly pause: ServerPause;
  readonly #options: KernelOptions;
  readonly #ports: RuntimePorts;
  readonly #gateway: HttpGateway;
  readonly #httpRequests: HttpRequests;
  readonly #schedules: ScheduleRunner;
  readonly #memory: MemoryWatch;
  readonly #clock: ClockWatch;
  /** Makes the excerpts of the history. It is not the inspector of the API, whose callers could keep it busy. */
  readonly #excerptReader: Inspector;
  readonly #failing = Promise.withResolvers<never>();

  constructor(options: KernelOptions, data: KernelData, ports: RuntimePorts) {
    const { config, log, storage, expectedConsumer, join } = options;
    const { registry, identity, hold } = data;
    const partitions = config.partitions.count;
    this.#options = options;
    this.#ports = ports;
    this.#failing.promise.catch(() => undefined);
    const tasks = (this.tasks = this.#createTasks());
    const availability = options.availability ?? new StorageAvailability();
    const appender = (this.appender = new LogAppender(hold.log, log, availability));
    const forEvents = { storage, logger: log, tasks, expectedConsumer };
    const events = (this.events = new EventFeed({ ...forEvents, ...TIME, ...identity }));
    const memory = (this.#memory = this.#watchMemory());
    this.#clock = this.#watchClock();
    this.archiver = this.#createArchiver(identity);
    this.#excerptReader = openInspector(options, data, { keepsUp: true });
    const forPool = this.#poolOptions(data);
    const pool = (this.pool = new WorkerPool(forPool));
    const health = (this.health = new NodeHealth({ availability, appender, pool, memory, events }));
    this.announcer = new AgentAnnouncer(registry, pool.threads);
    this.secrets = this.#openSecrets(data);
    this.#gateway = this.#openGateway();
    this.#httpRequests = this.#createHttpRequests(data);
    this.pause = this.#createPause(data);
    const own = (this.local = new LocalPartitions({
      pool,
      partitions,
      limits: config.limits,
      health,
      outputs: this.outputs,
      ownership: join && new OwnershipCheck(appender, storage.log, partitions),
      checkChange: async (agent, control) => {
        await this.announcer.refresh();
        registry.checkChange(agent, control);
      },
      refreshAgents: () => this.announcer.refresh(),
      hasAgentsOutside: (name) => registry.hasAgentsOutside(name),
      agentChanged: (partition) => this.#schedules.check(partition),
    }));
    this.#schedules = new ScheduleRunner({ own, tasks, ...TIME });
    this.feed = new MessageFeed(
      (observation) => pool.threads.set({ kind: "observe", observation }),
      (partition) => pool.partition(partition).isOwned,
    );
    const host: PartitionHost = {
      ...ports,
      own,
      tasks,
      partitions: pool,
      watchMessages: (watcher) => this.feed.watch(watcher),
      trouble: () => health.trouble,
      failed: this.#failed,
    };
    const agentBlobs = (): string[] => registry.blobs();
    this.cluster =
      join?.(host) ??
      new SingleNode({
        ...forPool,
        versionMax: config.cluster.versionMax,
        partitions,
        own,
        pool,
        agentBlobs,
      });
    this.streams = new IngressRouter({ own, partitions: this.cluster.calls, workers: pool });
    availability.onLongOutage((error) => own.failAll(error));
  }

  /** A node that runs alone opens all partitions here. A node of a cluster gets its partitions when it joins. */
  async start(): Promise<void> {
    await this.pause.open(this.tasks);
    this.#memory.start(this.tasks);
    this.#clock.start(this.tasks);
    await this.secrets.list();
    this.secrets.start(this.tasks);
    this.pool.threads.start();
    if (this.cluster instanceof SingleNode) {
      await Promise.race([this.cluster.start(), this.#failing.promise]);
    }
    this.archiver?.start();
  }

  /** Called when the partitions have all deployed agents, whose schedules can then run. */
  runSchedules(): void {
    this.pool.watch(() => this.#followSchedules());
  }

  #followSchedules(): void {
    if (this.health.isStopping) return;
    this.#schedules.follow(new Set(this.pause.pause === undefined ? this.pool.open : []));
  }

  async stop(): Promise<void> {
    this.health.isStopping = true;
    const tasksStopped = this.tasks.stop();
    this.#schedules.stop();
    this.local.failAll(new CaxtonError("NOT_READY", "The node is stopping."));
    this.outputs.lost(this.pool.owned);
    await Promise.all([this.pool.stop(), this.#gateway.stop(), tasksStopped]);
    await Promise.all([this.archiver?.stop(), this.#excerptReader.stop()]);
  }

  #createTasks(): Tasks {
    const tasks = new Tasks(this.#options.log);
    tasks.runsSingletons = () => this.pool.isReady(0);
    return tasks;
  }

  #createHttpRequests({ registry, identity }: KernelData): HttpRequests {
    return new HttpRequests({
      gateway: this.#gateway,
      revision: (id) => registry.revision(id),
      pool: this.pool,
      restoresAtS: identity.restoresAtS,
    });
  }

  #createPause({ identity }: KernelData): ServerPause {
    const { storage, log } = this.#options;
    return new ServerPause({
      storage,
      identity,
      log,
      clock: systemClock,
      changed: (restore) => {
        this.pool.threads.set({ kind: "after-restore", restore });
        this.#httpRequests.afterRestore(restore);
        this.events.setPaused(restore.resumed === undefined);
        this.#followSchedules();
      },
    });
  }

  #openSecrets({ namespaces }: KernelData): SecretStore {
    const { storage, config, log, onRefusal } = this.#options;
    const sharing: SecretSharing = {
      sharedWith: (namespace) => namespaces.find(namespace)?.sharedSecrets,
      refused: (refusal) => onRefusal?.(refusal),
    };
    return new SecretStore(
      storage.records,
      config.egress,
      () => systemClock.wallMs(),
      sharing,
      log,
    );
  }

  #openGateway(): HttpGateway {
    const { config, limits, log, watcher, rates } = this.#options;
    return new HttpGateway({
      config: config.egress,
      rates: rates?.buckets ?? new Rates(systemClock),
      secrets: this.secrets,
      messageBytesMax: () => (limits?.() ?? config.limits).messageBytesMax,
      log,
      onEnd: (call) => watcher?.httpCallEnded(call),
    });
  }

  #createArchiver(identity: NodeIdentity): Archiver | undefined {
    const { config, storage, waiting, log, faultPoint = () => undefined } = this.#options;
    const { url } = config.backup;
    if (url === undefined) return undefined;
    return new Archiver({
      config: { ...config.backup, egress: config.egress, url },
      storage,
      waiting,
      identity,
      log,
      faultPoint,
      nowMs: () => Math.floor(systemClock.wallMs()),
      open: () => this.pool.open,
      newestFrame: (partition) => this.appender.newestFrame(partition),
      isLogFull: () => this.pool.isLogFull,
    });
  }

  #watchMemory(): MemoryWatch {
    return new MemoryWatch({
      bytesMax: this.#options.config.limits.memoryBytesMax,
      log: this.#options.log,
      usedBytes: residentBytes,
      relieve: () => {
        this.pool.threads.broadcast({ kind: "relieve" });
        this.#ports.relieve();
      },
      collectGarbage: () => globalThis.gc?.(),
    });
  }

  #watchClock(): ClockWatch {
    const jumped = (): void => {
      this.#options.watcher?.clockJumped();
      this.#schedules.checkAll();
      // Ignores partitions that can't write now. The log of such a partition records the new time with its next frame.
      for (const partition of this.pool.open) {
        this.local.control(partition, { kind: "clock-set" }).catch(() => undefined);
      }
    };
    return new ClockWatch({ clock: systemClock, log: this.#options.log, jumped });
  }

  #createRetention(storage: Storage, registry: AgentRegistry): LogRetention {
    const { config, log, retention: settings, faultPoint = () => undefined } = this.#options;
    const purgeDelayMs = config.cluster.peers === "" ? 0 : PURGE_DELAY_MS;
    const retention = new LogRetention({
      ...TIME,
      storage,
      faultPoint,
      tasks: this.tasks,
      policy: () => {
        const { logMs, logBytesMax: bytesMax } = settings?.() ?? config.retention;
        const keepsStates = supports(this.pool.clusterVersion, "history");
        return { keepMs: longestKeepMs(registry, logMs), bytesMax, keepsStates, purgeDelayMs };
      },
      keptFrom: async (partition) =>
        Math.min(
          await this.events.floor(partition),
          this.archiver?.keptFrom(partition) ?? Infinity,
        ),
      revisionIds: () => [...registry.allRevisions().map(({ id }) => id), ...registry.retired.ids],
      retiredBytes: (id) => registry.retired.bytesOf(id),
      shares: {
        storage,
        log,
        faultPoint,
        keepMsByNamespace: () =>
          keepMsByNamespace(registry, (settings?.() ?? config.retention).logMs),
        keepsExcerpts: () => supports(this.pool.clusterVersion, "historyExcerpts"),
        read: (request) => this.#excerptReader.first("excerpts", request),
      },
    });
    registry.makeSpace = () => retention.release();
    return retention;
  }

  #poolOptions({ registry, identity }: KernelData): WorkerPoolOptions {
    const {
      config,
      log,
      spans,
      watcher = NO_WATCHER,
      faultPoint = () => undefined,
    } = this.#options;
    const { events, appender } = this;
    const retrying = withRetries(
      this.#options.storage,
      repeatUntil(() => this.health.isStopping),
    );
    const usage = (partitions: readonly number[] = this.pool.owned) =>
      retrying.log.usage(partitions);
    const blobs = this.archiver?.guard(retrying.blobs) ?? retrying.blobs;
    const storage = { ...retrying, blobs, log: { ...retrying.log, usage } };
    const retention = this.#createRetention(storage, registry);
    const dropped = (bytes: number): void => this.#memory.dropped(bytes);
    const workers = Math.min(config.workers.count, config.partitions.count);
    return {
      ...TIME,
      workers,
      start: {
        partitions: config.partitions.count,
        incarnation: identity.incarnation,
        eventKey: identity.eventKey,
        sendNoMin: sendNoMinOf(identity),
        limits: config.limits,
        sharing: templateSharing(config, workers, log),
        snapshots: config.snapshots,
        slowTurnMs: config.log.slowTurnMs,
        tracing: spans !== undefined,
      },
      startThread: startWorkerThread,
      blobs: new WorkerBlobs(storage, log, retention, { watcher, faultPoint, dropped }),
      watcher,
      storage,
      registry,
      appender,
      log,
      cluster: () => this.cluster,
      refreshAgents: () => this.announcer.refresh(),
      committed: (frames) => {
        events.committed(frames);
        this.outputs.committed(frames);
        this.archiver?.committed(frames);
      },
      opened: (partition) => {
        events.opened(partition);
        this.outputs.opened(partition);
      },
      closing: (partition) => events.closed(partition),
      received: (message) => this.#received(message),
      lost: (lost, error) => {
        this.local.failAll(error, new Set(lost));
        this.streams.lost(lost);
        this.#httpRequests.lost(lost);
        this.feed.forget(lost);
        this.outputs.lost(lost);
      },
      failed: this.#failed,
    };
  }

  #received(message: FromWorker): void {
    switch (message.kind) {
      case "results":
        this.local.results(message);
        return;
      case "streamed":
        this.streams.streamed(message);
        return;
      case "http-request":
      case "http-ended":
        this.#httpRequests.received(message);
        return;
      case "observing":
        this.feed.started(message);
        return;
      case "messages":
        this.feed.publish(message);
        return;
      default:
        this.#ports.reported(message);
        return;
    }
  }

  readonly #failed = (error: CaxtonError): void => {
    if (this.health.isStopping || this.health.failure !== undefined) return;
    this.health.failure = error;
    this.#failing.reject(error);
    this.#options.log.fatal({ err: error, code: error.code }, "the node can't go on");
    this.local.failAll(error);
  };
}
