/**
 * Encodes and decodes actor images. An image has the memory, key-value state and open handlers of one actor between two
 * turns. A replay starts from the image instead of from the actor's first turn.
 */
import { PendingMessage, STORED_FLAG_CLEARED } from "../state/pending-message.ts";
import type { MailPage } from "../state/message-queue.ts";
import type { ReplayBase } from "../turns/turn-batch.ts";
import { crc32 } from "node:zlib";
import { BinaryReader } from "../../message/binary.ts";
import type { BinaryWriter } from "../../message/binary.ts";
import { Handler, withoutLargeContent } from "../state/actor.ts";
import { readParts, writeParts } from "../state/partial-contents.ts";
import { TRIMMED_POSITION } from "../state/turn-index.ts";
import type { Actor, PendingTimer } from "../state/actor.ts";

const IMAGE_MAGIC = 0x32415843; // "CXA2"
/** Images of the release 4974169, whose handlers have no position in the log. */
const OLDER_IMAGE_MAGIC = 0x31415843; // "CXA1"
const CHECKED_FROM = 8;
const [HANDLER_REPLIED, HANDLER_CANCELLED] = [1, 2];

export function writeActorImage(writer: BinaryWriter, actor: Actor, memory: Uint8Array): void {
  const from = writer.length;
  writer.u32(IMAGE_MAGIC);
  const checksum = writer.reserveUint32();
  writer.u32(actor.revision.id);
  writer.block(memory);
  writeState(writer, actor.state);
  const handlers = actor.handlers.values();
  writeHandlers(
    writer,
    handlers.map(({ root, replied }) => ({ root: withoutLargeContent(root), replied })),
  );
  checksum(crc32(writer.view(from + CHECKED_FROM, writer.length)));
}

/** Decodes an actor image. Returns undefined if the bytes are damaged. */
export function decodeActorImage(image: Buffer): ReplayBase | undefined {
  const magic = image.length < CHECKED_FROM ? undefined : image.readUInt32LE(0);
  if (magic !== IMAGE_MAGIC && magic !== OLDER_IMAGE_MAGIC) return undefined;
  if (image.readUInt32LE(4) !== crc32(image.subarray(CHECKED_FROM))) return undefined;
  const reader = new BinaryReader(image, CHECKED_FROM);
  return {
    revision: reader.u32(),
    memory: reader.block(),
    state: readState(reader),
    handlers: readHandlers(reader, magic === IMAGE_MAGIC),
  };
}

export function writeState(writer: BinaryWriter, state: ReadonlyMap<string, Buffer>): void {
  writer.list(state, ([key, value]) => {
    writer.latin1(key);
    writer.constantBlock(value);
  });
}

/** Reads an actor's key-value state. The returned values share the reader's buffer. */
export function readState(reader: BinaryReader): Map<string, Buffer> {
  return new Map(reader.list(() => [reader.latin1(), reader.block()] as const));
}

export type StoredTimer = Omit<PendingTimer, "actor">;

/** Writes timers for two stored formats: checkpoints, and the log entries of reverts and forks. Actor images have no timers. */
export function writeTimers(writer: BinaryWriter, timers: Iterable<StoredTimer>): void {
  writer.list(timers, (timer) => {
    writer.u64(timer.id);
    writer.f64(timer.rootSeq);
    writer.f64(timer.dueMs);
    writer.f64(timer.everyMs);
    writer.block(timer.payload);
  });
}

export function writeHandlers(
  writer: BinaryWriter,
  handlers: Iterable<Pick<Handler, "root" | "replied"> & { readonly isCancelled?: boolean }>,
): void {
  writer.list(handlers, ({ root, replied, isCancelled }) => {
    writer.f64(root.seq);
    writer.u32(root.flags);
    writer.u8((replied ? HANDLER_REPLIED : 0) | (isCancelled ? HANDLER_CANCELLED : 0));
    writer.f64(root.logPosition);
    writer.constantBlock(root.envelope);
  });
}

export function readHandlers(reader: BinaryReader, hasPositions = true): Map<number, Handler> {
  const handlers = reader.list(() => {
    const [seq, flags, bits] = [reader.f64(), reader.u32(), reader.u8()];
    const logPosition = hasPositions ? reader.f64() : TRIMMED_POSITION;
    const envelope = Buffer.from(reader.block());
    const root = { seq, flags, logPosition, envelope };
    const handler = Handler.restored(root, (bits & HANDLER_REPLIED) !== 0);
    handler.isCancelled = (bits & HANDLER_CANCELLED) !== 0;
    return handler;
  });
  return new Map(handlers.map((handler) => [handler.rootSeq, handler]));
}

export function readTimers(reader: BinaryReader, actor: Actor): PendingTimer[] {
  return reader.list(() => {
    const [id, rootSeq] = [reader.u64(), reader.f64()];
    const [dueMs, everyMs] = [reader.f64(), reader.f64()];
    return { id, actor, rootSeq, dueMs, everyMs, payload: Buffer.from(reader.block()) };
  });
}

export function writeMessage(writer: BinaryWriter, message: PendingMessage): void {
  writer.f64(message.seq);
  writer.u32(message.flags | (message.isCleared ? STORED_FLAG_CLEARED : 0));
  writer.f64(message.logPosition);
  writer.f64(message.rootSeq);
  writer.u32(message.attempts);
  writer.u32(message.crashMarkers);
  if (message.isAssembled) {
    writer.constantBlock(message.bytes);
    writeParts(writer, message.parts);
  } else writer.block(message.bytes.subarray(message.offset, message.offset + message.length));
}

export function readMessage(reader: BinaryReader): PendingMessage {
  const [seq, stored] = [reader.f64(), reader.u32()];
  const flags = stored & ~STORED_FLAG_CLEARED;
  const [logPosition, rootSeq] = [reader.f64(), reader.f64()];
  const [attempts, crashMarkers] = [reader.u32(), reader.u32()];
  const bytes = Buffer.from(reader.block());
  const message = new PendingMessage(seq, flags, bytes, 0, bytes.length, logPosition, rootSeq);
  if (message.isAssembled) message.parts = readParts(reader);
  message.isCleared = flags !== stored;
  message.attempts = attempts;
  message.crashMarkers = crashMarkers;
  return message;
}

export function writePages(writer: BinaryWriter, pages: readonly MailPage[]): void {
  writer.list(pages, ({ pack, offset, length, messages, bytes, firstSeq, lastSeq }) => {
    for (const number of [pack, offset, length, messages, bytes]) writer.u32(number);
    for (const seq of [firstSeq, lastSeq]) writer.f64(seq);
  });
}

export function readPages(reader: BinaryReader): MailPage[] {
  return reader.list(() => ({
    pack: reader.u32(),
    offset: reader.u32(),
    length: reader.u32(),
    messages: reader.u32(),
    bytes: reader.u32(),
    firstSeq: reader.f64(),
    lastSeq: reader.f64(),
  }));
}
