/** Kept history on real servers: it survives a kill, expires on an idle node, and says how far back it reaches. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { bytes, fixtureModule, manifest, Wire } from "../support/wire.ts";
import { metric } from "./crowded-node.ts";

const ACTOR = "default/adder/a";
const POLL = { timeout: 30_000 };
const KILLED_BEFORE_READY =
  /^Error: the server ended \(code null, signal SIGKILL\) before it was ready/;

test("history survives a kill after a checkpoint, and expires when the agent asks for less", async () => {
  const directory = mkdtempSync(join(tmpdir(), "caxton-retention-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const start = async (env = {}): Promise<[ServerProcess, Wire]> => {
    const sets = ["snapshots.intervalMs=100", "partitions.count=1"];
    const server = await startServerProcess({ directory, sets, env });
    const wire = new Wire(server.endpoint);
    onTestFinished(() => server.dispose().finally(() => wire.close()));
    return [server, wire];
  };
  const blobs = (): number =>
    readdirSync(join(directory, "blobs"), { recursive: true }).filter(({ length }) => length > 64)
      .length;

  let [server, wire] = await start();
  await wire.deploy(manifest("adder"), fixtureModule("adder"));
  for (let n = 1; n <= 3; n++) {
    const before = blobs();
    await wire.ask({
      receiver: ACTOR,
      id: `m${n}`,
      contentType: "text/plain",
      content: bytes("1"),
    });
    // A change during a checkpoint does not cause the next one.
    const changed = (): Promise<number> => wire.askText("default/adder/other", "1").then(blobs);
    await expect.poll(changed, POLL).toBeGreaterThanOrEqual(before + 4);
  }
  await server.kill("SIGTERM");
  const fourth = { receiver: ACTOR, id: "m4", contentType: "text/plain", content: bytes("1") };
  await start({ CAXTON_FAULT_POINT: "log.before-trim" }).then(
    async ([doomed, toDoomed]) => {
      // The checkpoint that the message causes may end the server before the reply.
      await toDoomed.ask(fourth).catch(() => undefined);
      expect((await doomed.ended).signal).toBe("SIGKILL");
    },
    // On a slow machine, a checkpoint reaches the fault point before the server is ready.
    (error: unknown) => {
      expect(String(error)).toMatch(KILLED_BEFORE_READY);
    },
  );

  [server, wire] = await start();
  await wire.ask(fourth);
  const caxton = (...args: string[]) => runCommand(["--endpoint", server.endpoint, ...args]);
  for (const turn of ["1", "2", "3", "4"]) {
    const { code, stderr } = await caxton("actor", "inspect", ACTOR, "--variables", "--at", turn);
    expect(code, stderr).toBe(0);
  }
  expect((await caxton("message", "trace", "--message", "m1")).stdout).toContain(ACTOR);
  expect(await metric(server, "caxton_history_bytes")).toBeGreaterThan(0);
  const since = await metric(server, "caxton_history_start_timestamp_seconds");

  await wire.deploy(manifest("adder", "{history: {keepMs: 500}}"), fixtureModule("adder"));
  await expect.poll(() => metric(server, "caxton_history_bytes"), POLL).toBe(0);
  // The agent's three blobs, the newest checkpoint, and the packs of two actors.
  await expect.poll(blobs, POLL).toBeLessThanOrEqual(6);
  expect(await metric(server, "caxton_history_start_timestamp_seconds")).toBeGreaterThan(since);
  const trace = await caxton("message", "trace", "--message", "m1");
  expect([trace.code, trace.stdout]).toEqual([0, ""]);
  expect(trace.stderr).toMatch(/Found no such message. The log reaches back to \d{4}/);
  expect((await caxton("state", "history", ACTOR)).stderr).toContain("The log reaches back to");
  expect(await wire.askText(ACTOR, "1")).toBe("5 5");
}, 120_000);
