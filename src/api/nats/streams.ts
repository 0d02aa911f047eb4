/**
 * Creates and updates the gateway's streams. Throws if a stream with the same name belongs to something else.
 */
import { isDeepStrictEqual } from "node:util";
import {
  DiscardPolicy,
  JetStreamApiError,
  type JetStreamManager,
  RetentionPolicy,
  type SeqMsgRequest,
  StorageType,
  type StoredMsg,
  type StreamConfig,
  type StreamInfo,
  type StreamUpdateConfig,
} from "@nats-io/jetstream";
import { nanos } from "@nats-io/transport-node";
import type { EarlierStream, StallLimits } from "../../actors/contract/index.ts";
import {
  isOutage,
  lacksSpace,
  layoutError,
  STREAM_NOT_FOUND,
  streamRefused,
  SUBJECTS_OVERLAP,
} from "../../base/nats/jetstream-errors.ts";
import {
  CLOSED_DEAD_LETTER_SUBJECTS,
  DEAD_LETTER_SUBJECT,
  type GatewaySubjects,
  EVENT_SUBJECTS,
  SEND_SUBJECTS,
  STORED_TOPIC_SUBJECTS,
  TOPIC_SUBJECTS,
} from "../../base/nats/subjects.ts";
import { MIB } from "../../base/quantities/units.ts";

export interface StreamSizes {
  readonly sendBytesMax: number;
  /** Times after which a receiver counts as stuck. */
  readonly stall: StallLimits;
  readonly eventBytesMax: number;
  readonly eventAgeMs: number;
  readonly topicBytesMax: number;
  readonly topicAgeMs: number;
  readonly deadLetterBytesMax: number;
}

export const STREAM_SIZES: StreamSizes = {
  sendBytesMax: 256 * MIB,
  // A handler may wait some minutes for an LLM.
  stall: { stoppedMs: 30_000, hungMs: 600_000 },
  eventBytesMax: 256 * MIB,
  eventAgeMs: 7 * 86_400_000,
  topicBytesMax: 256 * MIB,
  topicAgeMs: 7 * 86_400_000,
  deadLetterBytesMax: 64 * MIB,
};

export interface GatewayStreamOptions extends StreamSizes {
  readonly subjects: GatewaySubjects;
  readonly partitions: number;
  readonly replicas: number;
  /** True if the servers are those of the nodes. The storage then changes the number of replicas. */
  readonly hasOwnServers: boolean;
}

/** Key of the stream's metadata that names the cluster to which the stream belongs. */
const OWNER_KEY = "caxton.door";
/**
 * Keys of the metadata that keep the time of creation. A single nats-server of 2.12 or early 2.14 reports another time after
 * a restart, an update of the stream and a second restart. The first key is set on creation. The second is set for a
 * stream that an earlier release has created or updated, whose time may have changed before.
 */
const CREATED_KEY = "caxton.created";
const ADOPTED_KEY = "caxton.adopted";
/** Key of the metadata that lists the streams from which this one was restored, as JSON. */
const EARLIER_KEY = "caxton.earlier";

export interface StreamOrigin {
  readonly name: string;
  /** Identifies the stream. A stream that is deleted and created again has another time. */
  readonly created: string;
  /** False if nodes may have known this stream by another time. */
  readonly isCertain: boolean;
  /** The oldest first. */
  readonly earlier: readonly EarlierStream[];
}

/** Uses the time and no random id, because nodes of earlier releases in the cluster identify streams by the time. */
export function originOf({ created, config: { name, metadata = {} } }: StreamInfo): StreamOrigin {
  return {
    name,
    created: metadata[CREATED_KEY] ?? metadata[ADOPTED_KEY] ?? created,
    isCertain: CREATED_KEY in metadata,
    earlier: JSON.parse(metadata[EARLIER_KEY] ?? "[]") as EarlierStream[],
  };
}

/** Returns the sequence of the last message that a restore has put into the stream, or 0. Such messages have the time of the restore, and may be much older. */
export function restoredUpTo({ earlier }: Pick<StreamOrigin, "earlier">): number {
  return earlier.at(-1)?.upTo ?? 0;
}

/** An operator may remove the limit while the node runs. NATS then reports -1. */
export function bytesMaxOf({ config }: StreamInfo): number {
  return config.max_bytes > 0 ? config.max_bytes : Infinity;
}

export function earlierMetadata(earlier: readonly EarlierStream[]): Record<string, string> {
  return { [EARLIER_KEY]: JSON.stringify(earlier) };
}

type Wanted = Partial<StreamConfig> &
  Pick<StreamConfig, "name" | "subjects" | "num_replicas" | "max_bytes">;

export async function setUpStreams(
  jsm: JetStreamManager,
  options: GatewayStreamOptions,
): Promise<void> {
  for (const wanted of wantedStreams(options)) await setUp(jsm, wanted, options);
}

export function wantedStreams(options: GatewayStreamOptions): Wanted[] {
  const { subjects, partitions, replicas } = options;
  // Leaves the duplicate window to the servers: it is two minutes, unless their limit is lower.
  const common = {
    storage: StorageType.File,
    num_replicas: replicas,
    metadata: { [OWNER_KEY]: subjects.cluster },
  };
  return [
    {
      ...common,
      name: subjects.sendStream,
      subjects: [SEND_SUBJECTS],
      subject_transform: { src: SEND_SUBJECTS, dest: subjects.sendTransform(partitions) },
      // Keeps messages until the gateway trims them. Acknowledging each message would cost more than reading the
      // message.
      retention: RetentionPolicy.Limits,
      // A full stream refuses new messages instead of deleting old ones.
      discard: DiscardPolicy.New,
      max_bytes: options.sendBytesMax,
    },
    {
      ...common,
      name: subjects.eventStream,
      subjects: [EVENT_SUBJECTS],
      retention: RetentionPolicy.Limits,
      discard: DiscardPolicy.Old,
      max_bytes: options.eventBytesMax,
      max_age: nanos(options.eventAgeMs),
    },
    {
      ...common,
      name: subjects.topicStream,
      subjects: [TOPIC_SUBJECTS],
      ...(options.hasOwnServers && {
        republish: { src: TOPIC_SUBJECTS, dest: STORED_TOPIC_SUBJECTS },
      }),
      retention: RetentionPolicy.Limits,
      discard: DiscardPolicy.New,
      max_bytes: options.topicBytesMax,
    },
    {
      ...common,
      name: subjects.deadLetterStream,
      subjects: [DEAD_LETTER_SUBJECT, CLOSED_DEAD_LETTER_SUBJECTS],
      retention: RetentionPolicy.Limits,
      discard: DiscardPolicy.Old,
      max_bytes: options.deadLetterBytesMax,
    },
  ];
}

async function setUp(
  jsm: JetStreamManager,
  wanted: Wanted,
  { hasOwnServers, subjects }: GatewayStreamOptions,
): Promise<void> {
  const existing = await infoOf(jsm, wanted.name);
  const info = existing ?? (await create(jsm, wanted));
  const { config: found } = info;
  if (found.metadata?.[OWNER_KEY] !== wanted.metadata?.[OWNER_KEY]) {
    throw layoutError(
      `Stream ${wanted.name} exists, but not as a stream of this cluster's gateway.`,
      "Set another storage.nats.cluster, or remove the stream.",
    );
  }
  if (found.retention !== wanted.retention || found.storage !== wanted.storage) {
    throw layoutError(
      `Stream ${wanted.name} was changed: its retention is ${found.retention}.`,
      "Remove the stream. The node creates it again.",
    );
  }
  const { created, isCertain, earlier } = originOf(info);
  const key = isCertain || existing === undefined || earlier.length > 0 ? CREATED_KEY : ADOPTED_KEY;
  const config = {
    ...found,
    ...wanted,
    metadata: { ...found.metadata, [key]: created },
    ...(hasOwnServers && { num_replicas: found.num_replicas }),
    // `disableJetStreamDeletion` changes this when no node of an earlier release is left.
    ...(wanted.name === subjects.topicStream && { discard: found.discard }),
  };
  if (isDeepStrictEqual(config, found)) return;
  await jsm.streams.update(wanted.name, config).catch((error: unknown) => {
    throw explained(error, wanted);
  });
}

/** Returns an update that also removes a stream's subject transform, which the client library's type has no value for. */
export function withoutTransform(update: Partial<StreamUpdateConfig>): StreamUpdateConfig {
  return { ...update, subject_transform: undefined } as unknown as StreamUpdateConfig;
}

export async function create(jsm: JetStreamManager, wanted: Wanted): Promise<StreamInfo> {
  try {
    return await jsm.streams.add(wanted);
  } catch (error) {
    // Another node may be creating the same stream. The servers then count its size twice for a moment, and can refuse
    // this request for lack of space.
    const info = await infoOf(jsm, wanted.name);
    if (info === undefined) throw explained(error, wanted);
    return info;
  }
}

export async function infoOf(jsm: JetStreamManager, name: string): Promise<StreamInfo | undefined> {
  try {
    return await jsm.streams.info(name);
  } catch (error) {
    if (error instanceof JetStreamApiError && error.code === STREAM_NOT_FOUND) return undefined;
    throw error;
  }
}

/** Returns the first message from this sequence number on. The stream's leader answers. */
export function firstFrom(
  jsm: JetStreamManager,
  name: string,
  seq: number,
): Promise<StoredMsg | null> {
  return findMessage(jsm, name, { seq, next_by_subj: ">" });
}

/** The client library's type of a query lacks the fields for searches. */
export interface StreamQuery {
  readonly seq?: number;
  readonly start_time?: string;
  readonly next_by_subj?: string;
}

export function findMessage(
  jsm: JetStreamManager,
  name: string,
  query: StreamQuery,
): Promise<StoredMsg | null> {
  return jsm.streams.getMessage(name, query as SeqMsgRequest);
}

/** Explains a refusal of the stream. Other errors are returned unchanged, such as that of servers without a leader. */
function explained(error: unknown, wanted: Wanted): unknown {
  if (!(error instanceof JetStreamApiError)) return error;
  const { code: number, status } = error;
  // A lack of space can have the same status as a missing leader.
  if (isOutage(status, number) && !lacksSpace(number, error.message)) return error;
  if (number === SUBJECTS_OVERLAP) {
    const text = `Another stream already has the subjects ${wanted.subjects.join(", ")}.`;
    return layoutError(text, "Remove that stream, or use another NATS account.");
  }
  return streamRefused(wanted, { number, message: `${error.message} (JetStream error ${number})` });
}
