/** Encodes an excerpt: one namespace's state and log entries, kept after the log is trimmed. See docs/internals/storage-format.md. */
import { randomBytes } from "node:crypto";
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { CaxtonError } from "../../base/errors.ts";
import { BinaryReader, BinaryWriter } from "../../actors/message/index.ts";

export const EXCERPT_MAGIC = 0x31455843; // "CXE1"
/** Blobs are named by their hash. Without random bytes, two owners of a partition could write the same blob, and one could delete the other's. */
const NONCE_BYTES = 16;

const STATE = 1;
const PACK_PIECE = 2;
const LOG_PIECE = 3;
const FRAME = 4;
const ENTRY = 5;

export interface ExcerptFrame {
  readonly frameNo: number;
  readonly timeMs: number;
  /** The partition's clocks after the frame has begun. */
  readonly elapsedMs: number;
  readonly wallMs: number;
  readonly pausedMs: number;
}

/** A message that a log entry delivered within the partition. */
export interface ExcerptDelivery {
  /** The message's sequence number, or 0 if the message is for another namespace. */
  readonly seq: number;
  readonly flags: number;
  /** Offset of the message in its frame. */
  readonly offset: number;
  /** The encoded message. Empty if the entry's `bytes` already contain it. */
  readonly envelope: Buffer;
}

export interface ExcerptEntry {
  readonly frame: ExcerptFrame;
  readonly from: number;
  readonly to: number;
  /** Partition-wide values before the entry. They are stored because other namespaces change them too. */
  readonly lastSeq: number;
  readonly lastNowMs: number;
  /** The encoded entry. Empty if the namespace needs only the messages that the entry delivered, not the entry itself. */
  readonly bytes: Buffer;
  readonly deliveries: readonly ExcerptDelivery[];
}

export interface ExcerptContent {
  /** A checkpoint that contains only this namespace. */
  state: Buffer;
  /** Byte ranges of the blobs that hold actor snapshots, by `packKey`. */
  readonly packPieces: Map<string, Buffer>;
  /** Byte ranges of frames that are older than `state`, by log position. */
  readonly logPieces: Map<number, Buffer>;
  readonly entries: ExcerptEntry[];
}

export function packKey(sha256: string, offset: number): string {
  return `${sha256} ${offset}`;
}

export class ExcerptWriter {
  readonly #writer = new BinaryWriter();
  #frame: ExcerptFrame | undefined;

  get length(): number {
    return this.#writer.length;
  }

  get items(): Buffer {
    return this.#writer.view(0, this.length);
  }

  state(checkpoint: Buffer): void {
    this.#writer.u8(STATE);
    this.#writer.block(checkpoint);
  }

  packPiece(key: string, bytes: Uint8Array): void {
    this.#writer.u8(PACK_PIECE);
    this.#writer.latin1(key);
    this.#writer.block(bytes);
  }

  logPiece(position: number, bytes: Uint8Array): void {
    this.#writer.u8(LOG_PIECE);
    this.#writer.f64(position);
    this.#writer.block(bytes);
  }

  entry({ frame, from, to, lastSeq, lastNowMs, bytes, deliveries }: ExcerptEntry): void {
    const writer = this.#writer;
    if (frame !== this.#frame) {
      const { frameNo, timeMs, elapsedMs, wallMs, pausedMs } = (this.#frame = frame);
      writer.u8(FRAME);
      for (const number of [frameNo, timeMs, elapsedMs, wallMs, pausedMs]) writer.f64(number);
    }
    writer.u8(ENTRY);
    writer.u32(from);
    writer.u32(to);
    writer.f64(lastSeq);
    writer.f64(lastNowMs);
    writer.block(bytes);
    writer.list(deliveries, ({ seq, flags, offset, envelope }) => {
      writer.f64(seq);
      writer.u8(flags);
      writer.u32(offset);
      writer.block(envelope);
    });
  }
}

export function chunkOf(items: Buffer): Buffer {
  if (items.length === 0) return Buffer.alloc(0);
  const writer = new BinaryWriter();
  writer.u32(EXCERPT_MAGIC);
  writer.raw(randomBytes(NONCE_BYTES));
  writer.block(zstdCompressSync(items));
  return writer.finish();
}

export function itemsIn(blob: Buffer): Buffer[] {
  const items: Buffer[] = [];
  for (const reader = new BinaryReader(blob); reader.offset < blob.length;) {
    if (reader.u32() !== EXCERPT_MAGIC) throw unknownFormat();
    reader.skip(NONCE_BYTES);
    items.push(zstdDecompressSync(reader.block()));
  }
  return items;
}

export function readExcerpt(chunks: readonly Buffer[]): ExcerptContent {
  const content: ExcerptContent = {
    state: Buffer.alloc(0),
    entries: [],
    packPieces: new Map(),
    logPieces: new Map(),
  };
  let frame: ExcerptFrame | undefined;
  for (const items of chunks) {
    for (const reader = new BinaryReader(items); reader.offset < items.length;) {
      const kind = reader.u8();
      if (kind === STATE) content.state = reader.block();
      else if (kind === PACK_PIECE) content.packPieces.set(reader.latin1(), reader.block());
      else if (kind === LOG_PIECE) content.logPieces.set(reader.f64(), reader.block());
      else if (kind === FRAME) frame = readFrame(reader);
      else if (kind === ENTRY) content.entries.push(readEntry(reader, frame!));
      else throw unknownFormat();
    }
  }
  return content;
}

function readFrame(reader: BinaryReader): ExcerptFrame {
  const [frameNo, timeMs] = [reader.f64(), reader.f64()];
  return { frameNo, timeMs, elapsedMs: reader.f64(), wallMs: reader.f64(), pausedMs: reader.f64() };
}

function readEntry(reader: BinaryReader, frame: ExcerptFrame): ExcerptEntry {
  const [from, to, lastSeq, lastNowMs] = [reader.u32(), reader.u32(), reader.f64(), reader.f64()];
  const bytes = reader.block();
  const deliveries = reader.list(() => {
    return {
      seq: reader.f64(),
      flags: reader.u8(),
      offset: reader.u32(),
      envelope: reader.block(),
    };
  });
  return { frame, from, to, lastSeq, lastNowMs, bytes, deliveries };
}

function unknownFormat(): CaxtonError {
  return new CaxtonError(
    "STORAGE_FORMAT_NEWER",
    "An excerpt of the history has an unknown format.",
  );
}
