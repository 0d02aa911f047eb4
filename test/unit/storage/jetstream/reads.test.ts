/**
 * Where reads go: to the leader of the stream, never to a follower, which may lack the newest or have what was deleted. And
 * how many there are.
 */
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { CaxtonError } from "../../../../src/base/errors.ts";
import { JetStreamApi } from "../../../../src/storage/jetstream/client/jetstream-api.ts";
import { PartitionIndex } from "../../../../src/storage/jetstream/log/partition-index.ts";
import type { Blobs } from "../../../../src/storage/port.ts";
import { SharedList } from "../../../../src/storage/shared-list.ts";
import { frameOf } from "../frames.ts";
import { connectTo, newCluster, openJetStream, serverForFile } from "./support.ts";

const { server, connection } = await serverForFile();

const frame = new Uint8Array(10);

/** Calls of JetStream's API, until `stop`. */
async function watchCalls(watching: NatsConnection): Promise<{ stop(): Promise<string[]> }> {
  const calls: string[] = [];
  const subscription = watching.subscribe("$JS.API.>", {
    callback: (_error, { subject }) => {
      calls.push(subject.replace("$JS.API.", ""));
    },
  });
  await watching.flush();
  return {
    stop: async () => {
      // Everything was answered, so it came by; what is on the way to this client comes before the answer to its ping.
      await watching.flush();
      subscription.unsubscribe();
      return calls;
    },
  };
}

test("everything that is read is asked of the leader", async () => {
  const cluster = newCluster();
  const watching = await connectTo(server.url);
  const calls = await watchCalls(watching);
  const old = await openJetStream(connection, { cluster });
  await old.log.append(1, null, frame, 1);
  const storage = await openJetStream(connection, { cluster });
  await storage.log.append(1, null, frame, 2);
  // It is decided by reading.
  expect(await old.log.append(1, 1, frame, 1)).toEqual({ kind: "refused", lastSequence: 2 });
  for await (const record of storage.log.scan(1, 1)) expect(record.frame).toEqual(frame);
  await storage.log.readRanges(1, [{ sequence: 1, offset: 0, length: 1 }]);
  const sha256 = await storage.blobs.put(frame);
  expect(await storage.blobs.get(sha256)).toEqual(frame);
  await storage.blobs.readRange(sha256, 1, 2);
  await storage.blobs.delete(sha256);
  await storage.records.put("key", frame, 0);
  expect(await storage.records.list("k")).toHaveLength(1);
  await storage.log.trim(1, 2);
  await storage.close();
  const read = [...new Set(await calls.stop())].filter((call) => call.includes("GET"));
  await watching.close();
  const streams = ["LOG_0", "BLOBS", "RECORDS"].map((name) => `CAXTON_${cluster}_${name}`);
  expect(read.sort()).toEqual(streams.map((stream) => `STREAM.MSG.GET.${stream}`).sort());
});

test("a node that follows a partition and takes it over reads each frame once", async () => {
  const cluster = newCluster();
  const owner = await openJetStream(connection, { cluster });
  const standby = await openJetStream(connection, { cluster });
  for (const last of [null, 1, 2]) await owner.log.append(1, last, frame, 1);
  const watching = await connectTo(server.url);
  const calls = await watchCalls(watching);
  for await (const record of standby.log.scan(1, 1)) {
    expect(record.frame).toEqual(frame);
    // The caller may change the frame or transfer it to another thread.
    record.frame.fill(1);
  }
  expect(await standby.log.append(1, null, frame, 2)).toEqual({ kind: "acked", sequence: 4 });
  const ranges = [1, 2, 3].map((sequence) => ({ sequence, offset: 0, length: 10 }));
  expect(await standby.log.readRanges(1, ranges)).toEqual([frame, frame, frame]);
  const reads = (await calls.stop()).filter((call) => call.startsWith("STREAM.MSG.GET"));
  await watching.close();
  expect(reads).toHaveLength(3);
});

test("no follower answers for a stream", async () => {
  const cluster = newCluster();
  const storage = await openJetStream(connection, { cluster });
  await storage.log.append(1, null, frame, 1);
  for (const name of ["LOG_0", "BLOBS", "RECORDS"]) {
    const direct = `$JS.API.DIRECT.GET.CAXTON_${cluster}_${name}`;
    const asked = connection.request(direct, JSON.stringify({ seq: 1 }), { timeout: 10_000 });
    await expect(asked).rejects.toThrow("no responders");
  }
});

test("a repeated listing reads only the records that have changed", async () => {
  const cluster = newCluster();
  const { records: writer } = await openJetStream(connection, { cluster });
  const { records: reader } = await openJetStream(connection, { cluster });
  const keys = Array.from({ length: 20 }, (_, i) => `agents/${10 + i}`);
  for (const key of keys) await writer.put(key, frame, 0);
  const listed = async () => (await reader.list("agents/")).map((r) => `${r.key} ${r.revision}`);
  await listed();
  await writer.put("agents/11", frame, 1);
  await writer.delete("agents/12", 1);
  await writer.put("agents/0", frame, 0);
  await writer.put("other", frame, 0);
  const expected = [
    "agents/0 1",
    "agents/10 1",
    "agents/11 2",
    ...keys.slice(3).map((key) => `${key} 1`),
  ];
  const calls = await watchCalls(connection);
  expect(await listed()).toEqual(expected);
  expect(await listed()).toEqual(expected);
  // Four changes, and in each listing one read that finds the end of the stream.
  expect((await calls.stop()).filter((call) => call.includes("GET"))).toHaveLength(6);
});

test("a listing has every earlier write, also while the records are written again and again", async () => {
  const cluster = newCluster();
  const { records: writer } = await openJetStream(connection, { cluster });
  const { records: reader } = await openJetStream(connection, { cluster });
  const written = new Map(Array.from({ length: 8 }, (_, i) => [`k${i}`, 0]));
  let isOver = false;
  const writing = [...written.keys()].map(async (key) => {
    while (!isOver) written.set(key, (await writer.put(key, frame, null)).revision);
  });
  const outdated: string[] = [];
  for (let round = 0; round < 60; round++) {
    const before = [...written];
    const listed = new Map((await reader.list("k")).map(({ key, revision }) => [key, revision]));
    for (const [key, revision] of before) if ((listed.get(key) ?? 0) < revision) outdated.push(key);
  }
  isOver = true;
  await Promise.all(writing);
  expect(outdated).toEqual([]);
});

test("lists that are polled together share one request, and still see each write of another node", async () => {
  const cluster = newCluster();
  const listsOf = async (): Promise<SharedList<string>[]> => {
    const { records } = await openJetStream(connection, { cluster });
    const keys = ["auth/tokens", "auth/grants"] as const;
    return keys.map((key) => new SharedList<string>({ records, key, idOf: (item) => item }));
  };
  const [written, polled] = [await listsOf(), await listsOf()];
  const poll = (): Promise<unknown> => Promise.all(polled.map((list) => list.refresh()));
  for (const items of [["valid"], []]) {
    for (const [i, list] of written.entries()) {
      await list.change(() => items);
      await poll();
      expect(polled[i]!.all).toEqual(items);
    }
  }

  const calls = await watchCalls(await connectTo(server.url));
  await poll();
  const own = (await calls.stop()).filter((call) => call.includes(cluster));
  expect(own).toEqual([`STREAM.MSG.GET.CAXTON_${cluster}_RECORDS`]);
});

test.each([true, false])(
  "a gap that a starting node sees is damage only if the owner has not trimmed the log meanwhile (trimmed: %s)",
  async (isTrimmed) => {
    const cluster = newCluster();
    const owner = await openJetStream(connection, { cluster });
    await owner.log.append(1, null, frame, 1);
    for (const last of [1, 2, 3]) await owner.log.append(1, last, frame, 1);
    // The messages arrive in one batch, so a real trim can't be placed between two of them.
    const { streams } = await jetstreamManager(connection);
    let trim: Promise<unknown> | undefined;
    // oxlint-disable-next-line typescript/unbound-method -- it is called with its object
    const { add } = PartitionIndex.prototype;
    const gap = vi
      .spyOn(PartitionIndex.prototype, "add")
      .mockImplementationOnce(add)
      .mockImplementationOnce(() => {
        if (isTrimmed) trim = streams.purge(`CAXTON_${cluster}_LOG_0`, { seq: 3 });
        throw new CaxtonError("STORAGE_CORRUPT");
      });
    // oxlint-disable-next-line typescript/unbound-method -- it is called with its object
    const { streamInfo } = JetStreamApi.prototype;
    const info = vi.spyOn(JetStreamApi.prototype, "streamInfo").mockImplementation(async function (
      this: JetStreamApi,
      stream,
    ) {
      await trim;
      return streamInfo.call(this, stream);
    });
    const newest = await openJetStream(connection, { cluster })
      .then(async (storage) => (await storage.log.append(1, 4, frame, 1)).kind)
      .catch((error: unknown) => (error as CaxtonError).code);
    for (const spy of [gap, info]) spy.mockRestore();
    expect(newest).toBe(isTrimmed ? "acked" : "STORAGE_CORRUPT");
  },
);

describe.each([
  { size: "small", bytes: 60_000, messages: 1 },
  { size: "large", bytes: 600_000, messages: 4 },
])("ranges of a $size blob", ({ size, bytes, messages }) => {
  const content = frameOf(size, bytes);
  const offsets = Array.from({ length: 100 }, (_, i) => (i * bytes) / 100);

  async function stored(blobCacheBytesMax = 2 ** 20) {
    // The test decides when the cache is dropped.
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const cluster = newCluster();
    // Stores the blob before the start, whose search for abandoned chunks would otherwise read them.
    const writer = await openJetStream(connection, { cluster });
    const sha256 = await writer.blobs.put(content);
    await writer.close();
    const { blobs } = await openJetStream(connection, { cluster, blobCacheBytesMax });
    return { cluster, blobs, sha256 };
  }

  /** Reads all ranges at once, and returns the number of messages that this has loaded. */
  async function readAll(blobs: Blobs, sha256: string): Promise<number> {
    const loads = vi.spyOn(JetStreamApi.prototype, "message");
    const ranges = await Promise.all(offsets.map((at) => blobs.readRange(sha256, at, 10)));
    expect(ranges).toEqual(offsets.map((at) => new Uint8Array(content.subarray(at, at + 10))));
    // The caller may change the bytes.
    for (const range of ranges) range!.fill(0);
    const count = loads.mock.calls.filter(([stream]) => stream.endsWith("BLOBS")).length;
    loads.mockRestore();
    return count;
  }

  test("load each message once", async () => {
    const { blobs, sha256 } = await stored();
    expect([await readAll(blobs, sha256), await readAll(blobs, sha256)]).toEqual([messages, 0]);
  });

  test("are loaded again for a retry", async () => {
    const { blobs, sha256 } = await stored();
    await readAll(blobs, sha256);
    const loads = vi.spyOn(JetStreamApi.prototype, "message");
    onTestFinished(() => loads.mockRestore());
    await blobs.readRange(sha256, 0, 10, true);
    expect(loads).toHaveBeenCalled();
  });

  test("are not kept beyond the size of the cache", async () => {
    const { blobs, sha256 } = await stored(bytes / 2);
    await readAll(blobs, sha256);
    expect(await readAll(blobs, sha256)).toBeGreaterThan(0);
  });

  test("are gone when the blob is deleted, and back when it is stored again", async () => {
    const { blobs, sha256 } = await stored();
    await readAll(blobs, sha256);
    await blobs.delete(sha256);
    expect(await blobs.readRange(sha256, 0, 10)).toBeUndefined();
    await blobs.put(content);
    expect(await readAll(blobs, sha256)).toBe(messages);
  });

  test("are gone soon after another node has deleted the blob", async () => {
    const { cluster, blobs, sha256 } = await stored();
    await readAll(blobs, sha256);
    await (await openJetStream(connection, { cluster })).blobs.delete(sha256);
    expect(await blobs.readRange(sha256, 0, 0)).toBeUndefined();
    expect(await blobs.get(sha256)).toBeUndefined();
    await vi.advanceTimersByTimeAsync(5000);
    expect(await blobs.readRange(sha256, 0, 10)).toBeUndefined();
  });
});
