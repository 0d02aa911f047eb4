/** The history and the archive that an earlier version has written. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { archiveAt, caughtUp } from "../backup/archive-folder.ts";
import { restore, startOffline } from "../backup/restore-support.ts";
import { LAUNCHER } from "../support/server.ts";
import { bytes, refusal } from "../support/wire.ts";
import { command, type Node, startNode, temporaryDirectory } from "./nodes.ts";
import { HISTORY_FORMATS, launcherOf } from "./versions.ts";

const ACTOR = "default/cart/a";
const SOURCE = `const items = [];
export function onMessage(message) {
  if (message.text === "fail") throw new Error("failed with " + items.join());
  items.push(message.text);
  return items.join();
}`;

async function expectHistory(node: Node) {
  const run = (...args: string[]) => command(LAUNCHER, ["actor", ...args], node);
  expect(await run("history", ACTOR, "--failed")).toContain("failed with tea,milk");
  expect(await run("eval", ACTOR, "items.join()", "--at", "second")).toContain("tea,milk");
  expect(await node.wire.askText(ACTOR, "jam")).toBe("tea,rice,jam");
}

test("continues with failed turns, a revert and an encrypted archive, and restores that archive", async () => {
  const folder = temporaryDirectory();
  const at = (name: string) => join(folder, name);
  writeFileSync(at("cart.ts"), SOURCE);
  writeFileSync(at("key"), randomBytes(32).toString("hex"));
  const key = [`backup.keyFile=${at("key")}`];
  const sets = [...key, `backup.url=${at("archive")}`, "backup.intervalMs=50"];
  const launcher = launcherOf(HISTORY_FORMATS);
  const earlier = await startNode({ launcher, directory: at("data"), sets });
  await command(launcher, ["agent", "deploy", at("cart.ts")], earlier);
  await earlier.wire.ask({ receiver: ACTOR, id: "first", content: bytes("tea") });
  await earlier.wire.ask({ receiver: ACTOR, id: "second", content: bytes("milk") });
  await refusal(earlier.wire.ask({ receiver: ACTOR, content: bytes("fail") }));
  await command(launcher, ["actor", "revert", ACTOR, "--to", "first", "--yes"], earlier);
  expect(await earlier.wire.askText(ACTOR, "rice")).toBe("tea,rice");
  const archive = await archiveAt(at("archive"), key);
  await caughtUp(archive);
  await earlier.server.kill("SIGKILL");

  const from = ["--from", at("archive")];
  expect(await restore([...from, "--to-directory", at("restored")], key)).toMatchObject({
    code: 0,
  });
  await expectHistory(await startNode({ directory: at("restored") }));
  const more = [...key, "partitions.count=16"];
  expect((await restore([...from, "--to-directory", at("split")], more)).output).toContain(
    "Split 4",
  );
  const split = await startNode({ directory: at("split"), sets: more });
  expect(await split.wire.askText(ACTOR, "jam")).toBe("tea,rice,jam");

  const upgraded = await startNode({ directory: at("data"), sets });
  await expectHistory(upgraded);
  await caughtUp(archive);
  await upgraded.server.kill("SIGTERM");
  expect(await archive.timelines()).toHaveLength(1);
  const verified = await startOffline(["backup", "verify", ...from, "--replay"], key).finished;
  expect(verified.output).toMatch(/[1-9]\d* turns ran again with the same effects/);
});
