/** Numbers of JetStream's errors, and their meaning for the operator. */
import { CaxtonError } from "../errors.ts";

export const ACK_PENDING_ABOVE_LIMIT = 10121;
export const CONSUMER_NOT_FOUND = 10014;
export const MESSAGE_NOT_FOUND = 10037;
/** Too few servers are there for the replicas. This can be temporary, while servers join the cluster. */
const NO_SUITABLE_PEERS = 10005;
const REPLICAS_NEED_CLUSTER = 10074;
export const SIZE_REQUIRED = 10113;
export const STORE_FAILED = 10077;
export const STREAM_NAME_IN_USE = 10058;
export const STREAM_NOT_FOUND = 10059;
const STREAMS_MAX_REACHED = 10027;
export const SUBJECTS_OVERLAP = 10065;
export const WRONG_LAST_SEQUENCE = 10071;
/** A limit of the server, the cluster or the account leaves no space. */
export const INSUFFICIENT_STORAGE: readonly number[] = [10023, 10047, 10002, 10028, 10122];
/** HTTP-like status, not the number of an error: JetStream can't answer now, usually because it has no leader. */
const STATUS_UNAVAILABLE = 503;

/** Outages with another status: the server is not active in its cluster, has no assignment yet, or is no longer the leader; a stream is offline. */
const OUTAGES: readonly number[] = [10006, 10007, 10009, 10118];

/** Returns true if the error ends without a change of settings, when the servers run and have elected their leaders. */
export function isOutage(status: number, number: number): boolean {
  return status === STATUS_UNAVAILABLE || OUTAGES.includes(number);
}

/**
 * Returns true if a refused request must be repeated.
 *
 * "Stream not found" proves nothing in a cluster. A server also says so from the moment at which it is assigned a stream until it has
 * made the stream's files. Only the list of streams decides, which the cluster's leader keeps. `isListed` asks for it.
 */
export async function isPassing(
  status: number,
  number: number,
  isListed: () => Promise<boolean>,
): Promise<boolean> {
  return number === STREAM_NOT_FOUND ? isListed() : isOutage(status, number);
}

/** Returns true if the servers are there, but have no space for the stream. A cluster says so in its text only. */
export function lacksSpace(number: number, message: string): boolean {
  const isPlacement = number === NO_SUITABLE_PEERS && !message.includes("offline");
  return (
    INSUFFICIENT_STORAGE.includes(number) ||
    (isPlacement && message.includes("insufficient storage"))
  );
}

interface WantedStream {
  readonly name: string;
  readonly num_replicas: number;
  readonly max_bytes: number;
}

/** Returns the error for a stream that the servers have refused to create or to update. */
export function streamRefused(
  { name, num_replicas, max_bytes }: WantedStream,
  refusal: { readonly number: number; readonly message: string },
): CaxtonError {
  const { number, message } = refusal;
  if (lacksSpace(number, message)) {
    const text =
      `The NATS servers have no space for ${name} of ${max_bytes} bytes: ${message}. ` +
      "Lower storage.sizeBytesMax, or raise max_file_store of the servers or the account's limit.";
    return new CaxtonError("STORAGE_FULL", text, { cause: refusal });
  }
  if (number === STREAMS_MAX_REACHED) {
    const text = `The NATS servers can't have another stream (${name}): ${message}.`;
    return layoutError(text, "Raise max_streams of the account or of the servers.");
  }
  const text = `Stream ${name} with ${num_replicas} replicas can't be created: ${message}.`;
  if (number === NO_SUITABLE_PEERS) {
    return new CaxtonError("STORAGE_UNAVAILABLE", `${text} Too few NATS servers are running.`);
  }
  // Another node has just created the stream, and some of its servers don't have it yet.
  if (number === STREAM_NOT_FOUND || number === STREAM_NAME_IN_USE)
    return new CaxtonError("STORAGE_UNAVAILABLE", text);
  const fix =
    number === REPLICAS_NEED_CLUSTER
      ? "Check storage.nats.replicas: 3 needs a cluster of three servers."
      : "Check the JetStream limits of the account and of the servers.";
  return layoutError(text, fix);
}

export function layoutError(text: string, fix: string): CaxtonError {
  return new CaxtonError("STORAGE_LAYOUT", `${text} ${fix}`);
}
