/** Starts the parts of a node in order, and stops them in reverse order. */
import { randomInt } from "node:crypto";
import { resolve } from "node:path";
import type { AgentRefusal } from "../actors/message/index.ts";
import type { NodeKernel } from "../actors/contract/index.ts";
import type { PartitionHost } from "../actors/pool/index.ts";
import type { KernelOptions } from "./kernel-options.ts";
import type { RunningKernel } from "./node-kernel.ts";
import { startKernel } from "./start-kernel.ts";
import {
  ApiMetrics,
  type ApiContext,
  apiServices,
  auditRefusal,
  AuditLog,
  consoleUrlOf,
  EVENT_CONSUMER,
  Gate,
  limitConnections,
  MessageRates,
  OpenCalls,
  Pipeline,
  ReadinessProbe,
  Receiving,
  startConsole,
  startGrpc,
  startHttp,
  startNatsGateway,
  WaitingInStreams,
  startRest,
} from "../api/index.ts";
import type { LiveConfig } from "../base/config/live-config.ts";
import { warnOnce } from "../base/deprecations.ts";
import type { Config } from "../base/config/config-schema.ts";
import { systemClock } from "../base/clock.ts";
import { Lifecycle } from "../base/lifecycle.ts";
import type { Logger } from "../base/log/log.ts";
import { RecentLog } from "../base/log/recent-log.ts";
import { tracingNetwork } from "../base/network/network-settings.ts";
import { NodeRates, type RateSurroundings } from "../base/rate-limits/node-rates.ts";
import { systemScheduler } from "../base/scheduler.ts";
import { stopRequest } from "../base/stop-request.ts";
import { ServerCertificate } from "../base/tls/server-certificate.ts";
import type { SpanExporter } from "../base/tracing/span-exporter.ts";
import { ClusterNode, type ClusterOperations } from "../cluster/index.ts";
import { faultPoint } from "./fault-point.ts";
import { type OpenedNats, type OpenedStorage, openStorage } from "../storage/index.ts";

export interface RunningServer {
  readonly grpcPort: number;
  readonly httpPort: number;
  readonly restPort: number;
  /** `consolePort` and `consoleUrl` are undefined if the console is turned off. */
  readonly consolePort: number | undefined;
  readonly consoleUrl: string | undefined;
  /** Resolves with true when the node's replica of the data is complete, or with false if the node stops first. */
  readonly caughtUp: Promise<boolean>;
  readonly nextWork: RunningKernel["nextWork"];
  /** Accepts no more work, finishes the calls in flight and releases all resources. */
  stop(): Promise<void>;
}

export async function startServer(
  live: LiveConfig,
  log: Logger,
  recentLog = new RecentLog(),
  skippedMs?: Float64Array,
): Promise<RunningServer> {
  const config = live.current;
  followConfig(live, log);
  const lifecycle = new Lifecycle(log);
  const readiness = new ReadinessProbe();
  const metrics = new ApiMetrics();
  const certificate = await startTls(live, log, lifecycle);
  limitConnections(log);
  const openedPipeline = Promise.withResolvers<Pipeline>();
  const http = await lifecycle.start(
    "health and metrics",
    () =>
      startHttp({
        config: live,
        metrics,
        readiness,
        pipeline: openedPipeline.promise,
        certificate,
      }),
    async (listener) => {
      await listener.stop();
      metrics.close();
    },
  );
  const opened = await startStorage(config, log, lifecycle);
  const { storage, nats } = opened;
  const openCalls = new OpenCalls();
  const gate = await startGate(storage, { config: live, certificate, log }, lifecycle);
  const audit = await startAudit(storage, gate, live, log, lifecycle);
  metrics.audit.source = audit;
  const pipeline = new Pipeline(gate, audit);
  openedPipeline.resolve(pipeline);
  const spans = await startTracing(config, log, metrics, lifecycle);
  const watchers = { log, watcher: metrics, spans, onRefusal: auditRefusal.bind(null, audit) };
  const { kernel, cluster, rates } = await startKernelAndCluster(
    live,
    opened,
    { ...watchers, skippedMs },
    lifecycle,
  );
  metrics.archive.source = kernel.archive;
  pipeline.rates = new MessageRates({ rates, kernel, config: live, metrics: metrics.rates });
  const receiving = new Receiving(live);
  const shared = { config: live, log, recentLog, metrics, receiving, openCalls, spans };
  const servers = { ...nats, incompleteCopies: () => storage.incompleteCopies() };
  const api: ApiContext = {
    kernel,
    cluster: cluster?.operations,
    servers,
    gate,
    pipeline,
    audit: audit.reader,
    certificate,
    ...shared,
  };
  const { grpc, rest } = await startListeners(api, readiness, lifecycle);
  if (nats !== undefined) await startNats(nats, storage, api, lifecycle);
  readiness.serving(kernel);
  return {
    grpcPort: grpc.port,
    httpPort: http.port,
    restPort: rest.port,
    consolePort: api.consolePort,
    consoleUrl: consoleUrlOf(api),
    nextWork: kernel.nextWork,
    caughtUp: nats?.started() ?? Promise.resolve(true),
    stop: () => {
      readiness.stopping();
      return lifecycle.stop();
    },
  };
}

/** Starts the API's listeners as one stage of the lifecycle, so that they stop together and all their calls share one wait of api.drainMs. */
function startListeners(
  api: ApiContext,
  readiness: ReadinessProbe,
  lifecycle: Lifecycle,
): Promise<Record<"grpc" | "rest", { readonly port: number }>> {
  const { config, openCalls } = api;
  const services = apiServices(api);
  const started: { stop(drained: Promise<void>): Promise<void> }[] = [];
  const stop = async (): Promise<void> => {
    const drained = openCalls.drain(config.current.api.drainMs);
    await Promise.all(started.map((listener) => listener.stop(drained)));
  };
  return lifecycle.start(
    "grpc and rest",
    async () => {
      try {
        const grpc = await startGrpc(config.current.api.grpc, api, services, readiness);
        started.push(grpc);
        const rest = await startRest(config.current.api.rest, api, services);
        started.push(rest);
        // Starts the console last, so that another listener that is configured for the console's default port gets that port.
        if (config.current.api.console.enabled) started.push(await startConsole(api, services));
        return { grpc, rest };
      } catch (error) {
        await stop();
        throw error;
      }
    },
    stop,
  );
}

function startStorage(config: Config, log: Logger, lifecycle: Lifecycle): Promise<OpenedStorage> {
  return lifecycle.start(
    "storage",
    () =>
      openStorage({
        config,
        log,
        env: process.env,
        ...faultPoint(process.env),
        onFailed: (err) => log.fatal({ err }, "storage failed; the node accepts no messages"),
      }),
    (opened) => opened.close(),
  );
}

interface Watchers {
  readonly log: Logger;
  readonly watcher: ApiMetrics;
  readonly onRefusal: (refusal: AgentRefusal) => void;
  readonly spans: SpanExporter | undefined;
}

async function startKernelAndCluster(
  live: LiveConfig,
  { storage, availability, nats }: OpenedStorage,
  watchers: Watchers & Pick<KernelOptions, "skippedMs">,
  lifecycle: Lifecycle,
): Promise<{ kernel: RunningKernel; cluster: ClusterNode | undefined; rates: NodeRates }> {
  const config = live.current;
  const { log } = watchers;
  const rates = await startRates(config, log, watchers.watcher, lifecycle);
  // Logs the full path, because the default is relative: a node that is started in another folder seems to have lost its agents.
  const { created } = storage.opening;
  log.info({ directory: resolve(config.storage.directory), created }, "opened storage");
  // In a cluster, the clean-stop flag is meaningless, because other nodes may be running.
  if (!storage.opening.clean && !config.cluster.enabled) {
    log.warn(storage.opening, "the last stop was not clean");
  }
  let cluster: ClusterNode | undefined;
  const join = (host: PartitionHost): ClusterNode => {
    const { connection, moveLeaders, nodeLost } = nats!;
    const time = { clock: systemClock, scheduler: systemScheduler, seed: randomInt(2 ** 32) };
    const watcher = watchers.watcher.cluster;
    const { signal } = stopRequest;
    const options = { config, storage, connection, log, watcher, stopRequest: signal, ...time };
    cluster = new ClusterNode({ ...options, moveLeaders, nodeLost }, host);
    return cluster;
  };
  const settings = {
    config,
    retention: () => live.current.retention,
    limits: () => live.current.limits,
    expectedConsumer: nats === undefined ? undefined : EVENT_CONSUMER,
    waiting: nats && new WaitingInStreams(nats.connection, config.storage.nats),
    join: config.cluster.enabled ? join : undefined,
    ...faultPoint(process.env),
  };
  const kernel = await lifecycle.start(
    "kernel",
    () => startKernel({ ...settings, ...watchers, storage, availability, rates }),
    (running) => running.stop(),
  );
  if (cluster !== undefined) await startCluster(cluster, lifecycle);
  rates.follow(surroundingsOf(kernel, cluster?.operations, config.node.id));
  return { kernel, cluster, rates };
}

function surroundingsOf(
  kernel: NodeKernel,
  cluster: ClusterOperations | undefined,
  self: string,
): RateSurroundings {
  return {
    livingNodes: () => cluster?.status().nodes.filter(({ isAlive }) => isAlive).length ?? 1,
    otherReports: async () => {
      const parts = (await cluster?.askAll("rates", () => undefined)) ?? [];
      return parts.flatMap((part) =>
        "answer" in part && part.node !== self ? (part.answer ?? []) : [],
      );
    },
    hasAgent: (agent) => kernel.agents.manifestOf(agent) !== undefined,
  };
}

async function startRates(
  config: Config,
  log: Logger,
  metrics: ApiMetrics,
  lifecycle: Lifecycle,
): Promise<NodeRates> {
  const rates = await lifecycle.start(
    "rates",
    () => NodeRates.open(config, log),
    (opened) => opened.stop(),
  );
  metrics.rates.follow(() => rates.report());
  return rates;
}

function startCluster(cluster: ClusterNode, lifecycle: Lifecycle): Promise<void> {
  return lifecycle.start(
    "cluster",
    () => cluster.start(),
    () => cluster.stop(),
  );
}

/** Starts the gateway for NATS clients. Called only if the storage engine is JetStream. */
async function startNats(
  nats: OpenedNats,
  { records }: OpenedStorage["storage"],
  api: ApiContext,
  lifecycle: Lifecycle,
): Promise<void> {
  const { connection, clients, whenReady } = nats;
  const { cluster, replicas } = api.config.current.storage.nats;
  await lifecycle.start(
    "nats",
    () =>
      whenReady(() => startNatsGateway({ connection, api, records, clients, cluster, replicas })),
    (gateway) => gateway.stop(),
  );
}

async function startTracing(
  { tracing: { endpoint, useProxy }, egress, node: { id: nodeId } }: Config,
  log: Logger,
  metrics: ApiMetrics,
  lifecycle: Lifecycle,
): Promise<SpanExporter | undefined> {
  if (endpoint === "") return undefined;
  const counted: ApiMetrics["spansCounted"] = (outcome, spans) => {
    metrics.spansCounted(outcome, spans);
  };
  const network = tracingNetwork(egress, useProxy);
  const { SpanExporter } = await import("../base/tracing/span-exporter.ts");
  return lifecycle.start(
    "tracing",
    () => new SpanExporter({ endpoint, network, nodeId, log, counted }),
    (exporter) => exporter.stop(),
  );
}

async function startTls(
  live: LiveConfig,
  log: Logger,
  lifecycle: Lifecycle,
): Promise<ServerCertificate | undefined> {
  const { cert, key, clientCa: ca } = live.current.api.tls;
  if (cert === undefined || key === undefined) return undefined;
  const files = { cert, key, ...(ca !== undefined && { ca }) };
  const names = { section: "api.tls", caSetting: "api.tls.clientCa" };
  return lifecycle.start(
    "certificate",
    () => ServerCertificate.open({ ...names, files, config: live, log }),
    (opened) => opened.stop(),
  );
}

function startGate(
  { records }: OpenedStorage["storage"],
  options: { config: LiveConfig; certificate: ServerCertificate | undefined; log: Logger },
  lifecycle: Lifecycle,
): Promise<Gate> {
  return lifecycle.start(
    "tokens",
    () => Gate.open({ ...options, records, env: process.env }),
    (gate) => gate.stop(),
  );
}

/** Starts the audit log. It stops after the listeners and before the storage, so it can store its last records. */
function startAudit(
  { records }: OpenedStorage["storage"],
  gate: Gate,
  config: LiveConfig,
  log: Logger,
  lifecycle: Lifecycle,
): Promise<AuditLog> {
  const revealsToken = (text: string): boolean => gate.revealsToken(text);
  return lifecycle.start(
    "audit",
    () => new AuditLog({ records, config, log, revealsToken, now: () => Date.now() }).start(),
    (audit) => audit.stop(),
  );
}

function followConfig(live: LiveConfig, log: Logger): void {
  live.onChange(({ log: { level } }) => (log.level = level));
  const warn = (): void => {
    for (const setting of live.renamed) warnOnce(setting, log);
  };
  warn();
  live.onReload(warn);
}
