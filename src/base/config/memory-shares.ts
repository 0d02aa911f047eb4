/**
 * Divides the node's memory between its parts. Each part that can grow has a limit in bytes. The defaults of these
 * limits follow `limits.memoryBytesMax`, so that small machines need no configuration. They are rarely all reached at once.
 */
import { usableBytes } from "../cgroup/cgroup-memory.ts";
import { MIB } from "../quantities/units.ts";
import type { NodeLimits } from "./config-schema.ts";

/** Memory that the process needs without workers and actors: for code, heaps and the API. */
const PROCESS_BYTES = 128 * MIB;
const WORKER_BYTES = 32 * MIB;
/**
 * Share of the machine's memory that the node uses. The rest is for the system, its page cache and uncollected garbage.
 */
const NODE_SHARE = 0.75;

/** Shares of the memory that is left after subtracting what the process itself needs. */
const LIVE_ACTORS_SHARE = 0.5;
const AWAKE_ACTORS_SHARE = 0.2;
const REPLAY_SHARE = 0.1;
const INDEX_CACHE_SHARE = 0.04;
const BLOB_CACHE_SHARE = 0.04;
const BUFFER_SHARE = 0.08;

const REPLAY_BYTES = 128 * MIB;
const INDEX_CACHE_BYTES = 256 * MIB;
const BLOB_CACHE_BYTES = 128 * MIB;
const RECEIVING_BYTES = 64 * MIB;
const INFLIGHT_BYTES = 64 * MIB;
const PARTITION_BYTES = 32 * MIB;
export const LARGE_INFLIGHT_BYTES = 256 * MIB;
export const LARGE_DEAD_LETTER_BYTES = 128 * MIB;
/** Space for one message of the largest size. */
export const LARGE_BYTES_MIN = 50 * MIB;

type MemoryLimits = Pick<
  NodeLimits,
  | "memoryBytesMax"
  | "liveActorBytesMax"
  | "awakeActorBytesMax"
  | "receivingBytesMax"
  | "inflightBytesMax"
  | "largeInflightBytesMax"
  | "clientIdBytesMax"
  | "deadLetterBytesMax"
  | "largeDeadLetterBytesMax"
  | "outboxBytesMax"
>;

type GivenLimits = { readonly [Name in keyof MemoryLimits]?: number | undefined };

/** A reload must not see the child cgroup into which the node has moved. */
let bytesAtStart: number | undefined;

/** Returns the limits whose defaults depend on the memory. At `hardBytesMax` the kernel kills the process. */
export function memoryLimits(
  given: GivenLimits,
  workers: number,
  partitions: number,
  hardBytesMax = Infinity,
): MemoryLimits {
  const available = Math.min((bytesAtStart ??= usableBytes()), hardBytesMax);
  const memoryBytesMax = given.memoryBytesMax ?? Math.floor(available * NODE_SHARE);
  const free = freeBytes(memoryBytesMax, workers);
  const share = (most: number, owners: number): number =>
    Math.floor(Math.max(MIB, Math.min(most, (free * BUFFER_SHARE) / owners)));
  // A limit that the operator has set includes the large messages.
  const further = (setLimit: number | undefined, most: number, owners: number): number =>
    setLimit === undefined ? Math.max(LARGE_BYTES_MIN, share(most, owners)) : 0;
  return {
    memoryBytesMax,
    liveActorBytesMax: given.liveActorBytesMax ?? Math.floor(free * LIVE_ACTORS_SHARE),
    awakeActorBytesMax: given.awakeActorBytesMax ?? Math.floor(free * AWAKE_ACTORS_SHARE),
    receivingBytesMax: given.receivingBytesMax ?? share(RECEIVING_BYTES, 1),
    inflightBytesMax: given.inflightBytesMax ?? share(INFLIGHT_BYTES, workers),
    largeInflightBytesMax:
      given.largeInflightBytesMax ?? further(given.inflightBytesMax, LARGE_INFLIGHT_BYTES, workers),
    clientIdBytesMax: given.clientIdBytesMax ?? share(PARTITION_BYTES, partitions),
    deadLetterBytesMax: given.deadLetterBytesMax ?? share(PARTITION_BYTES, partitions),
    largeDeadLetterBytesMax:
      given.largeDeadLetterBytesMax ??
      further(given.deadLetterBytesMax, LARGE_DEAD_LETTER_BYTES, partitions),
    outboxBytesMax: given.outboxBytesMax ?? share(PARTITION_BYTES, partitions),
  };
}

/** Returns how many bytes of log frames one worker may keep in memory to restore actors. */
export function replayBytesMax(memoryBytesMax: number, workers: number): number {
  const share = (freeBytes(memoryBytesMax, workers) * REPLAY_SHARE) / workers;
  return Math.floor(Math.min(REPLAY_BYTES, share));
}

/** Returns how many bytes one worker may use to cache the index of sleeping actors. */
export function indexCacheBytesMax(memoryBytesMax: number, workers: number): number {
  const share = (freeBytes(memoryBytesMax, workers) * INDEX_CACHE_SHARE) / workers;
  return Math.floor(Math.min(INDEX_CACHE_BYTES, share));
}

/** Returns how many bytes the JetStream engine may use to cache the chunks of blobs. */
export function blobCacheBytesMax(memoryBytesMax: number): number {
  return Math.floor(Math.min(BLOB_CACHE_BYTES, freeBytes(memoryBytesMax, 1) * BLOB_CACHE_SHARE));
}

function freeBytes(memoryBytesMax: number, workers: number): number {
  const own = PROCESS_BYTES + workers * WORKER_BYTES;
  return Math.max(memoryBytesMax / 4, memoryBytesMax - own);
}
