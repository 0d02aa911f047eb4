import { spawnSync } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { LAUNCHER, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest, Wire } from "../support/wire.ts";

test("reads a slow pipe, and writes more output than a pipe holds", async () => {
  const server = await startServerProcess();
  const wire = new Wire(server.endpoint);
  onTestFinished(() => (wire.close(), server.dispose()));
  await wire.deploy(manifest("echo"), fixtureModule("echo"));
  // The content exceeds the pipe's buffer, so the writer pauses while the command reads.
  const writer = '{ printf %s "$1"; sleep 0.2; }';
  // The reader pauses after the first byte, so the pipe is full when the command has ended its work.
  const slowly = "{ dd bs=1 count=1; sleep 0.5; cat; }";
  const script = `${writer} | "$0" message ask --to default/echo/a - | ${slowly} | wc -c`;
  const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
  const args = ["-c", script, LAUNCHER, "x".repeat(120_000)];
  const { stdout, stderr } = spawnSync("sh", args, { env, encoding: "utf8" });
  expect(Number(stdout), stderr).toBe(120_000);
});
