/**
 * Packs the messages of clients, and their results, into arrays of numbers for another thread. Passing objects would be too slow: Node.js
 * takes longer to clone one small object than a worker takes for a turn.
 */
import { asBuffer } from "../../base/bytes.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { LikeEnvelopes, type OwnFields } from "../message/like-envelopes.ts";
import type { ClientSubmission } from "../partition/intake/client-intake.ts";
import type { ClientResult } from "../partition/state/client-result.ts";
import { Packer } from "./packed-bytes.ts";
import type { ClientResults } from "./from-worker.ts";
import type { SubmitMessages } from "./to-worker.ts";

/**
 * A message's row begins with its flags, partition and request id. Then follow the offsets of its envelope, and the three fields of the
 * `SendTicket` that identifies a forwarded send.
 */
const ENVELOPE_ROW = 8;
/** A send of a run is not encoded yet. Its row ends with its `OwnFields`. */
const RUN_SEND_ROW = 9;
/** The sends of a run follow a row with the offsets of their model. */
const MODEL_ROW = 3;
const CHOSEN_ID = 1;
const WANTS_REPLY = 2;
const LOOKUP = 4;
const IMPATIENT = 8;
const WAITS_FOR_MAILBOX = 16;
const TICKET = 32;
const RUN_SEND = 64;
const MODEL = 128;
/** Up to this many bytes between two sends of a run are copied with them, because one copy is faster than two. */
const GAP_BYTES_MAX = 128;

/** Numbers per result: index in KINDS, request id, 1 for a duplicate or else 0, frame number or 0, and length of the reply. */
const RESULT_ROW = 5;
const KINDS = ["accepted", "reply", "refused", "failure"] as const;

/** The messages that the main thread posts to one worker together. */
export class SubmissionRows {
  readonly #rows: number[] = [];
  readonly #packer = new Packer();
  #lastEnvelope: Buffer | undefined;
  /** The encoder of the last send that `addSend` has added, and the end of this send in the encoder's source. */
  #envelopes: LikeEnvelopes | undefined;
  #sourceTo = 0;

  /** The caller must not use the envelope afterwards, because its buffer may be transferred. */
  add(partition: number, submission: ClientSubmission): void {
    const { requestId, envelope, ticket } = submission;
    const flags =
      (submission.chosenId ? CHOSEN_ID : 0) |
      (submission.wantsReply ? WANTS_REPLY : 0) |
      (submission.isLookup === true ? LOOKUP : 0) |
      (submission.isImpatient === true ? IMPATIENT : 0) |
      (submission.waitsForMailbox === true ? WAITS_FOR_MAILBOX : 0) |
      (ticket === undefined ? 0 : TICKET);
    const { offset, length } = this.#packer.add(envelope, 0, envelope.length);
    this.#rows.push(flags, partition, requestId, offset, offset + length);
    this.#rows.push(ticket?.router ?? 0, ticket?.n ?? 0, ticket?.floor ?? 0);
    this.#lastEnvelope = envelope;
  }

  /** Adds a send of a run, whose id the client has chosen. The worker encodes it. */
  addSend(
    partition: number,
    requestId: number,
    waitsForMailbox: boolean,
    envelopes: LikeEnvelopes,
    own: OwnFields,
  ): void {
    const gap = own.receiverFrom - this.#sourceTo;
    const from =
      envelopes === this.#envelopes && gap >= 0 && gap <= GAP_BYTES_MAX
        ? this.#sourceTo
        : own.receiverFrom;
    if (envelopes !== this.#envelopes) {
      const { offset, length } = this.#packer.add(envelopes.model, 0, envelopes.model.length);
      this.#rows.push(MODEL, offset, offset + length);
    }
    this.#envelopes = envelopes;
    this.#sourceTo = own.contentTo;
    const shift = this.#packer.add(envelopes.source, from, own.contentTo - from).offset - from;
    const flags = RUN_SEND | CHOSEN_ID | (waitsForMailbox ? WAITS_FOR_MAILBOX : 0);
    this.#rows.push(flags, partition, requestId, own.receiverFrom + shift, own.receiverTo + shift);
    this.#rows.push(
      own.idFrom + shift,
      own.idTo + shift,
      own.contentFrom + shift,
      own.contentTo + shift,
    );
  }

  finish(): SubmitMessages {
    const only = this.#rows.length === ENVELOPE_ROW ? this.#lastEnvelope : undefined;
    // Copying a large envelope would block this thread, so its buffer is transferred. A small one is in a pooled buffer, which can't be transferred.
    const bytes =
      only?.buffer instanceof ArrayBuffer && only.length === only.buffer.byteLength
        ? new Uint8Array(only.buffer)
        : this.#packer.finish();
    return { kind: "submit", rows: this.#rows, bytes };
  }
}

export function eachSubmission(
  message: SubmitMessages,
  take: (partition: number, submission: ClientSubmission) => void,
): void {
  const { rows } = message;
  const bytes = asBuffer(message.bytes);
  let envelopes: LikeEnvelopes | undefined;
  for (let at = 0; at < rows.length;) {
    const flags = rows[at]!;
    if (flags === MODEL) {
      envelopes = new LikeEnvelopes(bytes.subarray(rows[at + 1], rows[at + 2]), bytes);
      at += MODEL_ROW;
      continue;
    }
    const isRunSend = (flags & RUN_SEND) !== 0;
    const hasTicket = (flags & TICKET) !== 0;
    take(rows[at + 1]!, {
      requestId: rows[at + 2]!,
      chosenId: (flags & CHOSEN_ID) !== 0,
      wantsReply: (flags & WANTS_REPLY) !== 0,
      isLookup: (flags & LOOKUP) !== 0,
      isImpatient: (flags & IMPATIENT) !== 0,
      waitsForMailbox: (flags & WAITS_FOR_MAILBOX) !== 0,
      ticket: hasTicket
        ? { router: rows[at + 5]!, n: rows[at + 6]!, floor: rows[at + 7]! }
        : undefined,
      envelope: isRunSend
        ? envelopes!.encode(ownFieldsAt(rows, at + 3))
        : bytes.subarray(rows[at + 3], rows[at + 4]),
    });
    at += isRunSend ? RUN_SEND_ROW : ENVELOPE_ROW;
  }
}

function ownFieldsAt(rows: readonly number[], at: number): OwnFields {
  return {
    receiverFrom: rows[at]!,
    receiverTo: rows[at + 1]!,
    idFrom: rows[at + 2]!,
    idTo: rows[at + 3]!,
    contentFrom: rows[at + 4]!,
    contentTo: rows[at + 5]!,
  };
}

export function packResults(results: readonly ClientResult[]): ClientResults {
  const replies = new Packer();
  const rows: number[] = [];
  const texts: string[] = [];
  for (const result of results) {
    let frame = 0;
    let length = 0;
    if (result.kind === "accepted" || result.kind === "reply") frame = result.frame ?? 0;
    else texts.push(result.code, result.reason);
    if (result.kind === "reply")
      length = replies.add(result.envelope, 0, result.envelope.length).length;
    const isDuplicate = result.kind !== "refused" && result.duplicate;
    rows.push(KINDS.indexOf(result.kind), result.requestId, isDuplicate ? 1 : 0, frame, length);
  }
  return { kind: "results", rows, texts, bytes: replies.finish() };
}

export function unpackResults({ rows, texts, ...message }: ClientResults): ClientResult[] {
  const bytes = asBuffer(message.bytes);
  const results: ClientResult[] = [];
  for (let at = 0, offset = 0, text = 0; at < rows.length; at += RESULT_ROW) {
    const kind = KINDS[rows[at]!]!;
    const requestId = rows[at + 1]!;
    const duplicate = rows[at + 2] === 1;
    const frame = rows[at + 3]!;
    if (kind === "accepted") results.push({ kind, requestId, duplicate, frame });
    else if (kind === "reply") {
      const envelope = bytes.subarray(offset, (offset += rows[at + 4]!));
      results.push({ kind, requestId, duplicate, envelope, frame: frame || undefined });
    } else {
      const [code, reason] = [texts[text++] as ErrorCode, texts[text++]!];
      const failure = { requestId, code, reason };
      results.push(kind === "refused" ? { kind, ...failure } : { kind, duplicate, ...failure });
    }
  }
  return results;
}
