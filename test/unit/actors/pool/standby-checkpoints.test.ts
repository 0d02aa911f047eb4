/** A standby follows a real shard past its checkpoints. */
import { setImmediate as untilIdle } from "node:timers/promises";
import { pino } from "pino";
import { expect, test, vi } from "vitest";
import { DeadLetterStore } from "../../../../src/actors/partition/state/dead-letter-store.ts";
import { PartitionLife } from "../../../../src/actors/pool/partition-life.ts";
import { createSlot } from "../../../../src/actors/pool/workers/worker-slot.ts";
import type { FromWorker } from "../../../../src/actors/worker/from-worker.ts";
import { isOutgrown } from "../../../../src/actors/worker/outgrown-standby.ts";
import { Recoveries, type RecoveriesPorts } from "../../../../src/actors/worker/recoveries.ts";
import type { RecoveryStep, ToWorker } from "../../../../src/actors/worker/to-worker.ts";
import type { ShardDriver } from "../../../support/shard-driver.ts";
import {
  at,
  checkpointNow,
  numbers,
  sendAll,
  sleep,
  sleepyShard,
} from "../partition/sleep/support.ts";

const VALUE = "x".repeat(3000);
const ACTORS = numbers(20).map((i) => at(i));

/** The real reader, life and recovery of a partition, on the log and the blobs of `owner`. */
class Standby {
  readonly life: PartitionLife;
  readonly release = Promise.withResolvers<boolean>();
  readonly divergences: string[] = [];
  /** Hashes of the checkpoints that were read. */
  readonly loaded: string[] = [];
  /** Hash of the checkpoint from which the partition was recovered for a takeover. */
  base: string | undefined;
  readonly #recoveries: Recoveries;

  constructor(owner: ShardDriver) {
    const ports: Partial<RecoveriesPorts> = {
      post: (message) => void setImmediate(() => this.#received(message)),
      replayer: { frames: { add: () => {}, release: () => {} } } as never,
      revision: (id) => owner.revision(id),
      fetch: (_, { sha256, offset, length }, done) =>
        done(owner.blobs.get(sha256)?.subarray(offset, offset + length)),
      finished: ({ base }) => (this.base = base.checkpoint?.sha256),
    };
    const start = { partitions: 1, incarnation: 7, indexCacheBytesMax: 1_000_000 };
    this.#recoveries = new Recoveries(start as never, ports as RecoveriesPorts);
    const slot = createSlot(0);
    const post = (message: ToWorker): void => this.#handle(message);
    slot.worker = { slot, post, appends: [], nextRecovery: Promise.resolve() } as never;
    slot.running.resolve(slot.worker);
    const frames = owner.log.get(0)!;
    const log = {
      lastSequence: async () => frames.length,
      async *scan(_: number, from: number) {
        for (let sequence = from; sequence <= frames.length; sequence++)
          yield { sequence, frame: new Uint8Array(frames[sequence - 1]!) };
      },
    };
    const get = async (sha256: string): Promise<Uint8Array> => {
      this.loaded.push(sha256);
      return new Uint8Array(owner.blobs.get(sha256)!);
    };
    this.life = new PartitionLife(0, {
      storage: { log, blobs: { get } },
      refreshAgents: async () => undefined,
      appender: { closed: () => undefined },
      blobs: { takeOver: async () => undefined },
      clock: { monotonicMs: () => 0 },
      scheduler: { after: () => () => undefined },
      log: pino({ level: "silent" }),
      cluster: () => ({
        release: () => this.release.promise,
        changed: () => undefined,
        clocksAheadMs: () => [],
      }),
      freeSlot: () => slot,
    } as never);
    this.life.assign("standby");
  }

  /** Reads to the log end, from scratch if the worker asks for that. */
  async follow(): Promise<void> {
    do {
      this.life.follow();
      await untilIdle();
      await untilIdle();
    } while (!this.life.isCaughtUp);
  }

  #handle(message: ToWorker): void {
    if (message.kind === "close") {
      this.#recoveries.close(0);
      queueMicrotask(() => this.life.discarded());
    } else this.#recoveries.take(message as RecoveryStep);
  }

  #received(message: FromWorker): void {
    if (message.kind === "outgrown") this.life.outgrown();
    else if (message.kind === "diverged") this.divergences.push(message.reason);
    else expect.fail(message.kind);
  }
}

const newestOf = ({ trims }: ShardDriver): string => trims.at(-1)!.checkpoint.sha256;

/** Returns an owner with 20 awake actors, and a standby that has loaded its checkpoint. */
async function following(prepare?: (owner: ShardDriver) => void) {
  const owner = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  prepare?.(owner);
  sendAll(owner, ACTORS, `put key ${VALUE}`);
  checkpointNow(owner);
  const standby = new Standby(owner);
  await standby.follow();
  const change = async (addresses = [at(0)], text = "count 1"): Promise<void> => {
    sendAll(owner, addresses, text);
    checkpointNow(owner);
    await standby.follow();
  };
  return { owner, standby, change };
}

test("a standby reads on past checkpoints until the log has outgrown them", async () => {
  const { owner, standby, change } = await following();
  for (let i = 0; i < 5; i++) await change();
  expect(standby.loaded).toHaveLength(1);
  await change(ACTORS, `put key ${VALUE}`);
  expect(standby.loaded.slice(1)).toEqual([newestOf(owner)]);
  expect(standby.divergences).toEqual([]);
});

test("a standby loads a checkpoint that has put its actors to sleep", async () => {
  const { owner, standby } = await following();
  owner.unload();
  owner.checkpoint();
  expect(owner.state.actors.size).toBe(0);
  await standby.follow();
  expect(standby.loaded.slice(1)).toEqual([newestOf(owner)]);
});

test("a standby loads the newest checkpoint when short entries have woken much state", async () => {
  const { owner, standby, change } = await following((driver) => {
    sendAll(driver, [at("large")], `put key ${VALUE.repeat(40)}`);
    driver.unload();
    driver.nowMs += 60_000;
    sleep(driver);
  });
  await change();
  expect(standby.loaded).toHaveLength(1);
  owner.ask(at("large"), "count 1");
  await standby.follow();
  expect(standby.loaded).toHaveLength(2);
  expect(standby.divergences).toEqual([]);
});

test("a standby loads each checkpoint that would delay a takeover", () => {
  const bytes = 5 * 1024 * 1024;
  const sizes = { baseBytes: bytes, newestBytes: bytes, logBytes: 0, grownBytes: 0 };
  expect([8, 16].map((partitions) => isOutgrown(sizes, partitions))).toEqual([false, true]);
});

test("a standby that has read on still finds a diverged state, and reports it once", async () => {
  const { owner, standby, change } = await following();
  await change();
  await change();
  {
    using _ = vi.spyOn(DeadLetterStore.prototype, "add").mockReturnValue();
    owner.relay(1, 1, "default/absent/a", "");
    owner.settle();
  }
  await change();
  await change();
  expect(standby.divergences).toEqual([expect.stringContaining("in deadLetters.")]);
  expect(standby.loaded).toHaveLength(2);
});

test.each(["before", "during"])(
  "a takeover starts from a checkpoint that was written %s the claim",
  async (when) => {
    const { owner, standby, change } = await following();
    if (when === "before") await change();
    standby.life.assign("owner");
    await untilIdle();
    if (when === "during") {
      owner.ask(at(0), "count 1");
      checkpointNow(owner);
    }
    standby.release.resolve(true);
    await expect.poll(() => standby.base).toBeDefined();
    expect(standby.base).toBe(newestOf(owner));
  },
);

test("a standby that expects a takeover loads the newest checkpoint once, ahead of it", async () => {
  const { owner, standby, change } = await following();
  await change();
  for (let i = 0; i < 3; i++) {
    standby.life.expectTakeover();
    await untilIdle();
  }
  expect(standby.loaded.slice(1)).toEqual([newestOf(owner)]);
  standby.life.assign("owner");
  standby.release.resolve(true);
  await expect.poll(() => standby.base).toBe(newestOf(owner));
  expect(standby.loaded).toHaveLength(2);
});
