/** Opens the JetStream engine on the streams of a Caxton cluster. Creates the streams if they do not exist. */
import { setTimeout as delay } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/transport-node";
import { pino } from "pino";
import { CaxtonError, ensureError, hasCode } from "../../base/errors.ts";
import { maxPayloadOf } from "../../base/nats/max-payload.ts";
import { inboxPrefixOf, type Subjects, subjectsOf } from "../../base/nats/subjects.ts";
import { type TaskLog, Tasks } from "../../base/tasks.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { Durability, Storage } from "../port.ts";
import { REPARTITION } from "../repartition-record.ts";
import { WriteGate } from "../write-gate.ts";
import { JetStreamBlobs } from "./blobs/blob-store.ts";
import { startSweep } from "./blobs/blob-sweep.ts";
import { JetStreamApi, JetStreamRefusal } from "./client/jetstream-api.ts";
import { incompleteCopies } from "./incomplete-copies.ts";
import { growLayout, requireClusterVersion, setUpLayout } from "./layout.ts";
import { startAddingReplicas, streamsOfCluster } from "./missing-replicas.ts";
import { NatsLink } from "./client/nats-link.ts";
import { type LogOptions, openLog } from "./log/open-log.ts";
import { JetStreamRecords } from "./records/record-store.ts";
import type { DiskSpace } from "./client/disk-space.ts";
import { jetStreamScrubber } from "./scrubber.ts";
import { SpaceMeter } from "./space-meter.ts";
import { publishUntilAcked } from "./client/publisher.ts";

const CLEAN = "clean";
const RUNNING = "running";

/** Reads from the record stream whether the last node stopped cleanly. Undefined if no node has used the streams yet. */
async function readStopMark(
  api: JetStreamApi,
  { recordStream, stopMark }: Subjects,
): Promise<boolean | undefined> {
  const mark = await api.message(recordStream, { last_by_subj: stopMark });
  return mark === undefined ? undefined : Buffer.from(mark.body).toString() === CLEAN;
}

async function writeStopMark(
  api: JetStreamApi,
  { recordStream: stream, stopMark: subject }: Subjects,
  isClean: boolean,
): Promise<void> {
  const body = Buffer.from(isClean ? CLEAN : RUNNING);
  await publishUntilAcked(api.link, { stream, subject, body, headers: {} });
}

export interface JetStreamStorageOptions {
  /** Connection to the NATS servers. It stays open when the storage is closed. */
  readonly connection: NatsConnection;
  /**
   * Name of the Caxton cluster. It is part of all stream and subject names, so that several clusters can use the same
   * NATS servers. Default: "default".
   */
  readonly cluster?: string;
  /** Prefix of the subjects of the JetStream API. Default: that of the servers themselves. */
  readonly apiPrefix?: string;
  /** True if several nodes use the storage, and each owns some of the partitions. Default: false. */
  readonly hasSeveralNodes?: boolean;
  readonly partitions: number;
  readonly replicas: number;
  /**
   * True if the servers are those of the nodes. Their streams get more replicas when the cluster has grown. Default:
   * false.
   */
  readonly hasOwnServers?: boolean;
  readonly durability: Durability["profile"];
  /** True if the servers are known to protect acknowledged writes as `durability` says. Default: false. */
  readonly isDurabilityVerified?: boolean;
  /** Maximum disk space for the log on each server. Records and blobs need additional space. */
  readonly sizeBytesMax: number;
  /** Time during which a stream's leader may lack acknowledged frames before they count as lost. Default: 30 s. */
  readonly leaderLagMsMax?: number;
  /** Timeout of one request. Default: 5 s. */
  readonly requestTimeoutMs?: number;
  /** Disk space of the servers. Undefined if unknown. */
  readonly space?: DiskSpace;
  /** Age at which the chunks of an unfinished blob are deleted, counted from the newest chunk. Default: 10 minutes. */
  readonly abandonedMs?: number;
  /** Memory for the messages of blobs that were read in the last seconds. Default: 0. */
  readonly blobCacheBytesMax?: number;
  /** Gets the lasting failures of background work. */
  readonly log?: TaskLog;
  /** Called once, when a failure has stopped all writes. */
  readonly onFailed?: (error: CaxtonError) => void;
}

/** Bytes of each message that are reserved for its subject, its headers and the server's own overhead. */
const MESSAGE_RESERVE_BYTES = 16 * 1024;
/** Minimum frame size that the servers must allow: the effects of one turn, and the message that caused them. */
const FRAME_BYTES_MIN = 576 * 1024;
/** Default of `leaderLagMsMax`, which is longer than the election of a leader takes. */
const LEADER_LAG_MS_MAX = 30_000;
const OPEN_MS_MAX = 25_000;
const LISTING_MS_MAX = 500;
const RETRY_MS = 200;
/** Longest time for which an idle node keeps messages of blobs in memory, or a node reads a blob that another has deleted. */
const BLOB_CACHE_MS = 5000;

export async function openJetStreamStorage(options: JetStreamStorageOptions): Promise<Storage> {
  const { connection, partitions, replicas, sizeBytesMax: bytesMax } = options;
  const subjects = subjectsOf(options.cluster ?? "default", options.hasSeveralNodes);
  const gate = new WriteGate(options.onFailed ?? (() => undefined));
  const { hasOwnServers = false } = options;
  const layout = { subjects, partitions, replicas, hasOwnServers, bytesMax };
  const inboxPrefix = inboxPrefixOf(subjects.cluster);
  const { space, requestTimeoutMs, apiPrefix } = options;
  const link = new NatsLink(connection, inboxPrefix, space, requestTimeoutMs, apiPrefix);
  try {
    const frameBytesMax = frameBytesMaxOf(maxPayloadOf(connection));
    const api = new JetStreamApi(link);
    const leaderLagMsMax = options.leaderLagMsMax ?? LEADER_LAG_MS_MAX;
    const { abandonedMs, blobCacheBytesMax: cacheBytesMax } = options;
    const sizes = { frameBytesMax, leaderLagMsMax, abandonedMs, cacheBytesMax };
    const tasks = new Tasks(options.log ?? pino({ enabled: false }));
    const engine = { api, subjects, gate, layout, tasks, ...sizes };
    return await openInTime(engine, {
      profile: options.durability,
      isVerified: options.isDurabilityVerified ?? false,
    });
  } catch (error) {
    link.close();
    throw asOpenError(error);
  }
}

interface EngineOptions extends LogOptions {
  readonly tasks: Tasks;
  readonly abandonedMs: number | undefined;
  readonly cacheBytesMax: number | undefined;
}

/** Opens the engine. Retries for a limited time while servers join and elect leaders for the streams. */
async function openInTime(engine: EngineOptions, durability: Durability): Promise<Storage> {
  const ends = performance.now() + OPEN_MS_MAX;
  for (;;) {
    try {
      return await openEngine(engine, durability);
    } catch (error) {
      const isUnreachable = hasCode(error, "STORAGE_UNAVAILABLE");
      if (!isUnreachable || performance.now() >= ends) throw error;
    }
    await delay(RETRY_MS);
  }
}

async function openEngine(engine: EngineOptions, durability: Durability): Promise<Storage> {
  const { api, subjects, gate, layout, frameBytesMax, tasks, cacheBytesMax } = engine;
  const records = new JetStreamRecords({ api, subjects, gate, valueBytesMax: frameBytesMax });
  await growLayout(api, layout, async () => {
    const { value: begun } = await REPARTITION.read({ records });
    return begun?.plan !== undefined && begun.partitions === layout.partitions;
  });
  const created = await setUpLayout(api, layout);
  const logs = subjects.logStreams(layout.partitions).map(({ stream }) => stream);
  const streams = [...logs, subjects.blobStream, subjects.recordStream];
  for (const stream of streams) api.link.watchLeader(stream);
  const clean = (await readStopMark(api, subjects)) ?? created;
  const log = await openLog(engine);
  const lastSequenceAtOpen = (await api.streamInfo(subjects.blobStream)).state.last_seq;
  await writeStopMark(api, subjects, false);
  const { hasOwnServers, replicas } = layout;
  const hasAddedReplicas = hasOwnServers
    ? startAddingReplicas(api, subjects.cluster, replicas, tasks)
    : undefined;
  const blobs = new JetStreamBlobs({ api, subjects, gate, lastSequenceAtOpen, cacheBytesMax });
  tasks.every("dropping cached blobs", BLOB_CACHE_MS, () => blobs.dropCache());
  const stopSweep = startSweep(api, subjects, tasks, engine.abandonedMs);
  // Checks that the servers still have all acknowledged frames. An append would detect a loss. But a partition without appends can lose its
  // newest frames too, after other partitions have already processed the messages from these frames.
  tasks.every("checking the ends of the logs", engine.leaderLagMsMax, async () => {
    // If frames stay missing, `lastSequence` itself stops all writes.
    const checks = Array.from({ length: layout.partitions }, (_, each) => log.lastSequence(each));
    // Waits for all checks, so that the next run can't overlap one of them.
    await Promise.allSettled(checks);
    await Promise.all(checks);
  });
  const close = async (): Promise<void> => {
    void tasks.stop();
    gate.close();
    api.link.prepareClose();
    try {
      await Promise.all([log.close(), blobs.close(), stopSweep()]);
      // Ignores an error: if the servers are unreachable, the next start treats this stop as unclean, but no data is
      // lost.
      if (!gate.failed) await writeStopMark(api, subjects, true).catch(() => undefined);
    } finally {
      api.link.close();
    }
  };
  let closing: Promise<void> | undefined;
  let listed = streams;
  const meter = new SpaceMeter(api, layout);
  return {
    engine: "jetstream",
    durability,
    log,
    records,
    blobs,
    opening: { clean, created, tornBytesCut: 0 },
    scrubber: jetStreamScrubber({ api, subjects, partitions: layout.partitions, blobs }),
    bytesFree: () => Promise.resolve(api.link.space.bytesFree()),
    space: () => meter.measure(),
    incompleteCopies: async () => {
      if (hasAddedReplicas === undefined) return incompleteCopies(api, streams);
      // The streams work while the server that lists them is being elected.
      const listing = streamsOfCluster(api, subjects.cluster).then((all) => (listed = all));
      await withTimeout(
        LISTING_MS_MAX,
        listing.catch(() => undefined),
      );
      return incompleteCopies(api, listed, hasAddedReplicas() ? 0 : replicas);
    },
    requireClusterVersion: (version) => requireClusterVersion(api, subjects.recordStream, version),
    close: () => (closing ??= close()),
  };
}

function frameBytesMaxOf(payloadBytes: number): number {
  const frameBytesMax = payloadBytes - MESSAGE_RESERVE_BYTES;
  if (frameBytesMax >= FRAME_BYTES_MIN) return frameBytesMax;
  const text =
    `max_payload of the NATS servers is ${payloadBytes} bytes; Caxton needs ` +
    `${FRAME_BYTES_MIN + MESSAGE_RESERVE_BYTES}. Raise it in their configuration (1MB is their default).`;
  throw new CaxtonError("INVALID_CONFIG", text);
}

function asOpenError(thrown: unknown): CaxtonError {
  if (thrown instanceof CaxtonError) return thrown;
  const error = ensureError(thrown);
  const code = error instanceof JetStreamRefusal ? "STORAGE_LAYOUT" : "STORAGE_UNAVAILABLE";
  return new CaxtonError(code, `The NATS servers can't be used: ${error.message}.`, {
    cause: error,
  });
}
