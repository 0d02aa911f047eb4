/** This version continues with the data of a real server of an earlier version, which was killed. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startNatsServer } from "../support/nats-servers.ts";
import { LAUNCHER, startServerProcess } from "../support/server.ts";
import { bytes, fixtureModule, manifest, Wire } from "../support/wire.ts";
import { askKeeper, deployKeeper } from "./keeper.ts";
import { launcherOf, OLDEST, PREVIOUS } from "./versions.ts";

const KEYS = Array.from({ length: 8 }, (_, actor) => `k${actor}`);
/** With this many messages for each actor, the data has images in checkpoints, and turns after them. */
const ROUNDS = 70;
const SETS = ["snapshots.turnsMax=100"];

const CASES = [OLDEST, PREVIOUS].flatMap((commit) =>
  ["embedded", "jetstream"].map((engine) => ({ commit, engine })),
);

test.for(CASES)("continues with the $engine data of $commit", async ({ commit, engine }) => {
  const directory = mkdtempSync(join(tmpdir(), "caxton-upgrade-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const sets = [...SETS, ...(engine === "jetstream" ? await jetStreamSets() : [])];
  const start = async (launcher: string) => {
    const server = await startServerProcess({ launcher, directory, sets });
    const wire = new Wire(server.endpoint);
    onTestFinished(async () => {
      wire.close();
      await server.dispose();
    });
    return { server, wire };
  };
  const keepers = (wire: Wire, text: "add" | "show") =>
    Promise.all(KEYS.map((key) => askKeeper(wire, `default/keeper/${key}`, text)));
  const adders = (wire: Wire) =>
    Promise.all(KEYS.map((key) => wire.askText(`default/adder/${key}`, "2")));
  const withId = { receiver: "default/adder/once", id: "same", content: bytes("5") };

  const earlier = await start(launcherOf(commit));
  await deployKeeper(earlier.wire, "keeper");
  await earlier.wire.deploy(manifest("adder"), fixtureModule("adder"));
  await earlier.wire.send(withId);
  for (let round = 1; round <= ROUNDS; round++) {
    await Promise.all([keepers(earlier.wire, "add"), adders(earlier.wire)]);
    // The first waiting handler gets into a checkpoint, and the second one stays in the frames after it.
    if (round !== 1 && round !== ROUNDS) continue;
    for (const key of KEYS) {
      await earlier.wire.send({ receiver: `default/keeper/${key}`, content: bytes("wait") });
    }
  }
  const before = await keepers(earlier.wire, "show");
  expect(before).toMatchObject(KEYS.map(() => ({ count: ROUNDS, waiting: 2 })));
  await earlier.server.kill("SIGKILL");

  const { wire } = await start(LAUNCHER);
  expect(await keepers(wire, "show")).toEqual(before);
  expect(await adders(wire)).toEqual(KEYS.map(() => `${2 * (ROUNDS + 1)} ${ROUNDS + 1}`));
  const stored = { address: "default/keeper/k0", key: "count" };
  const { entry } = await wire.call(wire.state.getState.bind(wire.state), stored);
  expect(Buffer.from(entry!.value).toString()).toBe(String(ROUNDS));
  await wire.send(withId);
  expect(await wire.askText(withId.receiver, "0")).toBe("5 2");
  await askKeeper(wire, "default/keeper/gate", "open");
  const woken = before.map((memory) => ({ ...memory, waiting: 0, woken: 2 }));
  await expect.poll(() => keepers(wire, "show")).toEqual(woken);
});

async function jetStreamSets(): Promise<string[]> {
  const nats = await startNatsServer();
  onTestFinished(() => nats.dispose());
  return ["storage.engine=jetstream", `storage.nats.servers=${nats.url}`];
}
