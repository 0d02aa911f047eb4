/** Proxies the main thread's `PastSource` to the inspector thread. */
import { copyableBlob } from "../../base/large-bytes.ts";
import type { LogRecord } from "../../storage/index.ts";
import type { PastPorts } from "../rebuild/past.ts";
import type { PastSource } from "../rebuild/source.ts";
import type { ThreadCalls } from "../../base/thread-calls.ts";

/** Frames are sent to the inspector in groups of about this size. The main thread copies this much in well under a millisecond. */
const GROUP_BYTES = 512 * 1024;

interface FrameGroup {
  readonly sequences: readonly number[];
  readonly lengths: readonly number[];
  readonly bytes: Uint8Array;
}

export interface ServedSource
  extends Pick<PastSource, "starts" | "revision">, Pick<PastPorts, "bounds"> {
  readonly scan: (partition: number, from: number) => AsyncIterable<FrameGroup>;
  readonly readRanges: PastSource["log"]["readRanges"];
  readonly blob: PastSource["blobs"]["get"];
  readonly blobRange: PastSource["blobs"]["readRange"];
}

export function servedSource(ports: Pick<PastPorts, "source" | "bounds">): ServedSource {
  const { source } = ports;
  // Copies the bytes, because posting a view would clone its entire underlying buffer.
  const own = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);
  return {
    bounds: (address) => ports.bounds(address),
    starts: (partition, namespace) => source.starts(partition, namespace),
    revision: (id) => source.revision(id),
    scan: (partition, from) => grouped(source.log.scan(partition, from)),
    readRanges: async (partition, ranges) =>
      (await source.log.readRanges(partition, ranges)).map(own),
    blob: async (sha256) => copyableBlob(await source.blobs.get(sha256)),
    blobRange: async (...range) => {
      const bytes = await source.blobs.readRange(...range);
      return bytes && own(bytes);
    },
  };
}

export function remoteSource(main: ThreadCalls<ServedSource>): PastSource {
  return {
    starts: (partition, namespace) => main.call("starts", [partition, namespace]),
    revision: (id) => main.call("revision", [id]),
    log: {
      scan: (partition, from) => ungrouped(main.iterate("scan", [partition, from])),
      readRanges: (partition, ranges) => main.call("readRanges", [partition, ranges]),
    },
    blobs: {
      get: (sha256) => main.call("blob", [sha256]),
      readRange: (...range) => main.call("blobRange", range),
    },
  };
}

async function* grouped(records: AsyncIterable<LogRecord>): AsyncGenerator<FrameGroup> {
  let group: LogRecord[] = [];
  let bytes = 0;
  const take = (): FrameGroup => {
    const frames = group.map(({ frame }) => frame);
    const sequences = group.map(({ sequence }) => sequence);
    [group, bytes] = [[], 0];
    return { sequences, lengths: frames.map(({ length }) => length), bytes: Buffer.concat(frames) };
  };
  for await (const record of records) {
    group.push(record);
    bytes += record.frame.length;
    if (bytes >= GROUP_BYTES) yield take();
  }
  yield take();
}

async function* ungrouped(groups: AsyncGenerator<FrameGroup>): AsyncGenerator<LogRecord> {
  try {
    for (let next = await groups.next(); next.done !== true;) {
      const { sequences, lengths, bytes } = next.value;
      // Prefetches the next group, so that the main thread reads it while this one is applied.
      const ahead = groups.next();
      ahead.catch(() => undefined);
      let at = 0;
      for (const [i, sequence] of sequences.entries()) {
        yield { sequence, frame: bytes.subarray(at, (at += lengths[i]!)) };
      }
      next = await ahead;
    }
  } finally {
    await groups.return(undefined);
  }
}
