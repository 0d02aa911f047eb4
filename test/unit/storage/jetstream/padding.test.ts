/** An erasure publishes padding to the streams of the log. It is there until its purge, and for long if the node is killed before. */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { expect, test } from "vitest";
import { subjectsOf } from "../../../../src/base/nats/subjects.ts";
import { collect } from "../support.ts";
import { newCluster, openJetStream, PersistentWriter, serverForFile } from "./support.ts";

const { connection } = await serverForFile();

test.for([1, 2])("nodes read past padding in a stream with %i partitions", async (partitions) => {
  const cluster = newCluster();
  const open = () =>
    openJetStream(connection, { cluster, partitions, sizeBytesMax: 16 * 1024 ** 2 });
  const owner = await open();
  await owner.scrubber!.begin();
  const writer = new PersistentWriter(owner, 0);
  await writer.append(Buffer.from("a"));
  const standby = await open();
  const subjects = subjectsOf(cluster);
  const pad = () =>
    jetstream(connection).publish(subjects.padding(subjects.logStreams(1)[0]!.stream), "");
  for (const frame of ["b", "c"]) {
    await pad();
    await writer.append(Buffer.from(frame));
  }
  await pad();
  for (const { log } of [standby, await open()]) {
    expect(await log.lastSequence(0)).toBe(3);
    const frames = await collect(log.scan(0, 1));
    expect(frames.map(({ frame }) => Buffer.from(frame).toString())).toEqual(["a", "b", "c"]);
  }
});

test("purges padding that a kill has left, although the stream has no space for more", async () => {
  const cluster = newCluster();
  const owner = await openJetStream(connection, { cluster, partitions: 1 });
  await owner.scrubber!.begin();
  const { padding, logStreams } = subjectsOf(cluster);
  const { stream } = logStreams(1)[0]!;
  const { streams } = await jetstreamManager(connection);
  await streams.update(stream, { max_bytes: 768 * 1024 });
  await jetstream(connection).publish(padding(stream), new Uint8Array(512 * 1024));
  await owner.scrubber!.begin();
  expect((await streams.info(stream)).state.messages).toBe(0);
});
