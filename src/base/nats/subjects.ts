/**
 * All subjects and stream names that Caxton uses in NATS.
 *
 * Clients use the subjects below `caxton.v1`. The subjects below `_caxton.<cluster>` are reserved: only nodes write
 * there, and NATS servers that map messages of clients to these subjects.
 */
import { CaxtonError } from "../errors.ts";

export const ROOT = "caxton.v1";
const NODES_ROOT = "_caxton";

export const CLIENT_SUBJECTS = `${ROOT}.>`;
export const SEND_SUBJECTS = `${ROOT}.send.*.*.*`;
export const ASK_SUBJECTS = `${ROOT}.ask.*.*.*`;
export const EVENT_SUBJECTS = `${ROOT}.events.*.*.*`;
export const TOPIC_SUBJECTS = `${ROOT}.topic.>`;
/**
 * Subjects on which the topic stream of the nodes' own servers repeats each message that it has stored. A server passes
 * no message from one client's account on to that of another. No cluster has a name with an underscore.
 */
export const STORED_TOPIC_SUBJECTS = `${NODES_ROOT}._topic.>`;
export const DEAD_LETTER_SUBJECT = `${ROOT}.events.dead-letter`;
/** Subjects of the dead letters of namespaces that need a login. The last token is the namespace. */
export const CLOSED_DEAD_LETTER_SUBJECTS = `${DEAD_LETTER_SUBJECT}.*`;
export const ALL_SEND_SUBJECTS = `${ROOT}.send.>`;
export const ALL_ASK_SUBJECTS = `${ROOT}.ask.>`;
/** Subjects of all events, including dead letters. */
export const ALL_EVENT_SUBJECTS = `${ROOT}.events.>`;
/**
 * Prefix of the subjects on which clients receive errors if they have an account of their own. That account imports
 * these subjects.
 */
export const ERROR_ROOT = `${ROOT}.errors.`;
export const ERROR_SUBJECTS = `${ERROR_ROOT}>`;
/** Prefix that replaces ERROR_ROOT in errors for users. Only the accounts of users import these subjects. */
export const USER_ERROR_ROOT = `${NODES_ROOT}._errors.`;
/** Prefix of the messages of users on their way to a node. The server, and `send`, `ask` or `topic` follow. */
export const USER_ROOT = `${NODES_ROOT}._user`;

/**
 * Number of partitions whose logs share one stream. More streams would cost more, because every stream has its own
 * leader, files and timers. In a cluster, each partition has its own stream, because only its owner knows which frames
 * can be deleted.
 */
const PARTITIONS_PER_STREAM = 16;

/** Subjects and streams of the JetStream storage engine. */
export interface Subjects {
  readonly cluster: string;
  readonly recordStream: string;
  readonly blobStream: string;
  /** Subjects of the record stream. */
  readonly recordStreamSubjects: readonly string[];
  readonly blobStreamSubjects: readonly string[];
  /** Subject filter that matches all records and nothing else. */
  readonly allRecords: string;
  /** Subject filter that matches the heads of all blobs. A blob is complete when it has a head. */
  readonly allBlobHeads: string;
  readonly allBlobMessages: string;
  /** Subject of the message that says whether the last node stopped cleanly. */
  readonly stopMark: string;
  /** Subject of the message with the random id of the data. Only the nodes' own servers have it. */
  readonly dataId: string;
  readonly logStreams: (partitions: number) => LogStreamName[];
  readonly log: (partition: number) => string;
  /** Subject that a log stream gets when it is first scrubbed. Its messages are no frames. */
  readonly padding: (logStream: string) => string;
  readonly record: (key: string) => string;
  readonly keyOfRecord: (subject: string) => string;
  readonly blobHead: (sha256: string) => string;
  readonly blobChunk: (sha256: string, chunk: number) => string;
  readonly wholeBlob: (sha256: string) => string;
  /** Returns the hash of the blob to which a head or chunk belongs. */
  readonly hashOfBlob: (subject: string) => string;
}

export interface LogStreamName {
  readonly stream: string;
  readonly partitions: readonly number[];
}

export function subjectsOf(cluster: string, hasSeveralNodes = false): Subjects {
  const root = rootOf(cluster);
  const name = streamNames(cluster);
  return {
    cluster,
    recordStream: name("RECORDS"),
    blobStream: name("BLOBS"),
    recordStreamSubjects: [`${root}.record.*`, `${root}.mark.*`],
    blobStreamSubjects: [`${root}.blob.*.*`],
    allRecords: `${root}.record.*`,
    allBlobHeads: `${root}.blob.*.head`,
    allBlobMessages: `${root}.blob.*.*`,
    stopMark: `${root}.mark.stop`,
    dataId: `${root}.mark.id`,
    logStreams: (partitions) =>
      logStreamsOf(name("LOG"), partitions, hasSeveralNodes ? 1 : PARTITIONS_PER_STREAM),
    log: (partition) => `${root}.log.${partition}`,
    padding: (logStream) => `${root}.padding.${logStream}`,
    record: (key) => `${root}.record.${encodeKey(key)}`,
    keyOfRecord: (subject) => decodeKey(subject.split(".").at(-1) ?? ""),
    blobHead: (sha256) => `${root}.blob.${sha256}.head`,
    blobChunk: (sha256, chunk) => `${root}.blob.${sha256}.${chunk}`,
    wholeBlob: (sha256) => `${root}.blob.${sha256}.*`,
    hashOfBlob: (subject) => subject.split(".").at(-2) ?? "",
  };
}

/** Subjects and streams of the NATS gateway. */
export interface GatewaySubjects {
  readonly cluster: string;
  readonly sendStream: string;
  readonly eventStream: string;
  readonly topicStream: string;
  readonly deadLetterStream: string;
  /**
   * Returns the subject mapping of the send stream. With this mapping, the NATS server inserts the partition into the
   * subject of each message.
   */
  readonly sendTransform: (partitions: number) => string;
  /**
   * Returns the subjects of a partition's messages in the send stream. Partition 0 also has the messages whose subject the
   * server did not map, because a token is a wildcard. They are refused, because no address has such a token.
   */
  readonly sentTo: (partition: number) => readonly string[];
  /** Returns the prefix of the subjects through which a restore fills a stream. */
  readonly restoring: (stream: string) => string;
  /**
   * Returns the subject in this cluster of a message that the stream of another one has stored. Wildcards are escaped, because a
   * server maps no subject that has one.
   */
  readonly restored: (stored: string) => string;
}

export function gatewaySubjectsOf(cluster: string): GatewaySubjects {
  const sent = `${rootOf(cluster)}.send`;
  const name = streamNames(cluster);
  return {
    cluster,
    sendStream: name("SEND"),
    eventStream: name("EVENTS"),
    topicStream: name("TOPICS"),
    deadLetterStream: name("DEAD_LETTERS"),
    // The NATS server hashes the three tokens without separators. The kernel hashes addresses in the same way, so both
    // choose the same partition.
    sendTransform: (partitions) =>
      `${sent}.{{partition(${partitions},1,2,3)}}.{{wildcard(1)}}.{{wildcard(2)}}.{{wildcard(3)}}`,
    sentTo: (partition) => [
      `${sent}.${partition}.*.*.*`,
      ...(partition === 0 ? [SEND_SUBJECTS] : []),
    ],
    restoring: (stream) => `${rootOf(cluster)}.restore.${stream}`,
    restored: (stored) => {
      const isSend = stored.startsWith(`${NODES_ROOT}.`) || stored.startsWith(`${ROOT}.send.`);
      const subject = isSend ? `${sent}.${sentPartitionOf(stored)}.${lastThreeOf(stored)}` : stored;
      return subject.replaceAll("*", "%2A").replaceAll(">", "%3E");
    },
  };
}

/** Subjects on which the nodes of a cluster talk to each other. */
export interface NodeSubjects {
  readonly node: (id: string) => string;
  readonly allNodes: string;
}

export function nodeSubjectsOf(cluster: string): NodeSubjects {
  const root = rootOf(cluster);
  return { node: (id) => `${root}.node.${id}`, allNodes: `${root}.nodes` };
}

/**
 * Returns the prefix of reply subjects for nodes. They do not use the default prefix, because clients may be allowed to
 * read all subjects with that prefix.
 */
export function inboxPrefixOf(cluster: string): string {
  return `${rootOf(cluster)}.inbox`;
}

/** Returns the address in the last three tokens of a subject. The kernel validates the address. */
export function addressOf(subject: string): string {
  return lastThreeOf(subject).replaceAll(".", "/");
}

function lastThreeOf(subject: string): string {
  const third = subject.lastIndexOf(".");
  const second = subject.lastIndexOf(".", third - 1);
  return subject.slice(subject.lastIndexOf(".", second - 1) + 1);
}

/** Returns the partition of a message in the send stream. `stored` is the message's subject in that stream. */
export function sentPartitionOf(stored: string): number {
  return stored.startsWith(`${ROOT}.`) ? 0 : Number(stored.split(".", 4)[3]);
}

/** Returns the subject that the client published to. `stored` is the message's subject in the send stream. */
export function sendSubjectOf(stored: string): string {
  return `${ROOT}.send.${lastThreeOf(stored)}`;
}

export function topicSubjectOf(topic: string): string {
  return `${ROOT}.topic.${topic}`;
}

export function topicOf(subject: string): string {
  return subject.slice(`${ROOT}.topic.`.length);
}

/** Returns the subject for the events of an actor. The key in `address` is escaped, as in messages. */
export function eventSubjectOf(address: string): string {
  return `${ROOT}.events.${address.replaceAll("/", ".")}`;
}

/**
 * Tells whether the node may publish to a reply subject that a client chose. The node is allowed to publish to any
 * subject, but a client is not. Without this check, a client could make the node send requests to `$JS.API` or write to
 * a log.
 */
export function isClientSubject(subject: string): boolean {
  if (subject.length > 1024 || !/^[\x21-\x7e]+$/.test(subject)) return false;
  const tokens = subject.split(".");
  if (tokens.some((token) => token === "" || token === "*" || token === ">")) return false;
  if (subject.startsWith(ERROR_ROOT)) return true;
  const isReserved = tokens[0] === NODES_ROOT || subject.startsWith(`${ROOT}.`);
  return !isReserved && !subject.startsWith("$");
}

function rootOf(cluster: string): string {
  if (/^[a-z0-9-]{1,63}$/.test(cluster)) return `${NODES_ROOT}.${cluster}`;
  const text = `storage.nats.cluster "${cluster}" must match [a-z0-9-]{1,63}.`;
  throw new CaxtonError("INVALID_CONFIG", text);
}

function streamNames(cluster: string): (what: string) => string {
  return (what) => `CAXTON_${cluster}_${what}`;
}

function logStreamsOf(name: string, partitions: number, perStream: number): LogStreamName[] {
  const streams: LogStreamName[] = [];
  for (let first = 0; first < partitions; first += perStream) {
    const count = Math.min(perStream, partitions - first);
    const own = Array.from({ length: count }, (_, i) => first + i);
    streams.push({ stream: `${name}_${streams.length}`, partitions: own });
  }
  return streams;
}

/** Encodes a record's key as a subject token. A key can be any text, even an empty one, but a token can't. */
function encodeKey(key: string): string {
  return `k${Buffer.from(key).toString("base64url")}`;
}

function decodeKey(token: string): string {
  return Buffer.from(token.slice(1), "base64url").toString();
}
