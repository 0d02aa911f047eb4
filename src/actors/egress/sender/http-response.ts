/** Reads the response of a server into HTTP/1.1 messages for an agent: one message, or several parts. */
import { randomUUID } from "node:crypto";
import { setImmediate, setTimeout } from "node:timers/promises";
import { CaxtonError } from "../../../base/errors.ts";
import {
  openCharacterBytes,
  OWN_HEADERS,
  REPEAT_HEADER,
  RESPONSE_URL,
  REST_HEADER,
  URL_HEADER,
} from "../../message/http-parts.ts";
import { decodedBody } from "./content-encodings.ts";
import type { Read } from "./gateway-protocol.ts";
import { headerOf, type HttpResponse } from "./http-client.ts";
import type { HttpRequest } from "../http-message.ts";
import { SecretMask } from "../secrets/secret-mask.ts";
import type { SecretValues } from "../secrets/secrets.ts";

/** Content encodings that the gateway asks for. */
export const ACCEPT_ENCODING = "gzip, br";

/**
 * How long the gateway holds bytes back to join them with later ones. Each part costs the agent a turn, so a model that writes word
 * by word must not cause a part for each word. The time starts short, because users wait for the first words, and doubles with each part.
 */
const FIRST_PART_MS = 1;
const PART_MS_MAX = 35;
/** A chunk that a read gets this fast has arrived before the read. */
const AT_ONCE_MS = 1;
/** Content type of streamed model responses. A stream would not end within FIRST_PART_MS anyway, so its first part is returned without waiting. */
const EVENT_STREAM = "text/event-stream";

/** Headers that describe the transfer and not the message. */
const TRANSFER_HEADERS: ReadonlySet<string> = new Set([
  ...["connection", "keep-alive", "trailer", "transfer-encoding", "upgrade"],
]);
/** Headers that describe the body as it was sent, before it was decoded. */
const ENCODING_HEADERS = ["content-encoding", "content-length"];
/** Bytes reserved in a message for REST_HEADER, which has the URL of the next part. */
const REST_HEADER_BYTES_MAX = 100;

/** The decoded body of a response, with secrets masked. Apart from a few buffers, unread data stays at the server (backpressure). */
export class ResponseBody {
  readonly isDecoded: boolean;
  readonly #body: HttpResponse["body"];
  readonly #mask: SecretMask;
  readonly #chunks: AsyncIterator<Buffer, undefined>;
  /** The last read from `#chunks`, until its result is used. Kept for the next part if the current part's time runs out first. */
  #next: Promise<IteratorResult<Buffer, undefined>> | undefined;
  /** Rest of a chunk that was too long for a part. */
  #left: Buffer | undefined;
  /** Bytes held back from the end of the previous part, because they may be the start of a secret or of a multi-byte character. */
  #open: Buffer = Buffer.alloc(0);
  #isBegun = false;
  #partMs: number;
  #readAtMs = performance.now();

  constructor(response: HttpResponse, method: string, mask: SecretMask) {
    const { body } = response;
    this.#body = body;
    this.#mask = mask;
    const isEventStream = headerOf(response, "content-type")?.startsWith(EVENT_STREAM) === true;
    this.#partMs = isEventStream ? 0 : FIRST_PART_MS;
    // The listener can ignore errors, because iterating over the chunks throws them too.
    body.on("error", () => undefined);
    const decoded = decodedBody(response, method);
    this.isDecoded = decoded !== undefined;
    const chunks = decoded ?? (body as AsyncIterable<Buffer>);
    this.#chunks = chunks[Symbol.asyncIterator]() as AsyncIterator<Buffer, undefined>;
  }

  /**
   * Resolves with the next bytes, at most `bytesMax`. With "part", no byte waits for longer than `#partMs`, unless the read comes
   * late. Only the first and the last read of a body can be empty.
   */
  async read(
    bytesMax: number,
    kind: "whole" | "part",
  ): Promise<{ bytes: Buffer; isLast: boolean }> {
    const askedAtMs = performance.now();
    let due: Promise<undefined> | undefined;
    const chunks: Buffer[] = [this.#open];
    let size = this.#open.byteLength;
    let isLast = false;
    while (size < bytesMax) {
      const mustWait = kind === "whole" || (chunks.length === 1 && this.#isBegun);
      if (!mustWait) due ??= this.#endOfPart(askedAtMs);
      const result = await this.#chunk(due);
      if (result === undefined) break;
      isLast = result.done === true;
      if (result.value === undefined) break;
      const chunk = result.value.subarray(0, bytesMax - size);
      if (chunk.byteLength < result.value.byteLength) {
        this.#left = result.value.subarray(chunk.byteLength);
      }
      chunks.push(chunk);
      size += chunk.byteLength;
    }
    this.#isBegun = true;
    this.#partMs = Math.min(PART_MS_MAX, Math.max(FIRST_PART_MS, 2 * this.#partMs));
    this.#readAtMs = performance.now();
    const bytes = Buffer.concat(chunks);
    this.#mask.apply(bytes);
    const openBytes = isLast ? 0 : Math.max(this.#mask.openBytes(bytes), openCharacterBytes(bytes));
    // If holding bytes back would leave nothing of a full part, returns them all. Otherwise the read could never make progress.
    const end = size === bytesMax && openBytes === size ? size : size - openBytes;
    // Copies the held-back bytes, because a view would keep the whole part in memory.
    this.#open = Buffer.from(bytes.subarray(end));
    if (end === 0 && size > 0) return this.read(bytesMax, kind);
    return { bytes: bytes.subarray(0, end), isLast };
  }

  /** Closes the connection if the body has not ended. A read then rejects. */
  end(): void {
    this.#body.destroy();
  }

  /** Resolves when a part that has just begun must leave. */
  #endOfPart(askedAtMs: number): Promise<undefined> {
    const nowMs = performance.now();
    const leftMs = this.#readAtMs + this.#partMs - nowMs;
    // The server writes so slowly that waiting would join nothing, or the agent reads so slowly that it joins enough.
    if (leftMs <= 0) return setImmediate(undefined);
    const hasJustArrived = nowMs - askedAtMs > AT_ONCE_MS;
    return setTimeout(hasJustArrived ? this.#partMs : leftMs, undefined);
  }

  /** Resolves with the next chunk, or with undefined if `due` resolves first. */
  async #chunk(due?: Promise<undefined>): Promise<IteratorResult<Buffer, undefined> | undefined> {
    const value = this.#left;
    this.#left = undefined;
    if (value !== undefined) return { value };
    this.#next ??= this.#chunks.next();
    // Prevents an unhandled rejection: the read may fail while no caller awaits it.
    this.#next.catch(() => undefined);
    const result = await (due === undefined ? this.#next : Promise.race([this.#next, due]));
    if (result !== undefined) this.#next = undefined;
    return result;
  }
}

/** The first message of a response. */
export interface ResponseStart {
  readonly message: Buffer;
  /** Undefined if the message has the whole response. */
  readonly rest: { readonly id: string; readonly body: ResponseBody } | undefined;
}

export interface ResponseOptions {
  readonly bytesMax: number;
  readonly request: Pick<HttpRequest, "method" | "parts">;
  /** Where the response came from, if not from the URL of the request. */
  readonly url: URL | undefined;
  /** Value of REPEAT_HEADER. Undefined if the request must not be sent again. */
  readonly repeat: string | undefined;
  readonly secrets: SecretValues;
}

/**
 * Reads the head and the whole body, or its first part. Rejects with HTTP_RESPONSE_TOO_LARGE if the message would have more
 * than `bytesMax` bytes.
 */
export async function readStart(
  response: HttpResponse,
  { bytesMax, request: { method, parts }, url, repeat, secrets }: ResponseOptions,
): Promise<ResponseStart> {
  const mask = new SecretMask(secrets, response.statusCode >= 400);
  const body = new ResponseBody(response, method, mask);
  const kept = new Map(Object.entries(response.headers));
  for (const name of kept.keys()) {
    if (TRANSFER_HEADERS.has(name) || name.startsWith(OWN_HEADERS)) kept.delete(name);
  }
  if (url !== undefined) kept.set(URL_HEADER, url.href);
  const reserved = headOf(response, kept).byteLength + REST_HEADER_BYTES_MAX;
  const isShort = kept.has("content-length");
  const { bytes, isLast } =
    parts === undefined
      ? await body.read(bytesMax, "whole")
      : await body.read(Math.max(1, bytesMax - reserved), isShort ? "whole" : parts);
  const rest = isLast ? undefined : { id: randomUUID(), body };
  if (bytes.byteLength > 0 || rest !== undefined) {
    if (body.isDecoded) for (const name of ENCODING_HEADERS) kept.delete(name);
    if (rest === undefined) kept.set("content-length", String(bytes.byteLength));
    else kept.set(REST_HEADER, `${RESPONSE_URL}/${rest.id}`);
    if (bytes.byteLength === 0 && repeat !== undefined) kept.set(REPEAT_HEADER, repeat);
  }
  const head = headOf(response, kept);
  mask.apply(head);
  const message = Buffer.concat([head, bytes]);
  if (message.byteLength <= bytesMax && (parts !== undefined || isLast)) return { message, rest };
  body.end();
  const size = `more than the ${bytesMax} bytes of limits.messageBytesMax`;
  throw new CaxtonError("HTTP_RESPONSE_TOO_LARGE", `The HTTP response has ${size}.`);
}

/** A message counts as full when it has fewer free bytes than this. */
const FREE_BYTES_MIN = 1024;

/** Reads the next part of a response as a message. Calls `piped` with each piece of a response that is piped. */
export async function readMore(
  { rest, kind, responseBytesMax }: Read,
  body: ResponseBody,
  piped: (bytes: Uint8Array) => void,
): Promise<{ message: Buffer; isLast: boolean }> {
  const pieces: Buffer[] = [];
  let freeBytes = responseBytesMax - REST_HEADER_BYTES_MAX;
  let isLast: boolean;
  do {
    const piece = await body.read(freeBytes, kind === "whole" ? "whole" : "part");
    pieces.push(piece.bytes);
    freeBytes -= piece.bytes.byteLength;
    isLast = piece.isLast;
    if (kind === "piped" && piece.bytes.byteLength > 0) piped(new Uint8Array(piece.bytes));
  } while (kind === "piped" && !isLast && freeBytes >= FREE_BYTES_MIN);
  const more = isLast ? "" : `${REST_HEADER}: ${RESPONSE_URL}/${rest}\r\n`;
  const head = Buffer.from(`HTTP/1.1 200 OK\r\n${more}\r\n`);
  return { message: Buffer.concat([head, ...pieces]), isLast };
}

function headOf(
  { statusCode, statusText }: HttpResponse,
  headers: ReadonlyMap<string, string | string[] | undefined>,
): Buffer {
  const lines = [...headers].flatMap(([name, value]) =>
    [value ?? []].flat().map((each) => `${name}: ${each}\r\n`),
  );
  return Buffer.from(`HTTP/1.1 ${statusCode} ${statusText}\r\n${lines.join("")}\r\n`, "latin1");
}
