/**
 * Knows the newest refusals in the stream of dead letters. A letter is stored before its message is settled. If the node fails in
 * between, the message is read again, and must not be accepted although the reason for its refusal may be gone.
 */
import type { JsMsg } from "@nats-io/jetstream";
import { CaxtonError, type ErrorCode, ERRORS } from "../../base/errors.ts";
import { ERROR_CODE_HEADER, headerOf, MESSAGE_ID_HEADER } from "./envelope-headers.ts";
import { readHeaders, type StreamClients } from "./stored-headers.ts";

export const ERROR_TEXT_HEADER = "Caxton-Error";

/** More than a consumer has in flight, with the letters that other nodes store until a takeover. */
const REFUSALS_MAX = 10_000;

export class Refusals {
  readonly #clients: StreamClients;
  readonly #stream: string;
  /** By the id of the letter, the oldest first. */
  readonly #known = new Map<string, { readonly code: ErrorCode; readonly message: string }>();
  #readUpTo = 0;
  #reading = Promise.resolve();

  constructor(clients: StreamClients, deadLetterStream: string) {
    this.#clients = clients;
    this.#stream = deadLetterStream;
  }

  /** Called before a consumer begins to read. Resolves when the letters that are stored now are known. */
  refresh(): Promise<void> {
    const read = (): Promise<void> => this.#read();
    return (this.#reading = this.#reading.then(read, read));
  }

  /** Called before a letter is published, because a publish that fails may have stored it. */
  add(letterId: string, code: ErrorCode, message: string): void {
    this.#known.set(letterId, { code, message });
    if (this.#known.size > REFUSALS_MAX) this.#known.delete(this.#known.keys().next().value!);
  }

  find(letterId: string): CaxtonError | undefined {
    const known = this.#known.get(letterId);
    return known && new CaxtonError(known.code, known.message);
  }

  async #read(): Promise<void> {
    const { messages, last_seq: last } = (await this.#clients.jsm.streams.info(this.#stream)).state;
    // An operator may have replaced the stream.
    const read = last < this.#readUpTo ? 0 : this.#readUpTo;
    const first = Math.max(read, last - REFUSALS_MAX) + 1;
    if (messages > 0 && first <= last)
      await readHeaders(this.#clients, this.#stream, { first, last }, (each) => this.#note(each));
    this.#readUpTo = last;
  }

  #note({ headers }: JsMsg): void {
    const [letterId = "", code = "", text = ""] = [
      MESSAGE_ID_HEADER,
      ERROR_CODE_HEADER,
      ERROR_TEXT_HEADER,
    ].map((name) => headerOf(headers, name));
    // A newer node may have stored the letter.
    this.add(letterId, Object.hasOwn(ERRORS, code) ? (code as ErrorCode) : "INTERNAL", text);
  }
}
