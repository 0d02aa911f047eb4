import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { type PartsLog, readWhole } from "../../../../src/actors/log/read-parts.ts";
import {
  encodePart,
  encodeStub,
  PART_BYTES,
} from "../../../../src/actors/message/content-parts.ts";
import {
  decodeMessage,
  encodeEnvelope,
  envelopeParts,
} from "../../../../src/actors/message/envelope.ts";
import { REPLY_GONE } from "../../../../src/actors/partition/state/client-ids.ts";
import { logPosition } from "../../../../src/actors/partition/state/turn-index.ts";
import { missingFrame } from "../../../../src/storage/missing-frame.ts";
import { clientIdsWith } from "../../../support/client-ids.ts";

const HEAD = { id: "1".repeat(22), sender: "n/a/k", receiver: "n/a/k", isRouted: false };
const CONTENT = randomBytes(2 * PART_BYTES);
const WHOLE = encodeEnvelope({ ...HEAD, flags: 0, content: CONTENT });
const [FIRST, SECOND] = [0, PART_BYTES].map((at) =>
  encodePart(HEAD, WHOLE, envelopeParts(WHOLE, 0).content + at),
) as [Buffer, Buffer];
const STUB = encodeStub(
  WHOLE,
  HEAD.id,
  [FIRST, SECOND].map(({ length }, i) => ({ position: logPosition(i + 1, 0), length })),
);

/** Reads from a log whose frames, from number 1 on, have one entry each. */
function readFrom(...entries: (Buffer | undefined)[]): Promise<Buffer | undefined> {
  const frames = [undefined, ...entries, STUB];
  const log: PartsLog = {
    readRanges: async (partition, ranges) =>
      ranges.map(({ sequence }) => {
        if (frames[sequence] === undefined) throw missingFrame(partition, sequence);
        return frames[sequence];
      }),
    async *scan(_, from) {
      for (const [sequence, frame] of frames.entries())
        if (frame !== undefined && sequence >= from) yield { sequence, frame };
    },
  };
  return readWhole(log, 0, STUB);
}

test("returns the whole message, or nothing once a part is trimmed", async () => {
  expect(CONTENT.equals(decodeMessage((await readFrom(FIRST, SECOND))!, 0).content)).toBe(true);
  expect(await readFrom(undefined, SECOND)).toBeUndefined();
});

test.for([
  { damage: "a lost frame", second: undefined },
  { damage: "another entry", second: WHOLE },
  { damage: "a part with a wrong offset", second: FIRST },
])("reports $damage as damage", async ({ second }) => {
  await expect(readFrom(FIRST, second)).rejects.toMatchObject({ code: "STORAGE_CORRUPT" });
});

test("a split counts a damaged reply as gone, but fails if the log is unreachable", async () => {
  const ids = clientIdsWith(10, 10_000, 1000);
  const key = "n/a/k client id";
  ids.accept({ key, digest: 0, wantsReply: true, place: undefined }, 0, 1);
  ids.complete(key, { kind: "reply", envelope: STUB }, 0);
  const unreachable = new Error("unreachable");
  await expect(ids.loadReplies(() => Promise.reject(unreachable))).rejects.toBe(unreachable);
  await ids.loadReplies(() => readFrom(FIRST, undefined));
  expect(ids.get(key)?.outcome).toEqual({ kind: "failure", ...REPLY_GONE });
});
