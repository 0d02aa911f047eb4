/** Sends and asks in batches: the stream of gRPC, the call of REST, and the client library on that stream. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  type CaxtonClient,
  type CaxtonError,
  connect,
  type ConnectOptions,
} from "../../sdk/client-ts/index.ts";
import { deployOrdered, sendNumbers } from "../support/ordered-agent.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { Callers, OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { until } from "../support/until.ts";
import { callTo, outcomeOf, RawExchange, sendWithId } from "./raw-exchange.ts";

const CALLS_MAX = 200;
const ask = { ask: true };

let server: ServerProcess;
let callers: Callers;
let admin: CaxtonClient;

beforeAll(async () => {
  const limits = [
    "clientIdsMax=500",
    "inflightBytesMax=1048576",
    "receivingBytesMax=1048576",
    "messageBytesMax=262144",
  ];
  const sets = [`api.grpc.streamsMax=${CALLS_MAX}`, "api.drainMs=60000", "audit.include=messages"];
  server = await startServerProcess({
    env: WITH_OPERATOR,
    sets: [...sets, ...limits.map((limit) => `limits.${limit}`)],
  });
  callers = new Callers(server);
  ({ admin } = callers);
  await deployOrdered(admin, "default/ordered");
  await deployOrdered(admin, "default/narrow", { limits: { mailboxMessagesMax: 20 } });
  await deployOrdered(admin, "default/rated", { quota: { messagesPerSecond: 2 } });
});

afterAll(async () => {
  callers.close();
  await server.dispose();
});

const open = (token = OPERATOR_TOKEN, headers = {}) =>
  new RawExchange(server.endpoint, token, headers);
const report = async (actor: string) => (await admin.ask(actor, "report")).text;
const hasTurns = (address: string, turns: number) =>
  until(
    async () =>
      (await admin.actors.getActor({ address }).catch(() => undefined))?.actor?.turns === turns,
  );

async function outcomes(exchange: RawExchange, count: number): Promise<string[]> {
  return (await exchange.answers(count)).sort((a, b) => a.callId - b.callId).map(outcomeOf);
}

function clientWith(options: Partial<ConnectOptions>): CaxtonClient {
  const client = connect({ endpoint: server.endpoint, token: OPERATOR_TOKEN, ...options });
  onTestFinished(() => client.close());
  return client;
}

describe("the stream", () => {
  test("tells its limits, answers each call by its id, and ends after the client", async () => {
    const exchange = open();
    expect((await exchange.response())!.limits).toEqual({
      callsMax: CALLS_MAX,
      batchCallsMax: 1000,
      batchBytesMax: 1_310_720,
    });
    const to = "default/ordered/basic";
    const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
    const calls = [
      callTo(to, "1"),
      callTo("default/absent/x", "2"),
      callTo(to, "report", ask),
      callTo(to, "trace", { ...ask, traceparent }),
      callTo(to, "wait", { ...ask, timeoutMs: 50 }),
      callTo(to, "x".repeat(300_000)),
    ];
    exchange.write(calls.map((call, callId) => ({ ...call, callId })));
    exchange.stream.end();
    expect(await outcomes(exchange, calls.length)).toEqual([
      "sent",
      "AGENT_NOT_FOUND",
      "1 to 1",
      traceparent,
      "ASK_TIMEOUT",
      "MESSAGE_TOO_LARGE",
    ]);
    expect(await exchange.status()).toBe("OK");
  });

  test("checks and audits the permission of each call", async () => {
    const exchange = open(await callers.token("own", "caller", "default/ordered/own"));
    const keys = ["own", "foreign", "own"];
    exchange.write(
      keys.map((key, callId) => callTo(`default/ordered/${key}`, "report", { callId })),
    );
    expect(await outcomes(exchange, 3)).toEqual(["sent", "PERMISSION_DENIED", "sent"]);
    const audited = async () => {
      const { records } = await admin.audit.listAuditRecords({ caller: "token:own" });
      return new Set(records.map(({ method, target, result }) => `${method} ${target} ${result}`));
    };
    await expect
      .poll(audited)
      .toEqual(
        new Set([
          "SendMessage default/ordered/foreign PERMISSION_DENIED",
          "SendMessage default/ordered/own OK",
        ]),
      );
  });

  test("audits each of many like sends", async () => {
    const exchange = open(await callers.token("many", "caller", "default"));
    exchange.write(["a", "b"].map((key) => sendWithId(`default/ordered/${key}`, key, "report")));
    expect(await outcomes(exchange, 2)).toEqual(["sent", "sent"]);
    const audited = async () =>
      (await admin.audit.listAuditRecords({ caller: "token:many" })).records.map(
        (one) => one.target,
      );
    await expect.poll(audited).toContain("default/ordered/b");
  });

  test("counts each call against the rates, and in the metrics", async () => {
    const exchange = open();
    exchange.write(Array.from({ length: 100 }, () => callTo("default/rated/x", "report")));
    const refused = (await outcomes(exchange, 100)).filter((each) => each === "RATE_EXCEEDED");
    expect(refused.length).toBeGreaterThan(50);
    const headers = { authorization: `Bearer ${OPERATOR_TOKEN}` };
    const metrics = await fetch(`http://127.0.0.1:${server.httpPort}/metrics`, { headers });
    expect(await metrics.text()).toContain(
      `_count{method="SendMessage",code="RATE_EXCEEDED"} ${refused.length}\n`,
    );
  });

  test("withholds replies and refuses calls when its token is revoked", async () => {
    const to = "default/ordered/revoked";
    const exchange = open(await callers.token("revoked", "caller", "default"));
    exchange.write([callTo(to, "wait", ask)]);
    await hasTurns(to, 1);
    await admin.tokens.revokeToken({ name: "revoked" });
    exchange.write([callTo(to, "1")]);
    expect(await outcomes(exchange, 1)).toEqual(["UNAUTHENTICATED"]);
    await admin.send(to, "go");
    expect(await outcomes(exchange, 1)).toEqual(["PERMISSION_DENIED"]);
    expect(await exchange.status()).toBe("UNAUTHENTICATED");
  });

  test("is not read while it has too many unanswered calls", async () => {
    const exchange = open();
    const waiting = callTo("default/ordered/full", "wait", { ...ask, timeoutMs: 300 });
    exchange.write(Array.from({ length: CALLS_MAX }, () => waiting));
    exchange.write([callTo("", "refused as soon as it is read")]);
    const answers = (await exchange.answers(CALLS_MAX + 1)).map(outcomeOf);
    expect(answers[0]).toBe("ASK_TIMEOUT");
    expect(answers).toContain("INVALID_ARGUMENT");
  });

  test("drops the replies that a client does not read", async () => {
    const to = "default/ordered/unread";
    const exchange = open();
    exchange.write(Array.from({ length: 20 }, () => callTo(to, "large", ask)));
    await hasTurns(to, 20);
    const dropped = (await outcomes(exchange, 20)).filter((each) => each === "OVERLOADED");
    expect(dropped.length).toBeGreaterThanOrEqual(13);
  });

  test("carries more than limits.receivingBytesMax, but does not hold that much", async () => {
    const [busy, slow] = [open(), open()];
    slow.stream.write(Buffer.alloc(1));
    await slow.response();
    for (let i = 0; i < 10; i++) busy.write([callTo("default/ordered/long", "x".repeat(200_000))]);
    expect(await outcomes(busy, 10)).toEqual(Array(10).fill("sent"));
    busy.write(Buffer.alloc(1_200_000));
    expect(await busy.status()).toBe("OVERLOADED");
  });

  test("ends with an error for a request that breaks its rules", async () => {
    const [malformed, long] = [open(), open()];
    malformed.write(Buffer.from([0x0a, 0x05, 0x12]));
    long.write(Array.from({ length: 1001 }, () => callTo("default/ordered/never", "1")));
    const compressed = open(OPERATOR_TOKEN, { "grpc-encoding": "gzip" });
    const statuses = await Promise.all([malformed, long, compressed].map((each) => each.status()));
    expect(statuses).toEqual(["INVALID_ARGUMENT", "REQUEST_TOO_LARGE", "INVALID_ARGUMENT"]);
    expect(await report("default/ordered/never")).toBe("1 to 0");
  });
});

test("REST makes the calls of a batch in order, each with its own answer", async () => {
  const post = async (body: string, more = {}): Promise<unknown> => {
    const headers = {
      ...more,
      authorization: `Bearer ${OPERATOR_TOKEN}`,
      "content-type": "application/json",
    };
    const url = `http://127.0.0.1:${server.restPort}/api/v1/messages:batch`;
    return (await fetch(url, { method: "POST", headers, body })).json();
  };
  const to = (agent: string, content: string) =>
    `"message": {"content": ${content}, "receiver": "default/${agent}/rest"}`;
  const calls = [
    `{${to("ordered", "1")}}`,
    `{${to("absent", '"],"')}, "callId": 7}`,
    `{${to("ordered", '[1.10, {"content": "],"}]')}}`,
    `{${to("ordered", '"report"')}, "ask": true}`,
  ];
  expect(await post(`{"calls": [${calls.join(",")}]}`)).toMatchObject({
    answers: [
      { sent: { duplicate: false } },
      { callId: 7, failure: { grpcStatus: 5, error: { code: "AGENT_NOT_FOUND" } } },
      { sent: {} },
      { replied: { reply: { content: '[1.10, {"content": "],"}] after 1' } } },
    ],
  });
  for (const duplicate of [false, true]) {
    const twice = `{"calls": [${calls[0]}, ${calls[0]}]}`;
    expect(await post(twice, { "idempotency-key": "k" })).toMatchObject({
      answers: ["k.0", "k.1"].map((id) => ({ sent: { id, duplicate } })),
    });
  }
  expect(await post("{}")).toEqual({ answers: [] });
  expect(
    await post('{"calls": [{"message": {"content": 1, "contentType": "a/b"}}]}'),
  ).toMatchObject({ findings: [{ at: "calls[0].message.content" }] });
  expect(await post(JSON.stringify({ calls: Array(1001).fill({}) }))).toMatchObject({
    code: "REQUEST_TOO_LARGE",
  });
});

describe("the client library", () => {
  test("keeps the order of more sends than the mailbox and the table of ids can hold", async () => {
    await sendNumbers(admin, "default/narrow/x", 1, 2000);
    expect(await report("default/narrow/x")).toBe("1 to 2000");
  });

  test("keeps the order, and each message once, when the connection is cut", async () => {
    const to = "default/ordered/cut";
    const proxy = await TcpProxy.start(server.grpcPort);
    onTestFinished(() => proxy.close());
    const client = clientWith({ endpoint: proxy.url });
    await sendNumbers(client, to, 1, 10);
    proxy.swallowAnswers();
    const sent = sendNumbers(client, to, 11, 1000);
    await hasTurns(to, 10 + CALLS_MAX);
    proxy.cut();
    await sent;
    expect(await report(to)).toBe("1 to 1000");
  });

  test("gives a call on the stream the error of a single call", async () => {
    const failing = () =>
      admin
        .send("default/ordered/x", "1", { performative: "No" })
        .catch((error: unknown) => error as CaxtonError);
    const fresh = clientWith({});
    const single = await fresh
      .send("default/ordered/x", "1", { performative: "No" })
      .catch((error: unknown) => error as CaxtonError);
    const [batched] = await Promise.all([failing(), failing()]);
    const fields = (error: unknown) => ({
      ...(error as object),
      message: (error as Error).message,
      traceId: (error as CaxtonError).traceId.length,
    });
    expect(fields(batched)).toEqual(fields(single));
    expect(fields(single)).toMatchObject({ findings: [{ at: "message.performative" }] });
  });

  test("fails a message that is too large for a batch, and sends the others", async () => {
    const to = "default/ordered/large";
    const sent = [
      admin.send(to, "1"),
      admin.send(to, Buffer.alloc(2_000_000)),
      admin.send(to, "2"),
    ];
    expect(await Promise.allSettled(sent)).toMatchObject([
      { status: "fulfilled" },
      { status: "rejected" },
      { status: "fulfilled" },
    ]);
    expect(await report(to)).toBe("1 to 2");
  });

  test("goes on with the next token, and still gets the replies of the last one", async () => {
    const to = "default/ordered/tokens";
    let token = await callers.token("first", "caller", "default");
    const client = clientWith({ token: () => token });
    const waiting = client.ask(to, "wait");
    await sendNumbers(client, to, 1, 5);
    token = await callers.token("second", "caller", "default");
    expect((await client.ask(to, "report")).message.receiver).toBe("second");
    await client.send(to, "go");
    expect((await waiting).text).toBe("went");
  });

  test("lets a process exit that does not close it", async () => {
    const library = JSON.stringify(join(import.meta.dirname, "../../sdk/client-ts/index.ts"));
    const program = `const { connect } = await import(${library});
      const client = connect({ endpoint: "${server.endpoint}", token: "${OPERATOR_TOKEN}" });
      await Promise.all(["1", "2"].map((text) => client.send("default/ordered/exit", text)));`;
    await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program]);
    expect(await report("default/ordered/exit")).toBe("1 to 2");
  });

  test("fails the calls on the stream and in the queue when it is closed", async () => {
    const client = clientWith({});
    const asks = Array.from({ length: CALLS_MAX + 1 }, () =>
      client
        .ask("default/ordered/closed", "wait")
        .catch((error: unknown) => (error as CaxtonError).code),
    );
    await hasTurns("default/ordered/closed", CALLS_MAX);
    client.close();
    expect(new Set(await Promise.all(asks))).toEqual(new Set(["CANCELLED"]));
  });
});

test("a node that stops refuses further calls of a stream, and answers the earlier ones", async () => {
  const to = "default/ordered/stopping";
  const [busy, idle] = [open(), open()];
  busy.write([callTo(to, "wait", { ...ask, timeoutMs: 2000 })]);
  await Promise.all([hasTurns(to, 1), idle.response()]);
  server.signal("SIGTERM");
  expect(await idle.status()).toBe("NOT_READY");
  busy.write([callTo(to, "1", { callId: 1 })]);
  expect(await outcomes(busy, 2)).toEqual(["ASK_TIMEOUT", "NOT_READY"]);
  expect(await busy.status()).toBe("NOT_READY");
});
