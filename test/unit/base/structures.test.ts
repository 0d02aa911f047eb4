import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Outbox } from "../../../src/actors/partition/state/outbox.ts";
import {
  TurnIndex,
  TurnLog,
  logPosition,
  offsetOf,
  sequenceOf,
} from "../../../src/actors/partition/state/turn-index.ts";
import { MessageQueue } from "../../../src/actors/partition/state/message-queue.ts";
import { PendingMessage } from "../../../src/actors/partition/state/pending-message.ts";
import { MinHeap } from "../../../src/base/collections/heap.ts";
import { Queue } from "../../../src/base/collections/queue.ts";
import { clientIdsWith } from "../../support/client-ids.ts";

describe("queue", () => {
  test("behaves like an array", async () => {
    const commands = fc.array(fc.constantFrom("shift", "push", "push"), { maxLength: 200 });
    await fc.assert(
      fc.property(commands, (steps) => {
        const queue = new Queue<number>();
        const model: number[] = [];
        steps.forEach((step, i) => {
          if (step === "push") {
            queue.push(i);
            model.push(i);
          } else {
            expect(queue.shift()).toBe(model.shift());
          }
          expect(queue.length).toBe(model.length);
          expect(queue.peek()).toBe(model[0]);
          expect([...queue]).toEqual(model);
        });
      }),
    );
  });
});

test("a queue of messages behaves like an array", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.constantFrom("shift", "unshift", "push"), { maxLength: 50 }),
      (steps) => {
        const queue = new MessageQueue();
        const model: PendingMessage[] = [];
        steps.forEach((step, seq) => {
          if (step === "shift") expect(queue.shift()).toBe(model.shift());
          else {
            const message = new PendingMessage(seq, 0, Buffer.alloc(0), 0, 0, -1, 0);
            queue[step](message);
            model[step](message);
          }
          expect(queue.length).toBe(model.length);
          expect([...queue].map(({ seq }) => seq)).toEqual(model.map(({ seq }) => seq));
        });
      },
    ),
  );
});

describe("heap", () => {
  test("gives items in the order of their keys, also after some were dropped", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(1000)), (keys) => {
        const heap = new MinHeap<number>();
        for (const key of keys) heap.push(key, key);
        heap.keep((key) => key % 3 !== 0);
        const left = keys.filter((key) => key % 3 !== 0).sort((a, b) => a - b);
        for (const key of left) {
          expect(heap.minKey).toBe(key);
          expect(heap.pop()).toBe(key);
        }
        expect(heap.pop()).toBeUndefined();
        expect(heap.minKey).toBe(Infinity);
      }),
    );
  });
});

describe("outbox", () => {
  test("keeps what is not acknowledged, in order, however it grows and wraps", async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(40), fc.nat(60)), { maxLength: 60 }), (rounds) => {
        const outbox = new Outbox();
        let model: { n: number; position: number; length: number }[] = [];
        let n = 0;
        for (const [adds, acknowledged] of rounds) {
          for (let i = 0; i < adds; i++) {
            const entry = { n: ++n, position: n * 3, length: n % 7 };
            expect(outbox.add(entry.position, entry.length)).toBe(n);
            model.push(entry);
          }
          const upTo = n - acknowledged;
          outbox.acknowledge(upTo);
          model = model.filter((entry) => entry.n > upTo);
          expect(outbox.from(0, 1000)).toEqual(model.slice(0, 1000));
          expect(outbox.bytes).toBe(model.reduce((sum, entry) => sum + entry.length, 0));
          expect(outbox.firstN).toBe(model[0]?.n ?? n + 1);
        }
      }),
    );
  });
});

describe("turn index", () => {
  test("each actor finds its own turns in order", () => {
    const log = new TurnLog();
    const actors = [new TurnIndex(log), new TurnIndex(log), new TurnIndex(log)];
    for (let i = 0; i < 200_000; i++) actors[i % 3]!.add(i, i * 2, i % 100);
    actors[2]!.clear();
    expect(actors[2]!.length).toBe(0);
    for (const [which, actor] of actors.slice(0, 2).entries()) {
      const turns = [...actor.numbers()].map((number) => actor.turn(number));
      expect(turns.length).toBe(actor.length);
      const expected = turns.map((_turn, i) => {
        const number = i * 3 + which;
        return { turn: number, message: number * 2, messageBytes: number % 100 };
      });
      expect(turns).toEqual(expected);
    }
  });

  test("keeps the turns that no image includes when it frees the others", () => {
    const log = new TurnLog();
    const actor = new TurnIndex(log);
    for (let i = 0; i < 10_000; i++) actor.add(i, i, 0);
    actor.rebase(8190);
    log.forget(8191);
    expect(actor.turn(actor.numbers()[0]!).turn).toBe(8191);
    log.forget(Infinity);
    actor.add(7, 7, 0);
    expect(actor.turn(actor.newest).turn).toBe(7);
  });

  test("a position holds a sequence and an offset", () => {
    const position = logPosition(4_000_000_123, 2_000_001);
    expect(sequenceOf(position)).toBe(4_000_000_123);
    expect(offsetOf(position)).toBe(2_000_001);
  });
});

describe("client ids", () => {
  const reply = { kind: "reply", envelope: Buffer.alloc(100) } as const;
  const sent = (key: string) => ({ key, digest: 0, wantsReply: false });
  const asked = (key: string) => ({ key, digest: 0, wantsReply: true });

  test("the first outcome stays", () => {
    const ids = clientIdsWith(10, 10_000, 1000);
    ids.accept(asked("a"), 0, 1);
    ids.complete("a", reply, 0);
    ids.complete("a", { kind: "failure", code: "AGENT_FAILED", reason: "later" }, 1);
    expect(ids.get("a")?.outcome).toBe(reply);
  });

  test("no id goes before its window, nor while its ask is pending; then room comes back", () => {
    const ids = clientIdsWith(2, 10_000, 1000);
    ids.accept(asked("pending"), 0, 1);
    ids.accept(sent("sent"), 10, 1);
    expect(ids.hasSpace(999)).toBe(false);
    expect(ids.get("sent")).toBeDefined();
    expect(ids.hasSpace(1010)).toBe(true);
    expect(ids.get("sent")).toBeUndefined();
    expect(ids.get("pending")).toBeDefined();
    ids.complete("pending", reply, 1500);
    ids.expire(2499);
    expect(ids.get("pending")).toBeDefined();
    ids.expire(2500);
    expect(ids.size).toBe(0);
  });

  test("an ask that is answered late is kept as long as one that is accepted then", () => {
    for (const isRestored of [false, true]) {
      let ids = clientIdsWith(4, 10_000, 1000);
      ids.accept(asked("late"), 0, 1);
      ids.accept(sent("first"), 600, 2);
      ids.expire(1100);
      ids.complete("late", reply, 1200);
      if (isRestored) {
        const entries = [...ids.values()];
        ids = clientIdsWith(4, 10_000, 1000);
        for (const entry of entries) {
          ids.accept(entry, entry.keptFromMs, entry.frame);
          if (entry.outcome !== undefined) ids.complete(entry.key, entry.outcome, entry.keptFromMs);
        }
      }
      ids.accept(sent("third"), 1300, 3);
      const left = (nowMs: number): string[] => {
        ids.expire(nowMs);
        return [...ids.values()].map(({ key }) => key);
      };
      expect(left(1599)).toEqual(["first", "late", "third"]);
      expect(left(2199)).toEqual(["late", "third"]);
      expect(left(2200)).toEqual(["third"]);
    }
  });

  test.each(["retried", "other"])("a retry stores its id although %s has expired unseen", (key) => {
    const ids = clientIdsWith(1, 10_000, 1000);
    ids.accept(sent(key), 0, 1);
    ids.reopen(sent("retried"), 1000);
    expect(ids.get("retried")?.keptFromMs).toBe(1000);
  });

  test("one that is accepted again is the newest, and takes no room twice", () => {
    const ids = clientIdsWith(3, 10_000, 1000);
    ids.accept(sent("again"), 500, 1);
    ids.complete("again", reply, 500);
    ids.accept(sent("second"), 500, 1);
    // Its acceptance was dated late: where it was accepted again its window had passed.
    ids.accept(sent("again"), 1400, 2);
    expect([...ids.values()].map(({ key }) => key)).toEqual(["second", "again"]);
    ids.accept(sent("third"), 1400, 2);
    ids.expire(1500);
    ids.accept(sent("fourth"), 1500, 3);
    expect([...ids.values()].map(({ key }) => key)).toEqual(["again", "third", "fourth"]);
    ids.expire(2500);
    expect(ids.size).toBe(0);
    const large = clientIdsWith(10, 200, 1000);
    for (let n = 0; n < 5; n++) large.accept(sent("again"), 0, n);
    expect(large.hasSpace(0)).toBe(true);
  });

  test("replies count against the bytes", () => {
    const ids = clientIdsWith(100, 200, 1000);
    ids.accept(asked("a"), 0, 1);
    expect(ids.hasSpace(0)).toBe(true);
    ids.complete("a", { kind: "reply", envelope: Buffer.alloc(500) }, 0);
    expect(ids.hasSpace(0)).toBe(false);
    expect(ids.hasSpace(1000)).toBe(true);
  });
});
