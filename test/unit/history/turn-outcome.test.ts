import { expect, test } from "vitest";
import * as effect from "../../../src/actors/message/effects.ts";
import { encodeEnvelope } from "../../../src/actors/message/envelope.ts";
import { outcomeOfEffects } from "../../../src/history/shadow-replay/turn-outcome.ts";

/** Returns the digest by which a rehearsal finds the logged answer to an ask. */
function digestOf(receiver: string, text: string, number: bigint): string {
  const fields = { id: `m${number}`, sender: "default/cart/a", flags: 0, correlation: number };
  const envelope = encodeEnvelope({ ...fields, receiver, content: Buffer.from(text) });
  const ask = Buffer.concat([Buffer.alloc(effect.EFFECT_ASK_HEADER_BYTES), envelope]);
  ask.writeUInt32LE(ask.length);
  ask[effect.EFFECT_AT_KIND] = effect.EFFECT_ASK;
  return outcomeOfEffects(ask, 1).waits[0]!.digest;
}

test("asks share a logged answer only if their receivers and contents are equal", () => {
  const logged = digestOf("default/stock/a", "tea", 1n);
  expect(digestOf("default/stock/a", "tea", 2n)).toBe(logged);
  expect(digestOf("default/stock/a", "jam", 1n)).not.toBe(logged);
  expect(digestOf("default/stock/b", "tea", 1n)).not.toBe(logged);
});
