/** The behaviours that every client library has. docs/clients/libraries.md describes them for users. */
import { type sendUnaryData, status } from "@grpc/grpc-js";
import { randomBytes } from "node:crypto";
import { expect, vi } from "vitest";
import type { CancelMessageResponse } from "../../src/gen/caxton/v1/message.ts";
import { actorsOf, PATIENTLY } from "../cluster-cases/clients.ts";
import { makeCertificate } from "../support/certificates.ts";
import { MIB } from "../support/large-contents.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { LOGINS } from "./login-behaviours.ts";
import { expectNumbers, OVERLAPS } from "./overlap-behaviours.ts";
import { laggingNode, refusingNode, serve } from "./refusing-node.ts";
import { RETRIES } from "./retry-behaviours.ts";
import { type Behaviours, countOf, deadEndpoint, proxyOf, range, type Scene } from "./scene.ts";
import { framesReported, streaming, subscribed } from "./scene.ts";
import { TASKS_ACROSS_A_KILL } from "./task-behaviours.ts";

const TEXT = 'Grüße, 世界, مرحبا, 🦉 "\\\n\u0000';
const MODULE = Buffer.from(fixtureModule("adder")).toString("base64");
const BUSY = { code: "OVERLOADED", retryable: true };
const UNSENT = { code: "UNAVAILABLE", isAnswer: false, isSent: false };

const MESSAGES: Behaviours = {
  async "carries text in any script, bytes, JSON, and empty and large contents"({ connect, to }) {
    const client = await connect();
    const echo = async (content: object) =>
      (await client("ask", { to, performative: "echo", ...content })).content;
    for (const text of [TEXT, ""]) expect(await echo({ text })).toBe(text);
    const json = { [TEXT]: [1, -2.5, true, null, { deep: TEXT }] };
    expect(await echo({ json, as: "json" })).toEqual(json);
    for (const bytes of [Buffer.from(range(256)), randomBytes(260_000), randomBytes(32 * MIB)]) {
      const base64 = bytes.toString("base64");
      expect((await echo({ bytes: base64, as: "bytes" })) === base64).toBe(true);
    }
    const actor = `${to}-世界🦉`;
    expect(await client("ask", { to: actor, text: "" })).toMatchObject({ sender: actor });
  },

  async "cancels its own ask, and retries that after a lost answer"(scene) {
    const { connect, to } = scene;
    const client = await connect({ client: "shop:till-1" });
    const message = { to, messageId: "long" };
    const asked = client("ask", {
      ...message,
      text: `${to}-gate`,
      performative: "stream",
      parts: true,
    });
    await vi.waitUntil(() => asked.events.length > 0, PATIENTLY);
    const other = await connect({ client: "shop:till-2" });
    expect(await other("cancelMessage", message)).toEqual({ outcome: "CANCEL_OUTCOME_NOT_FOUND" });
    expect(await client("cancelMessage", message)).toEqual({ outcome: "CANCEL_OUTCOME_STOPPING" });
    await expect(asked).rejects.toMatchObject({ code: "MESSAGE_CANCELLED", retryable: false });

    let attempts = 0;
    const endpoint = await serve({
      cancelMessage: (_: unknown, answer: sendUnaryData<CancelMessageResponse>) =>
        ++attempts === 1
          ? answer({ code: status.UNKNOWN })
          : answer(null, { outcome: "CANCEL_OUTCOME_FINISHED" }),
    });
    const cut = await connect({ endpoints: [endpoint], ca: undefined });
    expect(await cut("cancelMessage", message)).toEqual({ outcome: "CANCEL_OUTCOME_FINISHED" });
  },

  async "passes content types, options, headers and the client's name"({ connect, to }) {
    const client = await connect({ client: "shop:till-1" });
    const seen = async (fields: object) =>
      (await client("ask", { to, performative: "describe", as: "json", ...fields })).content;
    expect(await seen({ text: "" })).toMatchObject({ contentType: "text/plain" });
    expect(await seen({ json: {} })).toMatchObject({ contentType: "application/json" });
    expect(await seen({ bytes: "" })).toMatchObject({ contentType: "application/octet-stream" });
    const headers = { tenant: "Zoë", "x-order": "7" };
    const options = { contentType: "text/csv", conversationId: "c", replyWith: "r", headers };
    expect(await seen({ text: "", ...options })).toMatchObject({
      ...options,
      sender: "shop:till-1",
    });
  },

  async "makes an id for each message, and a given id takes effect once"({ connect, to }) {
    const client = await connect();
    const send = (more = {}) => client("send", { to, text: "", ...more });
    const [first, second] = [await send(), await send()];
    expect(second).toEqual({ id: expect.not.stringContaining(first.id), duplicate: false });
    expect(await send({ messageId: first.id })).toEqual({ id: first.id, duplicate: true });
    for (const duplicate of [false, true]) {
      const reply = await client("ask", { to, text: "", messageId: "third" });
      expect(reply).toEqual({ id: "third", duplicate, sender: to, content: "3" });
    }
    const earlier = await client("ask", { to, text: "" });
    await client("ask", { to, text: "" });
    const again = await client("ask", { to, text: "", messageId: earlier.id });
    expect(again).toEqual({ ...earlier, duplicate: true });
  },

  async "gives each of many concurrent calls its own reply"({ connect, to }) {
    const client = await connect();
    const texts = range(50).map(String);
    const asked = texts.map((text) => client("ask", { to, text, performative: "echo" }));
    expect((await Promise.all(asked)).map(({ content }) => content)).toEqual(texts);
  },

  async "passes the parts of a reply on before the reply"(scene) {
    const { finish } = await streaming(scene, await scene.connect(), `${scene.to}-writer`);
    await finish();
  },

  async "gets the reply to a repeated ask for parts, which no stream brings"({ connect, to }) {
    const client = await connect();
    for (const duplicate of [false, true]) {
      const reply = await client("ask", { to, text: "", messageId: "again", parts: true });
      expect(reply).toMatchObject({ duplicate, content: "1" });
    }
  },

  async "passes on the parts if some or all lag far behind the reply"({ connect, to }) {
    const lags = [
      { early: ["first"], late: ["last"] },
      { early: [], late: ["first", "last"], replyFollows: true },
    ] as const;
    const asks = lags.map(async (lag) => {
      const endpoint = await laggingNode("late", { ...lag, lagMs: 2500 });
      const client = await connect({ endpoints: [endpoint], ca: undefined });
      const asked = client("ask", { to, text: "", messageId: "late", parts: true });
      await asked;
      expect(asked.events).toEqual([{ text: "first" }, { text: "last" }]);
    });
    await Promise.all(asks);
  },

  async "fails an ask whose parts end before the reply"({ connect, to }) {
    const lags = [
      { early: ["first"], isCut: true },
      { early: [], isCut: true },
      { early: [], replyFollows: true, isCut: true },
      { early: ["first"], fails: true },
      { early: [], replyFollows: true, fails: true },
      { early: [], fails: true },
    ] as const;
    for (const lag of lags) {
      const endpoint = await laggingNode("cut", { ...lag, late: [], lagMs: 0 });
      const client = await connect({ endpoints: [endpoint], ca: undefined });
      const asked = client("ask", { to, text: "", messageId: "cut", parts: true });
      await expect(asked).rejects.toMatchObject({
        ...{ code: "DATA_LOSS", retryable: false, noEffect: false },
        message: expect.stringContaining("Ask again with the id cut"),
      });
    }
  },

  async "cancels an ask that waits for its last parts when the client is closed"({ connect, to }) {
    const lag = {
      early: [],
      late: ["first"],
      lagMs: 200,
      replyFollows: true,
      stalls: true,
    } as const;
    const client = await connect({ endpoints: [await laggingNode("left", lag)], ca: undefined });
    const asked = client("ask", { to, text: "", messageId: "left", parts: true });
    await expect.poll(() => asked.events, PATIENTLY).toHaveLength(1);
    await client("close", {});
    await expect(asked).rejects.toMatchObject({ code: "CANCELLED", noEffect: false });
  },

  async "returns a reply that looks like a part"({ connect, to }) {
    const lags = [
      [{ early: ["first"], lagMs: 0, replyFollows: true, isReplyPart: true }, ["first", "reply"]],
      [{ early: [], lagMs: 300, replyFollows: true, isReplyPart: true }, ["reply"]],
    ] as const;
    for (const [lag, texts] of lags) {
      const endpoint = await laggingNode("odd", { ...lag, late: [] });
      const client = await connect({ endpoints: [endpoint], ca: undefined });
      const asked = client("ask", { to, text: "", messageId: "odd", parts: true });
      await asked;
      expect(asked.events).toEqual(texts.map((text) => ({ text })));
    }
  },

  async "reports errors with code, hint, findings and trace id"({ connect, name }) {
    const client = await connect();
    for (const parts of [false, true]) {
      await expect(client("ask", { to: "default/absent", text: "", parts })).rejects.toMatchObject({
        ...{ code: "AGENT_NOT_FOUND", status: "NOT_FOUND", retryable: false, isAnswer: true },
        message: expect.stringContaining("default/absent"),
        hint: expect.stringContaining("caxton agent list"),
        traceId: expect.stringMatching(/^[0-9a-f]{32}$/),
      });
    }
    const invalid = { code: "INVALID_ARGUMENT", findings: ["module"] };
    await expect(client("deploy", { manifest: manifest(name) })).rejects.toMatchObject(invalid);
  },

  async "makes management calls"({ connect, name }) {
    const client = await connect();
    expect(await client("deploy", { manifest: manifest(name), module: MODULE })).toEqual({ name });
    const { secret: token } = await client("createToken", { name });
    const other = await connect({ token });
    expect((await other("ask", { to: `default/${name}`, text: "4" })).content).toBe("4 1");
  },
};

const REPEATS: Behaviours = {
  async "repeats a refused message with the same id"({ connect, to }) {
    const { endpoint, ids } = await refusingNode([BUSY, { ...BUSY, retryAfterMs: 10 }]);
    const client = await connect({ endpoints: [endpoint], ca: undefined });
    const { id } = await client("send", { to, text: "" });
    expect(ids).toEqual([id, id, id]);
  },

  async "stops at a final refusal, at attemptsMax, and at advice beyond the deadline"(scene) {
    for (const [refusal, options, attempts] of [
      [{ code: "AGENT_SUSPENDED", retryable: false }, {}, 1],
      [BUSY, { attemptsMax: 2 }, 2],
      [{ ...BUSY, retryAfterMs: 3_600_000 }, {}, 1],
    ] as const) {
      const { endpoint, ids } = await refusingNode([refusal, refusal]);
      const client = await scene.connect({ endpoints: [endpoint], ca: undefined, ...options });
      await expect(client("send", { to: scene.to, text: "" })).rejects.toMatchObject(refusal);
      expect(ids).toHaveLength(attempts);
    }
  },

  async "ends an ask at its deadline with the server's answer, through every node"({
    connect,
    endpoints,
    to,
  }) {
    for (const endpoint of endpoints) {
      const client = await connect({ endpoints: [endpoint] });
      await client("send", { to, text: "" });
      const asked = client("ask", { to, text: "", performative: "sleep", timeoutMs: 500 });
      await expect(asked).rejects.toMatchObject({
        code: "ASK_TIMEOUT",
        retryable: true,
        isAnswer: true,
      });
    }
  },

  async "waits for an answer if the timeout is beyond 2^31 ms"({ connect, to }) {
    const client = await connect();
    for (const timeoutMs of [2 ** 31 + 60_000, 2 ** 32 - 60_000]) {
      expect(await client("send", { to, text: "", timeoutMs })).toMatchObject({ duplicate: false });
    }
  },

  async "ends a call at its deadline if the node is silent"(scene) {
    const { proxy, endpoint } = await proxyOf(scene);
    const client = await scene.connect({ endpoints: [endpoint] });
    await client("send", { to: scene.to, text: "" });
    proxy.swallowAnswers();
    const sent = client("send", { to: scene.to, text: "", timeoutMs: 300 });
    await expect(sent).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED", isAnswer: false });
  },

  async "repeats a message whose answer was lost, but no call that would act twice"(scene) {
    const { admin, name, to } = scene;
    const { proxy, endpoint } = await proxyOf(scene);
    const client = await scene.connect({ endpoints: [endpoint] });
    await client("ask", { to, text: "" });
    proxy.swallowAnswers();
    const [asked, created] = [client("ask", { to, text: "" }), client("createToken", { name })];
    const tokens = async () =>
      (await admin.tokens.listTokens({})).tokens.filter((token) => token.name === name);
    await expect.poll(tokens).toHaveLength(1);
    await expect.poll(() => countOf(scene, to)).toBe(2);
    proxy.cut();
    expect(await asked).toMatchObject({ content: "2", duplicate: true });
    await expect(created).rejects.toMatchObject({ isAnswer: false, isSent: true });
    expect(await tokens()).toHaveLength(1);
  },
};

const NODES: Behaviours = {
  async "passes over a dead node, also with a call that must not be repeated"(scene) {
    const endpoints = [await deadEndpoint(scene), ...scene.endpoints];
    const client = await scene.connect({ endpoints, attemptsMax: 1 });
    expect((await client("createToken", { name: scene.name })).secret).not.toBe("");
  },

  async "leaves a node that answers that it can't work"({ connect, to }) {
    const notReady = { code: "NOT_READY", retryable: true, status: status.UNAVAILABLE };
    // The node that is called first refuses. On a busy machine, this may be the second one of the list.
    const refusals = [notReady];
    const nodes = [await refusingNode(refusals), await refusingNode(refusals)];
    const endpoints = nodes.map(({ endpoint }) => endpoint);
    const client = await connect({ endpoints, ca: undefined, attemptsMax: 1 });
    for (const text of ["1", "2"]) await client("send", { to, text });
    const [refused, accepted] = nodes.map(({ ids }) => ids).sort((a, b) => a.length - b.length);
    expect(accepted).toEqual([refused![0], expect.any(String)]);
  },

  async "names all nodes if none can be reached"(scene) {
    const endpoints = [await deadEndpoint(scene), await deadEndpoint(scene)];
    const client = await scene.connect({ endpoints, attemptsMax: 2 });
    const sent = client("send", { to: scene.to, text: "" });
    await expect(sent).rejects.toMatchObject({ ...UNSENT, retryable: true });
    for (const endpoint of endpoints) await expect(sent).rejects.toThrow(endpoint);
  },

  async "refuses a list of endpoints with a mistake"({ connect }) {
    for (const [endpoints, text] of [
      [["127.0.0.1"], "is not an endpoint"],
      [["https://127.0.0.1:1", "127.0.0.1:2"], "uses TLS, but"],
      [[], "empty"],
    ] as const) {
      await expect(connect({ endpoints })).rejects.toThrow(text);
    }
  },
};

const SUBSCRIPTIONS: Behaviours = {
  async "delivers messages until it is cancelled, and continues from a saved token"(scene) {
    const { admin, to } = scene;
    const client = await scene.connect();
    const first = await subscribed(client, to);
    const { id } = await admin.send(to, TEXT);
    await expect.poll(first.texts).toEqual([TEXT]);
    await client("cancel", { target: first.running.id });
    await first.running;
    await admin.send(to, "meanwhile");
    const [start, event] = first.running.events;
    expect(event!.id).toBe(id);
    const other = await scene.connect({ endpoints: scene.endpoints.slice(2) });
    const fromStart = await subscribed(other, to, start!.resumeToken);
    const fromEvent = await subscribed(other, to, event!.resumeToken);
    await admin.send(to, "later");
    await expect.poll(fromStart.texts).toEqual([TEXT, "meanwhile", "later"]);
    await expect.poll(fromEvent.texts).toEqual(["meanwhile", "later"]);
  },

  async "misses nothing if the connection breaks before or after the first message"(scene) {
    const { proxy, endpoint } = await proxyOf(scene);
    const { texts } = await subscribed(await scene.connect({ endpoints: [endpoint] }), scene.to);
    const sent = [];
    for (const text of ["first", "second"]) {
      proxy.swallowAnswers();
      await scene.admin.send(scene.to, text);
      sent.push(text);
      proxy.cut();
      await expect.poll(texts).toEqual(sent);
    }
  },

  async "fails a subscription that is refused, or whose nodes stay unreachable"(scene) {
    const { proxy, endpoint } = await proxyOf(scene);
    const client = await scene.connect({ endpoints: [endpoint], attemptsMax: 2 });
    const refused = client("subscribe", { address: scene.to, resumeToken: "nonsense" });
    await expect(refused).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    const { running } = await subscribed(client, scene.to);
    await proxy.close();
    await expect(running).rejects.toMatchObject({ code: "UNAVAILABLE" });
  },

  async "cancels calls and subscriptions in flight when the client is closed"({ connect, to }) {
    const client = await connect();
    const { running, texts } = await subscribed(client, to);
    const asked = client("ask", { to, text: "zzz", performative: "sleep" });
    await expect.poll(texts).toEqual(["zzz"]);
    await client("close", {});
    for (const call of [asked, running, client("send", { to, text: "" })]) {
      await expect(call).rejects.toMatchObject({ code: "CANCELLED" });
    }
  },
};

const SECURITY: Behaviours = {
  async "refuses a certificate that it does not trust"({ connect, to, folder, name }) {
    for (const ca of [undefined, makeCertificate(folder, name).cert]) {
      const sent = (await connect({ ca }))("send", { to, text: "" });
      await expect(sent).rejects.toMatchObject({ ...UNSENT, retryable: false });
      await expect(sent).rejects.toThrow("does not trust");
    }
  },

  async "refuses a certificate for another name, unless it is given that name"({
    connect,
    to,
    folder,
    name,
  }) {
    const certificate = makeCertificate(folder, name, { names: "DNS:example.org" });
    const { endpoint, ids } = await refusingNode([], certificate);
    const client = await connect({ endpoints: [endpoint], ca: certificate.cert });
    const sent = client("send", { to, text: "" });
    await expect(sent).rejects.toMatchObject({ ...UNSENT, retryable: false });
    await expect(sent).rejects.toThrow("another name");
    expect(ids).toEqual([]);
    const named = await connect({
      endpoints: [endpoint],
      ca: certificate.cert,
      tlsName: "example.org",
    });
    expect([(await named("send", { to, text: "" })).id]).toEqual(ids);
  },

  async "reports a missing or wrong token"({ connect, to }) {
    for (const token of [undefined, "", "wrong"]) {
      const client = await connect({ token });
      for (const call of [client("send", { to, text: "" }), client("subscribe", { address: to })]) {
        await expect(call).rejects.toMatchObject({ code: "UNAUTHENTICATED", isAnswer: true });
      }
    }
  },

  async "accepts a token with the newline of its file, and never prints a token"(scene) {
    const client = await scene.connect({ token: `${scene.token}\n` });
    expect((await client("ask", { to: scene.to, text: "" })).content).toBe("1");
    const broken = scene.connect({ token: "s3cret\nmore" });
    await expect(broken).rejects.toThrow("token");
    await expect(broken).rejects.not.toThrow("s3cret");
  },
};

export const BEHAVIOURS = {
  ...MESSAGES,
  ...OVERLAPS,
  ...REPEATS,
  ...RETRIES,
  ...NODES,
  ...SUBSCRIPTIONS,
  ...LOGINS,
  ...SECURITY,
};

/**
 * Each begins while its client calls node a. It resolves with a function that goes on after the kill of that node.
 * They begin in this order. The last two call without a pause, which slows all that begin later, so add new cases before them.
 */
export const ACROSS_A_KILL: Record<string, (scene: Scene) => Promise<() => Promise<void>>> = {
  ...TASKS_ACROSS_A_KILL,

  async "gets the reply to a repeated ask for parts, in every partition"(scene) {
    const client = await scene.connect();
    const actors = actorsOf("counter", scene.name);
    const ask = () =>
      Promise.all(actors.map((to) => client("ask", { to, text: "", messageId: "1", parts: true })));
    await ask();
    await framesReported(scene);
    return async () => {
      for (const reply of await ask())
        expect(reply).toMatchObject({ duplicate: true, content: "1" });
    };
  },

  async "continues subscriptions with nothing missed or doubled, in every partition"(scene) {
    const client = await scene.connect();
    const actors = actorsOf("counter", scene.name);
    const subscriptions = await Promise.all(actors.map((to) => subscribed(client, to)));
    const sent = range(10).map(String);
    const send = async (texts: string[]): Promise<void> => {
      for (const text of texts) await Promise.all(actors.map((to) => scene.admin.send(to, text)));
    };
    await send(sent.slice(0, 5));
    return async () => {
      await send(sent.slice(5));
      for (const { texts } of subscriptions) {
        await vi.waitFor(() => expect(texts()).toEqual(sent), PATIENTLY);
      }
    };
  },

  async "passes on each part of a reply once, in every partition"(scene) {
    const client = await scene.connect();
    const writers = actorsOf("counter", scene.name);
    const streams = await Promise.all(writers.map((to) => streaming(scene, client, to)));
    return async () => {
      await Promise.all(streams.map(({ finish }) => finish()));
    };
  },

  async "counts exactly, without an error"(scene) {
    const client = await scene.connect();
    const state = { isKilled: false };
    const count = async (to: string): Promise<void> => {
      for (let n = 2, afterKill = 0; afterKill < 5; n++) {
        expect((await client("ask", { to, text: "" })).content).toBe(String(n));
        if (state.isKilled) afterKill++;
      }
    };
    const actors = actorsOf("counter", scene.name);
    await Promise.all(actors.map((to) => client("send", { to, text: "" })));
    const counting = Promise.all(actors.map((to) => count(to)));
    counting.catch(() => undefined);
    return async () => {
      state.isKilled = true;
      await counting;
    };
  },

  async "delivers overlapping sends once and in order, in every partition"(scene) {
    const client = await scene.connect();
    const receivers = actorsOf("counter", scene.name);
    const { texts } = await subscribed(client, receivers[0]!);
    const many = { receivers, count: 25 * receivers.length, width: 20 };
    const state = { isKilled: false, rounds: 0, isOrdered: false };
    const round = async (): Promise<void> => {
      ({ isOrdered: state.isOrdered } = await client("sendMany", many));
      state.rounds++;
    };
    await round();
    const sending = (async () => {
      while (!state.isKilled) await round();
    })();
    sending.catch(() => undefined);
    return async () => {
      state.isKilled = true;
      await sending;
      const count = 25 * state.rounds;
      await vi.waitFor(() => expect(texts()).toHaveLength(count), PATIENTLY);
      const expected = range(25).map((n) => n * receivers.length);
      for (let at = 0; at < count; at += 25)
        expectNumbers(texts().slice(at, at + 25), expected, state.isOrdered);
      for (const to of receivers) expect(await countOf(scene, to)).toBe(count);
    };
  },
};
