/** Resuming a subscription when frames were published in another order than they were sealed, or late. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { tombstoneIdOf } from "../../../../src/actors/log/tombstones.ts";
import type { MessageEvent } from "../../../../src/actors/contract/watch.ts";
import { Members, type NodeReport } from "../../../../src/cluster/membership/members.ts";
import { addresses, idsOf, Partitions } from "./subscribed-logs.ts";

test("a subscriber that resumes after any message gets each of the others once", async () => {
  const partitions = new Partitions();
  const live = partitions.subscribe();
  const early = partitions.commit(0, 10, ["a1", "a2"]);
  const late = partitions.commit(1, 20, ["b1", "b2"]);
  late();
  early();
  partitions.commit(1, 30, ["b3"])();
  const all = idsOf(live.seen);
  expect(all).toEqual(["b1", "b2", "a1", "a2", "b3"]);
  live.leave();
  for (const [i, { resumeToken }] of live.seen.entries()) {
    const back = partitions.subscribe(resumeToken);
    await expect.poll(() => back.seen.length, { interval: 1 }).toBe(all.length - 1 - i);
    expect([...all.slice(0, i + 1), ...idsOf(back.seen)].sort()).toEqual(all.toSorted());
    back.leave();
    for (const [k, seen] of back.seen.entries()) {
      const again = partitions.subscribe(seen.resumeToken);
      const rest = idsOf(back.seen).slice(k + 1);
      await expect.poll(() => again.seen.length, { interval: 1 }).toBe(rest.length);
      expect(idsOf(again.seen)).toEqual(rest);
      again.leave();
    }
  }
});

test.for(["began", "published"])(
  "a subscription ends if an owner has committed frames before its late first report: %s",
  (report) => {
    const partitions = new Partitions();
    partitions.reported = [];
    partitions.commit(0, 10, ["before"]);
    const live = partitions.subscribe();
    partitions.nowMs += 1000;
    partitions.commit(0, 20, ["whole"])();
    expect(idsOf(live.seen)).toEqual(["whole"]);
    partitions.commit(1, 30, ["missed"]);
    const first =
      report === "began"
        ? () => partitions.subscriptions.began([[1, 1]])
        : partitions.commit(1, 40, ["next"]);
    expect(first).toThrow("Messages were missed");
  },
);

test("a subscription that began before a partition had an owner ends only after a gap", () => {
  const lateReport = (partition: number, missed: number) => () => {
    const partitions = new Partitions();
    const members = (partitions.members = new Members());
    const hear = (...open: number[][]) =>
      members.heard({ id: "a", processId: 1, open } as unknown as NodeReport, 0, 0);
    partitions.reported = [];
    hear([0, 3]);
    hear([0, 5]);
    partitions.subscribe();
    partitions.nowMs += 1000;
    hear([0, 6], [1, 8]);
    hear([1, 9]);
    partitions.subscriptions.began([[partition, missed]]);
  };
  expect(lateReport(0, 5)).not.toThrow();
  expect(lateReport(0, 6)).toThrow("Messages were missed");
  expect(lateReport(1, 8)).not.toThrow();
  expect(lateReport(1, 9)).toThrow("Messages were missed");
  expect(lateReport(2, 4)).not.toThrow();
});

test("the token of a new subscription is not before frames that were published without it", () => {
  const partitions = new Partitions();
  partitions.subscribe();
  partitions.commit(1, 10, ["published, and not yet reported as durable"])();
  partitions.logs[1]!.pop();
  const { subscriptions } = partitions;
  expect(addresses.map((to) => subscriptions.frameAt(subscriptions.resumeToken, to))).toEqual([
    0, 1,
  ]);
});

test("a subscriber that resumes on a node that lags behind gets nothing twice", async () => {
  const partitions = new Partitions();
  const live = partitions.subscribe();
  const publications = [partitions.commit(0, 10, ["a1"]), partitions.commit(0, 20, ["a2", "a3"])];
  for (const publish of publications) publish();
  live.leave();

  partitions.reported = [
    [0, 0],
    [1, 0],
  ];
  const back = partitions.subscribe(live.seen[1]!.resumeToken);
  for (const publish of publications) {
    await setImmediate();
    publish();
  }
  await expect.poll(() => idsOf(back.seen)).toEqual(["a3"]);
});

test("a subscriber does not wait for ever for frames that never reach the node", async () => {
  const [lagging, restored] = [new Partitions(), new Partitions()];
  const live = lagging.subscribe();
  lagging.commit(0, 10, ["a1", "a2"])();
  live.leave();
  const token = live.seen[0]!.resumeToken;
  lagging.reported = [
    [0, 0],
    [1, 0],
  ];

  const back = lagging.subscribe(token);
  const refused = new Promise((closed) => {
    const subscriber = { filter: {}, deliver: () => true, drained: async () => undefined, closed };
    restored.subscriptions.add(subscriber, token);
  });

  await expect.poll(() => idsOf(back.seen)).toEqual(["a2"]);
  expect(await refused).toMatchObject({ code: "RESUME_TOKEN_EXPIRED" });
});

test("a message has a token before the owners of all partitions have reported their frames", async () => {
  const partitions = new Partitions();
  partitions.reported = [];
  const live = partitions.subscribe();
  partitions.commit(0, 10, ["a1"])();
  partitions.commit(1, 20, ["b1"]);
  live.leave();

  partitions.reported = undefined;
  const back = partitions.subscribe(live.seen[0]!.resumeToken);
  await expect.poll(() => idsOf(back.seen)).toEqual(["b1"]);
});

test("a subscription ends when an owner reports frames that it has missed", () => {
  const partitions = new Partitions();
  partitions.subscribe();
  partitions.commit(0, 10, ["a1"]);
  expect(() => partitions.subscriptions.began([[0, 1]])).toThrow("Messages were missed");
});

test("subscribers become live, although each read of the log sees new frames", async () => {
  const partitions = new Partitions();
  const live = partitions.subscribe();
  for (const partition of [0, 1]) partitions.commit(partition, 10, [`first ${partition}`])();
  // The actor was deleted once, and has new messages.
  await partitions.tombstones.change([tombstoneIdOf(addresses[1]!)], () => ({
    atMs: 5,
    positions: {},
  }));
  let reads = 0;
  partitions.duringScan = () => {
    if (++reads > 100) return;
    for (const p of [0, 1])
      partitions.commit(p, 10 + reads, [`a${p} ${reads}`, `b${p} ${reads}`])();
  };
  const resumed = [];
  for (let count = 0; count < 6; count++) {
    resumed.push(partitions.subscribe(live.seen[0]!.resumeToken));
    await setImmediate();
  }
  expect(reads).toBeLessThan(100);
  partitions.commit(0, 1000, ["last"])();
  const positions = (events: MessageEvent[]) =>
    events.map((one) => [one.message.id, one.resumeToken]);
  expect(positions(resumed[0]!.seen)).toEqual(positions(live.seen.slice(1)));
  for (const { seen } of resumed)
    expect(idsOf(seen).sort()).toEqual(idsOf(live.seen.slice(1)).sort());
});

/** Resumes a subscription, and runs `meanwhile` in its first read of the log. Returns the ids that it gets. */
async function resumedAround(meanwhile: (partitions: Partitions) => unknown) {
  const partitions = new Partitions();
  const token = partitions.subscriptions.resumeToken;
  partitions.commit(0, 10, ["missed"]);
  partitions.duringScan = () => {
    partitions.duringScan = undefined;
    return meanwhile(partitions);
  };
  const { seen } = partitions.subscribe(token);
  await expect.poll(() => idsOf(seen).at(-1)).toBe("last");
  return idsOf(seen);
}

test("a frame whose report is lost during a catch-up is read from the log", async () => {
  const ids = await resumedAround((partitions) => {
    partitions.commit(0, 20, ["reported"])();
    partitions.commit(0, 30, ["lost"]);
    partitions.commit(0, 40, ["last"])();
  });
  expect(ids).toEqual(["missed", "reported", "lost", "last"]);
});

test("a catch-up hides the messages of an actor that is deleted meanwhile", async () => {
  const ids = await resumedAround(async (partitions) => {
    partitions.commit(1, 20, ["deleted"])();
    const { tombstones } = partitions;
    await tombstones.change([tombstoneIdOf(addresses[1]!)], () => ({ atMs: 25, positions: {} }));
    await tombstones.read();
    partitions.commit(0, 30, ["last"])();
  });
  expect(ids).toEqual(["missed", "last"]);
});

test("frames that overflow the backlog of a catch-up are read from the log", async () => {
  const many = Array.from({ length: 40 }, (_, n) => String(n));
  const ids = await resumedAround((partitions) => {
    for (const id of many) partitions.commit(0, 20, [id], 1024 * 1024)();
    partitions.commit(0, 30, ["last"])();
  });
  expect(ids).toEqual(["missed", ...many, "last"]);
});
