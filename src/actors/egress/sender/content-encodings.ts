/** Decodes the bodies of responses (RFC 9110, section 8.4). */
import { pipeline, type Transform } from "node:stream";
import {
  createBrotliDecompress,
  createGunzip,
  createInflate,
  createInflateRaw,
  createZstdDecompress,
} from "node:zlib";
import type { HttpResponse } from "./http-client.ts";

/** Limits the encodings of one body. Each needs a decoder, so a server could otherwise exhaust memory by listing many. */
const ENCODINGS_MAX = 5;
/** The compression method "deflate", as stored in the low four bits of a zlib stream's first byte. */
const ZLIB_DEFLATE = 8;

const DECODERS = new Map<string, (firstByte: number) => Transform>([
  ["gzip", () => createGunzip()],
  ["x-gzip", () => createGunzip()],
  ["br", () => createBrotliDecompress()],
  ["zstd", () => createZstdDecompress()],
  // Some servers leave out the zlib wrapper that the standard requires.
  ["deflate", (first) => ((first & 0x0f) === ZLIB_DEFLATE ? createInflate() : createInflateRaw())],
]);

/** Returns undefined if the body is not encoded, or if an encoding is unknown. The agent then gets the body as it is. */
export function decodedBody({ headers, body }: HttpResponse): AsyncIterable<Buffer> | undefined {
  const lists = [headers["content-encoding"] ?? [], headers["transfer-encoding"] ?? []];
  const names = lists.flat().join().toLowerCase().split(",");
  const encodings = names
    .map((name) => name.trim())
    .filter((name) => name !== "" && name !== "identity" && name !== "chunked");
  const isKnown =
    encodings.length <= ENCODINGS_MAX && encodings.every((name) => DECODERS.has(name));
  if (encodings.length === 0 || !isKnown) return undefined;
  return encodings.reduceRight(decoded, body as AsyncIterable<Buffer>);
}

async function* decoded(source: AsyncIterable<Buffer>, encoding: string): AsyncGenerator<Buffer> {
  const chunks = source[Symbol.asyncIterator]();
  const first = await chunks.next();
  // The response to HEAD has no body, whatever its headers say.
  if (first.done === true) return;
  const all = async function* (): AsyncGenerator<Buffer> {
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => chunks };
  };
  // The callback can ignore errors, because iterating over the decoder throws them too.
  yield* pipeline(
    all,
    DECODERS.get(encoding)!(first.value[0]!),
    () => undefined,
  ) as AsyncIterable<Buffer>;
}
