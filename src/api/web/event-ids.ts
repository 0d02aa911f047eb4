/**
 * Adds ids to the server-sent events of a body, so that a client can continue after each. Parts are cut anywhere, and no byte
 * waits for the next part: the id is the last line of its event.
 */

const [CR, LF] = [0x0d, 0x0a];
/** Matches the start of a line by which the agent sets an id. */
const OWN_ID = /^id(:|$)/;
const KNOWN_LENGTH = 3;

export class EventIds {
  readonly #stream: string;
  #bytes: number;
  /** The first characters of the current line. */
  #line = "";
  #isAfterCr = false;
  /** Whether the current event has a line that is no comment. */
  #hasField = false;
  /** An agent that sets ids resumes its streams by itself. */
  #hasOwnIds = false;

  /** `bytes` is the offset in the body at which the next part begins. */
  constructor(stream: string, bytes: number) {
    this.#stream = stream;
    this.#bytes = bytes;
  }

  /** Whether another event can be written now. */
  get isBetweenEvents(): boolean {
    return this.#line === "" && !this.#hasField;
  }

  add(part: Uint8Array): Uint8Array {
    const pieces: Uint8Array[] = [];
    let from = 0;
    for (const [at, byte] of part.entries()) {
      if (!this.#endsEvent(byte) || this.#hasOwnIds) continue;
      const id = `id: ${this.#stream}.${this.#bytes + at + 1}\n`;
      pieces.push(part.subarray(from, at), Buffer.from(id));
      from = at;
    }
    this.#bytes += part.length;
    return pieces.length === 0 ? part : Buffer.concat([...pieces, part.subarray(from)]);
  }

  #endsEvent(byte: number): boolean {
    const isSecondHalf = this.#isAfterCr && byte === LF;
    this.#isAfterCr = byte === CR;
    if (isSecondHalf) return false;
    const line = this.#line;
    if (byte !== CR && byte !== LF) {
      if (line.length < KNOWN_LENGTH) this.#line += String.fromCharCode(byte);
      return false;
    }
    this.#line = "";
    const isEnd = line === "" && this.#hasField;
    this.#hasField = line !== "" && (this.#hasField || !line.startsWith(":"));
    this.#hasOwnIds ||= OWN_ID.test(line);
    return isEnd;
  }
}
