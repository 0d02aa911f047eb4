import { beforeEach, expect, test } from "vitest";
import type { Logger } from "../../../src/base/log/log.ts";
import { Hosting } from "../../../src/cluster/hosting.ts";

const log = {
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
} as unknown as Logger;

/** What the node has done so far. */
let events: string[];
let retries: (() => void)[];
let closedElsewhere: PromiseWithResolvers<boolean>;
let comparisons: (() => Promise<void>)[];
/** Called while a partition is being opened. */
let opening: () => void;
/** Called while a partition is being read. Returns whether the read has reached the log end. */
let reading: () => boolean;
let nowMs: number;
let hosting: Hosting;

beforeEach(() => {
  events = [];
  retries = [];
  closedElsewhere = Promise.withResolvers();
  comparisons = [];
  opening = () => undefined;
  reading = () => true;
  nowMs = 0;
  const did = async (event: string): Promise<void> => {
    events.push(event);
  };
  hosting = new Hosting({
    self: "b",
    host: {
      open: async (_, wasClean) => {
        await did(wasClean ? "opened after a clean close" : "opened");
        opening();
      },
      reconcile: () => comparisons.shift()!(),
      follow: async () => {
        await did("read");
        return reading();
      },
      close: () => did("closed"),
    },
    log,
    clock: { monotonicMs: () => nowMs },
    scheduler: {
      soon: setImmediate,
      after: (_, run) => {
        retries.push(run);
        return () => undefined;
      },
    },
    release: () => closedElsewhere.promise,
    changed: () => undefined,
  });
});

function tableOf(owner: string, standby: string, version: number) {
  return { version, partitions: [{ owner, standbys: [standby] }] };
}

test("reads on while the previous owner closes the partition, and opens it afterwards", async () => {
  comparisons.push(() => Promise.resolve());
  await hosting.apply(tableOf("a", "b", 1));
  hosting.follow(1);
  await expect.poll(() => hosting.caughtUp).toEqual([0]);
  const opened = hosting.apply(tableOf("b", "a", 2));
  await new Promise(setImmediate);
  expect(events).toEqual(["read", "read"]);
  expect(hosting.open).toEqual([]);
  closedElsewhere.resolve(true);
  await opened;
  expect(events).toEqual(["read", "read", "opened after a clean close"]);
  expect(hosting.open).toEqual([0]);
});

test("opens a partition before its agents are compared, and compares them until that succeeds", async () => {
  comparisons.push(
    () => Promise.reject(new Error("unreachable")),
    () => Promise.resolve(),
  );
  closedElsewhere.resolve(false);
  await hosting.apply(tableOf("b", "a", 1));
  expect(hosting.open).toEqual([0]);
  await expect.poll(() => retries).toHaveLength(1);
  retries[0]!();
  expect(comparisons).toEqual([]);
  await new Promise(setImmediate);
  expect(retries).toHaveLength(1);
});

test("a partition that another node takes over before it is open is opened again", async () => {
  comparisons.push(() => Promise.resolve());
  closedElsewhere.resolve(false);
  opening = () => {
    opening = () => undefined;
    hosting.takenOver(0);
  };
  await hosting.apply(tableOf("b", "a", 1));
  expect(hosting.open).toEqual([]);
  retries[0]!();
  await hosting.settle(0);
  expect(hosting.open).toEqual([0]);
});

/** Lets the standby read once. The read takes 100 ms. */
async function read(outcome: () => boolean): Promise<void> {
  reading = () => {
    nowMs += 100;
    return outcome();
  };
  hosting.follow(1);
  await new Promise(setImmediate);
}

test("counts the lag of a standby from the start of its last read that reached the log end", async () => {
  await hosting.apply(tableOf("a", "b", 1));
  nowMs = 5000;
  await read(() => true);
  expect(hosting.standbyLagMs).toBe(100);
  await read(() => false);
  await read(() => {
    throw new Error("unreachable");
  });
  expect(hosting.standbyLagMs).toBe(300);
  await read(() => true);
  await read(() => true);
  expect(hosting.standbyLagMs).toBe(100);
});

test("counts the lag of a new standby from its assignment, and none for other partitions", async () => {
  await hosting.apply(tableOf("a", "c", 1));
  nowMs = 5000;
  expect(hosting.standbyLagMs).toBe(0);
  await hosting.apply(tableOf("a", "b", 2));
  nowMs = 6000;
  await hosting.apply(tableOf("c", "b", 3));
  expect(hosting.standbyLagMs).toBe(1000);
  await hosting.apply(tableOf("c", "a", 4));
  expect(hosting.standbyLagMs).toBe(0);
});
