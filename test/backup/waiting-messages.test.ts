/** Backups have the messages that wait in the streams of NATS, and events that were not published. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { expect, onTestFinished, test } from "vitest";
import { type ArchivedCopy, RECORDS_TRACK } from "../../src/backup/archive/layout.ts";
import { subjectsOf } from "../../src/base/nats/subjects.ts";
import { runCommand } from "../support/command-line.ts";
import { startNatsCluster, startNatsServer } from "../support/nats-servers.ts";
import { startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { manifest, Wire } from "../support/wire.ts";
import { archiveAt, caughtUp, newestReader, testFolder } from "./archive-folder.ts";
import { restore, restoreInOwnProcess, runStorage, toTime } from "./restore-support.ts";

const POLL = { timeout: 60_000, interval: 250 };

/** Lists the first word of each message, and marks old work. */
const SOURCE = `const seen = [];
export function onMessage({ text, headers }, ctx) {
  const [word, topic, content] = text.split(" ", 3);
  if (word === "seen") return seen.join();
  if (word === "emit") ctx.emit(topic, content);
  else seen.push(word + (headers["caxton-old-work"] ? "*" : "") + (headers["mark"] ?? ""));
  return "done";
}`;

/** A place for one server, with nats-servers of its own. */
async function site(cluster: string, more: readonly string[] = [], replicas: 1 | 3 = 1) {
  const options = { storeBytesMax: 8 * 1024 ** 3 };
  const all =
    replicas === 1 ? [await startNatsServer(options)] : (await startNatsCluster(options)).servers;
  for (const each of all) onTestFinished(() => each.dispose());
  const nats = all[0]!;
  const folder = testFolder();
  const [directory, archive, file] = ["data", "archive", "file"].map((name) => join(folder, name));
  const sets = [
    ...["storage.engine=jetstream", `storage.nats.servers=${nats.url}`],
    ...[`storage.nats.cluster=${cluster}`, `backup.url=${archive}`, "backup.intervalMs=200"],
    `storage.nats.replicas=${replicas}`,
    ...more,
  ];
  const connection = await connect({ servers: nats.url });
  onTestFinished(() => connection.close());
  const jsm = await jetstreamManager(connection);
  const publish = async (subject: string, text: string, fields: Record<string, string> = {}) => {
    const head = headers();
    for (const [name, value] of Object.entries(fields)) head.set(name, value);
    const js = jetstream(connection);
    return (await js.publish(`caxton.v1.${subject}`, text, { headers: head })).seq;
  };
  const start = async () => {
    const server = await startServerProcess({ directory: directory!, sets });
    const wire = new Wire(server.endpoint);
    onTestFinished(() => (wire.close(), server.dispose()));
    const caxton = async (...args: string[]) => {
      const { code, stderr } = await runCommand(["--endpoint", server.endpoint, ...args]);
      expect(code, stderr).toBe(0);
    };
    const deploy = (name: string, spec: object) =>
      wire.deployTypeScript(manifest(name, JSON.stringify(spec)), { "index.ts": SOURCE });
    // A full mailbox refuses the question.
    const ask = (actor: string, text = "seen") =>
      wire.askText(`default/${actor}`, text).catch(String);
    return { server, caxton, deploy, ask };
  };
  const restoreFrom = (args: readonly string[], env?: Record<string, string>) =>
    restore([...args, "--to", "jetstream", "--to-directory", directory!], sets, env);
  const copyTo = (target: string, ...args: string[]) => {
    const engines = ["--from", "jetstream", "--to", "embedded", "--to-directory", target];
    const own = [...sets, `storage.directory=${directory}`];
    return runStorage(["copy", ...engines, ...args], own);
  };
  return { archive: archive!, file: file!, jsm, connection, publish, start, restoreFrom, copyTo };
}

async function lastObservation(url: string) {
  return (await (await newestReader(await archiveAt(url))).end(RECORDS_TRACK))?.observation;
}

/** Resolves with a time at which the archive has a copy of the streams that `isWanted`. It is current, if the streams are quiet. */
async function timeOfCopy(url: string, isWanted: (copy: ArchivedCopy) => boolean) {
  await until(() => existsSync(join(url, "timelines")));
  const archive = await archiveAt(url);
  await caughtUp(archive);
  const hasWantedCopy = async () => {
    const reader = await newestReader(archive);
    const base = (await reader.recordBases()).at(-1)!;
    let copy: ArchivedCopy | undefined;
    for await (const frame of reader.recordChanges(base, Date.now())) copy = frame.copy ?? copy;
    return copy !== undefined && isWanted(copy);
  };
  // Each look reads all copied messages.
  await expect.poll(hasWantedCopy, { ...POLL, timeout: 300_000 }).toBe(true);
  const timeMs = Date.now();
  await until(async () => ((await lastObservation(url))?.begunMs ?? 0) > timeMs);
  await caughtUp(archive);
  return timeMs;
}

test("restored streams deliver each waiting message once and in order", async () => {
  const old = await site("old");
  const node = await old.start();
  await node.deploy("source", { publish: ["news"] });
  await node.deploy("quick", { subscribe: ["news", "other"] });
  await node.deploy("slow", { subscribe: ["news"], limits: { mailboxMessagesMax: 1 } });
  await node.caxton("agent", "suspend", "slow");
  await node.ask("source/a", "emit news t1");
  await node.ask("source/a", "emit news t2");
  await expect.poll(() => node.ask("quick/default"), POLL).toBe("t1,t2");
  const topics = "CAXTON_old_TOPICS";
  // The old stream has a gap, a settled message, and two messages with one id.
  await old.jsm.streams.deleteMessage(topics, await old.publish("topic.nobody", "gone"));
  await old.publish("topic.other", "o1");
  await old.jsm.streams.update(topics, { duplicate_window: 100e6 });
  const first = await old.publish("topic.news", "t3", { "Nats-Msg-Id": "same", mark: "!" });
  await until(
    async () => (await old.publish("topic.news", "t4", { "Nats-Msg-Id": "same" })) > first,
  );
  await old.publish("send.default.slow.a", "s1");
  await old.publish("send.default.slow.a", "s2", { "Nats-Expected-Stream": "CAXTON_old_SEND" });
  await old.publish("send.default.quick.a", "q1");
  await old.publish("send.*.slow.a", "refused");
  // More than one batch of the archive takes.
  const large = Array.from({ length: 70 }, (_, i) => `l${i}`);
  let last = 0;
  for (const word of large) last = await old.publish("send.default.slow.a", word.padEnd(200_000));
  await expect.poll(() => node.ask("quick/a"), POLL).toBe("q1");
  await node.caxton("backup", "create", old.file);
  const timeMs = await timeOfCopy(
    old.archive,
    ({ ranges: [sends, news], cursors, ends }) =>
      sends?.last === last &&
      news!.progress!["caxton.progress"]!.startsWith(`{"readUpTo":${news!.last},`) &&
      ends.every((end, partition) => cursors[`events/nats/${partition}`] === end),
  );
  await node.server.kill("SIGTERM");

  const embedded = ["--to-directory", join(testFolder(), "data")];
  expect((await old.copyTo(embedded[1]!)).output).toMatch(/would be lost[^]*--drop-waiting/);
  const refused = await restore([old.file, ...embedded]);
  expect(refused.output).toMatch(/would be lost[^]*--drop-waiting[^]*INVALID_CONFIG/);
  expect(existsSync(embedded[1]!)).toBe(false);
  expect((await restore([old.file, ...embedded, "--drop-waiting"])).output).toContain("left out");

  const expectAll = async (place: typeof old) => {
    const { ask, caxton, server } = await place.start();
    await place.publish("topic.news", "t5");
    await place.publish("send.default.slow.a", "s3");
    await place.publish("send.default.quick.a", "q2");
    await caxton("agent", "resume", "slow");
    await expect.poll(() => ask("slow/default"), POLL).toBe("t1,t2*,t3*!,t4*,t5");
    const sent = ["s1", "s2*", ...large.map((word) => `${word}*`), "s3"];
    await expect.poll(() => ask("slow/a"), POLL).toBe(sent.join());
    await expect.poll(() => ask("quick/default"), POLL).toBe("t1,t2,o1,t3*!,t4*,t5");
    await expect.poll(() => ask("quick/a"), POLL).toBe("q1,q2");
    await server.dispose();
  };
  // Each copy has waited for longer than these ids last, so only the copied progress keeps subscribers from getting messages twice.
  const fromArchive = await site("from-archive", ["limits.dedupWindowMs=1000"]);
  const seen = fromArchive.connection.subscribe("caxton.v1.>");
  const archived = await fromArchive.restoreFrom(["--from", old.archive, ...toTime(timeMs)]);
  expect(archived).toMatchObject({ code: 0, output: expect.stringContaining("wait there again") });
  await fromArchive.connection.flush();
  expect(seen.getReceived()).toBe(0);
  await expectAll(fromArchive);

  // The first attempt is killed. The restored server is backed up and restored in turn.
  const fromFile = await site("from-file");
  const killing = { CAXTON_FAULT_POINT: "restore.before-records" };
  expect(await fromFile.restoreFrom([old.file], killing)).not.toMatchObject({ code: 0 });
  expect(await fromFile.restoreFrom([old.file])).toMatchObject({ code: 0 });
  const between = await fromFile.start();
  await between.caxton("backup", "create", fromFile.file);
  await between.server.dispose();
  const again = await site("again", [], 3);
  expect(await again.restoreFrom([fromFile.file])).toMatchObject({ code: 0 });
  await expectAll(again);
}, 600_000);

test("a cluster's backups have the events from before the newest checkpoint that a pause holds", async () => {
  const sets = ["cluster.enabled=true", "snapshots.intervalMs=100", "retention.logMs=0"];
  const old = await site("old", sets);
  const node = await old.start();
  await node.deploy("source", { publish: ["news"] });
  await node.deploy("reader", { subscribe: ["news"] });
  await node.ask("source/a", "emit news before");
  await expect.poll(() => node.ask("reader/default"), POLL).toBe("before");
  await node.caxton("backup", "create", old.file);
  await node.server.dispose();

  const paused = await site("paused", sets);
  expect(await paused.restoreFrom([old.file, "--paused"])).toMatchObject({ code: 0 });
  const held = await paused.start();
  await held.ask("source/a", "emit news held");
  // The stop makes a checkpoint. The next start finds an empty archive, so its first base has that checkpoint.
  await held.server.kill("SIGTERM");
  const copied = await paused.copyTo(join(testFolder(), "data"));
  // The count has "before" too if its cursor was not saved yet.
  expect(copied.output).toMatch(/as accepted \([12]\) would be lost[^]*caxton backup resume/);
  rmSync(paused.archive, { recursive: true });
  const restarted = await paused.start();
  await restarted.caxton("backup", "create", paused.file);
  await timeOfCopy(paused.archive, () => true);
  await restarted.server.dispose();

  for (const origin of [[paused.file], ["--from", paused.archive]]) {
    const args = [...origin, "--to-directory", join(testFolder(), "data")];
    const embedded = await restoreInOwnProcess(args);
    expect(embedded.output).toMatch(/as accepted \([12]\) would be lost[^]*INVALID_CONFIG/);
    const place = await site("restored", sets);
    expect(await place.restoreFrom([...origin, "--no-paused"])).toMatchObject({ code: 0 });
    const { ask, server } = await place.start();
    await ask("source/a", "emit news after");
    await expect.poll(() => ask("reader/default"), POLL).toBe("before,held*,after");
    await server.dispose();
  }
}, 600_000);

test("a subscriber gets an event once, also if JetStream no longer knows that it was published", async () => {
  const place = await site("old");
  const node = await place.start();
  await node.deploy("source", { publish: ["news", "unheard"] });
  await node.deploy("reader", { subscribe: ["news"] });
  await place.jsm.streams.update("CAXTON_old_TOPICS", { duplicate_window: 100e6 });
  await node.ask("source/a", "emit news first");
  await expect.poll(() => node.ask("reader/default"), POLL).toBe("first");
  await node.server.kill("SIGKILL");
  const { recordStream, record } = subjectsOf("old");
  const forgetCursors = async () => {
    for (const partition of [0, 1, 2, 3])
      await place.jsm.streams.purge(recordStream, { filter: record(`events/nats/${partition}`) });
  };
  await forgetCursors();

  const { ask, server } = await place.start();
  await ask("source/a", "emit news second");
  await expect.poll(() => ask("reader/default"), POLL).toBe("first,second");
  expect((await place.jsm.streams.info("CAXTON_old_TOPICS")).state.messages).toBe(3);

  // Accepted messages don't count as waiting, nor do events without a subscriber, or that their agent does not publish.
  await ask("reader/b", "emit news unlisted");
  await ask("source/a", "emit unheard x");
  await ask("source/a", "emit news third");
  await expect.poll(() => ask("reader/default"), POLL).toBe("first,second,third");
  const { last_seq: last } = (await place.jsm.streams.info("CAXTON_old_TOPICS")).state;
  await timeOfCopy(
    place.archive,
    (copy) => Number(copy.lastSequences.split(" ").at(-1)) >= last && copy.ranges.length === 0,
  );
  await place.publish("send.default.reader.a", "sent");
  await expect.poll(() => ask("reader/a"), { ...POLL, interval: 1 }).toBe("sent");
  await server.kill("SIGTERM");
  await forgetCursors();
  expect(await place.copyTo(join(testFolder(), "data"))).toMatchObject({ code: 0 });
});

test("a node that stops copies the streams, and an erasure after the restore drops an actor's backlog", async () => {
  const old = await site("old", ["backup.intervalMs=60000"]);
  const node = await old.start();
  await node.deploy("slow", { limits: { mailboxMessagesMax: 1 } });
  await node.caxton("agent", "suspend", "slow");
  await until(() => existsSync(join(old.archive, "timelines")));
  await until(
    async () => (await (await newestReader(await archiveAt(old.archive))).end(3)) !== undefined,
  );
  for (const word of ["s1", "s2", "s3"])
    for (const key of ["erased", "kept"]) await old.publish(`send.default.slow.${key}`, word);
  await node.server.kill("SIGTERM");
  expect(node.server.lines.join()).not.toContain("stopped before");

  const place = await site("restored");
  expect(await place.restoreFrom(["--from", old.archive])).toMatchObject({ code: 0 });
  const { ask, caxton } = await place.start();
  await expect
    .poll(() => caxton("actor", "delete", "default/slow/erased", "--yes"), POLL)
    .toBeUndefined();
  await place.publish("send.default.slow.erased", "new");
  await caxton("agent", "resume", "slow");
  await expect.poll(() => ask("slow/kept"), POLL).toMatch(/^s1\*?,s2\*,s3\*$/);
  await expect.poll(() => ask("slow/erased"), POLL).toBe("new");
});

test("the archive keeps the last observation of an idle node that is killed", async () => {
  const old = await site("old");
  const node = await old.start();
  await old.publish("topic.nobody", "before");
  await timeOfCopy(
    old.archive,
    ({ lastSequences, ranges }) => lastSequences !== "" && ranges.length === 0,
  );
  await node.server.kill("SIGKILL");
  const { begunMs, lastSequences } = (await lastObservation(old.archive))!;
  await old.publish("topic.nobody", "unseen");
  const downMs = Date.now();
  await old.start();
  await timeOfCopy(old.archive, (copy) => copy.lastSequences !== lastSequences);

  const args = ["--from", old.archive, "--dry-run", "--accept-old-copy", ...toTime(downMs)];
  const { code, output } = await restore(args);
  expect(code, output).toBe(0);
  expect(output).toContain(`clients published from ${toTime(begunMs)[1]} to ${toTime(downMs)[1]}`);
});
