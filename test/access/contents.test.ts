/** Searches all that each role gets, from every method and every other way into the node, for marked contents. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import { type DescMethod, fromJson, type JsonObject, toBinary } from "@bufbuild/protobuf";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { afterAll, beforeAll, expect, test } from "vitest";
import { WebSocket } from "ws";
import { manifestSchema } from "../../src/actors/agent/manifest.ts";
import { readHttpRules } from "../../src/api/rest/schema.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import {
  agentManifest,
  Callers,
  namespaceManifest,
  OPERATOR_TOKEN,
  WITH_OPERATOR,
} from "../support/teams.ts";
import { until } from "../support/until.ts";
import { WireError } from "../support/wire.ts";
import { bundleOf, CONTENTS_ROWS, FAILING_MIGRATION, SOURCE, specWith } from "./contents-rows.ts";
import { METHODS, type Outcome, overHttp, overRest } from "./matrix-calls.ts";
import { ACTOR, rowsFor } from "./matrix-rows.ts";

const READ =
  "config exception flag header log message migration reply schedule state suspension tool variable";

/** The role, the scope, and the marks that the caller may get. No caller may get the secret. */
const CALLERS: Record<string, readonly [role: string, scope: string, marks: string]> = {
  admin: ["admin", "*", `${READ} event`],
  deployer: ["deployer", "pay", `${READ} event`],
  reader: ["reader", "pay", READ],
  viewer: ["viewer", "*", "flag"],
  oncall: ["operator", "*", "flag"],
  ci: ["ci", "pay", "flag"],
  caller: ["caller", "pay", "exception reply"],
  user: ["caller", "pay/ledger/main", "reply"],
  "paused-user": ["caller", "pay/paused/main", ""],
  shop: ["admin", "shop", ""],
};
/** The exceptions that docs/security/access.md names. */
const ALSO: Record<string, string> = {
  "oncall GetDiagnostics": "exception log migration suspension",
};

const HTTP_RULES = readHttpRules();
const tokens = new Map<string, string>();
/** The calls that have returned contents, as `caller method` or `caller protocol`. */
const disclosures = new Set<string>();
const echo = createServer(({ headers }, response) =>
  response.end(JSON.stringify(headers["x-key"]).replaceAll("/", "\\/")),
);
let server: ServerProcess;
let callers: Callers;
let grpc: Client;
let eventPath: string;

const rest = (path: string) => new URL(path, `http://127.0.0.1:${server.restPort}`);
const words = (text = ""): string[] => text.match(/\w+/g) ?? [];

function deploy(agent: string, code: string, spec: object) {
  const source = { $case: "bundle", value: bundleOf(code) } as const;
  return callers.admin.deploy({ manifest: agentManifest(agent, spec), source });
}

beforeAll(async () => {
  await once(echo.listen(0, "127.0.0.1"), "listening");
  const host = `http://127.0.0.1:${(echo.address() as AddressInfo).port}`;
  const sets = ["audit.include=contents,messages", "egress.allowedAddresses=127.0.0.1"];
  server = await startServerProcess({ env: WITH_OPERATOR, sets });
  callers = new Callers(server);
  grpc = new Client(server.endpoint, credentials.createInsecure());
  const { admin } = callers;
  await admin.access.setRole({ name: "nothing" });
  const permissions = ["agents.view", "agents.deploy", "agents.operate", "secrets.change"];
  await admin.access.setRole({ name: "ci", permissions });
  for (const [name, [role, scope]] of Object.entries(CALLERS)) {
    tokens.set(name, await callers.token(name, role, scope));
  }
  await admin.namespaces.setNamespace({ manifest: namespaceManifest("pay") });
  await admin.secrets.setSecret({ namespace: "pay", name: "key", value: "MARK-secret/a+b=" });
  for (const agent of ["pay/ledger", "pay/paused"]) await deploy(agent, SOURCE, specWith(host));
  for (const agent of ["pay/stuck", "shop/cart"]) await deploy(agent, SOURCE, {});
  await admin.agents.suspendAgent({ namespace: "pay", name: "paused", reason: "MARK-suspension" });

  await admin.ask(ACTOR, "MARK-message", { id: "first" });
  await admin.ask("pay/ledger/dead", "fail MARK-message", { id: "failed" }).catch(() => undefined);
  await admin.ask("pay/ledger/fetching", "MARK-message");
  await admin.ask("pay/ledger/fetching", `fetch ${host}/`);
  await admin.ask("pay/ledger/waiting", "wait", { id: "waits" });
  const { entry } = await admin.state.getState({ address: "pay/ledger/waiting", key: "event" });
  eventPath = Buffer.from(entry!.value).toString();

  const program = admin.serve("pay/bank", (task) => {
    task.progress("MARK-message");
    throw new Error("MARK-exception");
  });
  await admin.send("pay/ledger/paying", "task");
  const bank = { namespace: "pay", queue: "bank" };
  await until(async () => Boolean((await admin.tasks.listTasks(bank)).tasks[0]?.lastError));
  await program.stop();

  // A deployment tries no pinned actor, so this one fails later.
  await admin.ask("pay/stuck/main", "a");
  await deploy("pay/stuck", FAILING_MIGRATION, { upgrade: { existingActors: "pin" } });
  await admin.releases.unpinActor({ address: "pay/stuck/main" });
  await admin.ask("pay/stuck/main", "a");
});

afterAll(async () => {
  grpc.close();
  callers.close();
  echo.close();
  await server.dispose();
});

/** Returns all bytes of the answers and of the status. Leaves a stream that does not end after its first event. */
function exchange(
  method: DescMethod,
  request: JsonObject,
  token: string,
  causeEvent?: () => Promise<unknown>,
): Promise<Outcome> {
  const metadata = new Metadata();
  metadata.set("authorization", `Bearer ${token}`);
  const bytes = Buffer.from(toBinary(method.input, fromJson(method.input, request)));
  const same = (given: Buffer) => given;
  const path = `/${method.parent.typeName}/${method.name}`;
  const stream = grpc.makeServerStreamRequest(path, same, same, bytes, metadata);
  const parts: unknown[] = [];
  stream.on("data", (part: Buffer) => {
    parts.push(part);
    if (causeEvent) stream.cancel();
  });
  const timer = causeEvent && setInterval(() => void causeEvent(), 100);
  return new Promise<Outcome>((resolve) => {
    stream.on("end", () => resolve({ code: "OK", text: parts.join(" ") }));
    stream.on("error", (error: ServiceError) => {
      parts.push(error.details, Object.values(error.metadata.getMap()).join(" "));
      resolve({ code: new WireError(error).detail?.code ?? "", text: parts.join(" ") });
    });
  }).finally(() => clearInterval(timer));
}

/** The node builds agents and reads the history for only a few callers at once. */
async function whenAdmitted(call: () => Promise<Outcome>): Promise<string> {
  let outcome: Outcome | undefined;
  await until(async () => (outcome = await call()).code !== "OVERLOADED");
  return outcome!.text;
}

/** Checks that the text has only marks that the caller may get, and returns them. */
function check(caller: string, way: string, text: string, allowed = CALLERS[caller]![2]): string[] {
  const known = `${READ} secret`.replaceAll(" ", "|");
  const found = [...text.matchAll(new RegExp(`MARK-(${known})`, "g"))].map(([, kind]) => kind!);
  const marks = [...new Set([...found, ...(text.includes(eventPath.slice(-22)) ? ["event"] : [])])];
  const permitted = words(`${allowed} ${ALSO[`${caller} ${way}`] ?? ""}`);
  expect
    .soft(
      marks.filter((mark) => !permitted.includes(mark)),
      `${caller} ${way}`,
    )
    .toEqual([]);
  if (marks.some((mark) => mark !== "flag"))
    disclosures.add(`${caller} ${way.replace(/^(Batch|Exchange)Messages/, "Ask")}`);
  return marks;
}

test("has a row for each method of the API, and for no other", () => {
  expect(Object.keys(CONTENTS_ROWS).sort()).toEqual(METHODS.map(({ name }) => name).sort());
});

test.for(METHODS)("$name returns contents only to those who may get them", async (method) => {
  const { admin } = callers;
  const { request: usual = {} } = rowsFor(false)[method.name]!;
  const row = CONTENTS_ROWS[method.name]!;
  const requests = row.requests ?? [typeof usual === "function" ? await usual(admin) : usual];
  const causeEvent = row.causeEvent && (() => row.causeEvent!(admin));
  // A deployment takes long, and both protocols get their answers from the same function.
  const isQuick =
    row.marks !== "" && method.methodKind === "unary" && method.name !== "DeployAgent";
  const rule = isQuick ? HTTP_RULES.find((each) => each.method.name === method.name) : undefined;
  const marksFor = async (caller: string) => {
    const token = tokens.get(caller)!;
    const isBuilt = caller === "deployer" && requests.some((each) => "bundle" in each);
    // A deployer gets what the admin has got. The other team's own subscription would have no event.
    const asked = requests.filter(
      (each) => !isBuilt && !(causeEvent && caller === "shop" && Object.keys(each).length === 0),
    );
    const calls = asked.flatMap((request) => [
      () => exchange(method, request, token, causeEvent),
      ...(rule ? [() => overRest(rest("/").href, rule, request, token)] : []),
    ]);
    return check(caller, method.name, (await Promise.all(calls.map(whenAdmitted))).join());
  };
  const marks = await marksFor("admin");
  if (row.marks === "") expect.soft(marks.filter((mark) => mark !== "flag")).toEqual([]);
  else if (!row.isUncertain) expect.soft(marks).toEqual(expect.arrayContaining(words(row.marks)));
  const others = Object.keys(CALLERS).filter((caller) => caller !== "admin");
  await Promise.all(others.map(marksFor));
});

const rpc = (method: string, params: object) => ({ jsonrpc: "2.0", id: 1, method, params });
const a2a = (method: string, text: string) =>
  rpc(method, {
    message: {
      messageId: crypto.randomUUID(),
      contextId: "main",
      role: "ROLE_USER",
      parts: [{ text }],
    },
  });

async function post(path: string, body: unknown, token?: string): Promise<string> {
  const headers = {
    "content-type": "application/json",
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  return (await fetch(rest(path), { method: "POST", headers, body: JSON.stringify(body) })).text();
}

const tools = ["ledger_note", "ledger_fail", "paused_note"];
const inBoth = (make: (agent: string, text: string) => readonly [string, unknown]) => () => [
  make("ledger", "a"),
  make("ledger", "fail"),
  make("paused", "a"),
];

test.for([
  ["route", inBoth((agent, text) => [`/agents/pay/${agent}/closed`, text])],
  ["a2a", inBoth((agent, text) => [`/a2a/pay/${agent}`, a2a("SendMessage", text)])],
  ["a2a", inBoth((agent, text) => [`/a2a/pay/${agent}`, a2a("SendStreamingMessage", text)])],
  [
    "mcp",
    () =>
      [rpc("tools/list", {}), ...tools.map((name) => rpc("tools/call", { name }))].map(
        (body) => ["/mcp/pay", body] as const,
      ),
  ],
] as const)("%s returns contents only to those who may get them", async ([way, callsOf]) => {
  const calling = Object.keys(CALLERS).map(async (caller) => {
    const texts = callsOf().map(([path, body]) => post(path, body, tokens.get(caller)));
    return check(caller, way, (await Promise.all(texts)).join());
  });
  expect((await Promise.all(calling))[0]!.sort()).toEqual(["exception", "reply", "suspension"]);
});

test("anonymous callers and end users get only replies", async () => {
  const texts = [];
  for (const [agent, text] of [
    ["ledger", "a"],
    ["ledger", "fail"],
    ["paused", "a"],
  ] as const) {
    const address = `pay/${agent}/main`;
    const { secret: token } = await callers.admin.tokens.createUserToken({ address, user: "ada" });
    texts.push(await post(`/agents/pay/${agent}/open`, text));
    texts.push(await post(`/agents/pay/${agent}/users`, text, token));
    texts.push(await post(`/events/${address}/1-forged`, text));
  }
  expect(texts.join().match(/MARK-\w+/g)).toEqual(["MARK-reply", "MARK-reply"]);
  expect(texts.join().match(/"AGENT_(FAILED|SUSPENDED)"/g)).toHaveLength(4);
});

test("a refused WebSocket gets no reason", async () => {
  const socket = new WebSocket(`ws://127.0.0.1:${server.restPort}/agents/pay/paused/socket`);
  const refusal = await new Promise<string>((resolve) => {
    socket.on("unexpected-response", (_, response) => resolve(readText(response)));
    socket.on("close", (_, reason) => resolve(String(reason)));
  });
  expect(refusal).toContain("AGENT_SUSPENDED");
  expect(refusal).not.toContain("MARK");
});

test("metrics and agent cards have no contents", async () => {
  const urls = [
    new URL(`http://127.0.0.1:${server.httpPort}/metrics`),
    rest("/a2a/pay/paused/.well-known/agent-card.json"),
  ];
  for (const url of urls) {
    const { code, text } = await overHttp(url, "GET", undefined, OPERATOR_TOKEN);
    expect([code, text.match(/MARK-\w+/)]).toEqual(["OK", null]);
  }
});

test("an agent of another namespace learns why its own ask has failed, but not why an agent is suspended", async () => {
  const asked = async (asker: string, receiver: string) =>
    (await callers.admin.ask(asker, `ask ${receiver}`)).text;
  expect(await asked("shop/cart/a", ACTOR)).toMatch(/AGENT_FAILED .*MARK-exception/);
  expect(await asked("shop/cart/a", "pay/paused/a")).toMatch(/^AGENT_SUSPENDED (?!.*MARK)/s);
  expect(await asked(ACTOR, "pay/paused/a")).toMatch(/^AGENT_SUSPENDED .*MARK-suspension/);
});

test("each answer with contents has a record that the admin of their namespace finds", async () => {
  const auditor = await callers.as("auditor", "admin", "pay");
  expect(disclosures.size).toBeGreaterThan(50);
  // A backup has the data of all, so its record is the server's.
  disclosures.delete("admin CreateBackup");
  await expect
    .poll(async () => {
      const missing = new Set(disclosures);
      let pageToken = "";
      do {
        const page = await auditor.audit.listAuditRecords({ pageSize: 1000, pageToken });
        for (const { caller, method, protocol, result } of page.records) {
          if (result === "PERMISSION_DENIED") continue;
          for (const way of [method, protocol]) missing.delete(`${caller.slice(6)} ${way}`);
        }
        pageToken = page.nextPageToken;
      } while (pageToken !== "");
      return [...missing];
    })
    .toEqual([]);
});

test("a record has the options that change the effect", async () => {
  const { agents, flags, namespaces, audit } = await callers.as("options", "admin", "*");
  const gone = { namespace: "shop", name: "gone" };
  await flags.setFlag({ namespace: "shop", agent: "cart", name: "f", variant: "a", restart: true });
  await Promise.allSettled([
    agents.deleteAgent({ ...gone, erase: true }),
    agents.deleteAgent(gone),
    namespaces.deleteNamespace({ name: "gone", force: true }),
    agents.deployAgent({ manifest: agentManifest("shop/gone"), dryRun: true, resetMemory: true }),
  ]);
  const { records } = await audit.listAuditRecords({ caller: "token:options" });
  const changes = records.filter(({ chain }) => chain.endsWith("changes"));
  expect(changes.map(({ method, detail }) => `${method}: ${detail}`).sort()).toEqual([
    "DeleteAgent: ",
    "DeleteAgent: erase",
    "DeleteNamespace: force",
    "DeployAgent: reset memory, dry run",
    "SetFlag: f a (restart)",
  ]);
});

test("`agent inspect` shows each key of a manifest", async () => {
  /** For each key, a value, and a text by which it is recognised. */
  const samples: Record<string, readonly [unknown, string]> = {
    durability: ["durable", "durable"],
    reentrant: [true, "reentrant: +true"],
    limits: [{ timersMax: 7001 }, "7001"],
    attemptsMax: [73, "attempts max: +73"],
    backoff: [{ maxMs: 7002 }, "7002"],
    supervision: [{ restartsMax: 7003 }, "7003"],
    upgrade: [{ drainMs: 7004 }, "7004"],
    history: [{ keepMs: 7_005_000 }, "7005000"],
    config: [{ a: "a7006" }, "a7006"],
    flags: [{ a7007: true, b: { split: { b7007: 100 } } }, "a7007.*b7007"],
    callers: [[], "callers: +\\[\\]"],
    subscribe: [["shop.a7008"], "a7008"],
    publish: [["shop.a7009"], "a7009"],
    egress: [[{ host: "a7010.example.com" }], "a7010"],
    schedules: [[{ name: "a", cron: "0 0 1 1 *", missedRunsMax: 711 }], ":711"],
    tools: [[{ name: "a7012", description: "A." }], "a7012"],
    http: [[{ path: "/a7013" }], "a7013"],
    quota: [{ actorsMax: 7014 }, "7014"],
    expireAfterIdleMs: [7_015_000, "7015000"],
    cancelGraceMs: [7016, "7016"],
    requestsTo: ["handler", 'requests to: +"handler'],
  };
  expect(Object.keys(samples).sort()).toEqual(
    Object.keys(manifestSchema.shape.spec.unwrap().shape).sort(),
  );
  const spec = Object.fromEntries(Object.entries(samples).map(([key, [value]]) => [key, value]));
  await deploy("shop/all", SOURCE, spec);
  const env = { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN: OPERATOR_TOKEN };
  const inspect = async (...more: string[]) =>
    (await runCommand(["agent", "inspect", "shop/all", ...more], env)).stdout;
  const [table, json] = await Promise.all([inspect(), inspect("-o", "json")]);
  for (const [, shown] of Object.values(samples)) expect(table).toMatch(new RegExp(shown, "s"));
  expect(JSON.parse(json)).toMatchObject({ compiledManifest: { ...spec, flags: { a7007: true } } });
});
