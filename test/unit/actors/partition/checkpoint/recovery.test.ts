/** Recovery depends on the log alone: a node with other limits recovers the same state, and no entry is skipped. */
import { describe, expect, test, vi } from "vitest";
import { PartitionRecovery } from "../../../../../src/actors/partition/checkpoint/recovery.ts";
import { compileManifest } from "../../../../../src/actors/agent/manifest.ts";
import { DeadLetterStore } from "../../../../../src/actors/partition/state/dead-letter-store.ts";
import { PartitionState } from "../../../../../src/actors/partition/state/partition-state.ts";
import { PartitionReader } from "../../../../../src/actors/log/partition-reader.ts";
import { PartitionContended } from "../../../../../src/actors/log/restart-recovery.ts";
import { PastCode } from "../../../../../src/history/rebuild/past-code.ts";
import { Past } from "../../../../../src/history/rebuild/past.ts";
import { verify } from "../../../../../src/history/rebuild/verification.ts";
import { Recoveries } from "../../../../../src/actors/worker/recoveries.ts";
import type { FromWorker } from "../../../../../src/actors/worker/from-worker.ts";
import { checkpointOf } from "../../../../../src/storage/frame-entries.ts";
import { freeBytes } from "../../../../../src/base/bytes.ts";
import type { NodeLimits } from "../../../../../src/base/config/config-schema.ts";
import { lettersIn, ShardDriver } from "../../../../support/shard-driver.ts";
import { fixtureModule } from "../../../../support/wire.ts";

const AGENT = "default/adder";
const ADDER = { name: "adder", wasm: fixtureModule("adder") };
const DEPLOY = { kind: "deploy", agent: AGENT, revision: 1, resetMemory: false } as const;

/** Returns a partition with the dead letters 1 to 4, which add 1, 10, 100 and 1000. `from` is where they were before. */
function withLetters(
  version: number,
  limits: Partial<NodeLimits> = {},
  from: "relay" | "mailbox" = "relay",
): ShardDriver {
  const driver = new ShardDriver([ADDER, { ...ADDER, name: "other" }], 2, limits);
  const remove = () => driver.control({ kind: "remove", agent: AGENT });
  driver.control({ kind: "cluster-version", version });
  if (from === "relay") remove();
  else driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  for (let n = 1; n <= 4; n++) driver.relay(1, n, actorOf(driver), String(10 ** (n - 1)));
  if (from === "mailbox") remove();
  driver.control(DEPLOY);
  driver.settle();
  return driver;
}

const actorOf = (driver: ShardDriver): string => driver.addressIn(0, "adder");
const sumOf = (driver: ShardDriver) =>
  Number(driver.ask(actorOf(driver), "0")?.text?.split(" ")[0]);

function lettersOf(driver: ShardDriver): number[] {
  return lettersIn(driver).map(({ id }) => Number(id.split("-")[1]));
}

function retry(driver: ShardDriver, ...seqs: number[]): void {
  for (const seq of seqs) driver.control({ kind: "dead-letter-retry", seq });
  driver.settle();
}

function restartWith(driver: ShardDriver, limits: Partial<NodeLimits>): void {
  driver.limits = { ...driver.limits, ...limits };
  driver.restart();
}

function newRecovery(driver: ShardDriver): PartitionRecovery {
  const manifest = compileManifest(
    "{apiVersion: caxton/v1, kind: Agent, metadata: {name: adder}}",
    driver.limits,
  );
  const identity = { id: 0, partitions: 2, incarnation: 7 };
  return new PartitionRecovery(identity, (id) => ({ id, manifest }) as never);
}

/** Applies the whole log, and returns the differences from the owner's digests. */
function divergencesOf(driver: ShardDriver): string[] {
  const recovery = newRecovery(driver);
  const reasons: string[] = [];
  recovery.onDivergence = (reason) => reasons.push(reason);
  driver.log.get(0)!.forEach((frame, i) => recovery.apply(i + 1, frame));
  return reasons;
}

describe.each([7, 8])("at cluster version %i", (version) => {
  test.each([{ deadLettersMax: 1 }, { deadLetterBytesMax: 150 }])(
    "a node with %o keeps the retries of a node with higher limits",
    (limits) => {
      const driver = withLetters(version);
      retry(driver, 1);
      driver.control({ kind: "suspend", agent: AGENT, reason: "test" });
      retry(driver, 2);
      restartWith(driver, limits);
      driver.control({ kind: "resume", agent: AGENT });
      expect(sumOf(driver)).toBe(11);
      expect(lettersOf(driver)).toEqual(version === 7 ? [4] : [3, 4]);
    },
  );

  test("a retry of an evicted dead letter is not logged, so a later recovery does not apply it", () => {
    const driver = withLetters(version, { deadLettersMax: 2 });
    retry(driver, 1, 4);
    expect(sumOf(driver)).toBe(1000);
    restartWith(driver, { deadLettersMax: 100 });
    expect(sumOf(driver)).toBe(1000);
    expect(lettersOf(driver)).toEqual([3]);
  });

  test("a node with small frames runs the messages and agents of a node with large ones", () => {
    const driver = withLetters(version);
    driver.control({ kind: "suspend", agent: AGENT, reason: "test" });
    driver.submit(actorOf(driver), "5".padEnd(200_000));
    driver.settle();
    driver.checkpoint();
    restartWith(driver, { frameBytesMax: 8192, effectsBytesMax: 1024, messageBytesMax: 1024 });
    driver.control({ kind: "resume", agent: AGENT });
    expect(driver.ask(actorOf(driver), "0")?.text).toMatch(/ 2$/);
  });
});

test.each(["deadLettersMax", "deadLetterBytesMax"])(
  "a node with a lower %s keeps the dead letters, and a new one replaces only one",
  (limit) => {
    const driver = withLetters(8);
    restartWith(driver, { [limit]: 1 });
    expect(lettersOf(driver)).toEqual([1, 2, 3, 4]);
    driver.relay(1, 5, driver.addressIn(0, "absent"), "");
    driver.settle();
    expect(lettersOf(driver)).toHaveLength(4);
    expect(lettersOf(driver)).toContain(5);
  },
);

test("a standby takes over after a message was removed in the frame that brought it", () => {
  const driver = new ShardDriver([ADDER], 2);
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  driver.relay(1, 1, actorOf(driver), "1");
  driver.control({ kind: "delete", actor: actorOf(driver) });
  driver.settle();
  const recovery = newRecovery(driver);
  for (const [i, stored] of driver.log.get(0)!.entries()) {
    const frame = Buffer.from(Uint8Array.from(stored).buffer);
    recovery.apply(i + 1, frame);
    freeBytes(frame);
  }
  expect(recovery.finish().log.lastFrameNo).toBe(driver.log.get(0)!.length);
});

test("evicts more dead letters than one frame holds", () => {
  const driver = withLetters(8, { deadLettersMax: 2 });
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  for (let n = 5; n <= 500; n++) driver.relay(1, n, actorOf(driver), "");
  driver.settle();
  restartWith(driver, { frameBytesMax: 8192 });
  driver.control({ kind: "remove", agent: AGENT });
  driver.settle();
  restartWith(driver, { deadLettersMax: 1000 });
  expect(lettersOf(driver)).toEqual([499, 500]);
});

test("an id that has expired stays expired for a node with a longer window, and a shorter one applies from its start", () => {
  const driver = withLetters(8, { dedupWindowMs: 1000 });
  const ask = (id: string) => driver.ask(actorOf(driver), "1", id)?.duplicate;
  ask("early");
  driver.nowMs += 5000;
  ask("late");
  restartWith(driver, { dedupWindowMs: 60_000 });
  driver.nowMs += 5000;
  expect([ask("late"), ask("early")]).toEqual([true, false]);
  restartWith(driver, { dedupWindowMs: 1000 });
  driver.nowMs += 2000;
  ask("other");
  expect(ask("late")).toBe(false);
});

describe("the log of a node that has skipped retries", () => {
  const suspend = (driver: ShardDriver) =>
    driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  const resume = (driver: ShardDriver) => driver.control({ kind: "resume", agent: AGENT });
  const askOther = (driver: ShardDriver) => driver.ask(driver.addressIn(0, "other"), "1")?.text;

  /** Retries letters, and restarts with a recovery that lacks the letters `skipped`, as earlier releases could. */
  function skipping(driver: ShardDriver, retried: number[], skipped: number[]): void {
    suspend(driver);
    retry(driver, ...retried);
    // oxlint-disable-next-line typescript/unbound-method
    const { add } = DeadLetterStore.prototype;
    using _ = vi.spyOn(DeadLetterStore.prototype, "add").mockImplementation(function (
      this: DeadLetterStore,
      record,
    ) {
      if (!skipped.includes(record.seq)) add.call(this, record);
    });
    driver.restart();
  }

  const ORIGINS: Record<string, () => ShardDriver> = {
    "the log": () => withLetters(7),
    // Their messages are moved before their turns.
    "a checkpoint": () => {
      const driver = withLetters(7);
      driver.checkpoint();
      return driver;
    },
    "the deletion of their agent": () => withLetters(7, {}, "mailbox"),
  };

  describe.each(Object.entries(ORIGINS))("with letters from %s", (_, create) => {
    test.each([
      [[1], [1], 0],
      [[1, 2], [1, 2], 0],
      [[1, 2], [2], 1],
      [[1, 4], [1], 1000],
      [[1, 4, 2, 3], [1, 2], 1100],
    ])("is repaired if of the retries %j it has skipped %j", (retried, skipped, sumBefore) => {
      const driver = create();
      skipping(driver, retried, skipped);
      askOther(driver);
      resume(driver);
      expect(sumOf(driver)).toBe(sumBefore);
      driver.ask(actorOf(driver), "20000");
      const whole = retried.reduce((sum, seq) => sum + 10 ** (seq - 1), 20_000);
      for (const [i, next] of ["same log", "newer version", "checkpoint", "end"].entries()) {
        driver.restart();
        expect([sumOf(driver), askOther(driver)], next).toEqual([whole, `${i + 2} ${i + 2}`]);
        expect(lettersOf(driver)).toEqual([1, 2, 3, 4].filter((seq) => !retried.includes(seq)));
        if (next === "newer version") driver.control({ kind: "cluster-version", version: 8 });
        if (next === "checkpoint") driver.checkpoint();
        driver.settle();
      }
    });
  });

  test("has the skipped message as a dead letter if its agent was deleted afterwards", () => {
    const driver = withLetters(7);
    skipping(driver, [1], [1]);
    driver.control({ kind: "remove", agent: AGENT });
    askOther(driver);
    driver.relay(1, 5, driver.addressIn(0, "absent"), "");
    driver.settle();
    driver.restart();
    expect(askOther(driver)).toBe("2 2");
    driver.control(DEPLOY);
    retry(driver, ...lettersOf(driver));
    expect(sumOf(driver)).toBe(1111);
  });

  test("fails a recovery from cluster version 8 on, with the position of the entry", () => {
    expect(() => skipping(withLetters(8), [1], [1])).toThrow(
      expect.objectContaining({
        code: "STORAGE_CORRUPT",
        message: expect.stringMatching(
          /^Partition 0: the entry at offset \d+ of frame \d+ .*dead letter 1/,
        ),
      }),
    );
  });
});

test("the actors of an ephemeral agent that is made durable start empty, and can be replayed", () => {
  const driver = new ShardDriver([{ ...ADDER, spec: "durability: ephemeral" }], 2);
  driver.control({ kind: "cluster-version", version: 8 });
  driver.handle({ kind: "ephemeral", agents: [AGENT] });
  driver.ask(actorOf(driver), "5");
  driver.control({ ...DEPLOY, revision: driver.announce([ADDER])[0]! });
  driver.handle({ kind: "ephemeral", agents: [] });
  driver.ask(actorOf(driver), "7");
  driver.restart();
  expect(sumOf(driver)).toBe(7);
});

test("a recovery fails if a turn has the number of one message and the position of another", () => {
  const driver = withLetters(8);
  for (const text of ["1", "2"]) driver.submit(actorOf(driver), text);
  driver.settle();
  // oxlint-disable-next-line typescript/unbound-method
  const { deliver } = PartitionState.prototype;
  using _ = vi.spyOn(PartitionState.prototype, "deliver").mockImplementation(function (
    this: PartitionState,
    ...[bytes, offset, length, position, ...others]
  ) {
    return deliver.call(
      this,
      bytes,
      offset,
      length,
      position + Number(this.lastSeq === 5),
      ...others,
    );
  });
  expect(() => driver.restart()).toThrow(expect.objectContaining({ code: "STORAGE_CORRUPT" }));
});

describe("the digest of a checkpoint", () => {
  test("equals that of the recovered state", () => {
    const driver = withLetters(8, { deadLettersMax: 3 });
    retry(driver, 2);
    driver.checkpoint();
    expect(Buffer.concat(driver.log.get(0)!).includes('"digest"')).toBe(true);
    expect(divergencesOf(driver)).toEqual([]);
  });

  /** Returns the log and the checkpoint of an owner that has kept a dead letter out of its state. */
  function diverged() {
    const driver = new ShardDriver([], 2);
    driver.control({ kind: "cluster-version", version: 8 });
    {
      using _ = vi.spyOn(DeadLetterStore.prototype, "add").mockReturnValue();
      driver.relay(1, 1, driver.addressIn(0, "absent"), "");
      driver.settle();
    }
    driver.checkpoint();
    const frames = driver.log.get(0)!;
    const checkpoint = frames.map((frame) => checkpointOf(frame)).find(Boolean)!;
    const log = {
      end: frames.length,
      lastSequence: () => Promise.resolve(log.end),
      async *scan(_: number, from: number) {
        for (let sequence = from; sequence <= log.end; sequence++)
          yield { sequence, frame: new Uint8Array(frames[sequence - 1]!) };
      },
    };
    const blobs = { get: (sha256: string) => Promise.resolve(driver.blobs.get(sha256)) };
    return { driver, checkpoint, log, blobs };
  }

  test("shows a standby that the owner has another state", async () => {
    const { driver, log, blobs } = diverged();
    const posted: FromWorker[] = [];
    const recoveries = new Recoveries(
      { partitions: 2, incarnation: 7 } as never,
      {
        post: (message: FromWorker) => posted.push(message),
        replayer: { frames: { add: () => {}, release: () => {} } },
      } as never,
    );
    const reader = new PartitionReader(0, true, {
      storage: { log, blobs } as never,
      refreshAgents: () => Promise.resolve(),
      modulesWithSourceMaps: () => Promise.resolve([]),
      clocksAheadMs: () => [],
      give: (message) => recoveries.take(message as never),
    });
    log.end = 1;
    await reader.readOn();
    log.end = driver.log.get(0)!.length;
    await reader.readOn();
    expect(() => reader.finish()).toThrow(PartitionContended);
    expect(posted).toEqual([
      { kind: "diverged", reason: expect.stringContaining("in deadLetters.") },
      { kind: "outgrown", partition: 0 },
    ]);
  });

  test("makes the verification of a backup fail, although the next start is that checkpoint", async () => {
    const { driver, checkpoint, log, blobs } = diverged();
    const starts = [{ stateFrameNo: 0, sha256: undefined }, checkpoint].map((start) => {
      return { ...start, timeMs: 0 };
    });
    const source = {
      log,
      blobs,
      starts: (id: number) => Promise.resolve(id === 0 ? starts : []),
    } as never;
    const ports = { source, code: new PastCode(source), limits: driver.limits };
    const past = new Past({ ...ports, partitions: 2, incarnation: 7, eventKey: "" } as never);
    const items = [];
    for await (const item of verify(past, { sinceMs: -1, replay: false })) items.push(item);
    expect(items.filter(({ kind }) => kind === "fault")).toMatchObject([
      { code: "STORAGE_CORRUPT", reason: expect.stringContaining("in deadLetters.") },
    ]);
  });

  test("is not compared with a state from before the upgrade, whose evictions were not logged", () => {
    const driver = withLetters(7);
    {
      using _ = vi.spyOn(DeadLetterStore.prototype, "add").mockReturnValue();
      driver.relay(1, 5, driver.addressIn(0, "absent"), "");
      driver.settle();
    }
    driver.control({ kind: "cluster-version", version: 8 });
    sumOf(driver);
    driver.checkpoint();
    expect(divergencesOf(driver)).toEqual([]);
  });
});
