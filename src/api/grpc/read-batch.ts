/**
 * Decodes a request of ExchangeMessages. Consecutive sends that differ only in their actor's key, their id and their content
 * stay bytes, as a run: decoding and checking each of them would take longer than its turn.
 *
 * The generated code decodes the first send of a run, and every call that is encoded in an unusual way. So a run only saves time,
 * and means what its calls would mean.
 */
import { hashAddress, MESSAGE_ID_BYTES_MAX } from "../../actors/message/index.ts";
import { SMALL_MESSAGE_BYTES_MAX } from "../../base/config/limit-bounds.ts";
import { ExchangeMessagesRequest, MessageCall } from "../../gen/caxton/v1/message.ts";
import type { CallRun, EncodedSend } from "../service/send-runs.ts";

export interface BatchRequest {
  readonly parts: readonly (MessageCall | CallRun)[];
  readonly calls: number;
}

/** The tags of fields, each with its wire type. */
const CALLS = 0x0a;
const CALL = { id: 0x08, message: 0x12 };
const MESSAGE = { receiver: 0x0a, id: 0x12, performative: 0x1a, contentType: 0x22, content: 0x2a };
const SLASH = 0x2f;
const TILDE = 0x7e;

interface Send extends EncodedSend {
  /** End of the receiver's namespace and agent. */
  readonly agentTo: number;
  /** End of the performative and the content type, which follow the id. */
  readonly kindTo: number;
  readonly messageTo: number;
}

/** Throws if the request is malformed. */
export function readBatch(bytes: Buffer): BatchRequest {
  const reader = new FieldReader(bytes);
  const parts: (MessageCall | CallRun)[] = [];
  let run: { first: MessageCall; bytes: Buffer; sends: Send[] } | undefined;
  let calls = 0;
  for (let at = 0; at < bytes.length; calls++) {
    const from = reader.field(CALLS, at, bytes.length);
    if (from < 0) {
      const decoded = ExchangeMessagesRequest.decode(bytes).calls;
      return { parts: decoded, calls: decoded.length };
    }
    at = reader.at;
    const send = sendAt(reader, from, at);
    if (send !== undefined && run !== undefined && isLike(bytes, run.sends[0]!, send)) {
      if (run.sends.length > 1 || isCanonical(run)) {
        run.sends.push(send);
        parts[parts.length - 1] = run;
        continue;
      }
    }
    const first = MessageCall.decode(bytes.subarray(from, at));
    parts.push(first);
    run = send === undefined || first.ask ? undefined : { first, bytes, sends: [send] };
  }
  return { parts, calls };
}

/** Reads the fields that encoders write for a call, in the order of their numbers. */
class FieldReader {
  readonly bytes: Buffer;
  /** End of the field that was read last. */
  at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  /** Returns the value of a uint32 that begins at `at`, or -1 if there is none. */
  number(at: number, end: number): number {
    for (let value = 0, factor = 1; at < end && factor < 2 ** 32; factor *= 0x80) {
      const byte = this.bytes[at++]!;
      value += (byte & 0x7f) * factor;
      if (byte >= 0x80) continue;
      this.at = at;
      return value < 2 ** 32 ? value : -1;
    }
    return -1;
  }

  /** Returns the start of the bytes of a field that has this tag and begins at `at`, or -1 if there is none. */
  field(tag: number, at: number, end: number): number {
    const length = this.bytes[at] === tag ? this.number(at + 1, end) : -1;
    const from = this.at;
    const isThere = length >= 0 && from + length <= end;
    this.at = isThere ? from + length : at;
    return isThere ? from : -1;
  }
}

/** Returns undefined unless the call has a valid id, a valid receiver that needs no escapes, and a small content. */
function sendAt(reader: FieldReader, from: number, to: number): Send | undefined {
  const { bytes } = reader;
  reader.at = from;
  const callId = bytes[from] === CALL.id ? reader.number(from + 1, to) : 0;
  const messageFrom = callId < 0 ? -1 : reader.field(CALL.message, reader.at, to);
  if (messageFrom < 0) return undefined;
  const messageTo = reader.at;
  const receiverFrom = reader.field(MESSAGE.receiver, messageFrom, messageTo);
  const receiverTo = reader.at;
  const idFrom = reader.field(MESSAGE.id, receiverTo, messageTo);
  const idTo = reader.at;
  if (receiverFrom < 0 || idFrom < 0 || !isId(bytes, idFrom, idTo)) return undefined;
  reader.field(MESSAGE.performative, idTo, messageTo);
  reader.field(MESSAGE.contentType, reader.at, messageTo);
  const kindTo = reader.at;
  const contentFrom = Math.max(kindTo, reader.field(MESSAGE.content, kindTo, messageTo));
  const contentTo = reader.at;
  const hash = hashAddress(bytes, receiverFrom, receiverTo - receiverFrom);
  if (hash < 0 || contentTo - contentFrom > SMALL_MESSAGE_BYTES_MAX) return undefined;
  let agentTo = receiverTo;
  while (bytes[--agentTo] !== SLASH) if (bytes[agentTo] === TILDE) return undefined;
  return {
    callId,
    from,
    to,
    hash,
    receiverFrom,
    agentTo,
    receiverTo,
    idFrom,
    idTo,
    kindTo,
    contentFrom,
    contentTo,
    messageTo,
  };
}

/** Like ID_PATTERN of validate.ts. */
function isId(bytes: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to; at++) if (bytes[at]! < 0x21 || bytes[at]! > 0x7e) return false;
  return to > from && to - from <= MESSAGE_ID_BYTES_MAX;
}

function isLike(bytes: Buffer, a: Send, b: Send): boolean {
  return (
    isSame(bytes, a.receiverFrom, a.agentTo, b.receiverFrom, b.agentTo) &&
    isSame(bytes, a.idTo, a.kindTo, b.idTo, b.kindTo) &&
    isSame(bytes, a.contentTo, a.messageTo, b.contentTo, b.messageTo) &&
    isSame(bytes, a.messageTo, a.to, b.messageTo, b.to)
  );
}

function isSame(bytes: Buffer, aFrom: number, aTo: number, bFrom: number, bTo: number): boolean {
  if (aTo - aFrom !== bTo - bFrom) return false;
  for (let a = aFrom, b = bFrom; a < aTo; a++, b++) if (bytes[a] !== bytes[b]) return false;
  return true;
}

/**
 * Whether the decoder has read the same fields as `sendAt`. Otherwise a field could hide a second receiver, and a run would be
 * authorized for one agent and go to another.
 */
function isCanonical({ first, bytes, sends }: CallRun): boolean {
  const { from, to } = sends[0]!;
  return bytes.subarray(from, to).equals(MessageCall.encode(first).finish());
}
