import { beforeEach, describe, expect, test } from "vitest";
import { MessageQueue } from "../../../../src/actors/partition/state/message-queue.ts";
import type { Actor } from "../../../../src/actors/partition/state/actor.ts";
import { FramePipeline } from "../../../../src/actors/partition/frames/frame-pipeline.ts";
import { PartitionClock } from "../../../../src/actors/partition/state/partition-clock.ts";
import type { PendingMessage } from "../../../../src/actors/partition/state/pending-message.ts";
import { CrashSuspects } from "../../../../src/actors/partition/crash-suspects.ts";
import type { PartitionProcessor } from "../../../../src/actors/partition/processor.ts";
import { readFrameHeader } from "../../../../src/storage/frame-codec.ts";
import { visitEntries } from "../../../../src/storage/frame-entries.ts";
import type { EntryVisitor } from "../../../../src/storage/frame-entries.ts";

let frames: FramePipeline;
let crashSuspects: CrashSuspects;
let actor: {
  phase: { kind: string };
  agent: { suspended: string | undefined };
  inbox: MessageQueue;
  next: () => PendingMessage;
};
let message: PendingMessage;

/** Seals what there is and makes it durable; returns the intents it has. */
function commit(): string[] {
  const sealed = frames.seal();
  if (sealed === undefined) return [];
  const crashMarkers: string[] = [];
  const visitor = { crashMarker: (seq: number, n: number) => crashMarkers.push(`${seq} ${n}`) };
  const frame = Buffer.from(sealed.frame);
  visitEntries(frame, readFrameHeader(frame), visitor as unknown as EntryVisitor);
  frames.committed(sealed.frameNo);
  return crashMarkers;
}

beforeEach(() => {
  const identity = { id: 0, partitions: 1, incarnation: 1 };
  const still = { wallMs: () => 0, monotonicMs: () => 0 };
  const time = { lastNowMs: 0, entryMs: 0, elapsedMs: 0, wallMs: 0, pausedMs: 0 };
  const clock = new PartitionClock(still, time);
  frames = new FramePipeline(identity, { lastFrameNo: 0, lastCrc: 0, epoch: 0 }, 0, 4096, clock);
  frames.committed(frames.sealEpochOnce()!.frameNo);
  const ports = { limits: { crashesPerMessageMax: 3 } };
  const processor = { id: 0, state: {}, ports, frames, turns: { wake: () => undefined }, clock };
  const lock = { tryAcquire: () => true, release: () => undefined };
  crashSuspects = new CrashSuspects(processor as unknown as PartitionProcessor, lock);
  actor = {
    phase: { kind: "idle" },
    agent: { suspended: undefined },
    inbox: new MessageQueue(),
    next: () => message,
  };
  message = pending(8, 0);
});

function pending(seq: number, crashMarkers: number): PendingMessage {
  const fields = { seq, crashMarkers, attempts: 0, consumed: false, isCrashSuspect: true };
  return fields as unknown as PendingMessage;
}

function isCleared(): boolean {
  return crashSuspects.isCleared(actor as unknown as Actor, message);
}

function suspectOfOtherActor(its: PendingMessage): void {
  crashSuspects.isCleared({ ...actor, next: () => its } as unknown as Actor, its);
}

function suspend(): void {
  actor.agent.suspended = "an operator wants it so";
  crashSuspects.review();
}

test("a postponed actor loses its crash marker, and lets the next suspected message run", () => {
  message = pending(8, 1);
  isCleared();
  suspectOfOtherActor(pending(9, 1));
  expect(commit()).toEqual(["8 2"]);
  crashSuspects.postponed(actor as unknown as Actor);
  expect(commit()).toEqual(["8 1", "9 2"]);
});

test("a suspected message gives the lock to the message that has overtaken it", () => {
  message = pending(8, 1);
  isCleared();
  expect(commit()).toEqual(["8 2"]);
  message = pending(5, 1);
  expect(isCleared()).toBe(false);
  expect([...commit(), ...commit()]).toEqual(["8 1", "5 2"]);
  expect(isCleared()).toBe(true);
});

test("a suspected message that is overtaken before its crash marker is durable lets other actors run", () => {
  message = pending(8, 1);
  isCleared();
  suspectOfOtherActor(pending(9, 1));
  message = pending(5, 0);
  expect([...commit(), ...commit()]).toEqual(["8 2", "8 1", "9 2"]);
});

describe("a message that may have ended the process", () => {
  test("runs behind an intent, which is withdrawn when it may not run", () => {
    expect(isCleared()).toBe(false);
    expect(commit()).toEqual(["8 1"]);
    expect(isCleared()).toBe(true);
    suspend();
    expect(commit()).toEqual(["8 0"]);
    expect(message.crashMarkers).toBe(0);
  });

  test.each([
    ["done", { consumed: true, crashMarkers: 1 }],
    ["failed", { consumed: false, crashMarkers: 0 }],
  ] as const)(
    "keeps its intent when it has run, and its result waits for room: %s",
    (_what, result) => {
      isCleared();
      commit();
      frames.writer.crashMarker(99, 1);
      frames.whenSpace(frames.writer.entriesBytesMax, () => {
        message.consumed = result.consumed;
        message.crashMarkers = result.crashMarkers;
        crashSuspects.hasResult(message);
      });
      // Another message of the same batch failed too often.
      suspend();
      expect(commit()).toEqual(["99 1"]);
      expect(commit()).toEqual([]);
      expect(message.crashMarkers).toBe(result.crashMarkers);
    },
  );

  test("gets its first intent together with those behind it", () => {
    const behind = pending(9, 0);
    const tried = pending(10, 1);
    for (const each of [message, behind, tried]) actor.inbox.push(each);
    expect(isCleared()).toBe(false);
    expect(commit()).toEqual(["8 1", "9 1"]);
    expect([message, behind, tried].map((each) => crashSuspects.mayRun(each))).toEqual([
      ...[true, true, false],
    ]);
  });

  test("gets no intent when it was ended by what waited for room before", () => {
    frames.writer.crashMarker(99, 1);
    frames.whenSpace(frames.writer.entriesBytesMax, () => {
      message.consumed = true;
    });
    expect(isCleared()).toBe(false);
    expect(commit()).toEqual(["99 1"]);
    expect(commit()).toEqual([]);
  });
});

test("abandons an answer that has crashed the process, although an older message is next", () => {
  const [answer, abandoned] = [pending(9, 3), [] as PendingMessage[]];
  const answers = new MessageQueue();
  answers.push(answer);
  const revision = { manifest: { supervision: { groups: [] } } };
  const processor = {
    state: { actors: [{ ...actor, answers, address: "default/a/b", revision }] },
    ports: { limits: { crashesPerMessageMax: 3 } },
    clock: { servedMs: () => 0 },
    turns: { abandon: (_: Actor, its: PendingMessage) => abandoned.push(its) },
    quarantine: () => undefined,
    frames: { whenSpace: () => undefined },
  };
  const lock = { tryAcquire: () => true, release: () => undefined };
  new CrashSuspects(processor as unknown as PartitionProcessor, lock).suspectPending();
  expect(abandoned).toEqual([answer]);
});
