/** Encodes the answers of one response of ExchangeMessages, in their order. The answer to a send of a run needs no object. */
import { copyShort } from "../../base/bytes.ts";
import { ExchangeMessagesResponse, type MessageAnswer } from "../../gen/caxton/v1/message.ts";
import type { SentAnswer } from "../service/send-runs.ts";

/** The tags of fields, each with its wire type. */
const ANSWERS = 0x0a;
const ANSWER = { callId: 0x08, sent: 0x12 };
const SENT = { id: 0x0a, duplicate: 0x10, partition: 0x18, frame: 0x20 };
/** Bound for the answer to a send besides its id. */
const SENT_BYTES_MAX = 40;
const CHUNK_BYTES = 16 * 1024;

export class AnswerWriter {
  #pieces: Uint8Array[] = [];
  /** At most one of these has answers that are not in `#pieces` yet. */
  #answers: MessageAnswer[] = [];
  #chunk = Buffer.alloc(0);
  #at = 0;

  add(answer: MessageAnswer): void {
    this.#endChunk();
    this.#answers.push(answer);
  }

  addSent(
    { callId, names, idFrom, idTo }: SentAnswer,
    duplicate: boolean,
    partition: number,
    frame: number,
  ): void {
    this.#endAnswers();
    const idBytes = idTo - idFrom;
    if (this.#at + idBytes + SENT_BYTES_MAX > this.#chunk.length) {
      this.#endChunk();
      this.#chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    }
    const sentBytes =
      fieldBytes(idBytes) +
      idBytes +
      fieldBytes(Number(duplicate)) +
      fieldBytes(partition) +
      fieldBytes(frame);
    this.#field(ANSWERS, fieldBytes(callId) + fieldBytes(sentBytes) + sentBytes);
    this.#field(ANSWER.callId, callId);
    this.#field(ANSWER.sent, sentBytes);
    this.#field(SENT.id, idBytes);
    this.#at = copyShort(names, idFrom, idTo, this.#chunk, this.#at);
    this.#field(SENT.duplicate, Number(duplicate));
    this.#field(SENT.partition, partition);
    this.#field(SENT.frame, frame);
  }

  /** Returns the response, and begins the next one. */
  finish(): Uint8Array {
    this.#endAnswers();
    this.#endChunk();
    const pieces = this.#pieces.splice(0);
    return pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
  }

  /** Writes a tag and a number. Protobuf omits a number that is 0. */
  #field(tag: number, value: number): void {
    if (value === 0) return;
    const chunk = this.#chunk;
    chunk[this.#at++] = tag;
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) chunk[this.#at++] = rest | 0x80;
    chunk[this.#at++] = rest;
  }

  #endAnswers(): void {
    if (this.#answers.length === 0) return;
    const response = { answers: this.#answers.splice(0), limits: undefined };
    this.#pieces.push(ExchangeMessagesResponse.encode(response).finish());
  }

  #endChunk(): void {
    if (this.#at === 0) return;
    this.#pieces.push(this.#chunk.subarray(0, this.#at));
    this.#chunk = this.#chunk.subarray(this.#at);
    this.#at = 0;
  }
}

/** Returns the number of bytes that `#field` writes. */
function fieldBytes(value: number): number {
  let bytes = value === 0 ? 0 : 2;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}
