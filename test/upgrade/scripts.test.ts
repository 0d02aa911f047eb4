/** Expressions beside actors whose stored runtime an earlier release has built. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runCommand } from "../support/command-line.ts";
import { command, startNode, temporaryDirectory } from "./nodes.ts";
import { CLUSTER_VERSION_2, launcherOf, PREVIOUS } from "./versions.ts";

const SOURCE = `class Cart { #items = []; add(item) { return this.#items.push(item); } }
const cart = new Cart();
export const onMessage = (message) => String(cart.add(message.text));`;

test.for([
  { release: PREVIOUS, shown: /"#items": ?\[\s*"tea"\s*\]/ },
  { release: CLUSTER_VERSION_2, shown: /SCRIPT_UNSUPPORTED/ },
])("an expression beside an agent that $release has deployed", async ({ release, shown }) => {
  const launcher = launcherOf(release);
  const options = { directory: temporaryDirectory() };
  const file = join(temporaryDirectory(), "cart.ts");
  writeFileSync(file, SOURCE);
  let node = await startNode({ ...options, launcher });
  await command(launcher, ["agent", "deploy", file], node);
  expect(await node.wire.askText("default/cart/a", "tea")).toBe("1");
  await node.server.kill("SIGTERM");
  node = await startNode(options);
  const { stdout, stderr } = await runCommand(["actor", "eval", "default/cart/a", "cart"], {
    CAXTON_ENDPOINT: node.server.endpoint,
  });
  expect(stdout + stderr).toMatch(shown);
});
