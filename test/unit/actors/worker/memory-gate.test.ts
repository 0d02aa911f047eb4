/** Which actors get live memory under a quota. */
import { expect, test } from "vitest";
import { type Actor, IDLE, READY } from "../../../../src/actors/partition/state/actor.ts";
import { Meter, ownGrant } from "../../../../src/actors/partition/state/meter.ts";
import { countMemory } from "../../../../src/actors/partition/state/quota-use.ts";
import { MemoryGate } from "../../../../src/actors/worker/quotas/memory-gate.ts";

const ACTOR_BYTES = 100_000;

function gateFor(actorsMax: number, isEphemeral = false) {
  const meter = new Meter<Actor>("shop/a");
  meter.quota = { memoryBytesMax: actorsMax * ACTOR_BYTES };
  meter.grant = ownGrant(meter.quota);
  const agent = { name: meter.name, meters: [meter], isEphemeral };
  const setLive = (actor: Actor, memoryBytes: number) => {
    actor.live = memoryBytes === 0 ? undefined : { memoryBytes, copiedBytes: 0 };
    countMemory(actor, memoryBytes);
  };
  const gate = new MemoryGate((actor) => setLive(actor, 0));
  const load = (actor: Actor) => setLive(actor, ACTOR_BYTES);
  const wake = (address: string, of = agent) => {
    const actor = {
      address,
      agent: of,
      phase: READY,
      unwritten: 0,
      countedBytes: 0,
    } as unknown as Actor;
    if (gate.admit(actor, load)) load(actor);
    gate.step();
    return actor;
  };
  const rest = (actor: Actor) => {
    actor.phase = IDLE;
    gate.ran(actor);
  };
  return {
    gate,
    meter,
    agent,
    wake,
    rest,
    live: () => [...meter.live].map(({ address }) => address),
  };
}

test("the idle actor that ran first is unloaded for another one", () => {
  const { wake, rest, live } = gateFor(2);
  for (const actor of [wake("a"), wake("b")].reverse()) rest(actor);
  wake("c");
  expect(live()).toEqual(["a", "c"]);
});

test("an actor waits while all live ones are busy", () => {
  const { gate, wake, rest, live } = gateFor(2);
  const [a] = [wake("a"), wake("b"), wake("c")];
  expect(live()).toEqual(["a", "b"]);
  rest(a);
  gate.step();
  expect(live()).toEqual(["b", "c"]);
});

test("an actor that is always busy gives way to one that has waited", () => {
  const { gate, meter, wake, rest, live } = gateFor(1);
  const [a] = [wake("a"), wake("b")];
  const turn = (afterMs: number) => {
    gate.advance(afterMs);
    rest(a);
    a.phase = READY;
    gate.step();
    return live();
  };
  expect([turn(50), turn(50)]).toEqual([["a"], ["b"]]);
  expect(meter.waitedForMemoryMs).toBe(100);
});

test.each([false, true])(
  "one actor runs even if it is too large (ephemeral: %s)",
  (isEphemeral) => {
    const { wake, live } = gateFor(0.5, isEphemeral);
    wake("a");
    wake("b");
    expect(live()).toEqual(["a"]);
  },
);

test("an ephemeral actor that can never get memory does not hold up a durable one", () => {
  const { agent, wake, live } = gateFor(1, true);
  wake("a");
  wake("b");
  wake("c", { ...agent, name: "shop/durable", isEphemeral: false });
  expect(live()).toEqual(["a", "c"]);
});

test("a waiting actor that gets its memory from a dry run runs, and does not block those ahead of it", () => {
  const { gate, wake, rest, live } = gateFor(1);
  const [a, , c] = [wake("a"), wake("b"), wake("c")];
  gate.withdraw(c);
  expect(live()).toEqual(["a", "c"]);
  for (const actor of [a, c]) rest(actor);
  gate.step();
  gate.step();
  expect(live()).toEqual(["b"]);
});
