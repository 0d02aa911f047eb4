/**
 * Makes the NATS servers delete the files that have purged messages.
 *
 * A server keeps a stream in block files. A purged message stays in its block until the block has no other message, or is mostly
 * empty and not the last one. So `begin` fills the last block of each stream with padding, and later messages go to new blocks.
 * The old blocks of a log go when their frames are trimmed. Those of the blobs go when `finish` has stored their blobs again.
 * Followers do the same, because they apply the same writes and purges.
 */
import type { Subjects } from "../../base/nats/subjects.ts";
import type { Blobs, Scrubber } from "../port.ts";
import type { JetStreamApi } from "./client/jetstream-api.ts";
import { publishUntilAcked } from "./client/publisher.ts";
import { indexedMessage } from "./log/frame-headers.ts";

/** Size of the largest blocks of nats-server, and a little more. */
const BLOCK_BYTES_MAX = 8.5 * 1024 * 1024;
const PADDING_BYTES = 512 * 1024;
/** Name of a blob that no content has. */
const NO_BLOB = "0".repeat(64);

export interface ScrubberOptions {
  readonly api: JetStreamApi;
  readonly subjects: Subjects;
  readonly partitions: number;
  readonly blobs: Blobs;
}

export function jetStreamScrubber({ api, subjects, partitions, blobs }: ScrubberOptions): Scrubber {
  const { blobStream, allBlobHeads, hashOfBlob } = subjects;
  const logStreams = subjects.logStreams(partitions);
  return {
    leavesLaterBlobs: true,
    begin: async () => {
      for (const { stream } of logStreams) {
        const subject = subjects.padding(stream);
        const { config } = await api.streamInfo(stream);
        if (!config.subjects.includes(subject)) {
          await api.updateStream({ ...config, subjects: [...config.subjects, subject] });
        }
        await pad(api, stream, subject);
      }
      await pad(api, blobStream, subjects.blobChunk(NO_BLOB, 0));
      return blobs.position();
    },
    isTrimmed: async (partition, sequence) => {
      const { stream } = logStreams.find((each) => each.partitions.includes(partition))!;
      const oldest = await api.message(stream, { seq: 1, next_by_subj: subjects.log(partition) });
      if (oldest === undefined) return true;
      const header = (name: string): string | undefined => oldest.headers.get(name);
      // Only the first frame of all can be the oldest one and lack its sequence.
      return (indexedMessage({ ...oldest, bytes: 0, header }).sequence ?? 1) > sequence;
    },
    finish: async (begun) => {
      for (let seq = 1; ;) {
        const head = await api.message(blobStream, { seq, next_by_subj: allBlobHeads });
        if (head === undefined || head.streamSequence > begun) return;
        const content = await blobs.get(hashOfBlob(head.subject));
        if (content !== undefined) await blobs.put(content);
        seq = head.streamSequence + 1;
      }
    },
  };
}

async function pad(api: JetStreamApi, stream: string, subject: string): Promise<void> {
  const body = new Uint8Array(PADDING_BYTES);
  // A kill may have left a part, and the stream may have no space for a second one.
  await api.purgeUpTo(stream, subject, (await api.streamInfo(stream)).state.last_seq);
  for (let bytes = 0; bytes < BLOCK_BYTES_MAX; bytes += PADDING_BYTES) {
    const sequence = await publishUntilAcked(api.link, { stream, subject, body, headers: {} });
    // Purges each part at once, so that the padding takes no space from frames.
    await api.purgeUpTo(stream, subject, sequence);
  }
}
