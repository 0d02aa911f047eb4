/** `caxton advise` on a real server. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { fixtureModule } from "../support/wire.ts";

const OPERATOR = "operator-".repeat(5);
const HEAD = "apiVersion: caxton/v1\nkind: Agent\nmetadata: { namespace: shop, name: counter }\n";
const CODE = `let count = 0;
const kept: unknown[] = [];
export function onMessage(message: { text: string }) {
  if (message.text === "grow") for (let i = 0; i < 8; i++) kept.push(new Uint8Array(1 << 20));
  return String(++count);
}`;
const folder = mkdtempSync(join(tmpdir(), "caxton-advise-"));
let server: ServerProcess;
let client: CaxtonClient;

async function caxton(args: string[], token = OPERATOR): Promise<string> {
  writeFileSync(join(folder, "token"), token);
  const env = { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN_FILE: join(folder, "token") };
  const { code, stdout, stderr } = await runCommand(args, env);
  return code === 0 ? stdout : `failed: ${stderr}`;
}

async function deploy(lines: string): Promise<void> {
  writeFileSync(join(folder, "counter/agent.yaml"), HEAD + lines);
  expect(await caxton(["agent", "deploy", join(folder, "counter")])).not.toContain("failed");
}

beforeAll(async () => {
  server = await startServerProcess({ env: { CAXTON_OPERATOR_TOKEN: OPERATOR } });
  client = connect({ endpoint: server.endpoint, token: OPERATOR });
  mkdirSync(join(folder, "counter"));
  writeFileSync(join(folder, "counter/index.ts"), CODE);
  await deploy("");
  const manifest = HEAD.replace("shop", "other");
  await client.agents.deployAgent({
    manifest,
    source: { $case: "module", value: fixtureModule("echo") },
  });
}, 120_000);

afterAll(async () => {
  client.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

test("says when it has too little data, and refuses an unknown agent", async () => {
  await client.ask("shop/counter/0", "add");
  expect(await caxton(["advise", "shop/counter"])).toMatch(
    /^# shop\/counter: 1 turn in .*\n# Too little data.*\n$/,
  );
  expect(await caxton(["advise", "shop/nobody"])).toContain("AGENT_NOT_FOUND");
});

test("a caller with a scope gets advice only for its own agents", async () => {
  const token = await caxton([
    "auth",
    "token",
    "create",
    "shop",
    "--role",
    "viewer",
    "--scope",
    "shop",
  ]);
  const advice = JSON.parse(await caxton(["advise", "-o", "json"], token)) as {
    agents: unknown;
    server?: unknown;
  };
  expect(advice.agents).toMatchObject([{ namespace: "shop", name: "counter" }]);
  expect(advice.server ?? undefined).toBeUndefined();
  expect(await caxton(["advise", "other/counter"], token)).toContain("PERMISSION_DENIED");
});

test("its lines can be pasted into the manifest, and the agent goes on with them", async () => {
  await Promise.all(
    Array.from({ length: 119 }, (_, i) => client.ask(`shop/counter/${1 + (i % 9)}`, "add")),
  );
  await until(async () => (await caxton(["advise"])).includes("messagesPerSecond"));
  expect(await caxton(["advise"])).toMatch(
    /# The server: 120 turns in [^]*\nnodes: \d[^]*\nlimits.memoryBytesMax: \d+/,
  );
  const lines = await caxton(["advise", "shop/counter"]);
  expect(lines).toMatch(
    /^# shop\/counter: 120 turns in [^]*# The agent has 10 actors[^]*actorsMax: 100 /,
  );
  await deploy(lines);
  const { agent } = await client.agents.getAgent({ namespace: "shop", name: "counter" });
  expect(JSON.stringify(agent)).toContain('"fuelPerMessage":100000000');
  expect((await client.ask("shop/counter/0", "add")).text).toBe("2");
});

test("one failure at a limit is enough for advice that ends it", async () => {
  await expect(client.ask("shop/counter/0", "grow")).rejects.toThrow("out of memory");
  const lines = await caxton(["advise", "shop/counter"]);
  expect(lines).toContain("# 1 turn ran out of memory.");
  await deploy(lines);
  expect((await client.ask("shop/counter/0", "grow")).text).toBe("3");
});
