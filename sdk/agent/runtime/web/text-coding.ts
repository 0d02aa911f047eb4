/** Defines TextEncoder and TextDecoder. */
import { host } from "../host.ts";
import { define } from "./define.ts";

export class TextEncoder {
  readonly encoding = "utf-8";

  encode(text: unknown = ""): Uint8Array {
    return host.encode(String(text));
  }

  encodeInto(text: string, target: Uint8Array): { read: number; written: number } {
    const whole = host.encode(text);
    if (whole.length <= target.length) {
      target.set(whole);
      return { read: text.length, written: whole.length };
    }
    let read = 0;
    let written = 0;
    for (const char of text) {
      const bytes = host.encode(char);
      if (written + bytes.length > target.length) break;
      target.set(bytes, written);
      read += char.length;
      written += bytes.length;
    }
    return { read, written };
  }
}

const LABELS: readonly (readonly [name: string, labels: RegExp])[] = [
  ["utf-8", /^(unicode-1-1-)?utf-?8$/],
  ["utf-16le", /^(utf-16(le)?|unicode|ucs-2|iso-10646-ucs-2)$/],
  ["utf-16be", /^utf-16be$/],
  ["windows-1252", /^(windows-1252|cp1252|x-cp1252|latin1|l1|iso-?8859-?1|(us-)?ascii)$/],
];

/** The characters of Windows-1252 for the bytes 0x80 to 0x9f. All other bytes are equal to their code point. */
const WINDOWS = "€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ";
const BOM = "\ufeff";

export class TextDecoder {
  readonly encoding: string;
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;
  /** First bytes of a character whose other bytes come with the next call of `decode`. */
  #rest = new Uint8Array();
  #isAfterStart = false;

  constructor(label = "utf-8", options: { fatal?: boolean; ignoreBOM?: boolean } = {}) {
    const name = label === "utf-8" ? label : encodingOf(label);
    if (name === undefined) {
      throw new RangeError(
        `The "${label}" encoding is not supported: there are UTF-8, UTF-16 and latin1`,
      );
    }
    this.encoding = name;
    this.fatal = options.fatal ?? false;
    this.ignoreBOM = options.ignoreBOM ?? false;
  }

  decode(input?: ArrayBuffer | ArrayBufferView, options?: { stream?: boolean } | null): string {
    const stream = Boolean(options?.stream);
    // Each new view costs as much as decoding a short text.
    let bytes = input instanceof Uint8Array && input.length > 0 ? input : viewOf(input);
    if (this.#rest.length > 0) {
      const joined = new Uint8Array(this.#rest.length + bytes.length);
      joined.set(this.#rest);
      joined.set(bytes, this.#rest.length);
      bytes = joined;
      this.#rest = new Uint8Array();
    }
    const open = stream ? unfinished(this.encoding, bytes) : 0;
    if (open > 0) {
      this.#rest = new Uint8Array(bytes.subarray(-open));
      bytes = bytes.subarray(0, -open);
    }
    const text = this.#textOf(bytes);
    const isStart = !this.#isAfterStart;
    this.#isAfterStart = stream && (this.#isAfterStart || text !== "");
    return isStart && !this.ignoreBOM && text.startsWith(BOM) ? text.slice(1) : text;
  }

  #textOf(bytes: Uint8Array): string {
    if (this.encoding === "utf-8") {
      const text = host.decode(bytes);
      if (this.fatal && !isSame(host.encode(text), bytes)) throw this.#invalid();
      return text;
    }
    let text = "";
    if (this.encoding === "windows-1252") {
      for (const byte of bytes) {
        text += byte < 0x80 || byte > 0x9f ? String.fromCharCode(byte) : WINDOWS[byte - 0x80]!;
      }
      return text;
    }
    const high = this.encoding === "utf-16be" ? 0 : 1;
    for (let i = 0; i + 1 < bytes.length; i += 2) {
      text += String.fromCharCode((bytes[i + high]! << 8) | bytes[i + 1 - high]!);
    }
    const isWhole = bytes.length % 2 === 0;
    if (this.fatal && !(isWhole && text.isWellFormed())) throw this.#invalid();
    return (isWhole ? text : `${text}\ufffd`).toWellFormed();
  }

  #invalid(): TypeError {
    const code = "ERR_ENCODING_INVALID_ENCODED_DATA";
    return Object.assign(
      new TypeError(`The encoded data was not valid for encoding ${this.encoding}`),
      { code },
    );
  }
}

function encodingOf(label: string): string | undefined {
  const wanted = label.trim().toLowerCase();
  return LABELS.find(([, labels]) => labels.test(wanted))?.[0];
}

/** Returns the number of bytes at the end that belong to an incomplete character. */
function unfinished(encoding: string, bytes: Uint8Array): number {
  if (encoding === "windows-1252") return 0;
  if (encoding !== "utf-8") {
    const odd = bytes.length % 2;
    const last = bytes[bytes.length - odd - (encoding === "utf-16be" ? 2 : 1)];
    return last !== undefined && (last & 0xfc) === 0xd8 ? odd + 2 : odd;
  }
  for (let back = 1; back <= 3 && back <= bytes.length; back++) {
    const byte = bytes[bytes.length - back]!;
    if ((byte & 0xc0) === 0x80) continue;
    const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1;
    return length > back ? back : 0;
  }
  return 0;
}

function viewOf(input: ArrayBuffer | ArrayBufferView | undefined): Uint8Array {
  if (input === undefined) return new Uint8Array();
  if (ArrayBuffer.isView(input)) {
    return new Uint8Array(input.buffer, input.byteOffset, input.byteLength);
  }
  return new Uint8Array(input);
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

define({ TextEncoder, TextDecoder });
