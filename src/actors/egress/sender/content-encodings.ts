/** Decodes the bodies of responses (RFC 9110, section 8.4). */
import type { Transform } from "node:stream";
import {
  createBrotliDecompress,
  createGunzip,
  createInflate,
  createInflateRaw,
  createZstdDecompress,
  type Zlib,
} from "node:zlib";
import type { HttpResponse } from "./http-client.ts";

/** Limits the encodings of one body. Each needs a decoder, so a server could otherwise exhaust memory by listing many. */
const ENCODINGS_MAX = 5;
/** The compression method "deflate", as stored in the low four bits of a zlib stream's first byte. */
const ZLIB_DEFLATE = 8;
/** Bytes that some servers append to a compressed body. */
const PADDING = Buffer.from("\0 \t\r\n");
/** Responses with other statuses often have the headers of a body, but no body. */
const STATUSES_WITH_CONTENT: ReadonlySet<number> = new Set([200, 203, 206]);

type Decoder = Transform & Zlib;

const DECODERS = new Map<string, (firstByte: number) => Decoder>([
  ["gzip", () => createGunzip()],
  ["x-gzip", () => createGunzip()],
  ["br", () => createBrotliDecompress()],
  ["zstd", () => createZstdDecompress()],
  // Some servers leave out the zlib wrapper that the standard requires.
  ["deflate", (first) => ((first & 0x0f) === ZLIB_DEFLATE ? createInflate() : createInflateRaw())],
]);

/** Returns undefined if the body is not encoded, or if an encoding is unknown. The agent then gets the body as it is. */
export function decodedBody(
  { statusCode, headers, body }: HttpResponse,
  method: string,
): AsyncIterable<Buffer> | undefined {
  const lists = [headers["content-encoding"] ?? [], headers["transfer-encoding"] ?? []];
  const all = lists.flat().join().toLowerCase().split(",");
  const names = all.map((name) => name.trim());
  const encodings = names.filter((name) => !["", "identity", "chunked"].includes(name));
  const isKnown =
    encodings.length <= ENCODINGS_MAX && encodings.every((name) => DECODERS.has(name));
  if (encodings.length === 0 || !isKnown) return undefined;
  // Without a length, only the encoding tells a complete body from a broken connection.
  const hasLength = headers["content-length"] !== undefined || names.includes("chunked");
  const mayBeEmpty = hasLength || method === "HEAD" || !STATUSES_WITH_CONTENT.has(statusCode);
  return encodings.reduceRight(
    (source, encoding) => decoded(source, encoding, mayBeEmpty),
    body as AsyncIterable<Buffer>,
  );
}

async function* decoded(
  source: AsyncIterable<Buffer>,
  encoding: string,
  mayBeEmpty: boolean,
): AsyncGenerator<Buffer> {
  const chunks = source[Symbol.asyncIterator]();
  const first = await chunks.next();
  if (first.done === true) {
    if (mayBeEmpty) return;
    throw new Error(`the connection was closed before the body in ${encoding}`);
  }
  const all = async function* (): AsyncGenerator<Buffer> {
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => chunks };
  };
  const decoder = DECODERS.get(encoding)!(first.value[0]!);
  const failure = feed(decoder, all(), encoding).catch((error: unknown) => {
    decoder.destroy(error as Error);
    return error as Error;
  });
  yield* decoder as AsyncIterable<Buffer>;
  // The decoder may have ended before its input.
  const error = await failure;
  if (error !== undefined) throw error;
}

/** Writes a body to its decoder. Rejects if data follows the compressed stream, because decoders drop such data. */
async function feed(
  decoder: Decoder,
  chunks: AsyncIterable<Buffer>,
  encoding: string,
): Promise<void> {
  let isAtEnd = false;
  for await (const chunk of chunks) {
    const before = decoder.bytesWritten;
    if (!isAtEnd) await write(decoder, chunk);
    const rest = chunk.subarray(decoder.bytesWritten - before);
    isAtEnd ||= rest.length > 0;
    if (!rest.every((byte) => PADDING.includes(byte)))
      throw new Error(`the body has data after the end of its ${encoding} stream`);
  }
  decoder.end();
}

/** Also resolves if the decoder is destroyed, which then may never call back. */
function write(decoder: Decoder, chunk: Buffer): Promise<void> {
  return new Promise((resolve) => {
    decoder.once("close", resolve).write(chunk, () => {
      decoder.off("close", resolve);
      resolve();
    });
  });
}
