/** Random turns, failures, evictions and turns on another thread, beside plain buffers. */
import { readFileSync } from "node:fs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { AgentRevision } from "../../../../src/actors/agent/agent-revision.ts";
import { EffectRing } from "../../../../src/actors/message/effects.ts";
import { type Actor, IDLE } from "../../../../src/actors/partition/state/actor.ts";
import { ActorMemories } from "../../../../src/actors/wasm/actor-memories.ts";
import { TurnContext } from "../../../../src/actors/wasm/host/turn-context.ts";
import type { WasmInstance } from "../../../../src/actors/wasm/instance.ts";
import { LiveInstances } from "../../../../src/actors/wasm/live-instances.ts";
import { type LoadedModule, templateImage } from "../../../../src/actors/wasm/loaded-module.ts";
import { deltaOf } from "../../../../src/actors/wasm/memory-delta.ts";
import { rewriteModule } from "../../../../src/actors/wasm/rewrite/rewriter.ts";
import {
  sharedInstancesMax,
  SharedTemplates,
} from "../../../../src/actors/wasm/sharing/shared-templates.ts";
import { systemCalls } from "../../../../src/actors/wasm/sharing/system-calls.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { LIMITS } from "../../../support/rewritten.ts";
import { agentBuilder } from "../../../support/wasm-builder.ts";
import { PAGE_BYTES } from "../../../../src/base/quantities/units.ts";

const TEMPLATE_BYTES = 32 * PAGE_BYTES;
const limits = { ...LIMITS, memoryPagesMax: 256 };
const revision = {
  id: 1,
  moduleSha256: "ab".repeat(32),
  manifest: { limits },
} as unknown as AgentRevision;
const isLinux = process.platform === "linux";

function worker(instancesMax: number, actorsMax = 1000, bytesMax = 1e9) {
  const content = Buffer.alloc(TEMPLATE_BYTES).fill("template", PAGE_BYTES, 30 * PAGE_BYTES);
  const loaded: LoadedModule = {
    module: new WebAssembly.Module(rewriteModule(agentBuilder().build(), limits).bytes),
    guestKind: "core",
    globals: [],
    template: deltaOf(Buffer.alloc(0), content, []),
  };
  const idleWork: (() => void)[] = [];
  const ports = { leaving: () => undefined, whenIdle: (work: () => void) => idleWork.push(work) };
  const live = new LiveInstances({ actorsMax, bytesMax }, ports);
  const templateKib = new Int32Array(1);
  const memories = new ActorMemories({
    turn: new TurnContext(new EffectRing(1024), [], 1),
    live,
    templates: new SharedTemplates({ instancesMax, templateKib }, 0),
    module: () => loaded,
  });
  const agent = { isEphemeral: false, meters: [] };
  const newActor = () =>
    ({ phase: IDLE, agent, unwritten: 0, guardedTurns: 0, revision }) as unknown as Actor;
  const fresh = () => Buffer.from(templateImage(loaded, loaded.template!).pages);
  return { memories, live, idleWork, templateKib, newActor, fresh };
}

function grow(instance: WasmInstance, pages: number): void {
  (instance.exports["caxton:memory"] as WebAssembly.Memory).grow(pages);
  instance.refresh();
}

/** Changes an instance as a turn would. Returns what `model` is after the same changes. */
function turn(instance: WasmInstance, model: Buffer, random: SeededRandom): Buffer {
  const pages = random.chance(0.15) ? 1 : 0;
  grow(instance, pages);
  const after = Buffer.concat([model, Buffer.alloc(pages * PAGE_BYTES)]);
  for (let i = 0; i < 6; i++) {
    // Half of the writes go to the end, where the memory has grown.
    const at = after.length - 1 - (random.nextUint32() % (i % 2 ? after.length : 2 * PAGE_BYTES));
    instance.bytes[at] = after[at] = random.nextUint32();
  }
  return after;
}

/** The system's entries for the mappings of a memory. */
function mappingsOf({ bytes }: WasmInstance): string[] {
  const from = systemCalls().addressOf(bytes);
  const entries = readFileSync("/proc/self/smaps", "latin1").split(/^(?=[0-9a-f]+-)/m);
  return entries.filter((entry) => {
    const [start, end] = entry.split(/[- ]/, 2).map((hex) => BigInt(`0x${hex}`));
    return end! > from && start! < from + BigInt(bytes.length);
  });
}

const WAYS = [["copies", 0] as const, ...(isLinux ? [["shared pages", 1000] as const] : [])];

test.for(WAYS)("each actor has exactly its own memory, with %s", ([, instancesMax]) => {
  const { memories, live, newActor, fresh } = worker(instancesMax);
  const random = new SeededRandom(instancesMax + 1);
  const actors = Array.from({ length: 4 }, () => ({ actor: newActor(), model: fresh() as Buffer }));
  const reload = (actor: Actor, image: Buffer): void => {
    live.recycle(actor);
    memories.load(actor, revision, image);
  };
  for (let step = 0; step < 250; step++) {
    const one = actors[random.nextUint32() % actors.length]!;
    const { actor, model } = one;
    const instance = memories.instanceOf(actor, revision);
    const kind = random.nextUint32() % 8;
    if (kind === 0) one.model = turn(instance, model, random);
    else if (kind === 1) {
      actor.guardedTurns = 1;
      memories.guard(actor, instance, revision);
      turn(instance, model, random);
      expect(memories.rollBack(actor)).toBe(true);
    } else if (kind === 2) {
      const image = Buffer.from(memories.image(actor)!);
      // Another actor gets this one's instance, if it is large enough.
      const other = actors[step % actors.length]!.actor;
      live.recycle(actor);
      if (other.live !== undefined) reload(other, Buffer.from(memories.image(other)!));
      memories.load(actor, revision, image);
    } else {
      const [lent, sent] = memories.lend(actor, revision);
      expect(sent.moved !== undefined).toBe(instancesMax > 0);
      const away = memories.instantiate(revision, 0);
      away.receive(structuredClone(sent));
      const after = turn(away, model, random);
      if (kind === 3) reload(actor, Buffer.from(memories.image(actor)!));
      const hasFailed = kind === 4;
      memories.returned(lent, hasFailed ? away.sendBack() : away.send(), hasFailed);
      // The other results are dropped.
      if (kind >= 6) {
        memories.keep(lent);
        one.model = after;
      }
    }
    const { bytes } = memories.instanceOf(actor, revision);
    if (step % 4 === 0) expect(bytes.equals(one.model), `step ${step}, kind ${kind}`).toBe(true);
  }
  for (const { actor, model } of actors) {
    expect(memories.instanceOf(actor, revision).bytes.equals(model)).toBe(true);
  }
  expect(memories.initialised(revision).bytes.equals(fresh())).toBe(true);
});

test("an idle worker evicts one large actor in advance, once an actor has had to wait for space", () => {
  const { memories, live, idleWork, newActor } = worker(0, 3);
  const actors = Array.from({ length: 6 }, newActor);
  const states = actors.map((actor) => {
    memories.makeSpace(revision);
    memories.create(actor, revision);
    for (const work of idleWork.splice(0)) work();
    return `${actors.filter((each) => each.live !== undefined).length}+${live.pool.count}`;
  });
  expect(states).toEqual(["1+0", "2+0", "3+0", "2+1", "2+1", "2+1"]);
});

test("finds no space, and does not fail, if an actor is larger than the limit", () => {
  const { memories, idleWork, newActor } = worker(0, 1000, TEMPLATE_BYTES / 2);
  for (const actor of [newActor(), newActor()]) {
    memories.create(actor, revision).isUsed = false;
  }
  expect(memories.makeSpace(revision)).toBe(false);
  for (const work of idleWork) work();
});

if (isLinux) {
  describe("an actor that shares its template", () => {
    test("is counted with the pages that the system has given it", () => {
      const { memories, live, newActor, templateKib } = worker(1);
      const actor = newActor();
      const instance = memories.instanceOf(actor, revision);
      const { usedBytes } = instance;
      instance.bytes.includes("read, but not written");
      instance.bytes.fill(1, 0, 5 * PAGE_BYTES);
      live.ran(actor);
      expect(instance.countedBytes - usedBytes).toBe(5 * PAGE_BYTES);
      expect(mappingsOf(instance).join()).toMatch(/^Anonymous: +320 kB/m);
      expect(templateKib[0]).toBe(TEMPLATE_BYTES / 1024);
    });

    test("has images and copies of its own pages alone", () => {
      const { memories, newActor } = worker(1);
      const actor = newActor();
      memories.instanceOf(actor, revision).bytes[PAGE_BYTES] = 1;
      expect(memories.image(actor)!.length).toBeLessThan(100);
      const [instance, sent] = memories.lend(actor, revision);
      expect(instance.undo!.content.length).toBeLessThanOrEqual(PAGE_BYTES);
      expect(sent.rest.content).toHaveLength(0);
      memories.returned(instance, sent, true);
    });

    test("gets the pages of a larger instance from the pool, and nothing of their content", () => {
      const { memories, live, newActor, fresh } = worker(2);
      const actor = newActor();
      const large = memories.instanceOf(actor, revision);
      grow(large, 1);
      large.bytes.fill(1, 28 * PAGE_BYTES);
      live.recycle(actor);
      const small = memories.initialised(revision);
      expect(mappingsOf(small).join()).toMatch(/^Anonymous: +256 kB/m);
      expect([small.bytes.equals(fresh()), live.pool.count]).toEqual([true, 0]);
    });

    test("is the last reason to keep the template, which comes back for the next one", () => {
      const { memories, live, newActor, templateKib, fresh } = worker(2);
      const actor = newActor();
      memories.instanceOf(actor, revision);
      memories.dropUnused();
      expect(templateKib[0]).toBe(TEMPLATE_BYTES / 1024);
      live.recycle(actor);
      memories.dropUnused();
      expect(templateKib[0]).toBe(0);
      const { isShared, bytes } = memories.instanceOf(actor, revision);
      expect([isShared, bytes.equals(fresh())]).toEqual([true, true]);
    });

    test("keeps two mappings while it grows on both threads", () => {
      const { memories, newActor } = worker(1);
      const actor = newActor();
      for (let round = 0; round < 10; round++) {
        const [home, sent] = memories.lend(actor, revision);
        const away = memories.instantiate(revision, 0);
        away.receive(sent);
        grow(away, 1);
        away.bytes.fill(1, TEMPLATE_BYTES);
        memories.returned(home, away.send(), false);
        memories.keep(home);
        expect(mappingsOf(home)).toHaveLength(2);
        grow(home, 1);
        home.bytes.fill(2, TEMPLATE_BYTES);
      }
    });

    test("is followed by actors with copies when the system's mappings are used up", () => {
      const { memories, newActor } = worker(2);
      const shared = [1, 2, 3].map(() => memories.instanceOf(newActor(), revision).isShared);
      expect(shared).toEqual([true, true, false]);
      expect(sharedInstancesMax(1)).toBeGreaterThan(0);
      expect(sharedInstancesMax(10_000_000)).toBe(0);
    });
  });
}

if (isLinux)
  test("memories are copied while the system refuses to share or move pages", () => {
    const { memories, newActor, fresh } = worker(1000);
    const actor = newActor();
    const random = new SeededRandom(1);
    const shared = memories.instanceOf(actor, revision);
    grow(shared, 1);
    const model = turn(shared, Buffer.concat([fresh(), Buffer.alloc(PAGE_BYTES)]), random);
    // The way to another thread and back gives the memory a second mapping.
    memories.returned(shared, memories.lend(actor, revision)[1], false);
    memories.keep(shared);
    const calls = systemCalls();
    const moveOut = calls.moveOut.bind(calls);
    const refused = vi
      .spyOn(calls, "moveOut")
      .mockImplementationOnce(moveOut)
      .mockImplementation(() => {
        throw new Error("the system has refused mremap");
      });
    onTestFinished(() => refused.mockRestore());
    const copy = memories.instanceOf.bind(memories, newActor(), revision);
    const sent = shared.send();
    expect([sent.moved, shared.bytes.equals(model)]).toEqual([undefined, true]);
    expect([copy().isShared, copy().bytes.equals(fresh())]).toEqual([false, true]);
    copy().receive(sent);
    expect(copy().bytes.equals(model)).toBe(true);
  });

test("no image is taken of a lent memory while the system refuses instances", () => {
  const { memories, newActor } = worker(0);
  const actor = newActor();
  memories.lend(actor, revision);
  const refused = vi.spyOn(memories, "instantiate").mockImplementation(() => {
    throw new RangeError("WebAssembly.Instance(): Out of memory");
  });
  expect(memories.image(actor)).toBeUndefined();
  refused.mockRestore();
  expect(memories.image(actor)).toBeDefined();
});

test.for(WAYS)("clears only the free pages after the template, with %s", ([, instancesMax]) => {
  const { memories, newActor } = worker(instancesMax);
  const instance = memories.instanceOf(newActor(), revision);
  grow(instance, 4);
  const expected = Buffer.from(instance.bytes.fill(1));
  const end = TEMPLATE_BYTES + 2 * PAGE_BYTES;
  instance.adapter.freePages = () => [[4 * PAGE_BYTES, end]];
  instance.clearFreePages();
  expect(instance.changes().content.length).toBe(TEMPLATE_BYTES + 2 * PAGE_BYTES);
  expect(instance.bytes.equals(expected.fill(0, TEMPLATE_BYTES, end))).toBe(true);
});
