/** NATS clients of one node's nats-server reach the actors of all nodes, and are checked also after that node has died. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { IDS, Machines } from "../cluster-cases/machines.ts";
import { removeFolders } from "../integration/nats/support.ts";
import { natsClient, Teams } from "./nats-teams.ts";

const machines = new Machines();
const addressOf = (id: string) => `${machines.hostOf(id)}:${machines.natsPort}`;
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);
let teams: Teams;

beforeAll(async () => {
  await machines.setAddresses(1);
  await machines.start(...IDS);
  teams = await Teams.setUp(machines.node("a").server.endpoint);
});

afterAll(async () => {
  teams.admin.close();
  await machines.dispose();
  removeFolders();
});

/** Logs in at the server of a node, once that node has read the token, and stays with that server. */
async function userAt(id: string, role: string, scope: string) {
  const { name, token } = await teams.token(role, scope);
  const there = new Teams(machines.node(id).server.endpoint, token);
  await expect
    .poll(() => there.admin.access.getCaller({}).then(({ client }) => client, String))
    .toBe(name);
  there.admin.close();
  return { name, ...(await natsClient(addressOf(id), { token, ignoreClusterUpdates: true })) };
}

test("decides the same through another node", async () => {
  const [right, insufficient] = [
    await userAt("b", "deployer", "pay"),
    await userAt("b", "deployer", "shop"),
  ];
  const shared = await natsClient(addressOf("b"));
  await expect(natsClient(addressOf("b"), { token: "caxton_wrong" })).rejects.toThrow(
    /authorization/i,
  );
  const events = await right.listen("events.pay.>");
  for (const client of [insufficient, shared])
    expect((await client.listen("events.pay.>")).isRefused).toBe(true);
  expect(await insufficient.publish("topic.pay.x", "refused")).toMatch(/^PERMISSION_DENIED/);
  expect(await right.publish("topic.pay.x", "published")).toBe("stored");
  for (const key of KEYS) {
    for (const client of [insufficient, shared]) {
      expect(await client.ask(`pay.ledger.${key}`)).toMatch(/^PERMISSION_DENIED/);
      await client.publish(`send.pay.ledger.${key}`, "refused");
    }
    expect(await right.ask(`pay.ledger.${key}`)).toBe(right.name);
    expect(await right.publish(`send.pay.ledger.${key}`, "sent")).toBe("stored");
    await teams.emit(`pay/ledger/${key}`, "own", key);
  }
  for (const key of KEYS) {
    await expect
      .poll(() => teams.seen(`pay/ledger/${key}`))
      .toEqual([`asked ${right.name}`, `sent ${right.name}`]);
  }
  await expect.poll(() => teams.seen("pay/ledger")).toEqual([`published ${right.name}`]);
  await expect.poll(() => new Set(events.texts)).toEqual(new Set(KEYS));
  await teams.expectRefusal(
    `token:${insufficient.name} SendMessage pay/ledger/k0 PERMISSION_DENIED`,
  );
  await teams.admin.tokens.revokeToken({ name: right.name });
  expect(String(await right.connection.closed())).toMatch(/authorization/i);
});

test("checks the clients of a server whose node was killed", async () => {
  const { name, token } = await teams.token("caller", "open");
  await userAt("c", "caller", "open");
  const user = await natsClient(addressOf("c"), { token });
  const shared = await natsClient(addressOf("c"), { ignoreClusterUpdates: true });
  const events = await shared.listen("events.open.>");
  const [{ server, wire }, natsPid] = [machines.node("c"), machines.natsPid("c")];
  machines.running.delete("c");
  wire.close();
  await server.kill("SIGKILL");
  try {
    await expect.poll(() => user.ask("open.spy.moved").catch(String)).toBe(name);
    expect(user.connection.getServer()).not.toBe(addressOf("c"));
    expect(events.isRefused).toBe(false);
    await expect.poll(() => teams.declare("open").then(() => "declared", String)).toBe("declared");
    await expect.poll(() => events.isRefused).toBe(true);
  } finally {
    process.kill(natsPid, "SIGKILL");
  }
});
