/**
 * Compresses each block into a zstd frame of its own. All blocks of a thread pass through one stream: a context and an output
 * buffer for each block would cost much time in page faults and garbage collections.
 */
import { constants, createZstdCompress, type ZstdCompress } from "node:zlib";

const OPTIONS = {
  // A table that fits the processor's first cache saves a fifth of the time. Logs repeat themselves at short distances.
  params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_hashLog]: 11 },
  // Each write ends a frame.
  flush: constants.ZSTD_e_end,
  // While the output buffer has space for the worst case, zstd reads a block in place instead of copying it.
  chunkSize: 3 * 1024 * 1024,
  // The output is read when a write has ended, so a write must not wait for a reader.
  readableHighWaterMark: Number.MAX_SAFE_INTEGER,
};

let stream: ZstdCompress | undefined;

/** The block must not be empty, and must not change until the promise has settled. */
export function compressBlock(block: Uint8Array): Promise<Buffer> {
  // Only a lack of memory makes the stream fail. That error has no listener, so it ends the thread, whose calls then fail.
  const zstd = (stream ??= createZstdCompress(OPTIONS));
  return new Promise((resolve, reject) => {
    zstd.write(block, (error) => (error ? reject(error) : resolve(outputOf(zstd))));
  });
}

/** The output has several pieces if it has crossed the end of a buffer. Without a size, `read` would return only the first. */
function outputOf(zstd: ZstdCompress): Buffer {
  return zstd.read(zstd.readableLength) as Buffer;
}
