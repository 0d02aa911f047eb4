/** The kernel of one node: the operations that it offers to the API, on the partitions that node-runtime.ts runs. */
import { systemClock } from "../base/clock.ts";
import { systemScheduler } from "../base/scheduler.ts";
import type { Tasks } from "../base/tasks.ts";
import { withTimeout } from "../base/with-timeout.ts";
import { VERSION } from "../base/version.ts";
import { ClusterHold } from "../storage/index.ts";
import {
  ActorAdmin,
  AgentAdmin,
  AgentController,
  type AgentLog,
  AgentReconciler,
  BlobSweep,
  DeadLetterAdmin,
  Deployer,
  type DeployerPorts,
  Erasure,
  FlagAdmin,
  TraceAdmin,
  longestKeepMs,
  NamespaceAdmin,
  NodeAdmin,
  TimeTravelAdmin,
  QuotaAdmin,
  reconcile,
  ShadowReplayAdmin,
  ReleaseAdmin,
  RevertAdmin,
  RolloutDriver,
  Rollouts,
  ScheduleAdmin,
  SlowTurns,
} from "../control/index.ts";
import { ClusterBackup, OnlineBackup, PauseAdmin } from "../backup/index.ts";
import type {
  AgentLogPart,
  AgentLogRequest,
  BackupOperations,
  MessageOperations,
  NodeKernel,
} from "../actors/contract/index.ts";
import { BuildProcesses } from "../compile/index.ts";
import { agentOf } from "../actors/message/index.ts";
import { Outputs, Subscriptions } from "../actors/feeds/index.ts";
import type { KernelOptions } from "./kernel-options.ts";
import { positionIdentityOf } from "../actors/log/index.ts";
import { type KernelData, NodeRuntime } from "./node-runtime.ts";
import type { Inspector } from "../history/index.ts";
import { openInspector } from "./node-inspector.ts";
import { PartitionAccess } from "../actors/pool/index.ts";
import type { FromWorker } from "../actors/worker/index.ts";

const TOMBSTONES_WAIT_MS = 500;

export type RunningKernel = NodeKernel & { stop(): Promise<void> };

export class LocalKernel implements RunningKernel {
  readonly agents: AgentAdmin;
  readonly namespaces: NamespaceAdmin;
  readonly quotas: QuotaAdmin;
  readonly releases: ReleaseAdmin;
  readonly agentLogs: AgentLog;
  readonly messages: MessageOperations;
  readonly outputs: Outputs;
  readonly history: TraceAdmin;
  readonly past: TimeTravelAdmin;
  readonly rehearsals: ShadowReplayAdmin;
  readonly tasks: Tasks;
  readonly events: NodeKernel["events"];
  readonly secrets: NodeKernel["secrets"];
  readonly actors: ActorAdmin;
  readonly erasure: Erasure;
  readonly replacements: RevertAdmin;
  readonly deadLetters: DeadLetterAdmin;
  readonly schedules: ScheduleAdmin;
  readonly flags: FlagAdmin;
  readonly node: NodeAdmin;
  readonly archive: NodeKernel["archive"];
  readonly pause: PauseAdmin;
  readonly backups: BackupOperations;
  readonly #options: KernelOptions;
  readonly #data: KernelData;
  readonly #runtime: NodeRuntime;
  readonly #builds: BuildProcesses;
  readonly #reconciler: AgentReconciler;
  readonly #rolloutDriver: RolloutDriver;
  readonly #subscriptions: Subscriptions;
  readonly #inspector: Inspector;
  readonly #slowTurns: SlowTurns;

  constructor(options: KernelOptions, data: KernelData, agentLogs: AgentLog) {
    const { config, log, storage, watcher, faultPoint = () => undefined } = options;
    const { registry, namespaces } = data;
    this.#options = options;
    this.#data = data;
    this.agentLogs = agentLogs;
    const builds = (this.#builds = new BuildProcesses(config.limits));
    this.#runtime = new NodeRuntime(options, data, {
      kernel: () => ({ node: this.node, agentLogs: { part: (request) => this.#logPart(request) } }),
      sweepBlobs: () => this.agents.removeUnused().then(() => blobSweep.run()),
      reported: (message) => this.#reported(message),
      relieve: () => builds.endIdle(),
    });
    const { pool, local: own, cluster, health, announcer, streams, tasks } = this.#runtime;
    const partitions = new PartitionAccess(cluster.calls, config.partitions.count);
    const agentBlobs = (): Promise<string[]> => announcer.currentBlobs();
    const blobSweep = new BlobSweep({ storage, partitions, log, agentBlobs });
    const { limits, snapshots } = config;
    const nowMs = (): number => systemClock.wallMs();
    const shared = { registry, partitions, announcer, nowMs, faultPoint, log, tasks };
    const clusterVersion = (): number => pool.clusterVersion;
    const controller = new AgentController({ ...shared, health, watcher, clusterVersion });
    const isPaused = (): boolean => this.#runtime.pause.pause !== undefined;
    const rollouts = new Rollouts({ ...shared, controller, isPaused });
    const changes = { ...shared, controller, rollouts };
    const rehearse: DeployerPorts["rehearse"] = (trial, sample) =>
      this.rehearsals.before(trial, sample);
    const deployer = new Deployer({ ...changes, limits, builds, namespaces, rehearse });
    this.actors = new ActorAdmin(registry, partitions, announcer);
    const erasure = (this.erasure = this.#createErasure(partitions));
    const agents = (this.agents = new AgentAdmin({ ...changes, deployer, erasure }));
    const bytesMax = Math.floor(limits.frameBytesMax / 2);
    this.namespaces = new NamespaceAdmin({ ...changes, namespaces, pool, own, bytesMax });
    const isDriver = tasks.runsSingletons;
    this.quotas = new QuotaAdmin({ partitions, own, pool, isDriver });
    this.#reconciler = new AgentReconciler({
      ...changes,
      pool,
      own,
      checkpointMs: snapshots.intervalMs,
    });
    this.#rolloutDriver = new RolloutDriver(changes);
    this.#slowTurns = new SlowTurns(log, systemClock);
    const subscriptions = (this.#subscriptions = this.#createSubscriptions());
    this.messages = {
      send: (input) => cluster.calls.send(input),
      ask: (input) => cluster.calls.ask(input),
      openIngress: (listener) => streams.open(listener),
      watchPartitions: (listener) => pool.watch(listener),
      subscribe: (subscriber, token) => subscriptions.add(subscriber, token),
      resumeToken: () => subscriptions.resumeToken,
      frameAt: (token, receiver) => subscriptions.frameAt(token, receiver),
      isLogged: (address) => registry.isDurable(agentOf(address)),
    };
    this.outputs = this.#createOutputs(partitions);
    this.tasks = tasks;
    this.events = this.#runtime.events;
    this.secrets = this.#runtime.secrets;
    this.archive = this.#runtime.archiver;
    this.releases = new ReleaseAdmin({ ...changes, actors: this.actors });
    const inspector = (this.#inspector = openInspector(options, data));
    this.past = new TimeTravelAdmin({ inspector, registry, announcer, agents });
    this.rehearsals = new ShadowReplayAdmin(inspector, deployer, limits.rehearsalMsMax);
    const reading = { actors: this.actors, inspector, tombstones: data.tombstones };
    this.history = new TraceAdmin({ ...reading, log: storage.log, partitions: partitions.ids });
    this.replacements = new RevertAdmin({ ...shared, ...reading, erasure, clusterVersion });
    this.deadLetters = new DeadLetterAdmin(partitions);
    this.flags = new FlagAdmin({ ...shared, controller });
    this.schedules = new ScheduleAdmin(partitions, systemClock);
    this.node = new NodeAdmin(
      { ...options, pause: this.#runtime.pause, erasure },
      pool,
      own,
      health,
      cluster,
    );
    this.pause = new PauseAdmin(this.#runtime.pause, partitions, registry, systemClock);
    this.backups = this.#createBackups();
  }

  #createBackups(): BackupOperations {
    const { storage, config, join, waiting } = this.#options;
    const { hold } = this.#data;
    const [nodeId, partitions] = [config.node.id, config.partitions.count];
    if (join === undefined) {
      const durable = (): readonly number[] => this.#runtime.appender.durable(partitions);
      return new OnlineBackup(hold, nodeId, systemClock, durable, waiting);
    }
    return new ClusterBackup({
      storage,
      waiting,
      hold: new ClusterHold(hold, systemScheduler),
      inspector: this.#inspector,
      begin: () => ({
        kind: "begin",
        nodeId,
        version: VERSION,
        atMs: systemClock.wallMs(),
        partitions,
      }),
    });
  }

  #createSubscriptions(): Subscriptions {
    const { storage, config } = this.#options;
    const { cluster, feed } = this.#runtime;
    const partitions = config.partitions.count;
    return new Subscriptions({
      log: storage.log,
      partitions,
      tombstones: this.#data.tombstones,
      incarnation: positionIdentityOf(this.#data.identity),
      clock: systemClock,
      durable: () => cluster.durable(partitions),
      durableAsOfNow: () => cluster.durableAsOfNow?.(),
      watch: (watcher) => {
        const ends = [feed.watch(watcher), cluster.watchMessages(watcher)];
        return () => ends.forEach((end) => end());
      },
    });
  }

  #createOutputs(partitions: PartitionAccess): Outputs {
    const { identity } = this.#data;
    return new Outputs({
      log: this.#options.storage.log,
      clock: systemClock,
      scheduler: systemScheduler,
      partitions,
      tombstones: this.#data.tombstones,
      recent: this.#runtime.outputs,
      key: `outputs ${positionIdentityOf(identity)} ${identity.eventKey}`,
    });
  }

  #createErasure(partitions: PartitionAccess): Erasure {
    const {
      storage,
      config,
      log,
      retention,
      expectedConsumer,
      faultPoint = () => undefined,
    } = this.#options;
    const { registry, tombstones } = this.#data;
    const { pool, tasks } = this.#runtime;
    return new Erasure({
      storage,
      tombstones,
      partitions,
      log,
      faultPoint,
      actors: this.actors,
      directory: config.storage.directory,
      checkpointMs: config.snapshots.intervalMs,
      hasStreams: expectedConsumer !== undefined,
      isClustered: config.cluster.enabled,
      backup: config.backup,
      egress: config.egress,
      dataId: `${storage.engine} ${positionIdentityOf(this.#data.identity)}`,
      keepMs: () => longestKeepMs(registry, (retention?.() ?? config.retention).logMs),
      clusterVersion: () => pool.clusterVersion,
      isDriver: tasks.runsSingletons,
      nowMs: () => systemClock.wallMs(),
      eraseLines: (isDeleted) => this.agentLogs.erase(isDeleted),
    });
  }

  /** Another node may have deleted an actor a moment ago. Log lines must also be available while the storage is not. */
  async #logPart(request: AgentLogRequest): Promise<AgentLogPart | undefined> {
    if (request.after === 0)
      await withTimeout(
        TOMBSTONES_WAIT_MS,
        this.#data.tombstones.read().catch(() => undefined),
      );
    return this.agentLogs.part(request);
  }

  async start(): Promise<void> {
    const { pool, local, tasks } = this.#runtime;
    await this.#runtime.start();
    const { open } = pool;
    await Promise.all(open.map((partition) => reconcile(this.#data.registry, partition, local)));
    if (open.length > 0) await this.agents.removeUnused();
    this.namespaces.start();
    this.#runtime.runSchedules();
    this.node.processWatch.start(tasks);
    this.#reconciler.start();
    this.erasure.start(tasks);
    this.#rolloutDriver.start();
    this.quotas.keeper.start(tasks);
  }

  async stop(): Promise<void> {
    const stopped = this.#runtime.stop();
    this.#subscriptions.close();
    this.outputs.close();
    this.agentLogs.close();
    await Promise.all([this.#builds.stop(), this.#inspector.stop(), stopped]);
    await this.agentLogs.flush();
  }

  #reported(message: FromWorker): void {
    const { watcher, faultPoint, spans } = this.#options;
    switch (message.kind) {
      case "activated":
        message.tookMs.forEach((tookMs) => watcher?.activated(tookMs));
        return;
      case "upgraded":
        faultPoint?.("upgrade.after-import");
        return watcher?.upgraded();
      case "diverged":
        this.#options.log.error({ reason: message.reason }, "found a diverged state");
        this.node.divergence = message.reason;
        return watcher?.diverged();
      case "logs":
        this.agentLogs.append(message.lines);
        return;
      case "slow":
        this.#slowTurns.warn(message.turns);
        return;
      case "refusals":
        message.refusals.forEach((refusal) => this.#options.onRefusal?.(refusal));
        return;
      case "spans":
        message.spans.forEach((span) => spans?.add(span));
        return;
      case "escalate":
        return void this.agents.escalate(message.agent, message.reason);
      default:
    }
  }
}
