/** Resuming a subscription when frames were published in another order than they were sealed, or late. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { hashAddressText, partitionOf } from "../../../../src/actors/message/address.ts";
import { tombstoneIdOf, TombstoneStore } from "../../../../src/actors/log/tombstones.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";
import { Subscriptions } from "../../../../src/actors/feeds/subscriptions/subscriptions.ts";
import type { MessageEvent, MessageSubscriber } from "../../../../src/actors/contract/watch.ts";
import { FLAG_CLIENT } from "../../../../src/actors/message/envelope-codes.ts";
import { encodeEnvelope } from "../../../../src/actors/message/envelope.ts";
import type { PartitionFrames } from "../../../../src/actors/pool/calls/message-feed.ts";
import { systemClock } from "../../../../src/base/clock.ts";
import { Members, type NodeReport } from "../../../../src/cluster/membership/members.ts";
import { FrameWriter } from "../../../../src/storage/frame-codec.ts";
import type { Log, LogRecord } from "../../../../src/storage/index.ts";

const PARTITIONS = 2;

/** One address in each partition. */
const addresses = Array.from({ length: PARTITIONS }, (_, partition) => {
  for (let key = 0; ; key++) {
    const address = `default/counter/${key}`;
    if (partitionOf(hashAddressText(address), PARTITIONS) === partition) return address;
  }
});

class Partitions {
  readonly logs: LogRecord[][] = Array.from({ length: PARTITIONS }, () => []);
  /** The frames that the owners report when a watch begins. By default, the ends of the logs. */
  reported: PartitionFrames | undefined;
  nowMs = 0;
  /** Set if some partitions have no owner when a watch begins. */
  members: Members | undefined;
  duringScan: ((from: number) => unknown) | undefined;
  /** The first frame that the logs still have. */
  first = 1;
  readonly tombstones = new TombstoneStore({ records: recordsInMemory() });
  readonly subscriptions = new Subscriptions({
    clock: { ...systemClock, monotonicMs: () => this.nowMs },
    log: {
      scan: (partition: number, from: number) => this.scan(partition, from),
      lastSequence: async (partition: number) => this.logs[partition]!.length,
    } as unknown as Log,
    partitions: PARTITIONS,
    incarnation: 7,
    tombstones: this.tombstones,
    durable: () => (this.members ? undefined : this.logs.map((log) => log.length)),
    durableAsOfNow: () => this.members?.durableAsOfNow(),
    watch: (watcher) => {
      watcher.began(
        this.reported ?? this.logs.map((log, partition) => [partition, log.length] as const),
      );
      return () => undefined;
    },
  });

  private async *scan(partition: number, from: number): AsyncGenerator<LogRecord> {
    await this.duringScan?.(from);
    yield* this.logs[partition]!.slice(Math.max(from, this.first) - 1);
  }

  /** Appends a frame with messages of these ids to the log. Returns the function that publishes it. */
  commit(partition: number, timeMs: number, ids: readonly string[], contentBytes = 1): () => void {
    const writer = new FrameWriter(4096 + contentBytes);
    const packed: Buffer[] = [];
    for (const id of ids) {
      const fields = { id, sender: "client", receiver: addresses[partition]! };
      const envelope = encodeEnvelope({
        ...fields,
        flags: FLAG_CLIENT,
        content: Buffer.alloc(contentBytes),
      });
      writer.accepted(0, 0, 0, 0, envelope, 0, envelope.length);
      packed.push(envelope);
    }
    const frame = this.logs[partition]!.length + 1;
    const fixed = {
      flags: 0,
      partition,
      epoch: 1,
      incarnation: 1,
      previousCrc: 0,
      timeMs,
      elapsedMs: timeMs,
      wallMs: timeMs,
    };
    const sealed = writer.seal({ ...fixed, frameNo: frame, checkpointFrameNo: 0 });
    this.logs[partition]!.push({ sequence: frame, frame: Buffer.from(sealed.frame) });
    const bytes = Buffer.concat(packed);
    const starts = packed.map((_, i) => Buffer.concat(packed.slice(0, i)).length);
    const messages = packed.map(({ length }, i) => ({ offset: starts[i]!, length }));
    return () => {
      this.subscriptions.published({
        kind: "messages",
        observation: 1,
        partition,
        frame,
        messages,
        bytes,
      });
    };
  }

  /** `seen` collects what the subscriber gets until it leaves. */
  subscribe(
    token?: string,
    own: Partial<MessageSubscriber> = {},
  ): { readonly seen: MessageEvent[]; leave(): void } {
    const seen: MessageEvent[] = [];
    const subscriber: MessageSubscriber = {
      filter: {},
      deliver: (event) => {
        // Copied, because `resumeToken` is a getter.
        seen.push({ ...event, resumeToken: event.resumeToken });
        return true;
      },
      drained: () => Promise.resolve(),
      closed: (error) => {
        throw error ?? new Error("closed");
      },
      ...own,
    };
    return { seen, leave: this.subscriptions.add(subscriber, token) };
  }
}

const idsOf = (events: readonly MessageEvent[]) => events.map(({ message }) => message.id);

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

test("subscribers that resume at once share their reads of the log", async () => {
  const partitions = new Partitions();
  const live = partitions.subscribe();
  const tokens = Array.from({ length: 200 }, (_, n) => {
    const token = partitions.subscriptions.resumeToken;
    partitions.commit(n % 2, n, [`a${n}`, `b${n}`])();
    return token;
  });
  let reads = 0;
  partitions.duringScan = () => reads++;
  const resumed = tokens.map((token) => partitions.subscribe(token));
  partitions.commit(0, 1000, ["last"])();
  for (const [n, { seen }] of resumed.entries()) {
    await expect.poll(() => idsOf(seen), { interval: 1 }).toEqual(idsOf(live.seen).slice(2 * n));
  }
  expect(reads).toBe(2 * PARTITIONS);
});

test("a subscriber that has missed little does not wait for those that have missed much", async () => {
  const partitions = new Partitions();
  const old = partitions.subscriptions.resumeToken;
  for (let n = 0; n < 300; n++) partitions.commit(0, n, [String(n)]);
  const recent = partitions.subscriptions.resumeToken;
  partitions.commit(0, 300, ["last"]);
  const slowRead = Promise.withResolvers<undefined>();
  partitions.duringScan = (from) => from === 1 && slowRead.promise;
  const far = Array.from({ length: 10 }, () => partitions.subscribe(old));
  const near = partitions.subscribe(recent);
  await expect.poll(() => idsOf(near.seen)).toEqual(["last"]);
  slowRead.resolve(undefined);
  await expect.poll(() => far.map(({ seen }) => seen.length)).toEqual(Array(10).fill(301));
});

/** Returns logs in which the next subscribers share one scan, because another one has just begun its own. */
function withRunningScan(ids: readonly (readonly string[])[]) {
  const partitions = new Partitions();
  const tokens = ids.map((frame, n) => {
    const token = partitions.subscriptions.resumeToken;
    partitions.commit(0, n, frame);
    return token;
  });
  partitions.subscribe(tokens.at(-1));
  return { partitions, tokens };
}

test("a subscriber that does not read holds up no other, and later gets the rest once", async () => {
  const { partitions, tokens } = withRunningScan([["a", "b"], ["c"]]);
  const [ids, reading] = [[] as string[], Promise.withResolvers<undefined>()];
  let space = 1;
  partitions.subscribe(tokens[0], {
    deliver: ({ message }) => space-- > 0 && ids.push(message.id) > 0,
    drained: () => reading.promise,
  });
  const quick = partitions.subscribe(tokens[0]);
  await expect.poll(() => idsOf(quick.seen)).toEqual(["a", "b", "c"]);
  expect(ids).toEqual(["a"]);
  space = Infinity;
  reading.resolve(undefined);
  await expect.poll(() => ids).toEqual(["a", "b", "c"]);
});

test("a trimmed frame ends only the subscriptions that lack it", async () => {
  const { partitions, tokens } = withRunningScan([["trimmed"], ["a"], ["b"]]);
  partitions.first = 2;
  const refused = Promise.withResolvers();
  const lacking = partitions.subscribe(tokens[0], { closed: refused.resolve });
  const whole = partitions.subscribe(tokens[1]);
  await expect.poll(() => idsOf(whole.seen)).toEqual(["a", "b"]);
  expect(lacking.seen).toEqual([]);
  expect(await refused.promise).toMatchObject({ code: "RESUME_TOKEN_EXPIRED" });
});
