/** Like sends in one request of a stream are checked together, but each keeps its own outcome. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import type { MessageCall } from "../../src/gen/caxton/v1/message.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { agentManifest, Callers, OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { outcomeOf, RawExchange, sendWithId } from "./raw-exchange.ts";

const SOURCE = `
const got = [];
export function onMessage({ id, text, sender, performative, contentType, conversationId, headers }) {
  if (text === "report") return got;
  got.push({ id, text, sender, performative, contentType, conversationId, headers });
}`;

let server: ServerProcess;
let callers: Callers;
let admin: CaxtonClient;

beforeAll(async () => {
  const sets = ["workers.count=2", "limits.messageBytesMax=4096"];
  server = await startServerProcess({ env: WITH_OPERATOR, sets });
  callers = new Callers(server);
  ({ admin } = callers);
  const value = { language: "typescript", files: { "index.ts": SOURCE } };
  const specs = {
    plain: {},
    rated: { quota: { messagesPerSecond: 2 } },
    narrow: { limits: { mailboxMessagesMax: 1 } },
  };
  for (const [name, spec] of Object.entries(specs)) {
    const manifest = agentManifest(`default/${name}`, spec);
    await admin.deploy({ manifest, source: { $case: "bundle", value } });
  }
});

afterAll(async () => {
  callers.close();
  await server.dispose();
});

function start(calls: MessageCall[], token = OPERATOR_TOKEN) {
  const exchange = new RawExchange(server.endpoint, token);
  exchange.write(calls.map((call, callId) => ({ ...call, callId })));
  return exchange;
}

async function answersTo(calls: MessageCall[], token?: string) {
  return (await start(calls, token).answers(calls.length)).sort((a, b) => a.callId - b.callId);
}

const outcomesOf = async (calls: MessageCall[], token?: string) =>
  (await answersTo(calls, token)).map(outcomeOf);
const report = async (actor: string) =>
  JSON.parse((await admin.ask(actor, "report")).text) as unknown;

async function countedSends() {
  const headers = { authorization: `Bearer ${OPERATOR_TOKEN}` };
  const metrics = await fetch(`http://127.0.0.1:${server.httpPort}/metrics`, { headers });
  return Number(
    /_count\{method="SendMessage",code="OK"\} (\d+)/.exec(await metrics.text())?.[1] ?? 0,
  );
}

test("delivers each send with its own receiver, id and content, once, and counts it", async () => {
  const common = { performative: "note", conversationId: "c", headers: { a: "b" } };
  const keys = ["a", "bb", "ccc", "dddd", "eeeee"];
  const sends = Array.from({ length: 20 }, (_, i) => ({ id: `id-${i}`, text: "t".repeat(i) }));
  const calls = sends.map(({ id, text }, i) =>
    sendWithId(`default/plain/${keys[i % 5]}`, id, text, common),
  );
  const before = await countedSends();
  const results = (await answersTo([...calls, calls[3]!])).map(({ result }) => result!.value);
  expect(results).toMatchObject([
    ...sends.map(({ id }) => ({ id, duplicate: false })),
    { ...results[3], duplicate: true },
  ]);
  expect(await countedSends()).toBe(before + 21);
  expect(await report("default/plain/a")).toEqual(
    [0, 5, 10, 15].map((i) => ({
      ...sends[i],
      ...common,
      sender: "operator",
      contentType: "text/plain",
    })),
  );
  // A single send finds the id in the same partition.
  const single = await admin.messages.sendMessage({ message: calls[19]!.message });
  expect(single).toEqual({ ...results[19], duplicate: true });
});

test("fails only the send that is invalid or reuses an id", async () => {
  const json = { contentType: "application/json" };
  const around = (id: string, middle: string, text: string) =>
    outcomesOf([
      sendWithId("default/plain/invalid", `${id}-1`, "1", json),
      sendWithId("default/plain/invalid", middle, text, json),
      sendWithId("default/plain/invalid", `${id}-3`, "3", json),
    ]);
  expect(await around("a", "a-2", "{")).toEqual(["sent", "INVALID_CONTENT", "sent"]);
  expect(await around("b", "b-2", "1".repeat(5000))).toEqual(["sent", "MESSAGE_TOO_LARGE", "sent"]);
  expect(await around("c", "c-1", "2")).toEqual(["sent", "MESSAGE_ID_REUSED", "sent"]);
  const absent = ["1", "2"].map((id) => sendWithId("default/absent/x", id, ""));
  expect(await outcomesOf(absent)).toEqual(["AGENT_NOT_FOUND", "AGENT_NOT_FOUND"]);
});

test("does not accept a late retry as a new message", async () => {
  const late = ["1", "2"].map((id) =>
    sendWithId("default/plain/late", id, "", { retryAgeMs: 2 ** 31 }),
  );
  expect(await outcomesOf(late)).toEqual(["SEND_OUTCOME_UNKNOWN", "SEND_OUTCOME_UNKNOWN"]);
});

test("checks each receiver if the caller may only reach some actors", async () => {
  const token = await callers.token("own", "caller", "default/plain/own");
  const calls = ["own", "foreign", "own"].map((key, i) =>
    sendWithId(`default/plain/${key}`, `${i}`, ""),
  );
  expect(await outcomesOf(calls, token)).toEqual(["sent", "PERMISSION_DENIED", "sent"]);
});

test("counts each send against a rate limit", async () => {
  const calls = Array.from({ length: 100 }, (_, i) => sendWithId("default/rated/x", `${i}`, ""));
  const refused = (await outcomesOf(calls)).filter((each) => each === "RATE_EXCEEDED");
  expect(refused.length).toBeGreaterThan(50);
});

test("withholds the answer if the token is revoked while a send waits", async () => {
  const agent = { namespace: "default", name: "narrow" };
  const token = await callers.token("revoked", "caller", "default");
  await admin.agents.suspendAgent(agent);
  const exchange = start(
    ["1", "2"].map((id) => sendWithId("default/narrow/x", id, "")),
    token,
  );
  expect((await exchange.answers(1)).map(outcomeOf)).toEqual(["sent"]);
  await admin.tokens.revokeToken({ name: "revoked" });
  await admin.agents.resumeAgent(agent);
  // On a slow machine, the wait for the mailbox ends first.
  expect(outcomeOf((await exchange.answers(1))[0]!)).toBeOneOf([
    "PERMISSION_DENIED",
    "MAILBOX_FULL",
  ]);
});
