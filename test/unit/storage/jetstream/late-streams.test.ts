/** A server of a cluster answers "stream not found" until it has made the files of a stream that it was assigned. */
import { jetstreamManager } from "@nats-io/jetstream";
import { expect, test } from "vitest";
import { LATE_PREFIX, serveLateStreams } from "../../../support/late-streams.ts";
import { messageOf } from "../support.ts";
import { newCluster, openJetStream, serverForFile } from "./support.ts";

const { connection } = await serverForFile();
const apiPrefix = LATE_PREFIX;
const twoOfThree = (nth: number): boolean => nth % 3 !== 0;

test("waits for new streams that a server does not have yet", async () => {
  const cluster = newCluster();
  const refused = await serveLateStreams(connection, (nth) => nth % 2 === 0);
  const storage = await openJetStream(connection, { cluster, apiPrefix });
  await storage.records.put("a", Buffer.from("1"), 0);
  expect(await storage.records.list("")).toMatchObject([{ key: "a" }]);
  expect(refused).toContain(`STREAM.INFO.CAXTON_${cluster}_LOG_0`);
  expect(refused).toContain(`STREAM.MSG.GET.CAXTON_${cluster}_RECORDS`);
});

test("takes the streams of another node neither for lost nor for absent", async () => {
  const cluster = newCluster();
  const first = await openJetStream(connection, { cluster });
  const sha256 = await first.blobs.put(Buffer.from("kept"));
  const refused = await serveLateStreams(connection, twoOfThree);
  const second = await openJetStream(connection, { cluster, apiPrefix });
  expect(second.opening.created).toBe(false);
  expect(await second.blobs.list()).toEqual([sha256]);
  expect(refused.join()).not.toContain("CREATE");
});

test.each(["LOG_0", "BLOBS", "RECORDS"])("refuses to create the lost stream %s", async (name) => {
  const cluster = newCluster();
  const first = await openJetStream(connection, { cluster });
  await first.blobs.put(Buffer.from("kept"));
  await first.close();
  const manager = await jetstreamManager(connection);
  const stream = `CAXTON_${cluster}_${name}`;
  await manager.streams.delete(stream);
  await serveLateStreams(connection, twoOfThree);
  const opening = openJetStream(connection, { cluster, apiPrefix });
  expect(await messageOf(opening)).toContain(`${stream} is missing`);
  expect(await manager.streams.names().next()).not.toContain(stream);
});
