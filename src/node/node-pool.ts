/** Creates the worker pool and the parts that store its data: log appends, the retention of history, and the archive. */
import { systemClock } from "../base/clock.ts";
import { supports } from "../base/cluster-version.ts";
import { systemScheduler } from "../base/scheduler.ts";
import type { Tasks } from "../base/tasks.ts";
import { trimHeap } from "../base/trim-heap.ts";
import {
  repeatUntil,
  type Storage,
  type StorageAvailability,
  withRetries,
} from "../storage/index.ts";
import { Archiver } from "../backup/index.ts";
import { NO_WATCHER } from "../actors/contract/index.ts";
import { keepMsByNamespace, longestKeepMs } from "../control/index.ts";
import {
  type LogAppender,
  LogRetention,
  PURGE_DELAY_MS,
  sendNoMinOf,
} from "../actors/log/index.ts";
import type { EventFeed, RecentOutputs } from "../actors/feeds/index.ts";
import type { Inspector } from "../history/index.ts";
import { openInspector } from "./node-inspector.ts";
import { type KernelData, type KernelOptions, retentionOf } from "./kernel-options.ts";
import {
  GrowthGuard,
  LogGrowth,
  MemoryWatch,
  NodeHealth,
  residentBytes,
  startWorkerThread,
  templateSharing,
  WorkerBlobs,
  WorkerPool,
  type WorkerPoolOptions,
} from "../actors/pool/index.ts";
import { Late } from "./late.ts";

/** Callbacks from the pool to the components that are built on it. */
export type PoolListener = Pick<
  WorkerPoolOptions,
  | "cluster"
  | "refreshAgents"
  | "loadModule"
  | "modulesWithSourceMaps"
  | "received"
  | "lost"
  | "failed"
>;

export interface PoolInputs {
  readonly tasks: Tasks;
  readonly availability: StorageAvailability;
  readonly appender: LogAppender;
  readonly events: EventFeed;
  readonly outputs: RecentOutputs;
  readonly listener: Late<PoolListener>;
  /** Called when the process is short of memory. */
  readonly relieve: () => void;
}

interface NodePool {
  readonly pool: WorkerPool;
  readonly health: NodeHealth;
  readonly memory: MemoryWatch;
  readonly growth: GrowthGuard;
  readonly blobs: WorkerBlobs;
  /** The node's storage, wrapped to retry calls while the storage servers are unreachable. */
  readonly storage: Storage;
  readonly archiver: Archiver | undefined;
  /** Computes the history excerpts that are kept when the log is trimmed. It has its own thread, because API callers could keep the other inspector busy. */
  readonly excerptReader: Inspector;
}

export function createPool(options: KernelOptions, data: KernelData, inputs: PoolInputs): NodePool {
  const {
    config,
    log,
    spans,
    waiting,
    watcher = NO_WATCHER,
    faultPoint = () => undefined,
  } = options;
  const { registry, identity } = data;
  const { tasks, availability, appender, events, outputs, listener } = inputs;
  const later = new Late<Pick<NodePool, "pool" | "health" | "growth">>();

  const memory = new MemoryWatch({
    bytesMax: config.limits.memoryBytesMax,
    log,
    usedBytes: residentBytes,
    relieve: () => {
      later.get().pool.threads.broadcast({ kind: "relieve" });
      inputs.relieve();
    },
    collectGarbage: () => globalThis.gc?.(),
    trim: trimHeap,
    changed: () => later.get().growth.update(),
  });

  const { url } = config.backup;
  const archiver =
    url === undefined
      ? undefined
      : new Archiver({
          config: { ...config.backup, egress: config.egress, url },
          storage: options.storage,
          waiting,
          identity,
          log,
          faultPoint,
          nowMs: () => Math.floor(systemClock.wallMs()),
          open: () => later.get().pool.open,
          newestFrame: (partition) => appender.newestFrame(partition),
          isLogFull: () => later.get().pool.isLogFull,
        });

  const retrying = withRetries(
    options.storage,
    repeatUntil(() => later.get().health.isStopping),
  );
  const storage: Storage = {
    ...retrying,
    blobs: archiver?.guard(retrying.blobs) ?? retrying.blobs,
    log: {
      ...retrying.log,
      usage: (partitions = later.get().pool.owned) => retrying.log.usage(partitions),
    },
  };

  const excerptReader = openInspector(options, data, { keepsUp: true });
  const purgeDelayMs = config.cluster.peers === "" ? 0 : PURGE_DELAY_MS;
  const retention = new LogRetention({
    clock: systemClock,
    scheduler: systemScheduler,
    storage,
    faultPoint,
    tasks,
    policy: () => {
      const { logMs, logBytesMax: bytesMax } = retentionOf(options);
      const keepsStates = supports(later.get().pool.clusterVersion, "history");
      return { keepMs: longestKeepMs(registry, logMs), bytesMax, keepsStates, purgeDelayMs };
    },
    keptFrom: async (partition) =>
      Math.min(await events.floor(partition), archiver?.keptFrom(partition) ?? Infinity),
    revisionIds: () => [...registry.allRevisions().map(({ id }) => id), ...registry.retired.ids],
    retiredBytes: (id) => registry.retired.bytesOf(id),
    shares: {
      storage,
      log,
      faultPoint,
      keepMsByNamespace: () => keepMsByNamespace(registry, retentionOf(options).logMs),
      keepsExcerpts: () => supports(later.get().pool.clusterVersion, "historyExcerpts"),
      read: (request) => excerptReader.first("excerpts", request),
    },
  });
  registry.makeSpace = () => retention.release();

  const dropped = (bytes: number): void => memory.dropped(bytes);
  const blobs = new WorkerBlobs(storage, log, retention, { watcher, faultPoint, dropped });
  const workers = Math.min(config.workers.count, config.partitions.count);
  const pool = new WorkerPool({
    clock: systemClock,
    scheduler: systemScheduler,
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
      skippedMs: options.skippedMs,
    },
    startThread: startWorkerThread,
    blobs,
    watcher,
    storage,
    registry,
    appender,
    log,
    committed: (frames) => {
      events.committed(frames);
      outputs.committed(frames);
      archiver?.committed(frames);
    },
    opened: (partition) => {
      events.opened(partition);
      outputs.opened(partition);
    },
    closing: (partition) => events.closed(partition),
    cluster: () => listener.get().cluster(),
    refreshAgents: () => listener.get().refreshAgents(),
    loadModule: (revision) => listener.get().loadModule(revision),
    modulesWithSourceMaps: (revisions) => listener.get().modulesWithSourceMaps(revisions),
    received: (message) => listener.get().received(message),
    lost: (partitions, error) => listener.get().lost(partitions, error),
    failed: (error) => listener.get().failed(error),
  });
  const health = new NodeHealth({ availability, appender, pool, memory, events });
  const growth = new GrowthGuard({
    config,
    log,
    storage,
    memory,
    historyBytes: () => pool.retention.usage.bytes,
    logGrowth: new LogGrowth(() => listener.get().cluster().durable(config.partitions.count)),
    refusesChanges: () => health.changeRefusal() !== undefined,
    announce: (refusals) => pool.threads.set({ kind: "growth-refusals", refusals }),
  });
  later.set({ pool, health, growth });
  return { pool, health, memory, growth, blobs, storage, archiver, excerptReader };
}
