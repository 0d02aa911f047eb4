import { jetstreamManager } from "@nats-io/jetstream";
import { expect, test } from "vitest";
import { bytesFreeIn } from "../../../../src/storage/jetstream/space-meter.ts";
import { newCluster, openJetStream, serverForFile } from "./support.ts";

const { connection } = await serverForFile({ storeBytesMax: 256 * 1024 * 1024 });

test("knows no free space without a limit, and otherwise that of the blob stream", async () => {
  const cluster = newCluster();
  const storage = await openJetStream(connection, { cluster });
  expect((await storage.space()).bytesFree).toBe(Infinity);
  const { streams } = await jetstreamManager(connection);
  await streams.update(`CAXTON_${cluster}_BLOBS`, { max_bytes: 1_000_000 });
  await storage.blobs.put(new Uint8Array(600_000));
  const { bytesFree, boundBy } = await storage.space();
  expect([Math.round(bytesFree / 10_000), boundBy]).toEqual([40, "stream"]);
});

test("counts the frames of another node within the number of measurements that it reports", async () => {
  const options = { cluster: newCluster(), hasSeveralNodes: true, partitions: 4 };
  const [own, other] = [
    await openJetStream(connection, options),
    await openJetStream(connection, options),
  ];
  const before = (await own.space()).bytes;
  // The first measurement has read this partition's stream, so it is read last in the next round.
  await other.log.append(0, 0, new Uint8Array(10_000), 1);
  let space = await own.space();
  for (let calls = space.lagMeasurements!; calls > 0; calls--) space = await own.space();
  expect(space.bytes).toBeGreaterThan(before + 10_000);
});

test("divides the free space of an account by the replicas", () => {
  const usage = { storage: 300, limits: { max_storage: 900 } };
  expect(bytesFreeIn(usage, 3)).toBe(200);
  expect(bytesFreeIn({ storage: 300, limits: { max_storage: 0 }, tiers: { R3: usage } }, 3)).toBe(
    800,
  );
});
