/** Earlier releases skipped the retry of a dead letter if they recovered with a lower limit. This one opens their data whole. */
import { expect, test } from "vitest";
import { bytes } from "../support/wire.ts";
import { askKeeper, deployKeeper } from "./keeper.ts";
import { command, deadLettersOf, startNode, temporaryDirectory } from "./nodes.ts";
import { launcherOf, UNLOGGED_EVICTIONS } from "./versions.ts";

const ACTOR = "default/keeper/a";
const SETS = ["partitions.count=1", "snapshots.intervalMs=600000"];
const LOW = [...SETS, "limits.deadLettersMax=2"];

/** Starts the earlier release, and fills it with five dead letters that succeed when they are retried. */
async function earlierWithLetters() {
  const options = { directory: temporaryDirectory(), launcher: launcherOf(UNLOGGED_EVICTIONS) };
  const node = await startNode({ ...options, sets: SETS });
  await deployKeeper(node.wire, "keeper");
  for (let i = 0; i < 5; i++) await node.wire.send({ receiver: ACTOR, content: bytes("fail") });
  await expect.poll(() => deadLettersOf(node.wire)).toHaveLength(5);
  await askKeeper(node.wire, ACTOR, "open");
  const ids = (await deadLettersOf(node.wire)).map(({ id }) => id);
  const run = (...args: string[]) => command(options.launcher, args, node);
  return { options, node, ids, run };
}

test("starts on a log with a retry that has kept the earlier release from starting", async () => {
  const { options, node, ids, run } = await earlierWithLetters();
  await run("dead-letter", "retry", ids[0]!);
  expect(await askKeeper(node.wire, ACTOR, "show")).toMatchObject({ count: 1 });
  await node.server.kill("SIGKILL");
  await expect(startNode({ ...options, sets: LOW })).rejects.toThrow("of the log was accepted");

  const { wire } = await startNode({ directory: options.directory, sets: LOW });
  expect(await askKeeper(wire, ACTOR, "show")).toMatchObject({ count: 1 });
  expect((await deadLettersOf(wire)).map(({ id }) => id)).toEqual(ids.slice(3));
});

test("handles the messages whose retries the earlier release has skipped before it wrote on", async () => {
  const { options, node, ids, run } = await earlierWithLetters();
  await run("agent", "suspend", "keeper");
  for (const id of [ids[0], ids[4], ids[1]]) await run("dead-letter", "retry", id!);
  await node.server.kill("SIGKILL");

  const low = await startNode({ ...options, sets: LOW });
  await command(options.launcher, ["agent", "resume", "keeper"], low);
  await askKeeper(low.wire, ACTOR, "add");
  const { checksum, count } = await askKeeper(low.wire, ACTOR, "add");
  expect(count, "two of the three retries are lost").toBe(3);
  await low.server.kill("SIGKILL");

  for (let start = 0; start < 2; start++) {
    const { wire, server } = await startNode({ directory: options.directory, sets: LOW });
    await expect.poll(() => askKeeper(wire, ACTOR, "show")).toMatchObject({ count: 5, checksum });
    expect((await deadLettersOf(wire)).map(({ id }) => id)).toEqual(ids.slice(2, 4));
    await server.kill("SIGKILL");
  }
});
