import { expect, test } from "vitest";
import { compileManifest } from "../../../../../src/actors/agent/manifest.ts";
import {
  EFFECT_KEYED_HEADER_BYTES,
  EFFECT_REPLY,
  EFFECT_SEND_HEADER_BYTES,
  EFFECT_STATE_PUT,
  EFFECT_TIMER_HEADER_BYTES,
  EFFECT_TIMER_SET,
  EffectRing,
} from "../../../../../src/actors/message/effects.ts";
import { FLAG_CLIENT, FLAG_WANTS_REPLY } from "../../../../../src/actors/message/envelope-codes.ts";
import { encodeEnvelope } from "../../../../../src/actors/message/envelope.ts";
import { AgentShare } from "../../../../../src/actors/partition/state/agent-share.ts";
import {
  decodeBlock,
  decodeFooter,
  PartBuilder,
} from "../../../../../src/actors/partition/state/index/index-part.ts";
import { PartitionState } from "../../../../../src/actors/partition/state/partition-state.ts";
import { beginHandler } from "../../../../../src/actors/partition/turns/open-handlers.ts";
import { applyEffects } from "../../../../../src/actors/partition/turns/turn-effects.ts";
import { loadConfig } from "../../../../../src/base/config/config.ts";

const BYTES = 100;

// Limits count the length of these bytes. A part of a shared buffer would keep 64 KB in memory.
test("bytes that a partition keeps for long share their memory with no other bytes", () => {
  const { limits } = loadConfig({});
  const manifest = compileManifest(
    "{apiVersion: caxton/v1, kind: Agent, metadata: {name: a}}",
    limits,
  );
  const names = { agent: "default/a", version: "", moduleSha256: "", templateSha256: undefined };
  const state = new PartitionState({ id: 0, partitions: 1, incarnation: 1 });
  state.agents.set(
    "default/a",
    new AgentShare("default/a", { id: 1, ...names, manifest, replayOnly: false }),
  );
  const kept: Record<string, Buffer> = {};
  state.local.completed = (_, outcome) => {
    if (outcome.kind === "reply") kept["reply"] = outcome.envelope;
  };
  const fields = {
    id: "1",
    sender: "client",
    receiver: "default/a/k",
    content: Buffer.alloc(BYTES),
  };
  const envelope = encodeEnvelope({ ...fields, flags: FLAG_CLIENT | FLAG_WANTS_REPLY });
  const delivery = state.deliver(envelope, 0, envelope.length, 0);
  if (delivery.kind !== "enqueued") throw new Error(delivery.kind);
  const { actor, message } = delivery;
  const ring = new EffectRing(4096);
  const reply = ring.reserve(EFFECT_REPLY, 0, 0, EFFECT_SEND_HEADER_BYTES + envelope.length);
  envelope.copy(ring.bytes, reply + EFFECT_SEND_HEADER_BYTES);
  ring.reserve(EFFECT_STATE_PUT, 1, BYTES, EFFECT_KEYED_HEADER_BYTES + 1 + BYTES);
  ring.reserve(EFFECT_TIMER_SET, 0, BYTES, EFFECT_TIMER_HEADER_BYTES + BYTES);

  message.evacuate();
  const handler = beginHandler(actor, message, true);
  const router = { route: () => undefined, request: () => undefined };
  applyEffects(state, actor, handler, 0, ring.bytes, 0, ring.cursor, router);
  state.deadLetter(message, 1, 0, "AGENT_FAILED", "");

  kept["waiting message"] = message.bytes;
  kept["open handler"] = handler.root.envelope;
  kept["state value"] = [...actor.state.values()][0]!;
  kept["timer"] = [...actor.timers.values()][0]!.payload;
  kept["dead letter"] = [...state.deadLetters.values()][0]!.envelope;
  expect(Object.keys(kept)).toHaveLength(6);
  for (const [name, bytes] of Object.entries(kept)) {
    expect(bytes.buffer.byteLength, name).toBe(bytes.length);
  }
});

test("a decoded block of the index keeps no more memory than its entries need", () => {
  const builder = new PartBuilder([]);
  builder.add({ key: "key", value: Buffer.alloc(BYTES) });
  const { content, footerOffset } = builder.finish();
  const block = decodeFooter("", content.subarray(footerOffset))!.blocks[0]!;
  const [entry] = decodeBlock(block, content.subarray(block.offset, block.offset + block.length))!;
  expect(entry!.value!.buffer.byteLength).toBeLessThan(2 * BYTES);
});
