import { describe, expect, test } from "vitest";
import { RecoveryRange } from "../../../../src/actors/log/recovery-range.ts";
import { FrameWriter } from "../../../../src/storage/frame-codec.ts";
import type { LogRecord } from "../../../../src/storage/index.ts";

function record(sequence: number, checkpointFrameNo: number, frameNo = sequence): LogRecord {
  const writer = new FrameWriter(4096);
  writer.crashMarker(1, frameNo);
  const fixed = {
    flags: 0,
    partition: 3,
    epoch: 2,
    incarnation: 1,
    previousCrc: 0,
    timeMs: 1,
    elapsedMs: 1,
    wallMs: 1,
  };
  return { sequence, frame: writer.seal({ ...fixed, frameNo, checkpointFrameNo }).frame };
}

describe("the frames behind a checkpoint, while another owner may still write", () => {
  test("follow one another, and name the checkpoint that recovery began with", () => {
    const tail = new RecoveryRange(5, 6);
    const records = [record(5, 2), record(6, 6), record(7, 6)];
    expect(records.map((each) => tail.take(each))).toEqual(["follows", "follows", "follows"]);
  });

  test("that were trimmed meanwhile leave a hole", () => {
    const tail = new RecoveryRange(5, 6);
    expect(tail.take(record(7, 6))).toBe("hole");
  });

  test("may name another checkpoint: what the one before needs is about to go", () => {
    const tail = new RecoveryRange(5, 6);
    expect(tail.take(record(5, 2))).toBe("follows");
    expect(tail.take(record(6, 6))).toBe("follows");
    expect(tail.take(record(7, 7))).toBe("checkpoint");
    expect(new RecoveryRange(1, 0).take(record(1, 1))).toBe("checkpoint");
  });

  test("may reference a later checkpoint if the log has fallen back from it since", () => {
    const range = new RecoveryRange(6, 6, 8);
    const records = [record(6, 6), record(7, 7), record(8, 6), record(9, 9)];
    expect(records.map((each) => range.take(each)).join()).toBe(
      "follows,follows,follows,checkpoint",
    );
  });

  test("name nothing when they do not act", () => {
    const tail = new RecoveryRange(5, 3);
    expect(tail.take(record(5, 4, 4))).toBe("follows");
  });
});
