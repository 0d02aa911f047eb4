/** Whose actors run next when several agents have work. */
import { describe, expect, test } from "vitest";
import type { Written } from "../../../../src/actors/partition/frames/open-frame.ts";
import type { Actor } from "../../../../src/actors/partition/state/actor.ts";
import { type Account, FairShares } from "../../../../src/actors/partition/turns/fair-shares.ts";
import { ReadyQueue } from "../../../../src/actors/partition/turns/ready-queue.ts";
import { LONG_TURN_FUEL } from "../../../../src/actors/partition/turns/turn-batch.ts";

const UNSAVED_BYTES_MAX = 1000;
const STOPPED = { monotonicMs: () => 0 };

const actorOf = (agent: string): Actor =>
  ({
    agent: { name: `${agent.includes("/") ? "" : "one/"}${agent}`, meters: [] },
  }) as unknown as Actor;

/** Names of the agents whose actors run in the next batch of at most `max` turns. */
function batch(shares: FairShares, ready: ReadyQueue, max = Infinity): string[] {
  const accounts: Account[] = [];
  ready.offer(accounts, []);
  shares.choose(accounts, []);
  const names: string[] = [];
  while (names.length < max) {
    const actor = ready.take();
    if (actor === undefined) break;
    names.push(actor.agent.name.replace("one/", ""));
  }
  return names;
}

describe("agents that have work", () => {
  test("take turns, however many actors one of them has", () => {
    const shares = new FairShares(UNSAVED_BYTES_MAX, STOPPED);
    const ready = new ReadyQueue(
      shares,
      { tried: undefined },
      { isOverShare: () => false },
      Infinity,
    );
    for (let i = 0; i < 1000; i++) ready.push(actorOf("many"));
    ready.push(actorOf("one"));
    expect(batch(shares, ready, 3)).toEqual(["many", "one", "many"]);
  });

  test("run before one that has used more time", () => {
    const shares = new FairShares(UNSAVED_BYTES_MAX, STOPPED);
    const ready = new ReadyQueue(
      shares,
      { tried: undefined },
      { isOverShare: () => false },
      Infinity,
    );
    ready.push(actorOf("greedy"));
    expect(batch(shares, ready)).toEqual(["greedy"]);
    shares.charge("one/greedy", 1000, 0, 0);
    for (const name of ["greedy", "modest", "modest"]) ready.push(actorOf(name));
    expect(batch(shares, ready)).toEqual(["modest", "modest"]);
    expect(batch(shares, ready)).toEqual(["greedy"]);
  });

  test("run first after a pause, but can't save up much unused time", () => {
    const shares = new FairShares(UNSAVED_BYTES_MAX, STOPPED);
    const ready = new ReadyQueue(
      shares,
      { tried: undefined },
      { isOverShare: () => false },
      Infinity,
    );
    for (const name of ["busy", "idle"]) ready.push(actorOf(name));
    batch(shares, ready);
    shares.charge("one/idle", 0, 0, 0);
    for (let i = 0; i < 10; i++) {
      shares.charge("one/busy", 1000, 0, 0);
      ready.push(actorOf("busy"));
      batch(shares, ready);
    }
    for (const name of ["busy", "idle"]) ready.push(actorOf(name));
    expect(batch(shares, ready)).toEqual(["idle"]);
    shares.charge("one/idle", 2, 0, 0);
    ready.push(actorOf("idle"));
    expect(batch(shares, ready)).toEqual(["busy", "idle"]);
  });

  test("wait for the disk while most of the unsaved bytes are theirs", () => {
    const shares = new FairShares(UNSAVED_BYTES_MAX, STOPPED);
    const ready = new ReadyQueue(
      shares,
      { tried: undefined },
      { isOverShare: () => false },
      Infinity,
    );
    for (const name of ["writer", "modest"]) ready.push(actorOf(name));
    batch(shares, ready);
    const frame: Written[] = [];
    shares.wrote(shares.accountOf("one/writer"), 950, frame);
    shares.wrote(shares.accountOf("one/modest"), 50, frame);
    for (const name of ["writer", "modest"]) ready.push(actorOf(name));
    expect(batch(shares, ready)).toEqual(["modest"]);
    expect(ready.hasWork).toBe(false);
    shares.saved(frame);
    expect(batch(shares, ready)).toEqual(["writer"]);
  });
});

describe("namespaces that have work", () => {
  const crowd = Array.from({ length: 100 }, (_, i) => `crowd/agent-${i}`);

  function busy(agents: readonly string[]) {
    const shares = new FairShares(UNSAVED_BYTES_MAX, STOPPED);
    const ready = new ReadyQueue(
      shares,
      { tried: undefined },
      { isOverShare: () => false },
      Infinity,
    );
    for (const agent of agents) ready.push(actorOf(agent));
    /** Lets each turn end with `finish`, and makes its agent ready again. Returns the agents of all turns. */
    const run = (turns: number, finish: (agent: string) => unknown) =>
      Array.from({ length: turns }, () => {
        const [agent] = batch(shares, ready, 1);
        finish(agent!);
        ready.push(actorOf(agent!));
        return agent!;
      });
    return { shares, ready, run };
  }

  test("get equal time, however many agents one of them has", () => {
    const { shares, run } = busy([...crowd, "small/agent"]);
    const turns = run(4000, (agent) => shares.charge(agent, 1, 0, 0));
    const counts = Map.groupBy(turns, (agent) => agent);
    expect(Math.abs(counts.get("small/agent")!.length - 2000)).toBeLessThan(5);
    for (const agent of crowd) expect(Math.abs(counts.get(agent)!.length - 20)).toBeLessThan(3);
  });

  test("run first after a pause", () => {
    const { shares, ready, run } = busy(crowd);
    run(500, (agent) => shares.charge(agent, 1, 0, 0));
    ready.push(actorOf("small/agent"));
    expect(batch(shares, ready)).toEqual(["small/agent"]);
  });

  test("get equal time on the thread for long turns", () => {
    const { shares, run } = busy([...crowd, "small/agent"]);
    for (const agent of [...crowd, "small/agent"]) shares.charge(agent, 0, LONG_TURN_FUEL, 0);
    const turns = run(100, (agent) => shares.beginLong(shares.accountOf(agent))(1000));
    expect(turns.filter((agent) => agent === "small/agent")).toHaveLength(50);
  });

  test("wait for the disk when the small writes of their agents add up", () => {
    const { shares, ready } = busy([...crowd, "small/agent"]);
    const frame: Written[] = [];
    for (const agent of [...crowd, "small/agent"]) {
      shares.wrote(shares.charge(agent, 0, 0, 0), 10, frame);
    }
    expect(batch(shares, ready)).toEqual(["small/agent"]);
    shares.saved(frame);
    expect(batch(shares, ready)).toHaveLength(crowd.length);
  });

  test("move medium turns to the other thread only while they are busy beside another one", () => {
    const { shares, run } = busy(["crowd/agent"]);
    const medium = (agent: string) => shares.charge(agent, 5, LONG_TURN_FUEL / 2, 0);
    const account = shares.accountOf("crowd/agent");
    run(50, medium);
    expect(shares.computesLong(account)).toBe(false);
    const other = medium("small/agent");
    expect([account, other].map((each) => shares.computesLong(each))).toEqual([true, false]);
    shares.beginLong(shares.charge("crowd/long", 0, LONG_TURN_FUEL, 0));
    expect(shares.isWaiting(account)).toBe(false);
    shares.beginLong(account);
    expect([account, other].map((each) => shares.isWaiting(each))).toEqual([true, false]);
  });
});

describe("a long turn that runs for more than a second", () => {
  function worker() {
    const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
    const shares = new FairShares(UNSAVED_BYTES_MAX, clock);
    const account = (agent: string) => shares.charge(agent, 0, LONG_TURN_FUEL, 0);
    const pass = (ms: number) => {
      clock.nowMs += ms;
      shares.noteOverruns();
    };
    const overrun = (agent: string) => {
      const end = shares.beginLong(account(agent));
      pass(1000);
      return end;
    };
    const waiting = (...agents: string[]) => agents.filter((a) => shares.isWaiting(account(a)));
    return { shares, account, pass, overrun, waiting };
  }

  test("lets the next one start, and does not free its place again", () => {
    const { shares, account, pass, waiting } = worker();
    const end = shares.beginLong(account("a/loop"));
    pass(999);
    expect([shares.overrunInMs, waiting("a/chat")]).toEqual([1, ["a/chat"]]);
    pass(1);
    expect([shares.overrunInMs, waiting("a/loop", "a/chat")]).toEqual([Infinity, []]);
    shares.beginLong(account("a/chat"));
    end(20_000);
    expect(waiting("b/chat")).toEqual(["b/chat"]);
  });

  test("stops its own agent, and then its namespace, before the others wait", () => {
    const { shares, overrun, waiting } = worker();
    const all = ["a/loop", "a/chat", "b/chat"];
    const ends = [overrun("a/loop"), overrun("a/loop")];
    expect(waiting(...all)).toEqual(["a/loop"]);
    ends.push(overrun("a/other"), overrun("c/loop"));
    expect(waiting(...all)).toEqual(["a/loop", "a/chat"]);
    ends.push(overrun("d/loop"));
    expect([shares.overrunInMs, waiting(...all)]).toEqual([Infinity, all]);
    for (const end of ends) end(20_000);
    expect(waiting(...all)).toEqual([]);
  });
});

describe("after a long turn", () => {
  function agent() {
    const shares = new FairShares(UNSAVED_BYTES_MAX, STOPPED);
    const account = shares.accountOf("one/agent");
    /** Runs turns, and returns how many of them moved to the other thread. */
    return (turns: number, fuel: number, { continues = false, mib = 0 } = {}): number => {
      let moved = 0;
      for (let i = 0; i < turns; i++) {
        if (shares.movesTurn(account, continues)) moved++;
        shares.charge("one/agent", 0, fuel, mib * 2 ** 20, continues);
      }
      return moved;
    };
  }

  test.each([
    [16, 32],
    [48, 1],
  ])("actors of %d MiB have %d short turns on the other thread", (mib, turns) => {
    const run = agent();
    run(1, LONG_TURN_FUEL);
    expect(run(1000, 0, { mib })).toBe(turns);
  });

  test("the answers to its asks stay on the worker's thread, and the next message moves", () => {
    const run = agent();
    run(1, LONG_TURN_FUEL);
    expect(run(800, 0, { continues: true })).toBe(0);
    expect(run(1, LONG_TURN_FUEL)).toBe(1);
  });

  test("a long turn at the end of each stream is stopped only twice", () => {
    const run = agent();
    const ends = Array.from({ length: 5 }, () => {
      run(200, 0, { continues: true });
      return run(1, LONG_TURN_FUEL, { continues: true });
    });
    expect(ends).toEqual([0, 0, 1, 1, 1]);
  });

  test("medium turns of both kinds move, until a thousand have followed", () => {
    const run = agent();
    run(1, LONG_TURN_FUEL);
    expect(run(2000, LONG_TURN_FUEL / 2, { continues: true })).toBe(999);
  });
});
