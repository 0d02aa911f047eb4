import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import type { AuditRecord } from "../../src/gen/caxton/v1/audit.ts";
import { runCommand } from "../support/command-line.ts";
import { startNatsServer } from "../support/nats-servers.ts";
import {
  LAUNCHER,
  type ServerOptions,
  type ServerProcess,
  startServerProcess,
} from "../support/server.ts";
import { until } from "../support/until.ts";
import { fixtureModule } from "../support/wire.ts";

const OPERATOR = "operator-token-of-the-audit-tests-0123456789";
const root = mkdtempSync(join(tmpdir(), "caxton-audit-"));
const servers: ServerProcess[] = [];
const clients: CaxtonClient[] = [];

afterAll(async () => {
  for (const client of clients) client.close();
  await Promise.all(servers.map((server) => server.dispose()));
  rmSync(root, { recursive: true });
});

async function start(name: string, options: ServerOptions = {}) {
  const env = { CAXTON_OPERATOR_TOKEN: OPERATOR, ...options.env };
  const server = await startServerProcess({ ...options, directory: join(root, name), env });
  servers.push(server);
  return { server, admin: clientOf(server, OPERATOR) };
}

function clientOf({ endpoint }: ServerProcess, token?: string): CaxtonClient {
  clients.push(connect({ endpoint, token, attemptsMax: 1 }));
  return clients.at(-1)!;
}

const caxton = ({ endpoint }: ServerProcess, ...args: string[]) =>
  runCommand(args, { CAXTON_ENDPOINT: endpoint, CAXTON_TOKEN: OPERATOR });
const listed = async (client: CaxtonClient, filter = {}) =>
  (await client.audit.listAuditRecords({ pageSize: 1000, ...filter })).records;
const summary = ({ method, target, result }: AuditRecord) => `${method} ${target} ${result}`;
const refusal = (call: Promise<unknown>, code: string) =>
  expect(call).rejects.toMatchObject({ code });
const deploy = (client: CaxtonClient, namespace: string) =>
  client.deploy({
    manifest: `apiVersion: caxton/v1\nkind: Agent\nmetadata: {name: cart, namespace: ${namespace}}\n`,
    source: { $case: "module" as const, value: fixtureModule("echo") },
  });
const declare = (client: CaxtonClient, name: string) =>
  client.namespaces.setNamespace({
    manifest: `apiVersion: caxton/v1\nkind: Namespace\nmetadata: {name: ${name}}\n`,
  });
/** Kills the node when a declaration is stored, before its result is known. */
const DIES_IN_A_CHANGE = { CAXTON_FAULT_POINT: "namespace.after-record:1" };

describe("one node", () => {
  const config = join(root, "config.yaml");
  let server: ServerProcess;
  let admin: CaxtonClient;
  let shop: CaxtonClient;
  let shopToken: string;

  // Kills the node during a change. The tests use the node that starts after it.
  beforeAll(async () => {
    writeFileSync(config, "");
    ({ server, admin } = await start("one", { env: DIES_IN_A_CHANGE }));
    shopToken = (await admin.tokens.createToken({ name: "shop", role: "admin", scope: "shop" }))
      .secret;
    shop = clientOf(server, shopToken);
    await deploy(shop, "shop");
    await shop.secrets.setSecret({ namespace: "shop", name: "KEY", value: "the-secret-value" });
    await refusal(shop.agents.deleteAgent({ namespace: "pay", name: "bank" }), "PERMISSION_DENIED");
    await refusal(clientOf(server).agents.listAgents({}), "UNAUTHENTICATED");
    await expect(declare(admin, "pay")).rejects.toThrow();
    expect((await server.ended).signal).toBe("SIGKILL");

    ({ server, admin } = await start("one", { args: ["--config", config] }));
    shop = clientOf(server, shopToken);
  }, 120_000);

  test("keeps what was answered, and a change in progress, over a kill", async () => {
    expect((await admin.namespaces.getNamespace({ name: "pay" })).namespace!.declared).toBe(true);
    const records = await listed(admin);
    expect(records.map(summary)).toEqual([
      "CreateToken shop OK",
      "DeployAgent shop/cart OK",
      "SetSecret shop OK",
      "DeleteAgent pay/bank PERMISSION_DENIED",
      "ListAgents * UNAUTHENTICATED",
      "SetNamespace pay UNKNOWN",
    ]);
    expect(records[0]!.detail).toBe("token:shop admin shop");
    expect(records[2]).toMatchObject({
      caller: "token:shop",
      address: "127.0.0.1",
      protocol: "grpc",
      namespace: "shop",
      grant: "token:shop admin shop",
      detail: "KEY",
      traceId: expect.stringMatching(/^[0-9a-f]{32}$/) as string,
    });
    for (const secret of ["the-secret-value", shopToken])
      expect(JSON.stringify(records)).not.toContain(secret);
  });

  test("shows the auditor of a namespace only its records, also in a stream", async () => {
    expect(new Set((await listed(shop)).map(({ namespace }) => namespace))).toEqual(
      new Set(["shop"]),
    );
    await refusal(listed(shop, { namespace: "pay" }), "PERMISSION_DENIED");
    await refusal(shop.audit.verifyAudit({}), "PERMISSION_DENIED");
    await refusal(listed(admin, { pageToken: "x" }), "INVALID_ARGUMENT");
    const { resumeToken } = await shop.audit.listAuditRecords({});
    await declare(admin, "other");
    await admin.agents.suspendAgent({ namespace: "shop", name: "cart" });
    await admin.agents.resumeAgent({ namespace: "shop", name: "cart" });
    const next = async (after: string) => {
      for await (const event of shop.audit.streamAuditRecords({ resumeToken: after })) return event;
      throw new Error("The stream has ended.");
    };
    const first = await next(resumeToken);
    expect(summary(first.record!)).toBe("SuspendAgent shop/cart OK");
    expect(summary((await next(first.resumeToken)).record!)).toBe("ResumeAgent shop/cart OK");
  });

  test("includes messages after a reload, without their contents", async () => {
    await shop.ask("shop/cart/unrecorded", "hello");
    writeFileSync(config, "audit: {include: 'contents,messages'}");
    await admin.node.reloadConfig({});
    for (let i = 0; i < 3; i++) await shop.ask("shop/cart/\x1b[2J\u202e\n", "the-content");
    await shop.ask(`shop/cart/${shopToken}`, "the-content").catch(() => undefined);
    await shop.state.listState({ address: "shop/cart/unrecorded" });
    const asks = async () => (await listed(admin)).filter(({ method }) => method === "Ask");
    await until(async () => (await asks()).reduce((sum, { count }) => sum + count, 0) === 4);
    await until(async () => (await listed(admin)).some(({ method }) => method === "ListState"));
    expect(JSON.stringify(await asks())).not.toMatch(/the-content|unrecorded|caxton_/);
    const metrics = await fetch(`http://127.0.0.1:${server.httpPort}/metrics`, {
      headers: { authorization: `Bearer ${OPERATOR}` },
    });
    expect(await metrics.text()).toContain('caxton_audit_accesses_total{kind="messages"} 4\n');
  });

  test("lists, exports and verifies on the command line", async () => {
    const { stdout: table } = await caxton(
      server,
      "audit",
      "list",
      "--refused",
      "--namespace",
      "pay",
      "--since",
      "1h",
      "--limit",
      "1",
    );
    expect(table).toMatch(
      /^TIME .*\n.* token:shop +127.0.0.1 +ListAuditRecords +pay +PERMISSION_DENIED +1 +-\n$/,
    );
    expect(
      (await caxton(server, "audit", "list", "--until", "2020-01-01", "-o", "json")).stdout,
    ).toBe("[]\n");
    const [heads, file] = [join(root, "heads.txt"), join(root, "audit.jsonl")];
    writeFileSync(heads, (await caxton(server, "audit", "verify")).stdout);
    const { stdout: exported } = await caxton(server, "audit", "export");
    for (const text of [exported, (await caxton(server, "audit", "list")).stdout]) {
      expect(text).toContain("[2J");
      expect(text).not.toMatch(/[\x1b\u202e]/);
    }
    const lines = exported.trimEnd().split("\n");
    const check = (edited: string[]) => {
      writeFileSync(file, edited.join("\n"));
      return caxton(server, "audit", "verify", file, "--heads", heads);
    };
    expect(await check(lines)).toMatchObject({ code: EXIT.ok });
    for (const [edited, problem] of [
      [
        lines.with(1, lines[1]!.replace("token:shop", "token:other")),
        "0/changes, record 2: was changed",
      ],
      [lines.toSpliced(1, 1), "0/changes, record 2: is missing"],
      [lines.filter((line) => !line.includes("ReloadConfig")), "was kept, but the chain ends"],
      [[...lines, "{"], "is not an audit record"],
    ] as const) {
      const { code, stderr } = await check([...edited]);
      expect([code, stderr]).toEqual([EXIT.failure, expect.stringContaining(problem)]);
      expect(stderr).toContain("AUDIT_DAMAGED");
    }
  });

  test("is in a backup, and finds a record that was changed on the disk", async () => {
    const backup = join(root, "backup");
    expect(await caxton(server, "backup", "create", backup)).toMatchObject({ code: EXIT.ok });
    await server.kill("SIGKILL");
    const directory = join(root, "restored");
    const restore = spawnSync(LAUNCHER, ["backup", "restore", backup, "--to-directory", directory]);
    expect(restore.status, restore.stderr.toString()).toBe(0);
    rewrite(join(directory, "records.db"), "audit/0/changes/head", '"SetSecret"', '"GetSecret"');
    ({ server, admin } = await start("restored", { sets: ["node.id=renamed"] }));
    expect((await listed(admin)).map(summary)).toEqual(
      expect.arrayContaining(["DeployAgent shop/cart OK", "CreateBackup * OK"]),
    );
    expect((await admin.audit.verifyAudit({})).problems).toEqual([
      { chain: "0/changes", sequence: 3, message: "was changed" },
    ]);
    await server.kill("SIGKILL");
  });
});

/** Changes a stored record and its checksum. */
function rewrite(file: string, key: string, from: string, to: string): void {
  const database = new DatabaseSync(file);
  const name = Buffer.from(key);
  const row = database.prepare("SELECT * FROM records WHERE key = ?").get(name)!;
  const value = Buffer.from(
    Buffer.from(row["value"] as Uint8Array)
      .toString()
      .replace(from, to),
  );
  const crc = crc32(
    value,
    crc32(name, crc32(`${name.length} ${Number(row["revision"])} ${value.length} `)),
  );
  database.prepare("UPDATE records SET value = ?, crc = ? WHERE key = ?").run(value, crc, name);
  database.close();
}

test("a cluster lists the records of all nodes, also of one that was killed, and after an outage", async () => {
  const nats = await startNatsServer({ storeBytesMax: 8 * 1024 ** 3 });
  onTestFinished(() => nats.dispose());
  const cluster = [
    "storage.engine=jetstream",
    `storage.nats.servers=${nats.url}`,
    "cluster.enabled=true",
  ];
  const node = (id: string, env = {}) => start(id, { sets: [...cluster, `node.id=${id}`], env });
  const [a, b, c] = await Promise.all([node("a"), node("b"), node("c", DIES_IN_A_CHANGE)]);
  await until(async () => (await c.admin.cluster.getCluster({})).cluster!.clusterVersion >= 4);
  const stream = a.admin.audit.streamAuditRecords({ result: "PERMISSION_DENIED" });
  await stream.opened;
  const names = Array.from({ length: 200 }, (_, i) => `agent-${i}`);
  const suspend = (client: CaxtonClient, name: string) =>
    client.agents.suspendAgent({ namespace: "shop", name });
  // In groups, so that no call waits for all others on a busy machine.
  for (let first = 0; first < names.length; first += 20) {
    await Promise.all(
      [a, b, c].flatMap(({ admin }) =>
        names
          .slice(first, first + 20)
          .map((name) => refusal(suspend(admin, name), "AGENT_NOT_FOUND")),
      ),
    );
  }
  const { secret } = await c.admin.tokens.createToken({
    name: "viewer",
    role: "viewer",
    scope: "*",
  });
  await refusal(suspend(clientOf(c.server, secret), "cart"), "PERMISSION_DENIED");
  await expect(declare(c.admin, "pay")).rejects.toThrow();
  expect((await c.server.ended).signal).toBe("SIGKILL");

  const records = await listed(b.admin);
  const times = records.map(({ timeMs }) => timeMs);
  expect(times).toEqual(times.toSorted((x, y) => x - y));
  const suspended = records.filter(({ result }) => result === "AGENT_NOT_FOUND");
  expect(new Set(suspended.map((each) => `${each.node} ${each.target}`)).size).toBe(600);
  expect(records.findLast((each) => each.node === "c")).toMatchObject({
    method: "SetNamespace",
    result: "UNKNOWN",
  });
  for await (const { record } of stream) {
    expect(record).toMatchObject({ node: "c", caller: "token:viewer", target: "shop/cart" });
    break;
  }

  nats.pause();
  await refusal(clientOf(a.server).node.getConfig({}), "UNAUTHENTICATED");
  await a.admin.node.reloadConfig({});
  nats.resume();
  await until(async () => {
    const all = (await listed(b.admin).catch(() => [])).map(summary);
    return all.includes("GetConfig * UNAUTHENTICATED") && all.includes("ReloadConfig * OK");
  });
  expect(await b.admin.audit.verifyAudit({})).toMatchObject({ problems: [] });
  await Promise.all([a, b].map(({ server }) => server.kill("SIGKILL")));
});
