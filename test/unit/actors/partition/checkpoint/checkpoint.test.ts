/** A checkpoint with everything in it, and an image: their bytes are a format. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { hashAddressText } from "../../../../../src/actors/message/address.ts";
import { compileManifest } from "../../../../../src/actors/agent/manifest.ts";
import { Handler } from "../../../../../src/actors/partition/state/actor.ts";
import { BinaryWriter } from "../../../../../src/actors/message/binary.ts";
import {
  decodeActorImage,
  writeActorImage,
} from "../../../../../src/actors/partition/checkpoint/actor-image.ts";
import { AgentShare } from "../../../../../src/actors/partition/state/agent-share.ts";
import {
  readCheckpoint,
  VERSION_MIN,
} from "../../../../../src/actors/partition/checkpoint/checkpoint-reader.ts";
import { GradualWriter } from "../../../../../src/actors/partition/checkpoint/gradual-writer.ts";
import {
  CHECKPOINT_VERSION,
  writeCheckpoint,
} from "../../../../../src/actors/partition/checkpoint/checkpoint-writer.ts";
import { PendingMessage } from "../../../../../src/actors/partition/state/pending-message.ts";
import { Outbox } from "../../../../../src/actors/partition/state/outbox.ts";
import { PartitionState } from "../../../../../src/actors/partition/state/partition-state.ts";
import { stateSettingsOf } from "../../../../../src/actors/partition/state/state-settings.ts";
import { logPosition } from "../../../../../src/actors/partition/state/turn-index.ts";
import { encodeEnvelope } from "../../../../../src/actors/message/envelope.ts";
import { loadConfig } from "../../../../../src/base/config/config.ts";
import { golden } from "../../../../support/golden.ts";

const { limits } = loadConfig({});
const LOG = { lastFrameNo: 40, lastCrc: 0xfedcba98, epoch: 3 };
const STORED_S = 1_700_000_000;
const IDENTITY = { id: 5, partitions: 16, incarnation: 0x89abcdef };

const client = (key: string, digest: number) => ({ key, digest, wantsReply: true });

const revision = (id: number) => ({
  id,
  agent: "default/agent",
  version: `v${String(id)}`,
  moduleSha256: "",
  templateSha256: undefined,
  manifest: compileManifest(
    "{apiVersion: caxton/v1, kind: Agent, metadata: {name: agent}}",
    limits,
  ),
  replayOnly: false,
});

function message(seq: number, rootSeq = 0): PendingMessage {
  const bytes = encodeEnvelope({
    flags: 3,
    id: `m-${String(seq)}`,
    sender: "client",
    receiver: "default/agent/k",
    content: Buffer.from("größe"),
  });
  const made = new PendingMessage(seq, 3, bytes, 0, bytes.length, logPosition(33, 80), rootSeq);
  made.attempts = 2;
  made.crashMarkers = 1;
  return made;
}

function stateWithEverything(): PartitionState {
  const state = new PartitionState(IDENTITY);
  Object.assign(state, { lastSeq: 77, nextSendNo: 2 ** 33 });
  const time = { elapsedMs: 86_400_000.25, wallMs: 1_700_000_000_001, pausedMs: 3_600_000 };
  Object.assign(state.time, { lastNowMs: 1_700_000_000_000, ...time });
  Object.assign(state.counters, { turns: 9, turnsFailed: 4 });
  state.logFloor = 12;
  state.cursors.set(2, 2 ** 34);
  state.stream.begin(0x12345678, 2 ** 35);
  state.stream.wait(2 ** 34, STORED_S - 1);
  state.stream.done(2 ** 34 + 7, STORED_S);
  state.outboxes.set(7, Outbox.restored(10, [{ position: logPosition(38, 100), length: 64 }]));
  const share = new AgentShare("default/agent", revision(2));
  Object.assign(share, { drainUntilMs: 1_700_000_030_000, suspended: "zu groß" });
  Object.assign(share, { messagesHandled: 8, messagesFailed: 1 });
  const progress = { doneMs: 1_700_000_040_000, lastRunMs: 1_700_000_020_000, isPaused: true };
  share.schedules = new Map([["daily", progress]]);
  state.agents.set(share.name, share);
  const pack = state.images.known("0123456789abcdef".repeat(4), 5000);
  const address = "default/agent/k";
  const actor = state.actors.create(address, hashAddressText(address), share);
  actor.revision = revision(1);
  actor.phase = { kind: "backoff", retryAtMs: 1_700_000_000_100 };
  Object.assign(actor, { turnsTotal: 6, restartsTotal: 3, restartTimesMs: [1, 2.5] });
  actor.image = { ref: { pack, offset: 20, length: 300 }, newestTurn: -1 };
  state.putState(actor, "key", Buffer.from("value"));
  actor.baseState = new Map([["old", Buffer.from("base")]]);
  actor.turns.add(logPosition(39, 200), logPosition(36, 90), 55);
  const root = {
    seq: 70,
    flags: 3,
    logPosition: logPosition(31, 8),
    envelope: Buffer.from("root"),
  };
  actor.open(Handler.restored(root, true));
  state.restore(actor, actor.inbox, message(75));
  state.restore(actor, actor.answers, message(76, 70));
  const payload = Buffer.from("tick");
  state.setTimer({
    id: 2n ** 63n,
    actor,
    rootSeq: 70,
    dueMs: 1_700_000_001_000,
    everyMs: 250,
    payload,
  });
  state.addAsk(2 ** 32 + 1, actor, 70, 1_700_000_030_000);
  const request = {
    envelope: Buffer.from("a request"),
    isShort: true,
    mayHaveLeft: true,
    turnNowMs: undefined,
  };
  state.addAsk(2 ** 32 + 2, actor, 70, Infinity, request);
  const held = state.actors.create("default/agent/h", hashAddressText("default/agent/h"), share);
  held.phase = { kind: "quarantined", code: "REPLAY_DIVERGED", reason: "anders" };
  state.clients.accept(client("pending", 1), 1_700_000_000_000, 39);
  state.clients.accept(client("replied", 2 ** 31), 1_700_000_000_001, 39);
  state.clients.complete("replied", { kind: "reply", envelope: Buffer.from("reply") }, 0);
  state.clients.accept(client("failed", 3), 1_700_000_000_002, 40);
  const failure = { kind: "failure", code: "AGENT_FAILED", reason: "größer" } as const;
  state.clients.complete("failed", failure, 0);
  const envelope = Buffer.from("dead");
  state.deadLetters.add({
    ...{ seq: 60, envelope, logPosition: logPosition(20, 8), attempts: 3 },
    ...{ atMs: 1_700_000_000_003, code: "AGENT_TRAPPED", reason: "unreachable" },
  });
  state.deadLetters.evicted = 2;
  state.restoreUndelivered(message(77), "MAILBOX_FULL");
  return state;
}

describe("a checkpoint", () => {
  const written = writeCheckpoint(stateWithEverything(), LOG);
  const content = written.content.copy(Infinity)!;
  const committed = golden(import.meta.dirname, "checkpoint.bin", content);

  test("is the committed bytes", () => {
    expect(content.toString("hex")).toBe(committed.toString("hex"));
  });

  test("knows how far back the log is needed: a turn's message, not one that waits", () => {
    expect(written.logFloor).toBe(36);
  });

  test("gives, once read, the same bytes again, without the base state beside an image", () => {
    const state = new PartitionState(IDENTITY);
    expect(readCheckpoint(state, committed, revision)).toEqual(LOG);
    expect(state.counters.pending).toBe(2);
    const again = writeCheckpoint(state, LOG).content.copy(Infinity)!;
    const expected = stateWithEverything();
    expected.actorByAddress("default/agent/k")!.baseState = undefined;
    expect(again).toEqual(writeCheckpoint(expected, LOG).content.copy(Infinity));
  });

  test("keeps the settings, and the base state of an actor without an image", () => {
    const [before, after] = [stateWithEverything(), new PartitionState(IDENTITY)];
    before.clusterVersion = 8;
    before.setSettings(stateSettingsOf(limits));
    before.actorByAddress("default/agent/k")!.image = undefined;
    readCheckpoint(after, writeCheckpoint(before, LOG).content.copy(Infinity)!, revision);
    expect(after.settings).toEqual(before.settings);
    const base = after.actorByAddress("default/agent/k")!.baseState;
    expect(base).toEqual(new Map([["old", Buffer.from("base")]]));
  });

  test.each([
    ["4 is read, which had no HTTP requests", "checkpoint-4.bin", 1],
    ["5 is read, which had no schedules", "checkpoint-5.bin", 2],
  ])("of version %s", (_, file, asks) => {
    const old = readFileSync(join(import.meta.dirname, file));
    const state = new PartitionState(IDENTITY);
    expect(readCheckpoint(state, old, revision)).toEqual(LOG);
    expect(state.asks.size).toBe(asks);
    expect(state.deadLetters.size).toBe(1);
  });

  test("of another kind or version is refused", () => {
    const refuse = (change: (bytes: Buffer) => void): (() => void) => {
      const bytes = Buffer.from(committed);
      change(bytes);
      return () => readCheckpoint(new PartitionState(IDENTITY), bytes, revision);
    };
    const corrupt = expect.objectContaining({ code: "STORAGE_CORRUPT" }) as Error;
    const older = expect.objectContaining({ code: "STORAGE_FORMAT_OLDER" }) as Error;
    const newer = expect.objectContaining({ code: "STORAGE_FORMAT_NEWER" }) as Error;
    expect(refuse((bytes) => bytes.writeUInt8(0))).toThrow(corrupt);
    expect(refuse((bytes) => bytes.writeUInt32LE(CHECKPOINT_VERSION + 1, 4))).toThrow(newer);
    expect(refuse((bytes) => bytes.writeUInt32LE(VERSION_MIN - 1, 4))).toThrow(older);
  });
});

test("a checkpoint has the state of its capture, although the state changes while it is copied", () => {
  const state = stateWithEverything();
  const [actor] = state.actors;
  state.putState(actor!, "large", Buffer.alloc(5000, 1));
  const before = writeCheckpoint(state, LOG).content.copy(Infinity)!;
  const { content } = writeCheckpoint(state, LOG);
  expect(content.copy(100)).toBeUndefined();
  state.putState(actor!, "large", Buffer.alloc(5000, 2));
  state.putState(actor!, "more", Buffer.alloc(5000, 3));
  expect(content.copy(Infinity)!.equals(before)).toBe(true);
});

test("content that is copied in steps is the same as content that is written at once", () => {
  const write = (writer: BinaryWriter): void => {
    for (const length of [0, 1023, 1024, 5000, 1, 4096]) {
      writer.latin1(`key-${length}`);
      writer.constantBlock(Buffer.alloc(length, length));
    }
  };
  const whole = new BinaryWriter();
  write(whole);
  for (const bytesMax of [1, 1000, 4096, whole.length - 1, whole.length, Infinity]) {
    const writer = new GradualWriter();
    write(writer);
    const content = writer.content();
    let copied: Buffer | undefined;
    let steps = 0;
    while (copied === undefined) {
      copied = content.copy(bytesMax);
      steps++;
    }
    expect(steps).toBe(Math.ceil(whole.length / bytesMax) || 1);
    expect(copied.equals(whole.finish())).toBe(true);
  }
});

describe("an image", () => {
  const actor = [...stateWithEverything().actors].find(({ handlers }) => handlers.size > 0)!;
  const writer = new BinaryWriter();
  writeActorImage(writer, actor, Buffer.from("memory"));
  const image = writer.finish();
  const committed = golden(import.meta.dirname, "image-v2.bin", image);

  test("is the committed bytes", () => {
    expect(image.toString("hex")).toBe(committed.toString("hex"));
  });

  test("is read back whole", () => {
    const base = decodeActorImage(committed)!;
    expect(base).toMatchObject({ revision: 1, state: actor.state });
    expect(base.memory.toString()).toBe("memory");
    const { root, replied } = base.handlers.get(70)!;
    expect({ root, replied }).toEqual({
      root: { seq: 70, flags: 3, logPosition: logPosition(31, 8), envelope: Buffer.from("root") },
      replied: true,
    });
  });

  test("is refused with any byte changed or cut off", () => {
    for (let at = 0; at < image.length; at++) {
      const damaged = Buffer.from(image);
      damaged[at]! ^= 1 << (at % 8);
      expect(decodeActorImage(damaged), `byte ${String(at)}`).toBeUndefined();
      expect(decodeActorImage(image.subarray(0, at)), `length ${String(at)}`).toBeUndefined();
    }
  });
});
