/** One team tries everything against another. The attempts over NATS are in nats.test.ts, those with secrets in namespaces.test.ts. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import {
  agentManifest,
  Callers,
  deployTeam,
  PRIVATE,
  readAll,
  WITH_OPERATOR,
} from "../support/teams.ts";
import { fixtureModule } from "../support/wire.ts";

const HOUR_MS = 3_600_000;
const LEDGER = { namespace: "pay", name: "ledger" };

let server: ServerProcess;
let callers: Callers;
let shop: CaxtonClient;

beforeAll(async () => {
  server = await startServerProcess({ env: WITH_OPERATOR });
  callers = new Callers(server);
  const { admin } = callers;
  await Promise.all([deployTeam(admin, "pay/ledger"), deployTeam(admin, "shop/cart")]);
  await admin.ask("pay/ledger/main", PRIVATE);
  await callers.token("pay", "admin", "pay");
  shop = await callers.as("shop", "admin", "shop", HOUR_MS);
});

afterAll(async () => {
  callers.close();
  await server.dispose();
});

async function refusals() {
  const { records } = await callers.admin.audit.listAuditRecords({ refused: true });
  return records.map(({ caller, method, target, result }) => ({ caller, method, target, result }));
}

test.for<[string, string, () => Promise<unknown>]>([
  [
    "GetState",
    "pay/ledger/main",
    () => shop.state.getState({ address: "pay/ledger/main", key: "last" }),
  ],
  ["GetAgent", "pay/ledger", () => shop.agents.getAgent(LEDGER)],
  ["DeleteAgent", "pay/ledger", () => shop.agents.deleteAgent(LEDGER)],
  ["RevokeToken", "pay", () => shop.tokens.revokeToken({ name: "pay" })],
  ["CreateBackup", "*", () => readAll(shop.node.createBackup({}))],
  ["CreateToken", "*", () => shop.tokens.createToken({ name: "pay" })],
  [
    "CreateToken",
    "shop",
    () => shop.tokens.createToken({ name: "pay", role: "caller", scope: "shop" }),
  ],
])("refuses %s for %s, and has it in the audit log by then", async ([method, target, attempt]) => {
  const result = "PERMISSION_DENIED";
  await expect(attempt()).rejects.toMatchObject({ code: result });
  expect(await refusals()).toContainEqual({ caller: "token:shop", method, target, result });
});

test("refuses an ask of the team's agent, and audits it", async () => {
  const result = "CALLER_NOT_ALLOWED";
  expect((await shop.ask("shop/cart/a", "ask pay/ledger/main")).text).toBe(result);
  await expect
    .poll(refusals)
    .toContainEqual(
      expect.objectContaining({ caller: expect.stringContaining("shop/cart"), result }),
    );
});

test("refuses the page of an agent, which has no origin of its own, and audits it", async () => {
  const url = `http://127.0.0.1:${server.restPort}/api/v1/agents`;
  expect((await fetch(url, { headers: { origin: "null" } })).status).toBe(403);
  expect(await refusals()).toContainEqual(
    expect.objectContaining({ result: "ORIGIN_NOT_ALLOWED" }),
  );
});

test("says in the audit log why a login has failed", async () => {
  const expired = await callers.as("shop-old", "caller", "shop", 1);
  await expect(expired.node.getVersion({})).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
  const { records } = await callers.admin.audit.listAuditRecords({ result: "UNAUTHENTICATED" });
  expect(records.at(-1)!.detail).toContain('The token "shop-old" expired');
});

test("finds a team's messages in a conversation that another team has filled", async () => {
  const options = { conversationId: "import" };
  const keys = Array.from({ length: 400 }, (_, i) => i % 4);
  await Promise.all(keys.map((key) => callers.admin.ask(`pay/ledger/${key}`, "", options)));
  const long = "word ".repeat(1000);
  await shop.ask("shop/cart/ü 1", long, options);
  const single = await callers.as("one-cart", "reader", "shop/cart/ü 1");
  for (const client of [shop, single]) {
    for (const newestFirst of [false, true]) {
      const { events } = await client.messages.traceMessage({ ...options, newestFirst });
      expect(events.map(({ receiver }) => receiver).slice(0, 2)).toEqual(
        Array(2).fill("shop/cart/ü 1"),
      );
      expect(Buffer.from(events[0]!.message!.content).toString()).toBe(long);
    }
  }
  expect(await callers.admin.messages.traceMessage(options)).toMatchObject({ complete: false });
});

test("lets no team keep the history, and so the deleted actors of others, for longer", async () => {
  const source = { $case: "module", value: fixtureModule("adder") } as const;
  const deploy = (client: CaxtonClient, hours: number, note = "") => {
    const spec = { history: { keepMs: hours * HOUR_MS }, config: { note } };
    return client.deploy({ manifest: agentManifest("shop/sums", spec), source });
  };
  const refused = { findings: [{ at: "spec.history.keepMs" }] };
  await expect(deploy(shop, 25)).rejects.toMatchObject(refused);
  await deploy(shop, 24);
  await deploy(callers.admin, 100);
  await deploy(shop, 100, "edited");
  await expect(deploy(shop, 101)).rejects.toMatchObject(refused);
});

test("keeps contents out of the audit log", async () => {
  const { records } = await callers.admin.audit.listAuditRecords({ pageSize: 1000 });
  expect(records.length).toBeGreaterThan(10);
  expect(JSON.stringify(records)).not.toMatch(new RegExp(`${PRIVATE}|caxton_`));
});
