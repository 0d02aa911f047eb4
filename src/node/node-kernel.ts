/** Creates a node's kernel: the operations for the API, on the partitions that node-runtime.ts runs. */
import type { BackupBegin } from "../base/backup-format.ts";
import { skipping, systemClock } from "../base/clock.ts";
import { hasCode } from "../base/errors.ts";
import { systemScheduler } from "../base/scheduler.ts";
import {
  ActorAdmin,
  AgentAdmin,
  AgentController,
  type AgentLog,
  AgentReconciler,
  BlobSweep,
  cancelMessage,
  DeadLetterAdmin,
  Deployer,
  Erasure,
  FlagAdmin,
  longestKeepMs,
  NamespaceAdmin,
  NodeAdmin,
  QueueAdmin,
  QuotaAdmin,
  reconcile,
  ReleaseAdmin,
  RevertAdmin,
  RolloutDriver,
  Rollouts,
  ScheduleAdmin,
  ShadowReplayAdmin,
  SlowTurns,
  TimeTravelAdmin,
  TraceAdmin,
} from "../control/index.ts";
import type { Inspector } from "../history/index.ts";
import { openInspector } from "./node-inspector.ts";
import { type KernelData, type KernelOptions, retentionOf } from "./kernel-options.ts";
import { withTimeout } from "../base/with-timeout.ts";
import { VERSION } from "../base/version.ts";
import { ClusterHold } from "../storage/index.ts";
import { ClusterBackup, OnlineBackup, PauseAdmin } from "../backup/index.ts";
import type {
  AgentLogPart,
  AgentLogRequest,
  BackupOperations,
  NodeKernel,
} from "../actors/contract/index.ts";
import { BuildProcesses } from "../compile/index.ts";
import { agentOf } from "../actors/message/index.ts";
import { Outputs, Subscriptions } from "../actors/feeds/index.ts";
import { positionIdentityOf } from "../actors/log/index.ts";
import { LogGrowth, PartitionAccess } from "../actors/pool/index.ts";
import { Late } from "./late.ts";
import { createRuntime, type KernelCallbacks, type Runtime } from "./node-runtime.ts";

const TOMBSTONES_WAIT_MS = 500;

export type RunningKernel = NodeKernel & Pick<Runtime, "nextWork"> & { stop(): Promise<void> };

export function createKernel(
  options: KernelOptions,
  data: KernelData,
  agentLogs: AgentLog,
): RunningKernel & { start(): Promise<void> } {
  const { config, log, storage, watcher, faultPoint = () => undefined } = options;
  const { registry, namespaces, identity, tombstones } = data;
  const { limits } = config;
  const agentClock = skipping(systemClock, options.skippedMs);
  const nowMs = (): number => agentClock.wallMs();

  const builds = new BuildProcesses(limits);
  const callbacks = new Late<KernelCallbacks>();
  const runtime = createRuntime(options, data, callbacks, () => builds.endIdle());
  const { pool, own, cluster, health, announcer, pause, tasks } = runtime;
  const partitions = new PartitionAccess(cluster.calls, config.partitions.count);
  const inspector = openInspector(options, data);
  const clusterVersion = (): number => pool.clusterVersion;
  const isDriver = (): boolean => tasks.runsSingletons();
  const positionIdentity = positionIdentityOf(identity);
  const checkpointMs = config.snapshots.intervalMs;

  const actors = new ActorAdmin(registry, partitions, announcer, clusterVersion);
  const erasure = new Erasure({
    storage,
    tombstones,
    partitions,
    log,
    faultPoint,
    actors,
    directory: config.storage.directory,
    checkpointMs,
    hasStreams: options.expectedConsumer !== undefined,
    isClustered: config.cluster.enabled,
    backup: config.backup,
    egress: config.egress,
    dataId: `${storage.engine} ${positionIdentity}`,
    keepMs: () => longestKeepMs(registry, retentionOf(options).logMs),
    clusterVersion,
    isDriver,
    nowMs,
    eraseLines: (isDeleted) => agentLogs.erase(isDeleted),
  });

  const controller = new AgentController({
    registry,
    partitions,
    health,
    announcer,
    watcher,
    log,
    clusterVersion,
    nowMs,
    faultPoint,
  });
  const isPaused = (): boolean => pause.pause !== undefined;
  const rollouts = new Rollouts({ registry, controller, partitions, nowMs, isPaused });
  const laterReplays = new Late<ShadowReplayAdmin>();
  const deployer = new Deployer({
    registry,
    namespaces,
    limits,
    partitions,
    builds,
    controller,
    rollouts,
    announcer,
    nowMs,
    faultPoint,
    rehearse: (trial, sample) => laterReplays.get().before(trial, sample),
  });
  const shadowReplays = new ShadowReplayAdmin(inspector, deployer, limits.rehearsalMsMax);
  laterReplays.set(shadowReplays);
  const agents = new AgentAdmin({
    registry,
    deployer,
    controller,
    rollouts,
    partitions,
    announcer,
    log,
    erasure,
  });
  const reconciler = new AgentReconciler({
    registry,
    announcer,
    controller,
    pool,
    own,
    checkpointMs,
    tasks,
  });
  const rolloutDriver = new RolloutDriver({
    registry,
    controller,
    rollouts,
    tasks,
    nowMs,
    faultPoint,
  });
  const bytesMax = Math.floor(limits.frameBytesMax / 2);
  const namespaceAdmin = new NamespaceAdmin({
    namespaces,
    registry,
    announcer,
    controller,
    partitions,
    pool,
    own,
    bytesMax,
    tasks,
    nowMs,
    faultPoint,
  });
  const durable = (): number[] | undefined => cluster.durable(partitions.count);
  const quotas = new QuotaAdmin({
    partitions,
    own,
    pool,
    isDriver,
    logGrowth: new LogGrowth(durable),
  });

  const subscriptions = new Subscriptions({
    log: storage.log,
    partitions: partitions.count,
    tombstones,
    incarnation: positionIdentity,
    clock: systemClock,
    durable,
    durableAsOfNow: () => cluster.durableAsOfNow?.(),
    watch: (frames) => {
      const ends = [runtime.feed.watch(frames), cluster.watchMessages(frames)];
      return () => ends.forEach((end) => end());
    },
  });
  const outputs = new Outputs({
    log: storage.log,
    clock: systemClock,
    scheduler: systemScheduler,
    partitions,
    tombstones,
    recent: runtime.outputs,
    key: `outputs ${positionIdentity} ${identity.eventKey}`,
  });

  const node = new NodeAdmin({
    ...options,
    pause,
    erasure,
    pool,
    partitions: own,
    health,
    growth: runtime.growth,
    cluster,
  });
  const slowTurns = new SlowTurns(log, systemClock);
  const blobSweep = new BlobSweep({
    storage,
    partitions,
    log,
    agentBlobs: () => announcer.currentBlobs(),
  });
  /** Reads this node's agent log lines. A read from the start first refreshes the tombstones (with a short timeout), to hide actors deleted by other nodes. */
  const logPart = async (request: AgentLogRequest): Promise<AgentLogPart | undefined> => {
    if (request.after === 0)
      await withTimeout(
        TOMBSTONES_WAIT_MS,
        tombstones.read().catch(() => undefined),
      );
    return agentLogs.part(request);
  };
  callbacks.set({
    kernel: () => ({ node, agentLogs: { part: logPart } }),
    sweepBlobs: () => agents.removeUnused().then(() => blobSweep.run()),
    reported: (message) => {
      switch (message.kind) {
        case "activated":
          return message.tookMs.forEach((tookMs) => watcher?.activated(tookMs));
        case "upgraded":
          faultPoint("upgrade.after-import");
          return watcher?.upgraded();
        case "diverged":
          log.error({ reason: message.reason }, "found a diverged state");
          node.divergence = message.reason;
          return watcher?.diverged();
        case "damaged":
          log.error({ reason: message.reason }, "found damaged data of sleeping actors");
          return node.reportDamage(message.reason);
        case "final-counts":
          return node.countClosed(message);
        case "logs":
          return agentLogs.append(message.lines);
        case "slow":
          return slowTurns.warn(message.turns);
        case "refusals":
          return message.refusals.forEach((refusal) => options.onRefusal?.(refusal));
        case "spans":
          return message.spans.forEach((span) => options.spans?.add(span));
        case "escalate":
          return void agents.escalate(message.agent, message.reason);
        default:
      }
    },
  });

  return {
    agents,
    namespaces: namespaceAdmin,
    quotas,
    releases: new ReleaseAdmin({
      registry,
      controller,
      rollouts,
      announcer,
      partitions,
      actors,
      log,
      nowMs,
    }),
    flags: new FlagAdmin({ registry, controller, announcer, nowMs }),
    queues: new QueueAdmin({
      partitions,
      clock: systemClock,
      scheduler: systemScheduler,
      clusterVersion,
      ownPartitions: () => pool.open,
    }),
    schedules: new ScheduleAdmin(partitions, agentClock),
    actors,
    deadLetters: new DeadLetterAdmin(partitions),
    replacements: new RevertAdmin({
      registry,
      partitions,
      actors,
      inspector,
      tombstones,
      erasure,
      clusterVersion,
      nowMs,
    }),
    erasure,
    messages: {
      cancel: (input) => cancelMessage(partitions, clusterVersion(), input),
      send: (input) => cluster.calls.send(input),
      sendRun: (run, listener) => cluster.calls.sendRun(run, listener),
      ask: (input) => cluster.calls.ask(input),
      openIngress: (listener) => runtime.streams.open(listener),
      watchPartitions: (listener) => pool.watch(listener),
      subscribe: (subscriber, token) => subscriptions.add(subscriber, token),
      resumeToken: () => subscriptions.resumeToken,
      frameAt: (token, receiver) => subscriptions.frameAt(token, receiver),
      isLogged: (address) => registry.isDurable(agentOf(address)),
    },
    outputs,
    events: runtime.events,
    agentLogs,
    history: new TraceAdmin({
      log: storage.log,
      partitions: partitions.ids,
      actors,
      tombstones,
      inspector,
    }),
    past: new TimeTravelAdmin({ inspector, registry, announcer, agents }),
    rehearsals: shadowReplays,
    backups: createBackups(options, data, runtime, inspector),
    archive: runtime.archiver,
    pause: new PauseAdmin(pause, partitions, registry, systemClock),
    secrets: runtime.secrets,
    node,
    tasks,
    nextWork: runtime.nextWork,
    async start() {
      tombstones.changes.watch();
      await runtime.start();
      const { open } = pool;
      // A reset that damaged sleepers hold up must not keep the node down. The reconciler repeats it, and reports the failure.
      const unlessUnreadable = (error: unknown): void => {
        if (!hasCode(error, "ACTOR_UNREADABLE")) throw error;
      };
      await Promise.all(open.map((id) => reconcile(registry, id, own).catch(unlessUnreadable)));
      if (open.length > 0) await agents.removeUnused();
      namespaceAdmin.start();
      runtime.runSchedules();
      node.processWatch.start(tasks);
      reconciler.start();
      erasure.start(tasks);
      rolloutDriver.start();
      quotas.keeper.start(tasks);
    },
    async stop() {
      const stopped = runtime.stop();
      subscriptions.close();
      outputs.close();
      tombstones.changes.close();
      agentLogs.close();
      await Promise.all([builds.stop(), inspector.stop(), stopped]);
      await agentLogs.flush();
    },
  };
}

function createBackups(
  { storage, config, join, waiting }: KernelOptions,
  { hold }: KernelData,
  { appender }: Runtime,
  inspector: Inspector,
): BackupOperations {
  const partitions = config.partitions.count;
  const begin = (): BackupBegin => ({
    kind: "begin",
    nodeId: config.node.id,
    version: VERSION,
    atMs: systemClock.wallMs(),
    partitions,
  });
  if (join === undefined) {
    return new OnlineBackup(hold, begin, () => appender.durable(partitions), waiting);
  }
  return new ClusterBackup({
    storage,
    waiting,
    hold: new ClusterHold(hold, systemScheduler),
    inspector,
    begin,
  });
}
