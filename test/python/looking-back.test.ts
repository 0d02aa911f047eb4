/** The commands that look into the past, for an agent in Python. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runCommand } from "../support/command-line.ts";
import { startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";
import { writeFiles } from "./environment.ts";

const CART = `
cart = {"total": 0.0}

async def handle(message, ctx):
    print("got", message.text)
    cart["total"] += float(message.text)
    return "ok"
`;

test("shows the history and the variables of actors in Python, and finds turns and actors", async () => {
  const folder = mkdtempSync(join(tmpdir(), "caxton-python-"));
  const server = await startServerProcess();
  onTestFinished(async () => {
    await server.dispose();
    rmSync(folder, { recursive: true });
  });
  const caxton = async (...args: string[]) =>
    (await runCommand(args, { CAXTON_ENDPOINT: server.endpoint })).stdout;
  writeFiles(folder, { "agent.py": CART, "agent.yaml": manifest("cart") });
  await caxton("agent", "deploy", folder);
  const address = "default/cart/a";
  for (const amount of ["4", "tea", "-10", "3"]) {
    await caxton("message", "ask", "--to", address, `--content=${amount}`);
  }
  await caxton("message", "ask", "--to", "default/cart/b", "--content", "1");

  expect(await caxton("actor", "history", address, "--failed")).toMatch(
    /\| tea\n +log +info: got tea\n[^]*ValueError/,
  );
  expect(await caxton("actor", "inspect", address, "--variables", "--at", "1")).toMatch(
    /cart = \{"total": ?4.0\}/,
  );
  expect(await caxton("actor", "eval", address, 'cart["total"]', "-o", "json")).toContain(
    '"value": -3.0',
  );
  expect(await caxton("actor", "replay", address, "--until", 'cart["total"] < 0')).toMatch(
    /is true after:\nturn \d .*\n.*\n +\| -10\n +log +info: got -10\n/,
  );
  expect(await caxton("actor", "find", "cart", "--where", 'cart["total"] > 0')).toBe(
    "default/cart/b\n",
  );
  expect(await caxton("actor", "replay", address, "--eval", "basket")).toContain(
    "(SCRIPT_FAILED: NameError: name 'basket' is not defined",
  );
  const either = '(basket if "basket" in globals() else cart)["total"] > 0';
  expect(await caxton("actor", "find", "cart", "--where", either)).toBe("default/cart/b\n");
});
