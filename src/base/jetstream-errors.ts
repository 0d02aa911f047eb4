/** Numbers of JetStream's errors. */
export const MESSAGE_NOT_FOUND = 10037;
/** Too few servers are there for the replicas. This can be temporary, while servers join the cluster. */
export const NO_SUITABLE_PEERS = 10005;
export const STORE_FAILED = 10077;
export const STREAM_NAME_IN_USE = 10058;
export const STREAM_NOT_FOUND = 10059;
export const STREAMS_MAX_REACHED = 10027;
export const SUBJECTS_OVERLAP = 10065;
export const WRONG_LAST_SEQUENCE = 10071;
/** A limit of the server, the cluster or the account leaves no space. */
export const INSUFFICIENT_STORAGE: readonly number[] = [10023, 10047, 10002, 10028];
/** HTTP-like status, not the number of an error: JetStream can't answer now, usually because it has no leader. */
export const STATUS_UNAVAILABLE = 503;

/** Returns true if the servers are there, but have no space for the stream. A cluster says so in its text only. */
export function lacksSpace(number: number, message: string): boolean {
  const isPlacement = number === NO_SUITABLE_PEERS && !message.includes("offline");
  return (
    INSUFFICIENT_STORAGE.includes(number) ||
    (isPlacement && message.includes("insufficient storage"))
  );
}
