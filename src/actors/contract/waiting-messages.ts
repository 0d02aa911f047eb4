/** Messages that JetStream has acknowledged and no partition has accepted yet. They are in no log, so backups copy them. */
import type { Cursors } from "./events.ts";

export type WaitingStream = "send" | "topics";

interface StreamIdentity {
  readonly name: string;
  /** Time of its creation. */
  readonly created: string;
  /** False if nodes may have known this stream by another time. */
  readonly isCertain: boolean;
}

/** A stream from which another one was restored. Both have the same messages at the sequence numbers up to `upTo`. */
export interface EarlierStream extends StreamIdentity {
  readonly upTo: number;
}

/** The part of a stream from its oldest message that is not settled. Later messages in it may be settled. */
export interface WaitingRange extends StreamIdentity {
  readonly stream: WaitingStream;
  /** The oldest first. */
  readonly earlier: readonly EarlierStream[];
  readonly first: number;
  readonly last: number;
  /** Number of the stream's gaps, which erasures leave. */
  readonly deleted: number;
  /** For topics: the saved progress, which says which of the messages are settled. */
  readonly progress?: Readonly<Record<string, string>> | undefined;
}

/** Headers and content are in base64. */
export type CopiedMessage = readonly [
  seq: number,
  subject: string,
  headers: string,
  content: string,
];

/** The messages that a stream had from `first` to `last`. Those that were deleted are missing. */
export interface WaitingChunk {
  readonly stream: WaitingStream;
  readonly first: number;
  readonly last: number;
  readonly messages: readonly CopiedMessage[];
}

/** The end of the streams at one moment. */
export interface StreamsEnd {
  /** A text that changes with each message that a stream stores. It is empty before the first one. */
  readonly lastSequences: string;
  /** Returns ranges with all messages up to this end that are not settled. Waits briefly for those in flight, until `hurry` is aborted. */
  ranges(hurry?: AbortSignal): Promise<WaitingRange[]>;
}

/** Implemented by the NATS gateway's streams. Works on any node. */
export interface WaitingMessages {
  end(): Promise<StreamsEnd>;
  /** Yields chunks that cover the range without a gap. */
  read(range: Pick<WaitingRange, "stream" | "first" | "last">): AsyncIterable<WaitingChunk>;
}

/** Says what a copy of the streams has. It can be restored with any state of the logs from after its chunks were read. */
export interface StreamsCopy {
  /** It lacks the messages that clients have published from this time on. */
  readonly begunMs: number;
  /** See `StreamsEnd`. Read after `begunMs`. */
  readonly lastSequences: string;
  /** The topic message of each event up to a cursor is settled or in a range. A restored server publishes all later events. */
  readonly cursors: Cursors;
  readonly ranges: readonly WaitingRange[];
}
