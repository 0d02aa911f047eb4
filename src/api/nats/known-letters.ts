/**
 * Knows the newest dead letters of the stream. A letter is stored before its message is settled. If the node fails in between, the
 * message is read again, and must not be accepted although the reason for its refusal may be gone.
 */
import type { JetStreamManager, StoredMsg } from "@nats-io/jetstream";
import { coalesce } from "../../base/coalesce.ts";
import { CaxtonError, type ErrorCode, ERRORS } from "../../base/errors.ts";
import {
  ERROR_CODE_HEADER,
  ERROR_TEXT_HEADER,
  headerOf,
  headersIfValid,
  MESSAGE_ID_HEADER,
} from "./envelope-headers.ts";
import { storedMessages } from "./stored-messages.ts";
import { firstFrom, infoOf } from "./streams.ts";

/** Far more than are stored while one commit settles their messages. Reading them takes a few seconds. */
const LETTERS_MAX = 10_000;

export interface KnownLettersPorts {
  readonly jsm: JetStreamManager;
  readonly payloadBytesMax: number;
}

export class KnownLetters {
  readonly #ports: KnownLettersPorts;
  readonly #stream: string;
  /** By the id of the letter, the oldest first. */
  readonly #known = new Map<string, { readonly code: ErrorCode; readonly message: string }>();
  #readUpTo = 0;

  constructor(ports: KnownLettersPorts, deadLetterStream: string) {
    this.#ports = ports;
    this.#stream = deadLetterStream;
  }

  /** Called before a consumer reads messages that may have been read before. Resolves when the letters stored so far are known. */
  readonly refresh = coalesce(() => this.#read());

  /** Called before a letter is published, because a publish that fails may have stored it. */
  add(letterId: string, code: ErrorCode, message: string): void {
    this.#known.set(letterId, { code, message });
    if (this.#known.size > LETTERS_MAX) this.#known.delete(this.#known.keys().next().value!);
  }

  errorOf(letterId: string): CaxtonError | undefined {
    const known = this.#known.get(letterId);
    return known && new CaxtonError(known.code, known.message);
  }

  async #read(): Promise<void> {
    const { jsm, payloadBytesMax } = this.#ports;
    const last = (await infoOf(jsm, this.#stream))?.state.last_seq ?? 0;
    // An operator may have deleted or replaced the stream.
    if (last < this.#readUpTo) this.#readUpTo = 0;
    const range = { first: Math.max(this.#readUpTo, last - LETTERS_MAX) + 1, last };
    const find = (seq: number): Promise<StoredMsg | null> => firstFrom(jsm, this.#stream, seq);
    for await (const letter of storedMessages(find, range, payloadBytesMax)) {
      const headers = headersIfValid(letter);
      const header = (name: string): string => headerOf(headers, name) ?? "";
      const code = header(ERROR_CODE_HEADER);
      // A newer release may have stored an unknown code.
      const known = Object.hasOwn(ERRORS, code) ? (code as ErrorCode) : "INTERNAL";
      this.add(header(MESSAGE_ID_HEADER), known, header(ERROR_TEXT_HEADER));
      this.#readUpTo = letter.seq;
    }
  }
}
