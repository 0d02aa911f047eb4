/**
 * Every method of every protocol, with every kind of credentials: on a single node, and on a node that has to forward the call. The
 * rows for NATS are in nats.test.ts.
 */
import { Client, credentials } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { newToken } from "../../src/api/auth/token.ts";
import { readHttpRules } from "../../src/api/rest/schema.ts";
import { isServerWide, PERMISSIONS } from "../../src/base/access/permissions.ts";
import { TestCluster } from "../support/cluster.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { Callers, deployTeam, PRIVATE, WITH_OPERATOR } from "../support/teams.ts";
import { until } from "../support/until.ts";
import { METHODS, type Outcome, overGrpc, overHttp, overRest } from "./matrix-calls.ts";
import { ACTOR, type Row, rowsFor } from "./matrix-rows.ts";

const rpc = (method: string, params: object) => ({ jsonrpc: "2.0", id: 1, method, params });
const a2aMessage = { messageId: "m", contextId: "main", role: "ROLE_USER", parts: [{ text: "a" }] };
const taskId = Buffer.from(JSON.stringify(["main", "m"])).toString("base64url");
const SEND = { needs: "messages.send" } as const;

/** The ways into the REST listener that are not methods of the API. */
const OTHER_WAYS: [name: string, path: string, body: object | undefined, row: Row][] = [
  ["a route", "/agents/pay/ledger/notes/main", {}, SEND],
  ["a public route", "/agents/pay/ledger/open", {}, { needs: "nothing" }],
  ["MCP initialize", "/mcp/pay", rpc("initialize", {}), { needs: "login" }],
  ["MCP server/discover", "/mcp/pay", rpc("server/discover", {}), { needs: "login" }],
  ["MCP ping", "/mcp/pay", rpc("ping", {}), { needs: "login" }],
  ["MCP with a slash at the end", "/mcp/pay/", rpc("tools/list", {}), SEND],
  ["MCP tools/list", "/mcp/pay", rpc("tools/list", {}), SEND],
  [
    "MCP tools/call",
    "/mcp/pay",
    rpc("tools/call", { name: "ledger_note", arguments: { key: "main" } }),
    SEND,
  ],
  ["the A2A card", "/a2a/pay/ledger/.well-known/agent-card.json", undefined, SEND],
  ["A2A SendMessage", "/a2a/pay/ledger", rpc("SendMessage", { message: a2aMessage }), SEND],
  [
    "A2A SendStreamingMessage",
    "/a2a/pay/ledger",
    rpc("SendStreamingMessage", { message: a2aMessage }),
    SEND,
  ],
  ["A2A GetTask", "/a2a/pay/ledger", rpc("GetTask", { id: taskId }), SEND],
  ...["SubscribeToTask", "CancelTask"].map((method): (typeof OTHER_WAYS)[number] => [
    `A2A ${method}`,
    "/a2a/pay/ledger",
    rpc(method, { id: taskId }),
    { ...SEND, fails: expect.stringMatching(/has ended/) as string },
  ]),
];

test("has a row for each method of the API, and for no other", () => {
  expect(Object.keys(rowsFor(false)).sort()).toEqual(METHODS.map(({ name }) => name).sort());
});

describe.for(["one node", "a forwarding node"])("on %s", (setting) => {
  const isCluster = setting !== "one node";
  const rows = rowsFor(isCluster);
  const tokens = new Map<string, string>();
  const refusals = new Map<string, number>();
  let cluster: TestCluster | undefined;
  let server: ServerProcess;
  let callers: Callers;
  let grpc: Client;

  /** The first node keeps the only partition. */
  async function forwardingNode(): Promise<ServerProcess> {
    cluster = await TestCluster.start([], ["partitions.count=1"]);
    const owner = new Callers((await cluster.add("a", undefined, undefined, WITH_OPERATOR)).server);
    const status = async () => (await owner.admin.cluster.getCluster({})).cluster!;
    await until(async () => (await status()).partitions[0]!.open);
    const other = await cluster.add("b", undefined, undefined, WITH_OPERATOR);
    await until(async () => (await status()).nodes.length === 2);
    owner.close();
    return other.server;
  }

  beforeAll(async () => {
    server = isCluster ? await forwardingNode() : await startServerProcess({ env: WITH_OPERATOR });
    callers = new Callers(server);
    grpc = new Client(server.endpoint, credentials.createInsecure());
    const { admin } = callers;
    await until(async () => (await admin.node.getStatus({})).status!.ready);
    await until(async () => (await admin.node.getVersion({})).clusterVersion >= 4);
    await Promise.all([deployTeam(admin, "pay/ledger"), deployTeam(admin, "shop/cart")]);
    await admin.ask(ACTOR, PRIVATE, { id: "first" });
    await admin.ask("pay/ledger/failing", `fail ${PRIVATE}`).catch(() => undefined);
    await admin.access.setRole({ name: "nothing" });
    const add = async (name: string, permissions: string[], scope: string) => {
      const role = name.replaceAll(".", "-");
      await admin.access.setRole({ name: role, permissions });
      tokens.set(name, await callers.token(role, role, scope));
    };
    for (const permission of PERMISSIONS) {
      // Nobody gives a role a permission without access.grant.
      const own = permission === "server.configure" ? [permission, "access.grant"] : [permission];
      await add(`only-${permission}`, own, isServerWide(permission) ? "*" : "pay");
      await add(
        `all-but-${permission}`,
        PERMISSIONS.filter((each) => each !== permission),
        "*",
      );
    }
    await add("all-audit.read", ["audit.read"], "*");
    await add("only-login", [], "pay");
    tokens.set("shop", await callers.token("shop", "admin", "shop"));
    tokens.set("expired", await callers.token("expired", "admin", "*", 1));
  });

  afterAll(async () => {
    if (isCluster) {
      const { partitions } = (await callers.admin.cluster.getCluster({})).cluster!;
      expect(partitions.map(({ owner }) => owner)).toEqual(["a"]);
    }
    grpc.close();
    callers.close();
    await (cluster ?? server).dispose();
  });

  async function expectRow(row: Row, call: (token: string | undefined) => Promise<Outcome>) {
    const { needs, fails = "OK" } = row;
    for (const token of [undefined, newToken(), tokens.get("expired")]) {
      expect((await call(token)).code).toEqual(needs === "nothing" ? fails : "UNAUTHENTICATED");
    }
    if (needs === "nothing") return;
    if (needs !== "login") {
      const lacking = await call(tokens.get(`all-but-${needs}`));
      expect(lacking.code).toBe("PERMISSION_DENIED");
      expect(lacking.text).toContain(`lacks the permission ${needs}`);
      // The audit log counts a repeat instead of listing it.
      const caller = `token:all-but-${needs.replaceAll(".", "-")}`;
      const { records } = await callers.admin.audit.listAuditRecords({ caller, pageSize: 1000 });
      refusals.set(caller, (refusals.get(caller) ?? 0) + 1);
      expect(records.reduce((sum, { count }) => sum + count, 0)).toBe(refusals.get(caller));
      const foreign = await call(tokens.get("shop"));
      expect(foreign.code).toBe(row.isFiltered ? "OK" : "PERMISSION_DENIED");
      if (row.isFiltered) expect(foreign.text).not.toMatch(/pay|ledger/);
    }
    const { code, text } = await call(tokens.get(`${row.isForAll ? "all" : "only"}-${needs}`));
    expect(code, text).toEqual(fails);
    if (needs !== "contents.read" && needs !== "server.operate")
      expect(text).not.toContain(PRIVATE);
  }

  const requestOf = ({ request = {} }: Row) =>
    typeof request === "function" ? request(callers.admin) : request;
  const rest = (path: string) => new URL(path, `http://127.0.0.1:${server.restPort}`);

  test.for(METHODS)("gRPC $name", async (method) => {
    const row = rows[method.name]!;
    const request = await requestOf(row);
    await expectRow(row, (token) => overGrpc(grpc, method, request, token));
  });

  test.for(readHttpRules())("REST $method.name", async (rule) => {
    const row = rows[rule.method.name]!;
    const request = await requestOf(row);
    await expectRow(row, (token) => overRest(rest("/").href, rule, request, token));
  });

  test.for(OTHER_WAYS)("%s", async ([, path, body, row]) => {
    await expectRow(row, (token) => overHttp(rest(path), body ? "POST" : "GET", body, token));
  });

  test("metrics", async () => {
    const url = new URL(`http://127.0.0.1:${server.httpPort}/metrics`);
    await expectRow({ needs: "server.view" }, (token) => overHttp(url, "GET", undefined, token));
  });

  test("an event, whose path is its credential", async () => {
    await callers.admin.send("pay/ledger/waiting", "wait");
    const state = { address: "pay/ledger/waiting", key: "event" };
    const read = () => callers.admin.state.getState(state).catch(() => undefined);
    await until(async () => (await read()) !== undefined);
    const path = Buffer.from((await read())!.entry!.value).toString();
    const settle = async (at: string, token?: string) =>
      (await overHttp(rest(at), "POST", {}, token)).code;
    const forged = path.replace(/.{4}$/, "AAAA");
    expect(await settle(forged, tokens.get("only-messages.send"))).toBe("EVENT_NOT_FOUND");
    expect(await settle(path)).toBe("OK");
  });
});
