/** Creates the parts of the kernel that run partitions: the worker pool, the routing of messages, and the link to the cluster. */
import { smallContentBytesMax } from "../base/config/message-limits.ts";
import { NOTHING_DELIVERED } from "../actors/contract/index.ts";
import { skipping, systemClock } from "../base/clock.ts";
import { minOf, sum } from "../base/collections/long-lists.ts";
import { CaxtonError } from "../base/errors.ts";
import { Rates } from "../base/rate-limits/rates.ts";
import { systemScheduler } from "../base/scheduler.ts";
import { Tasks } from "../base/tasks.ts";
import { StorageAvailability } from "../storage/index.ts";
import { type Archiver, ServerPause } from "../backup/index.ts";
import { AgentAnnouncer, ModuleSupply } from "../control/index.ts";
import { HttpGateway, type SecretSharing, SecretStore } from "../actors/egress/index.ts";
import { LogAppender } from "../actors/log/index.ts";
import { EventFeed, RecentOutputs } from "../actors/feeds/index.ts";
import type { NextWork } from "../actors/partition/index.ts";
import type { KernelData, KernelOptions } from "./kernel-options.ts";
import {
  ClockWatch,
  type Cluster,
  type GrowthGuard,
  HttpRequests,
  IngressRouter,
  LocalPartitions,
  MessageFeed,
  type NodeHealth,
  OwnershipCheck,
  type PartitionHost,
  ScheduleRunner,
  SingleNode,
  type WorkerPool,
} from "../actors/pool/index.ts";
import type { FromWorker } from "../actors/worker/index.ts";
import { Late } from "./late.ts";
import { createPool, type PoolListener } from "./node-pool.ts";

export interface KernelCallbacks extends Pick<PartitionHost, "kernel" | "sweepBlobs"> {
  /** Called with the reports of workers, such as log lines and metrics, and their requests to suspend an agent. */
  reported(message: FromWorker): void;
}

export interface Runtime {
  readonly tasks: Tasks;
  readonly appender: LogAppender;
  readonly events: EventFeed;
  readonly outputs: RecentOutputs;
  readonly archiver: Archiver | undefined;
  readonly pool: WorkerPool;
  readonly health: NodeHealth;
  readonly growth: GrowthGuard;
  readonly announcer: AgentAnnouncer;
  readonly secrets: SecretStore;
  readonly own: LocalPartitions;
  readonly feed: MessageFeed;
  readonly cluster: Cluster;
  readonly streams: IngressRouter;
  readonly pause: ServerPause;
  /** For tests of agents, on a single node. Also sends the scheduled messages that are due. */
  readonly nextWork: (servedQueues: readonly string[]) => Promise<NextWork>;
  /** Starts the workers. A single node also opens all partitions. A node of a cluster gets its partitions later, when it joins. */
  start(): Promise<void>;
  /** Starts running the agents' schedules. The kernel calls it once each open partition has logged all deployed agents. */
  runSchedules(): void;
  stop(): Promise<void>;
}

/** `relieve` is called when the process is short of memory. */
export function createRuntime(
  options: KernelOptions,
  data: KernelData,
  kernel: Late<KernelCallbacks>,
  relieve: () => void,
): Runtime {
  const { config, log, storage, expectedConsumer, join, watcher } = options;
  const { registry, namespaces, identity, hold } = data;
  const partitions = config.partitions.count;
  const time = { clock: systemClock, scheduler: systemScheduler };

  const tasks = new Tasks(log);
  const availability = options.availability ?? new StorageAvailability();
  const appender = new LogAppender(hold.log, log, availability);
  const events = new EventFeed({
    ...identity,
    ...time,
    storage,
    logger: log,
    tasks,
    expectedConsumer,
  });
  const outputs = new RecentOutputs({
    ...time,
    newestFrame: (partition) => appender.newestFrame(partition)!,
  });
  const listener = new Late<PoolListener & { agentChanged(partition: number): void }>();
  const inputs = { tasks, availability, appender, events, outputs, listener, relieve };
  const { pool, health, memory, growth, archiver, excerptReader, ...stored } = createPool(
    options,
    data,
    inputs,
  );
  tasks.runsSingletons = () => pool.isReady(0);
  const announcer = new AgentAnnouncer(registry, pool.threads);
  const isStopping = (): boolean => health.isStopping;
  const modules = new ModuleSupply({ ...time, registry, announcer, log, isStopping });

  const sharing: SecretSharing = {
    sharedWith: (namespace) => namespaces.find(namespace)?.sharedSecrets,
    refused: (refusal) => options.onRefusal?.(refusal),
  };
  const nowMs = (): number => systemClock.wallMs();
  const secrets = new SecretStore(storage.records, config.egress, nowMs, sharing, log);
  const gateway = new HttpGateway({
    config: config.egress,
    rates: options.rates?.buckets ?? new Rates(systemClock),
    secrets,
    messageBytesMax: () => smallContentBytesMax(options.limits?.() ?? config.limits),
    log,
    onEnd: (call) => watcher?.httpCallEnded(call),
    spans: options.spans,
  });
  const httpRequests = new HttpRequests({
    gateway,
    isTracing: options.spans !== undefined,
    revision: (id) => registry.revision(id),
    pool,
    restoresAtS: identity.restoresAtS,
  });

  const own = new LocalPartitions({
    pool,
    partitions,
    limits: config.limits,
    log: storage.log,
    health,
    outputs,
    ownership: join && new OwnershipCheck(appender, storage.log, partitions),
    checkChange: async (agent, control) => {
      await announcer.refresh();
      registry.checkChange(agent, control);
    },
    refreshAgents: () => announcer.refresh(),
    hasAgentsOutside: (name) => registry.hasAgentsOutside(name),
    agentChanged: (partition) => listener.get().agentChanged(partition),
  });
  availability.onLongOutage((error) => own.failAll(error));
  const feed = new MessageFeed(
    (observation) => pool.threads.set({ kind: "observe", observation }),
    (partition) => pool.partition(partition).isOwned,
  );

  const agentClock = skipping(systemClock, options.skippedMs);
  const schedules = new ScheduleRunner({ ...time, clock: agentClock, own, tasks });
  const pause: ServerPause = new ServerPause({
    storage,
    identity,
    log,
    clock: systemClock,
    changed: (restore) => {
      pool.threads.set({ kind: "after-restore", restore });
      httpRequests.afterRestore(restore);
      events.setPaused(restore.resumed === undefined);
      followSchedules();
    },
  });
  function followSchedules(): void {
    if (health.isStopping) return;
    schedules.follow(new Set(pause.pause === undefined ? pool.open : []));
  }
  const clockWatch = new ClockWatch({
    clock: systemClock,
    log,
    jumped: () => {
      watcher?.clockJumped();
      schedules.checkAll();
      // Logs the new time in each partition. A failure is ignored: a partition that can't write now records the new time with its next frame.
      for (const partition of pool.open) {
        own.control(partition, { kind: "clock-set" }).catch(() => undefined);
      }
    },
  });

  const failing = Promise.withResolvers<never>();
  failing.promise.catch(() => undefined);
  const failed = (error: CaxtonError): void => {
    if (health.isStopping || health.failure !== undefined) return;
    health.failure = error;
    failing.reject(error);
    log.fatal({ err: error, code: error.code }, "the node can't go on");
    own.failAll(error);
  };
  const cluster =
    join?.({
      own,
      tasks,
      partitions: pool,
      watchMessages: (frames) => feed.watch(frames),
      trouble: () => health.trouble,
      kernel: () => kernel.get().kernel(),
      sweepBlobs: () => kernel.get().sweepBlobs(),
      failed,
    }) ??
    new SingleNode({
      partitions,
      versionMax: config.cluster.versionMax,
      own,
      pool,
      appender,
      blobs: stored.blobs,
      storage: stored.storage,
      agentBlobs: () => registry.blobs(),
      failed,
    });
  const streams = new IngressRouter({ own, partitions: cluster.calls, workers: pool });
  // The gateway starts after the partitions, and may have to wait for the NATS servers.
  if (expectedConsumer !== undefined) streams.delivered(NOTHING_DELIVERED);

  listener.set({
    cluster: () => cluster,
    refreshAgents: () => announcer.refresh(),
    loadModule: (revision) => modules.forWorker(revision),
    modulesWithSourceMaps: (revisions) => modules.withSourceMaps(revisions),
    agentChanged: (partition) => schedules.check(partition),
    received: (message) => {
      switch (message.kind) {
        case "results":
          return own.results(message);
        case "streamed":
          return streams.streamed(message);
        case "http-request":
        case "http-ended":
          return httpRequests.received(message);
        case "observing":
          return feed.started(message);
        case "messages":
          return feed.publish(message);
        default:
          return kernel.get().reported(message);
      }
    },
    lost: (lost, error) => {
      own.failAll(error, new Set(lost));
      streams.lost(lost);
      httpRequests.lost(lost);
      feed.forget(lost);
      outputs.lost(lost);
    },
    failed,
  });

  return {
    tasks,
    appender,
    events,
    outputs,
    archiver,
    pool,
    health,
    growth,
    announcer,
    secrets,
    own,
    feed,
    cluster,
    streams,
    pause,
    async nextWork(servedQueues) {
      const scheduleMs = await schedules.nextMs();
      const parts = await Promise.all(
        Array.from({ length: partitions }, (_, partition) =>
          own.query({ kind: "next-work", partition, servedQueues, allowsStale: true }),
        ),
      );
      const inMs = minOf([scheduleMs - agentClock.wallMs(), ...parts.map((part) => part.inMs)]);
      const busy = parts.find((part) => part.busy !== undefined)?.busy;
      return { busy, inMs: Math.max(0, inMs), turns: sum(parts.map(({ turns }) => turns)) };
    },
    async start() {
      await pause.open(tasks);
      memory.start(tasks);
      clockWatch.start(tasks);
      modules.start(tasks, config.snapshots.idleMs);
      await secrets.list();
      secrets.start(tasks);
      pool.threads.start();
      if (cluster instanceof SingleNode) await Promise.race([cluster.start(), failing.promise]);
      growth.start(tasks);
      archiver?.start();
    },
    runSchedules: () => void pool.watch(followSchedules),
    async stop() {
      health.isStopping = true;
      const tasksStopped = tasks.stop();
      schedules.stop();
      own.failAll(new CaxtonError("NOT_READY", "The node is stopping."));
      outputs.lost(pool.owned);
      await Promise.all([pool.stop(), gateway.stop(), tasksStopped]);
      await Promise.all([archiver?.stop(), excerptReader.stop()]);
    },
  };
}
