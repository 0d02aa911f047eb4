/**
 * Creates the streams of a Caxton cluster, or checks that the existing ones match the configuration.
 *
 * 1. Nothing is changed before all existing streams have been checked.
 * 2. The record stream is created last. So if the record stream exists and another stream does not, the other stream
 *    was lost.
 * 3. The metadata of each stream contains the storage format and the number of partitions.
 */
import { checkClusterVersion, FIRST_CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { CaxtonError } from "../../base/errors.ts";
import {
  lacksSpace,
  layoutError,
  SIZE_REQUIRED,
  STREAM_NAME_IN_USE,
  streamRefused,
  SUBJECTS_OVERLAP,
} from "../../base/nats/jetstream-errors.ts";
import type { Subjects } from "../../base/nats/subjects.ts";
import { partitionCountHint } from "../repartition-record.ts";
import {
  type JetStreamApi,
  JetStreamRefusal,
  type StreamConfig,
  type StreamInfo,
} from "./client/jetstream-api.ts";

export interface LayoutOptions {
  readonly subjects: Subjects;
  readonly partitions: number;
  readonly replicas: number;
  /** True if the servers are those of the nodes. The streams may then have another number of replicas. */
  readonly hasOwnServers: boolean;
  /** Maximum size of all log streams together. */
  readonly bytesMax: number;
}

/** The value is the cluster version that a node must support. Only that of the record stream is ever raised. */
const FORMAT_KEY = "caxton.format";
export const PARTITIONS_KEY = "caxton.partitions";
const UNLIMITED = -1;
/** Size of the record stream as a share of `bytesMax`, if the account allows no stream without a size. */
const RECORD_SHARE = 1 / 8;

/**
 * Creates or checks the streams. Returns true if they did not exist before. Several nodes may do this at the same time.
 * Rejects with STORAGE_UNAVAILABLE if too few servers are there for the replicas.
 */
export async function setUpLayout(api: JetStreamApi, options: LayoutOptions): Promise<boolean> {
  const wanted = wantedStreams(options);
  let found = await findStreams(api, wanted, options);
  // Another node may have created the streams during the search. It has created all of them before it stores data, so
  // a second search finds them.
  if (found.lost.length > 0) found = await findStreams(api, wanted, options);
  if (found.lost.length > 0) throw isLost(found.lost);
  for (const config of found.missing) {
    const isNew = await create(api, config, options);
    if (!isNew) return setUpLayout(api, options);
  }
  for (const { info, config } of found.existing) await resize(api, info, config, options);
  return found.missing.length > 0;
}

/**
 * Changes the streams to a larger number of partitions, if `isDecided` says that a repartition needs it. Several nodes may do this at the same time, and
 * any of them may be killed. The record stream is changed last, so it says whether the others are complete.
 */
export async function growLayout(
  api: JetStreamApi,
  options: LayoutOptions,
  isDecided: () => Promise<boolean>,
): Promise<void> {
  const { subjects, partitions } = options;
  const records = await api.streamInfoIfAny(subjects.recordStream);
  const isSmaller = Number(records?.config.metadata?.[PARTITIONS_KEY]) < partitions;
  if (!isSmaller || !(await isDecided())) return;
  const all = wantedStreams(options);
  // Frees the space for the new logs. If an old log is too large, this fails while the streams still open with the old number.
  for (const wanted of all) {
    const info = await api.streamInfoIfAny(wanted.name);
    const fix = `Raise storage.sizeBytesMax. If 'caxton storage repartition --partitions ${partitions}' was interrupted, run it again with the old partitions.count, which trims the logs.`;
    if (info !== undefined) await resize(api, info, wanted, options, fix);
  }
  for (const wanted of all) {
    const info = await api.streamInfoIfAny(wanted.name);
    if (info === undefined) {
      // With the nodes' own servers, the configured number of replicas may not be reached yet.
      await create(api, { ...wanted, num_replicas: records!.config.num_replicas }, options);
      continue;
    }
    await api.updateStream({
      ...info.config,
      subjects: [...new Set([...info.config.subjects, ...wanted.subjects])],
      metadata: { ...info.config.metadata, [PARTITIONS_KEY]: String(partitions) },
    });
  }
}

/** See `Storage`. */
export async function requireClusterVersion(
  api: JetStreamApi,
  recordStream: string,
  version: number,
): Promise<void> {
  const { config } = await api.streamInfo(recordStream);
  if (Number(config.metadata?.[FORMAT_KEY]) >= version) return;
  await api.updateStream({
    ...config,
    metadata: { ...config.metadata, [FORMAT_KEY]: String(version) },
  });
}

interface FoundStreams {
  readonly existing: readonly { readonly info: StreamInfo; readonly config: StreamConfig }[];
  readonly missing: readonly StreamConfig[];
  /** The missing streams, if all streams have existed before. */
  readonly lost: readonly StreamConfig[];
}

async function findStreams(
  api: JetStreamApi,
  wanted: readonly StreamConfig[],
  { hasOwnServers, subjects }: LayoutOptions,
): Promise<FoundStreams> {
  const infos = await Promise.all(wanted.map(({ name }) => api.streamInfoIfAny(name)));
  const existing = wanted.flatMap((config, i) => {
    const info = infos[i];
    return info === undefined ? [] : [{ info, config }];
  });
  for (const { info, config } of existing) {
    const { num_replicas } = hasOwnServers ? info.config : config;
    const own = info.config.subjects.filter((each) => each !== subjects.padding(config.name));
    compare({ ...info, config: { ...info.config, subjects: own } }, { ...config, num_replicas });
  }
  const missing = wanted.filter((_, i) => infos[i] === undefined);
  const wasComplete =
    infos.at(-1) !== undefined || existing.some(({ info }) => info.state.last_seq > 0);
  return { existing, missing, lost: wasComplete ? missing : [] };
}

/** Returns the maximum size of each log stream in bytes. */
export function logStreamBytesMax({ subjects, partitions, bytesMax }: LayoutOptions): number {
  return Math.floor(bytesMax / subjects.logStreams(partitions).length);
}

function wantedStreams(options: LayoutOptions): StreamConfig[] {
  const { subjects, partitions, replicas } = options;
  const common = {
    storage: "file",
    retention: "limits",
    discard: "new",
    num_replicas: replicas,
    max_msgs: UNLIMITED,
    max_age: 0,
    deny_delete: true,
    deny_purge: false,
    // Makes the leader answer all reads. Followers might answer with outdated data.
    allow_direct: false,
    metadata: { [FORMAT_KEY]: String(FIRST_CLUSTER_VERSION), [PARTITIONS_KEY]: String(partitions) },
  };
  const logs = subjects.logStreams(partitions).map(({ stream, partitions: own }) => ({
    ...common,
    name: stream,
    subjects: own.map((partition) => subjects.log(partition)),
    max_bytes: logStreamBytesMax(options),
    max_msgs_per_subject: UNLIMITED,
  }));
  const newestOnly = { ...common, max_bytes: UNLIMITED, max_msgs_per_subject: 1 };
  return [
    ...logs,
    { ...newestOnly, name: subjects.blobStream, subjects: subjects.blobStreamSubjects },
    { ...newestOnly, name: subjects.recordStream, subjects: subjects.recordStreamSubjects },
  ];
}

/** Settings of a stream that must have the expected value, with advice for the operator if they do not. */
const COMPARED: readonly { readonly key: keyof StreamConfig; readonly fix: string }[] = [
  {
    key: "subjects",
    fix: "Set another storage.nats.cluster, or remove the stream if you do not need it.",
  },
  {
    key: "num_replicas",
    fix: "Set storage.nats.replicas to the value of the stream, or edit the stream.",
  },
  ...(
    [
      "storage",
      "retention",
      "discard",
      "max_msgs",
      "max_age",
      "max_msgs_per_subject",
      "deny_delete",
      "deny_purge",
      "allow_direct",
    ] as const
  ).map((key) => ({ key, fix: "The stream was edited. Restore the expected value." })),
];

function compare({ config }: StreamInfo, wanted: StreamConfig): void {
  const format = config.metadata?.[FORMAT_KEY];
  if (format === undefined) {
    const text = `Stream ${config.name} already exists, but Caxton did not create it.`;
    throw layoutError(text, "Set another storage.nats.cluster, or remove the stream.");
  }
  checkClusterVersion(Number(format), `Stream ${config.name}`);
  const partitions = config.metadata?.[PARTITIONS_KEY];
  const wantedPartitions = wanted.metadata?.[PARTITIONS_KEY];
  if (partitions !== wantedPartitions) {
    const text = `The streams have ${partitions} partitions, but the configuration has ${wantedPartitions}.`;
    throw layoutError(text, partitionCountHint(Number(partitions), Number(wantedPartitions)));
  }
  for (const { key, fix } of COMPARED) {
    const is = printed(config[key]);
    const should = printed(wanted[key]);
    if (is === should) continue;
    throw layoutError(`Stream ${config.name} has ${key} ${is}, but needs ${should}.`, fix);
  }
}

/** Creates a stream. Returns false if another node has just created it. */
async function create(
  api: JetStreamApi,
  config: StreamConfig,
  options: LayoutOptions,
): Promise<boolean> {
  try {
    await api.createStream(config);
    return true;
  } catch (error) {
    if (!(error instanceof JetStreamRefusal)) throw error;
    if (error.number === STREAM_NAME_IN_USE) return false;
    if (error.number === SIZE_REQUIRED) return create(api, withSize(config, options), options);
    // While another node creates the stream, the servers count its size twice.
    const isFull = lacksSpace(error.number, error.message);
    if (isFull && (await api.streamInfoIfAny(config.name)) !== undefined) return false;
    throw await explain(api, config, error);
  }
}

/** Gives the blob stream or the record stream a size. Some accounts require one. */
function withSize(config: StreamConfig, { subjects, bytesMax }: LayoutOptions): StreamConfig {
  const share = config.name === subjects.recordStream ? RECORD_SHARE : 1;
  return { ...config, max_bytes: Math.floor(bytesMax * share) };
}

async function explain(
  api: JetStreamApi,
  config: StreamConfig,
  refusal: JetStreamRefusal,
): Promise<CaxtonError> {
  if (refusal.number !== SUBJECTS_OVERLAP) return streamRefused(config, refusal);
  const { name, subjects } = config;
  const owners = new Set<string>();
  for (const subject of subjects)
    for (const owner of await api.streamsOn(subject)) owners.add(owner);
  const text = `Stream ${[...owners].join(", ")} already takes subjects of ${name} (${subjects[0]}, ...).`;
  return layoutError(text, "Remove that stream, or set another storage.nats.cluster.");
}

/** Changes the maximum size of a stream to the configured one. All other settings must stay the same. */
async function resize(
  api: JetStreamApi,
  info: StreamInfo,
  wanted: StreamConfig,
  options: LayoutOptions,
  fix = "Raise storage.sizeBytesMax.",
): Promise<void> {
  const { config, state } = info;
  if (config.max_bytes === wanted.max_bytes) return;
  // JetStream would delete the oldest messages.
  if (wanted.max_bytes !== UNLIMITED && wanted.max_bytes < state.bytes) {
    const text = `Stream ${config.name} holds ${state.bytes} bytes, but storage.sizeBytesMax leaves it ${wanted.max_bytes}. ${fix}`;
    throw new CaxtonError("STORAGE_FULL", text);
  }
  try {
    await api.updateStream({ ...config, max_bytes: wanted.max_bytes });
  } catch (error) {
    if (!(error instanceof JetStreamRefusal)) throw error;
    if (error.number === SIZE_REQUIRED)
      return resize(api, info, withSize(wanted, options), options);
    throw await explain(api, wanted, error);
  }
}

function isLost(missing: readonly StreamConfig[]): CaxtonError {
  const names = missing.map(({ name }) => name).join(", ");
  const text = `${names} is missing, although the other streams of the cluster exist.`;
  return layoutError(
    text,
    "Restore it from a backup. To start with no data, set another storage.nats.cluster.",
  );
}

function printed(value: unknown): string {
  return Array.isArray(value) ? [...(value as string[])].sort().join(",") : String(value);
}
