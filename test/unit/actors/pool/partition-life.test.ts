/** A partition's life with an empty log. The tests answer for its worker and for the cluster. */
import { setImmediate as untilIdle } from "node:timers/promises";
import { pino } from "pino";
import { beforeEach, describe, expect, test } from "vitest";
import { PartitionContended } from "../../../../src/actors/log/restart-recovery.ts";
import {
  PartitionLife,
  type PartitionLifePorts,
} from "../../../../src/actors/pool/partition-life.ts";
import { createSlot, type Worker } from "../../../../src/actors/pool/workers/worker-slot.ts";
import type { ToWorker } from "../../../../src/actors/worker/to-worker.ts";
import { InFlight } from "../../../../src/base/collections/in-flight.ts";
import { asCaxtonError, CaxtonError } from "../../../../src/base/errors.ts";

const FENCED = new CaxtonError("PARTITION_FENCED");
const OWNED_PHASES = ["claiming", "recovering", "recovered", "opening", "open"] as const;

/** The surroundings of the partitions. */
class TestNode {
  /** Calls of the partitions to the cluster, the appender and the storage. */
  readonly calls: string[] = [];
  readonly slot = createSlot(0);
  readonly timers = new Set<() => void>();
  /** Messages to the newest worker. */
  posted: ToWorker[] = [];
  release = Promise.withResolvers<boolean>();
  evidence: PromiseWithResolvers<void> = Promise.withResolvers();
  handedOver = Promise.resolve();
  read = (): Promise<void> => Promise.resolve();
  triesAgain = true;
  nowMs = 0;
  lastSequence = 0;

  constructor() {
    this.startWorker();
  }

  get worker(): Worker {
    return this.slot.worker!;
  }

  get kinds(): string[] {
    return this.posted.map(({ kind }) => kind);
  }

  startWorker(): void {
    const posted: ToWorker[] = (this.posted = []);
    this.slot.worker = {
      slot: this.slot,
      post: (message) => void posted.push(message),
      appends: new InFlight(),
      blobRequests: new InFlight(),
      nextRecovery: Promise.resolve(),
    };
    this.slot.running.resolve(this.worker);
  }

  async crash(life: PartitionLife): Promise<void> {
    this.slot.worker = undefined;
    this.slot.running = Promise.withResolvers();
    if (life.worker !== undefined) life.crashed();
    await untilIdle();
  }

  async runTimers(): Promise<void> {
    for (const run of [...this.timers]) if (this.timers.delete(run)) run();
    await untilIdle();
  }

  partition(id: number): PartitionLife {
    const note = (call: string): void => void this.calls.push(call);
    const read = (): Promise<void> => this.read();
    const log = {
      lastSequence: async () => this.lastSequence,
      async *scan() {
        note(`read ${id}`);
        await read();
        yield* [];
      },
    };
    return new PartitionLife(id, {
      storage: { log } as unknown as PartitionLifePorts["storage"],
      refreshAgents: async () => undefined,
      modulesWithSourceMaps: async () => [],
      appender: { closed: () => note("forgot the epoch") },
      blobs: { takeOver: async () => undefined },
      clock: { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs },
      scheduler: {
        soon: setImmediate,
        after: (_, run) => {
          this.timers.add(run);
          return () => this.timers.delete(run);
        },
      },
      log: pino({ level: "silent" }),
      cluster: () => ({
        release: () => {
          note("release");
          return this.release.promise;
        },
        evidence: () =>
          this.evidence.promise.then(() => ({ others: [], frameNo: 0, isLossAccepted: false })),
        lost: (_, error) => {
          note(`lost ${asCaxtonError(error).code}`);
          return this.triesAgain;
        },
        changed: () => undefined,
        clocksAheadMs: () => [],
      }),
      freeSlot: () => this.slot,
      isLogFull: () => false,
      missedRelays: () => () => undefined,
      acknowledgeRelays: () => note("acknowledged"),
      opened: () => note("opened"),
      closing: () => this.handedOver,
      left: () => note("left"),
    });
  }
}

let node: TestNode;
let life: PartitionLife;

beforeEach(() => {
  node = new TestNode();
  life = node.partition(0);
});

function reportRecovery(): void {
  const ends = { lastFrameNo: 0, logFloor: 0, logBytes: 0, cursors: [], sent: [] };
  life.recovered({ kind: "recovered", partition: life.id, pending: 0, blobs: [], ...ends });
}

/** Ends the phases of an owner, one after the other, until the partition is in this one. */
async function reach(phase: (typeof OWNED_PHASES)[number]): Promise<void> {
  const ends = {
    claiming: () => node.release.resolve(true),
    recovering: reportRecovery,
    recovered: () => node.evidence.resolve(),
    opening: () => life.opened(),
  };
  if (life.role !== "owner") life.assign("owner");
  await untilIdle();
  for (const [each, end] of Object.entries(ends)) {
    if (life.phase === each && each !== phase) end();
    await untilIdle();
  }
  expect(life.phase).toBe(phase);
}

async function follow(): Promise<void> {
  life.follow();
  await untilIdle();
}

async function discard(): Promise<void> {
  life.discarded();
  await untilIdle();
}

function hasResolved(promise: Promise<unknown> | undefined): Promise<boolean> {
  return Promise.race([Promise.resolve(promise).then(() => true), untilIdle(false)]);
}

const lastOpen = (): unknown => node.posted.findLast(({ kind }) => kind === "open");

describe("a standby", () => {
  beforeEach(() => life.assign("standby"));

  test.each([true, false])(
    "reads on while the previous owner closes the partition (clean: %s)",
    async (wasClean) => {
      await follow();
      expect(life.isCaughtUp).toBe(true);
      await reach("claiming");
      expect(node.calls).toEqual(["read 0", "release", "read 0"]);
      expect(node.kinds).toEqual([]);
      node.release.resolve(wasClean);
      await reach("open");
      expect(node.kinds).toEqual(["log-end", "open", "resume"]);
      expect(lastOpen()).toMatchObject({ wasClean });
    },
  );

  test("lags from the start of its last read that reached the log end", async () => {
    node.nowMs = 5000;
    node.read = async () => void (node.nowMs += 100);
    await follow();
    expect(life.lagsSinceMs).toBe(5000);
    node.read = () => Promise.reject(new Error("unreachable"));
    await follow();
    expect(life).toMatchObject({ lagsSinceMs: 5000, isCaughtUp: false, phase: "closing" });
    await discard();
    node.read = () => Promise.resolve();
    await follow();
    expect(life).toMatchObject({ lagsSinceMs: 5100, isCaughtUp: true });
  });

  test("reads nothing and does not lag while it has the newest reported frame", async () => {
    const followTo = async (logEnd: number): Promise<number> => {
      node.nowMs += 1000;
      life.follow(logEnd);
      await untilIdle();
      return node.calls.length;
    };
    expect([await followTo(0), await followTo(0)]).toEqual([1, 1]);
    expect(life.lagsSinceMs).toBe(2000);
    expect(await followTo(1)).toBe(2);
  });

  test("lags from its assignment until it has read the log", () => {
    const lagsSince = (["next-owner", "none", "standby", "standby"] as const).map((role) => {
      node.nowMs += 1000;
      life.assign(role);
      return life.lagsSinceMs;
    });
    expect(lagsSince).toEqual([0, 0, 3000, 3000]);
  });

  test("discards its data when it loses its role, and ignores the read in flight", async () => {
    const read: PromiseWithResolvers<void> = Promise.withResolvers();
    node.read = () => read.promise;
    await follow();
    life.assign("none");
    read.resolve();
    await discard();
    expect(node.kinds).toEqual(["close"]);
    expect(life).toMatchObject({ phase: "closed", isCaughtUp: false });
  });

  test("starts again without a failure if a blob is deleted during its claim", async () => {
    await follow();
    await reach("claiming");
    node.lastSequence = 1;
    await life.missedBlob();
    expect(life).toMatchObject({ phase: "closing", isOwned: true });
  });

  test("follows on the thread that replaces a crashed one", async () => {
    await follow();
    await node.crash(life);
    await follow();
    expect(life.phase).toBe("closed");
    node.startWorker();
    await follow();
    expect(life.worker).toBe(node.worker);
    expect(life.isCaughtUp).toBe(true);
  });
});

describe.each(OWNED_PHASES)("an owner in the phase %s", (phase) => {
  beforeEach(() => reach(phase));

  test("ignores the late results of its work when it has lost its role", async () => {
    const before = node.kinds;
    node.calls.length = 0;
    life.assign("standby");
    node.release.resolve(true);
    node.evidence.resolve();
    reportRecovery();
    life.opened();
    await untilIdle();
    expect(life).toMatchObject({ isOwned: false, isOpen: false });
    await discard();
    expect(node.kinds).toEqual(phase === "claiming" ? [] : [...before, "close"]);
    expect(node.calls.toSorted()).toEqual(["forgot the epoch", "left"]);
    expect(life.phase).toBe("closed");
  });

  test("starts from scratch when it loses its role and gets it back", async () => {
    life.assign("none");
    life.assign("owner");
    const settled = life.settled();
    await discard();
    await reach("opening");
    expect(await hasResolved(settled)).toBe(false);
    await reach("open");
    expect(await hasResolved(settled)).toBe(true);
    expect(node.calls.filter((call) => call === "release")).toHaveLength(2);
  });

  test("opens the partition on the thread that replaces a crashed one", async () => {
    await node.crash(life);
    node.release.resolve(true);
    await untilIdle();
    expect(life).toMatchObject({ phase: "claiming", isOwned: true });
    node.startWorker();
    await reach("open");
    expect(node.kinds).toEqual(["log-end", "open", "resume"]);
    // Only an open partition runs actors, whose messages may have caused the crash.
    expect(lastOpen()).toMatchObject({ wasClean: phase !== "open" });
    expect(node.calls.filter((call) => !/^(read|opened|acknowledged)/.test(call))).toEqual([
      "release",
    ]);
  });
});

test("calls wait for a recovery, but not for the replacement of a crashed worker", async () => {
  await reach("recovering");
  const waiting = life.untilOpen();
  expect(await hasResolved(waiting)).toBe(false);
  await node.crash(life);
  expect(await hasResolved(Promise.all([waiting, life.untilOpen()]))).toBe(true);
  expect(await hasResolved(life.settled())).toBe(false);
});

test("a partition stays closing until its last append has ended and its events are handed over", async () => {
  await reach("open");
  const append: PromiseWithResolvers<void> = Promise.withResolvers();
  const handOver: PromiseWithResolvers<void> = Promise.withResolvers();
  node.handedOver = handOver.promise;
  life.assign("none");
  node.worker.appends.add(append.promise);
  await discard();
  handOver.resolve();
  expect(await hasResolved(life.settled())).toBe(false);
  append.resolve();
  expect(await hasResolved(life.settled())).toBe(true);

  await reach("open");
  node.handedOver = new Promise(() => undefined);
  life.assign("none");
  await discard();
  expect(life.phase).toBe("closing");
});

test("a crash of the worker ends the closing of a partition", async () => {
  await reach("open");
  life.assign("none");
  await node.crash(life);
  expect(life.phase).toBe("closed");
  expect(node.calls.at(-1)).toBe("forgot the epoch");
});

test.each(["opening", "open"] as const)(
  "a partition that another node takes over in the phase %s is opened again later",
  async (phase) => {
    await reach(phase);
    life.fenced(node.worker, FENCED);
    life.opened();
    await discard();
    expect(life).toMatchObject({ phase: "closed", isOwned: false });
    expect(await hasResolved(life.settled())).toBe(true);
    await node.runTimers();
    await reach("open");
  },
);

test("a node that can't go on learns the reason before the requests in flight fail", async () => {
  node.triesAgain = false;
  await reach("open");
  life.fenced(node.worker, FENCED);
  expect(node.calls.slice(-2)).toEqual(["lost PARTITION_FENCED", "left"]);
  await discard();
  await node.runTimers();
  expect(life.phase).toBe("closed");
});

test("a refused append of a crashed thread does not close the partition on the next one", async () => {
  await reach("open");
  const crashed = node.worker;
  await node.crash(life);
  node.startWorker();
  await reach("open");
  life.fenced(crashed, FENCED);
  expect(life.isOpen).toBe(true);
});

test("a recovery that the worker can't finish is reported, and tried again later", async () => {
  await reach("recovering");
  const failure = { partition: 0, code: "STORAGE_CORRUPT", reason: "damaged" } as const;
  life.recoveryFailed({ kind: "recovery-failed", ...failure });
  await discard();
  expect(node.calls).toContain("lost STORAGE_CORRUPT");
  expect(life.phase).toBe("closed");
  await node.runTimers();
  await reach("open");
});

test("a recovery fails when another node has disturbed it ten times in a row", async () => {
  const disturb = async (times: number): Promise<void> => {
    for (let k = 0; k < times; k++) {
      await reach("opening");
      life.fenced(node.worker, new PartitionContended(0));
      await discard();
    }
  };
  await disturb(9);
  await reach("open");
  await node.crash(life);
  node.startWorker();
  await disturb(9);
  expect(life.isOwned).toBe(true);
  await disturb(1);
  expect(life.isOwned).toBe(false);
  expect(node.calls).toContain("lost PARTITION_FENCED");
});

test("recoveries from scratch take turns, but a slow one does not block the others", async () => {
  const others = [1, 2, 3].map((id) => node.partition(id));
  const reads = (): string[] => node.calls.filter((call) => call.startsWith("read"));
  await reach("recovering");
  for (const other of others) other.assign("owner");
  await untilIdle();
  expect(reads()).toEqual(["read 0"]);
  await reach("recovered");
  expect(reads()).toEqual(["read 0", "read 1"]);
  await node.runTimers();
  expect(reads()).toEqual(["read 0", "read 1", "read 2"]);
  others[1]!.assign("none");
  await untilIdle();
  expect(reads()).toHaveLength(4);
});
