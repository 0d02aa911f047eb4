/** A backup of a node that works: what was acknowledged before it is in it, and takes effect once. */
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "../support/server.ts";
import { bytes, fixtureModule, manifest, Wire } from "../support/wire.ts";

const ACTORS = Array.from({ length: 12 }, (_, i) => `default/adder/a${i}`);
const SENDERS = 2;
/** Acknowledged before the backup begins. */
const SENDS_BEFORE = 60;

let folder: string;
const running: { stop(): Promise<unknown> }[] = [];

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "caxton-backup-"));
});
afterEach(async () => {
  for (const each of running.splice(0)) await each.stop();
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function start(directory: string, engine = "embedded"): Promise<[ServerProcess, Wire]> {
  // Checkpoints replace each other and the log is trimmed all the time.
  const sets = ["snapshots.turnsMax=100", "snapshots.intervalMs=100", "retention.logMs=0"];
  const server = await startServerProcess({ directory, sets, args: ["--storage", engine] });
  running.push({ stop: () => server.dispose() });
  return [server, new Wire(server.endpoint)];
}

/** Runs `backup restore` in its own process, because the command starts another program that writes its output. */
function restore(...options: string[]): Promise<{ code: number | null; output: string }> {
  const args = ["backup", "restore", ...options];
  return new Promise((resolve) => {
    const child = spawn(LAUNCHER, args, { stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text: Buffer) => (output += text.toString()));
    }
    child.once("close", (code) => resolve({ code, output }));
  });
}

/** The n-th message adds 1 to its actor, once. */
async function send(wire: Wire, n: number): Promise<void> {
  const receiver = ACTORS[n % ACTORS.length]!;
  await wire.send({ receiver, id: `n-${n}`, contentType: "text/plain", content: bytes("1") });
}

async function total(wire: Wire): Promise<number> {
  const answers = await Promise.all(ACTORS.map((actor) => wire.askText(actor, "0")));
  return answers.reduce((sum, answer) => sum + Number(answer.split(" ")[0]), 0);
}

test.each(["embedded", "jetstream"])(
  "of a node on %s under load, restored and started: every message counts once",
  async (engine) => {
    const [server, wire] = await start(join(folder, engine), engine);
    await wire.deploy(manifest("adder"), fixtureModule("adder"));
    let sent = 0;
    while (sent < SENDS_BEFORE) await send(wire, sent++);
    const flow = new AbortController();
    const senders = Array.from({ length: SENDERS }, async () => {
      while (!flow.signal.aborted) await send(wire, sent++);
    });
    const file = join(folder, `${engine}.backup`);
    const piped = await runCommand(["--endpoint", server.endpoint, "backup", "create", "-"]);
    expect(piped).toMatchObject({ code: EXIT.usage });
    const created = await runCommand(["--endpoint", server.endpoint, "backup", "create", file]);
    expect(created).toMatchObject({ code: EXIT.ok });
    flow.abort();
    await Promise.all(senders);
    expect(await total(wire)).toBe(sent);
    wire.close();

    const restored = join(folder, `${engine}-restored`);
    const settings = ["--set", "storage.sizeBytesMax=67108864"];
    const { code, output } = await restore(file, "--to-directory", restored, ...settings);
    expect(code, output).toBe(EXIT.ok);
    const [, again] = await start(restored);
    const found = await total(again);
    expect(found).toBeGreaterThanOrEqual(SENDS_BEFORE);
    expect(found).toBeLessThanOrEqual(sent);
    // Clients that repeat everything add what the backup lacks, and nothing twice.
    for (let n = 0; n < sent; n++) await send(again, n);
    expect(await total(again)).toBe(sent);
    again.close();
  },
);

test("a backup that is damaged anywhere is refused, and nothing is restored from it", async () => {
  const file = join(folder, "embedded.backup");
  const whole = readFileSync(file);
  expect(await runCommand(["backup", "verify", file])).toMatchObject({ code: EXIT.ok });
  const damaged = join(folder, "damaged.backup");
  writeFileSync(damaged, whole.subarray(0, whole.length - 1));
  const verified = await runCommand(["backup", "verify", damaged]);
  const restored = await restore(damaged, "--to-directory", join(folder, "none"));
  for (const { code, output } of [{ ...verified, output: verified.stderr }, restored]) {
    expect(code).not.toBe(EXIT.ok);
    expect(output).toContain("BACKUP_INVALID");
  }
});
