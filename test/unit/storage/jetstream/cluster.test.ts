/** Three servers: the leader of a stream moves, or dies, amid appends. */
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Storage } from "../../../../src/storage/index.ts";
import { JetStreamApi } from "../../../../src/storage/jetstream/client/jetstream-api.ts";
import { NatsLink } from "../../../../src/storage/jetstream/client/nats-link.ts";
import { incompleteCopies } from "../../../../src/storage/jetstream/incomplete-copies.ts";
import { CopyProgress } from "../../../../src/storage/jetstream/membership/copy-progress.ts";
import { clusterForFile, newCluster, openJetStream, PersistentWriter } from "./support.ts";
import { collect } from "../support.ts";

const { servers, connection } = await clusterForFile();
const api = new JetStreamApi(new NatsLink(connection, "_INBOX"));
const NAMES = servers.servers.map(({ name }) => name);

/** Undefined while there is none. */
async function leaderOf(stream: string): Promise<string | undefined> {
  const subject = `$JS.API.STREAM.INFO.${stream}`;
  const answer = await connection.request(subject, "", { timeout: 500 }).catch(() => undefined);
  const info = answer?.json<{ cluster?: { leader?: string } }>();
  return info?.cluster?.leader;
}

async function otherLeader(stream: string, than: string | undefined): Promise<void> {
  await expect
    .poll(() => leaderOf(stream), { timeout: 20_000, interval: 50 })
    .toSatisfy((leader) => leader !== undefined && leader !== than);
}

/** Four writers until the disturbance is over and some more frames are written; then all is compared. */
async function writeThrough(disturb: (stream: string) => Promise<unknown>): Promise<void> {
  const cluster = newCluster();
  const options = { cluster, replicas: 3, sizeBytesMax: 64 * 1024 * 1024 } as const;
  const storage = await openJetStream(connection, options);
  let isOver = false;
  const write = async (partition: number): Promise<string[]> => {
    const writer = new PersistentWriter(storage, partition);
    const names: string[] = [];
    for (let left = 10; left > 0; left -= isOver ? 1 : 0) {
      const name = `frame ${partition} ${names.length}`;
      names.push(name);
      expect(await writer.append(Buffer.from(name))).toBe(names.length);
      // So that there are not too many to compare.
      await delay(2);
    }
    return names;
  };
  const writing = Promise.all([0, 1, 2, 3].map(write));
  await disturb(`CAXTON_${cluster}_LOG_0`);
  isOver = true;
  const written = await writing;
  for (const reader of [storage, await openJetStream(connection, options)]) {
    for (const [partition, names] of written.entries()) {
      expect(await namesOf(reader, partition)).toEqual(names);
    }
  }
}

async function namesOf(storage: Storage, partition: number): Promise<string[]> {
  const records = await collect(storage.log.scan(partition, 1));
  expect(records.map(({ sequence }) => sequence)).toEqual(records.map((_, i) => i + 1));
  return records.map(({ frame }) => Buffer.from(frame).toString());
}

test("several nodes create the streams at the same time", async () => {
  const cluster = newCluster();
  // A request to a stream that has no leader yet gets no answer.
  const options = { cluster, replicas: 3, requestTimeoutMs: 1000 } as const;
  const storages = await Promise.all(
    [1, 1, 2].map((mib) =>
      openJetStream(connection, { ...options, sizeBytesMax: mib * 1024 * 1024 }),
    ),
  );
  await new PersistentWriter(storages[0]!, 0).append(Buffer.from("frame"));
  for (const storage of storages) expect(await namesOf(storage, 0)).toEqual(["frame"]);
});

test("servers without the space for a stream say so", async () => {
  const opening = openJetStream(connection, { replicas: 3, sizeBytesMax: 1024 ** 4 });
  await expect(opening).rejects.toMatchObject({
    code: "STORAGE_FULL",
    message: expect.stringMatching(/have no space .* Lower storage.sizeBytesMax/),
  });
});

test("the leader moves again and again: no frame is lost, none is there twice", async () => {
  await writeThrough(async (stream) => {
    for (let moves = 0; moves < 3; moves++) {
      const before = await leaderOf(stream);
      // Its answer may be lost on the way.
      const subject = `$JS.API.STREAM.LEADER.STEPDOWN.${stream}`;
      await connection.request(subject, "", { timeout: 500 }).catch(() => undefined);
      await otherLeader(stream, before);
    }
  });
});

test("the leader is killed: no frame is lost, none is there twice", async () => {
  await writeThrough(async (stream) => {
    const leader = await leaderOf(stream);
    const server = servers.servers.find(({ name }) => name === leader);
    await server!.kill();
    await otherLeader(stream, leader);
    await server!.start();
  });
});

test("names the server that lacks a part of the data, until it has caught up", async () => {
  const storage = await openJetStream(connection, { replicas: 3 });
  const named = () => storage.incompleteCopies();
  await expect.poll(named).toEqual([]);
  const server = servers.servers[0]!;
  await server.kill();
  await expect.poll(named).toEqual([server.name]);
  await server.start();
  await expect.poll(named).toEqual([]);
});

test("names a server that lacks only a few changes, but stores none", async () => {
  const cluster = newCluster();
  const stream = `CAXTON_${cluster}_LOG_0`;
  const storage = await openJetStream(connection, { cluster, partitions: 1, replicas: 3 });
  const writer = new PersistentWriter(storage, 0);
  await writer.append(Buffer.from("first"));
  await expect.poll(() => incompleteCopies(api, [stream])).toEqual([]);
  const { leader } = (await api.streamInfo(stream)).cluster!;
  const others = servers.servers.filter(({ name }) => name !== connection.info!.server_name);
  const follower = others.find(({ name }) => name !== leader)!;
  follower.pause();
  try {
    await writer.append(Buffer.from("second"));
    expect(await incompleteCopies(api, [stream])).toContain(follower.name);
  } finally {
    follower.resume();
  }
  await expect.poll(() => incompleteCopies(api, [stream])).toEqual([]);
});

test("streams of the nodes' own servers get the replicas that a larger cluster needs, one by one", async () => {
  const cluster = newCluster();
  const replicasOf = async (stream: string): Promise<number> => {
    const subject = `$JS.API.STREAM.INFO.CAXTON_${cluster}_${stream}`;
    const { config } = (await connection.request(subject)).json<{
      config: { num_replicas: number };
    }>();
    return config.num_replicas;
  };
  // While the third server is stopped, all streams are on the other two and can't get their last replica.
  const third = servers.servers[0]!;
  await third.kill("SIGTERM");
  const before = await openJetStream(connection, { cluster, partitions: 1 });
  await new PersistentWriter(before, 0).append(Buffer.from("frame"));
  const larger = { cluster, partitions: 1, replicas: 3, hasOwnServers: true };
  for (const replicas of [2, 3]) {
    const storage = await openJetStream(connection, larger);
    await expect.poll(() => replicasOf("LOG_0")).toBe(replicas);
    await expect.poll(() => replicasOf("RECORDS")).toBe(replicas);
    if (replicas === 2) {
      // The last copy is named before it is among the replicas of any stream.
      await expect.poll(() => storage.incompleteCopies()).toEqual(["of a new node"]);
      await third.start();
    }
    const current = (): Promise<boolean> => new CopyProgress(cluster).haveMajorities(api, NAMES);
    await expect.poll(current).toBe(true);
  }
  // One server is no majority for a new one to join, although it may be the leader.
  expect(await new CopyProgress(cluster).haveMajorities(api, NAMES.slice(2))).toBe(false);
  // A node that still has the old list of nodes.
  const old = await openJetStream(connection, { ...larger, replicas: 1 });
  expect(await namesOf(old, 0)).toEqual(["frame"]);
});
