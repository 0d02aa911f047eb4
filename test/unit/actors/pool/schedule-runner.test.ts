/** Schedules run on a real partition, whose log is all that a restart keeps. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { ScheduleRunner } from "../../../../src/actors/pool/calls/schedule-runner.ts";
import type { ScheduleShare } from "../../../../src/actors/partition/query-protocol.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { createLogger } from "../../../../src/base/log/log.ts";
import { Tasks } from "../../../../src/base/tasks.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";

const moduleOf = (name: string): Buffer =>
  readFileSync(join(import.meta.dirname, `../../../agents/fixtures/${name}/agent.wasm`));
const AGENT = "default/adder";
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const START_MS = Date.parse("2026-06-01T00:30Z");
const HOURLY = '{name: tick, cron: "0 * * * *", content: "1"}';

/** A partition with an agent that counts the messages of its schedule, and the node that runs it. */
class Scheduled {
  readonly driver: ShardDriver;
  /** For each message, the planned time of its run and the time at which it was sent. */
  readonly sent: string[] = [];
  private readonly wasm: Buffer;
  private timers: { readonly atMs: number; readonly run: () => void }[] = [];
  private runner: ScheduleRunner | undefined;

  private constructor(wasm: Buffer) {
    this.wasm = wasm;
    this.driver = new ShardDriver([{ name: "adder", wasm }]);
  }

  static async start(
    schedule: string,
    spec = "durability: durable",
    fixture = "adder",
  ): Promise<Scheduled> {
    const scheduled = new Scheduled(moduleOf(fixture));
    scheduled.driver.nowMs = START_MS;
    scheduled.deploy(schedule, spec);
    await scheduled.startNode();
    return scheduled;
  }

  deploy(schedule: string, spec = "durability: durable"): void {
    const [revision = 0] = this.driver.announce([
      { name: "adder", wasm: this.wasm, spec: `${spec}, schedules: [${schedule}]` },
    ]);
    const isEphemeral = spec.includes("ephemeral");
    this.driver.handle({ kind: "ephemeral", agents: isEphemeral ? [AGENT] : [] });
    const atMs = this.wallMs();
    this.driver.control({ kind: "deploy", agent: AGENT, revision, resetMemory: false, atMs });
    this.driver.settle();
  }

  private wallMs(): number {
    return this.driver.nowMs + this.driver.clockAheadMs;
  }

  async startNode(): Promise<void> {
    const { driver } = this;
    const runner = new ScheduleRunner({
      own: {
        query: async (query) => driver.query(query as never) as never,
        control: async (_partition, control) => {
          driver.control(control);
          driver.settle();
          if (control.kind !== "schedule-run" || control.isSkipped) return;
          this.sent.push(`${minuteOf(control.atMs)}@${minuteOf(this.wallMs())}`);
        },
      },
      clock: { wallMs: () => this.wallMs() },
      scheduler: {
        soon: setImmediate,
        after: (delayMs, run) => {
          const timer = { atMs: driver.nowMs + delayMs, run };
          this.timers.push(timer);
          return () => void (this.timers = this.timers.filter((other) => other !== timer));
        },
      },
      tasks: new Tasks(createLogger({ level: "silent", format: "json" })),
    });
    this.runner = runner;
    runner.follow(new Set([0]));
    await idle();
  }

  /** Ends the node without warning. The partition then has only its log. */
  killNode(): void {
    this.runner?.stop();
    this.driver.restart();
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.driver.nowMs + ms;
    for (;;) {
      const [next] = this.timers.toSorted((a, b) => a.atMs - b.atMs);
      if (next === undefined || next.atMs > endMs) break;
      const due = this.timers.filter(({ atMs }) => atMs === next.atMs);
      this.timers = this.timers.filter(({ atMs }) => atMs !== next.atMs);
      this.driver.nowMs = Math.max(next.atMs, this.driver.nowMs);
      this.driver.tick();
      this.driver.settle();
      for (const { run } of due) run();
      await idle();
    }
    this.driver.nowMs = endMs;
  }

  async setClock(aheadMs: number): Promise<void> {
    this.driver.clockAheadMs = aheadMs;
    this.runner?.checkAll();
    await idle();
  }

  async change(control: Parameters<ShardDriver["control"]>[0]): Promise<void> {
    this.driver.control(control);
    this.driver.settle();
    this.runner?.check(0);
    await idle();
  }

  get messages(): number {
    return Number(this.driver.ask(`${AGENT}/default`, "0")!.text!.split(" ")[0]);
  }

  get progress(): ScheduleShare {
    return (this.driver.query({ kind: "schedules", partition: 0 }) as ScheduleShare[])[0]!;
  }
}

function minuteOf(ms: number): number {
  return Math.floor((ms - START_MS) / MINUTE_MS);
}

/** Resolves when the runner waits for its next timer: all other promises of this test are settled at once. */
function idle(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}

test("each run has one message, also when the node is killed or a second one runs it too", async () => {
  const scheduled = await Scheduled.start(HOURLY);
  await scheduled.pass(HOUR_MS);
  expect(scheduled.messages).toBe(1);
  scheduled.killNode();
  await scheduled.startNode();
  expect(scheduled.messages).toBe(1);
  await scheduled.pass(HOUR_MS);
  expect(scheduled.messages).toBe(2);
  scheduled.driver.checkpoint();
  scheduled.killNode();
  await scheduled.startNode();
  // The first of these two still has its timers.
  await scheduled.startNode();
  await scheduled.pass(3 * HOUR_MS);
  expect(scheduled.messages).toBe(5);
  expect(new Date(scheduled.progress.lastRunMs).toISOString()).toBe("2026-06-01T05:00:00.000Z");
});

describe("after three runs without a node", () => {
  test.each([
    ["missed: skip", 0],
    ["missed: once", 1],
    ["missed: all", 3],
    ["missed: all, missedRunsMax: 2", 2],
  ])("%s sends %i messages", async (rule, expected) => {
    const scheduled = await Scheduled.start(HOURLY.replace("}", `, ${rule}}`));
    scheduled.killNode();
    scheduled.driver.nowMs += 3 * HOUR_MS;
    await scheduled.startNode();
    expect(scheduled.messages).toBe(expected);
    await scheduled.pass(HOUR_MS);
    expect(scheduled.messages).toBe(expected + 1);
  });
});

test("a run that is a few seconds late is not missed", async () => {
  const scheduled = await Scheduled.start(HOURLY.replace("}", ", missed: skip}"));
  await scheduled.pass(29 * MINUTE_MS);
  scheduled.killNode();
  scheduled.driver.nowMs += MINUTE_MS + 10_000;
  await scheduled.startNode();
  expect(scheduled.messages).toBe(1);
});

describe("a run in each minute that takes two minutes and a half", () => {
  const slow = (keys: string): Promise<Scheduled> =>
    Scheduled.start(
      `{name: tick, cron: "* * * * *", content: wait 1 150000, ${keys}}`,
      undefined,
      "probe",
    );

  test.each([
    ["missed: skip", "1@1 2@2 3@3 4@4 5@5 6@6 7@7"],
    ["overlap: skip", "1@1 4@4 7@7"],
    ["overlap: wait", "1@1 3@3 6@6"],
    ["overlap: wait, missed: all", "1@1 2@3 3@6"],
  ])("with %s", async (keys, expected) => {
    const scheduled = await slow(keys);
    await scheduled.pass(7 * MINUTE_MS);
    expect(scheduled.sent.join(" ")).toBe(expected);
  });

  test("is still unfinished after a restart", async () => {
    const scheduled = await slow("overlap: skip");
    await scheduled.pass(MINUTE_MS);
    scheduled.driver.checkpoint();
    scheduled.killNode();
    await scheduled.startNode();
    await scheduled.pass(3 * MINUTE_MS);
    expect(scheduled.sent).toEqual(["1@1", "4@4"]);
  });

  test("is unfinished while it waits in the mailbox, but other messages don't count", async () => {
    const scheduled = await slow("overlap: skip");
    scheduled.driver.submit(`${AGENT}/default`, "wait 2 600000");
    scheduled.driver.settle();
    await scheduled.pass(5 * MINUTE_MS);
    expect(scheduled.sent).toEqual(["1@1"]);
  });
});

describe("when the clock jumps", () => {
  test("ahead, the missed runs are made up for; back, no run comes again", async () => {
    const scheduled = await Scheduled.start(HOURLY);
    await scheduled.setClock(2 * HOUR_MS);
    expect(scheduled.messages).toBe(1);
    await scheduled.setClock(0);
    await scheduled.pass(2 * HOUR_MS);
    expect(scheduled.messages).toBe(1);
    await scheduled.pass(HOUR_MS);
    expect(scheduled.messages).toBe(2);
  });

  test("far ahead and back, the schedule goes on", async () => {
    const scheduled = await Scheduled.start(HOURLY);
    await scheduled.setClock(10_000 * DAY_MS);
    await scheduled.setClock(0);
    expect(scheduled.messages).toBe(1);
    await scheduled.pass(HOUR_MS);
    expect(scheduled.messages).toBe(2);
  });
});

test("a paused schedule is still paused when a deployment brings it back", async () => {
  const scheduled = await Scheduled.start(HOURLY);
  const shares = () => scheduled.driver.query({ kind: "schedules", partition: 0 });
  await scheduled.change({ kind: "cluster-version", version: CLUSTER_VERSION });
  await scheduled.change({
    kind: "schedule-pause",
    agent: AGENT,
    name: "tick",
    isPaused: true,
    atMs: START_MS,
  });
  scheduled.deploy("");
  scheduled.driver.checkpoint();
  scheduled.driver.restart();
  expect(shares()).toEqual([]);
  scheduled.deploy(HOURLY);
  expect(shares()).toMatchObject([{ isPaused: true }]);
});

test("a paused schedule waits, and its runs don't count as missed", async () => {
  const scheduled = await Scheduled.start(HOURLY);
  const pause = (isPaused: boolean) => {
    const atMs = scheduled.driver.nowMs;
    return { kind: "schedule-pause", agent: AGENT, name: "tick", isPaused, atMs } as const;
  };
  await scheduled.change(pause(true));
  await scheduled.pass(3 * HOUR_MS);
  const trigger = { kind: "schedule-trigger", agent: AGENT, name: "tick", atMs: 5 } as const;
  await scheduled.change(trigger);
  await scheduled.change(trigger);
  expect(scheduled.messages).toBe(1);
  await scheduled.change(pause(false));
  expect(scheduled.messages).toBe(1);
  await scheduled.pass(HOUR_MS);
  expect(scheduled.messages).toBe(2);
});

test("an ephemeral agent gets its runs while the node lives", async () => {
  const scheduled = await Scheduled.start(HOURLY, "durability: ephemeral");
  await scheduled.pass(2 * HOUR_MS);
  expect(scheduled.messages).toBe(2);
  scheduled.killNode();
  await scheduled.startNode();
  expect(scheduled.messages).toBe(0);
});

test("a suspended agent gets the missed run when it is resumed", async () => {
  const scheduled = await Scheduled.start(HOURLY);
  await scheduled.change({ kind: "suspend", agent: AGENT, reason: "" });
  await scheduled.pass(3 * HOUR_MS);
  await scheduled.change({ kind: "resume", agent: AGENT });
  expect(scheduled.messages).toBe(1);
});

test("a deployment with other times starts the schedule again, any other keeps its missed runs", async () => {
  const scheduled = await Scheduled.start(HOURLY);
  scheduled.killNode();
  scheduled.driver.nowMs += HOUR_MS;
  scheduled.deploy(HOURLY.replace('"1"', '"100"'));
  await scheduled.startNode();
  expect(scheduled.messages).toBe(100);
  scheduled.killNode();
  scheduled.driver.nowMs += HOUR_MS;
  scheduled.deploy(HOURLY.replace("0 *", "15 *"));
  await scheduled.startNode();
  expect(scheduled.messages).toBe(100);
  await scheduled.pass(HOUR_MS);
  expect(scheduled.messages).toBe(101);
});
