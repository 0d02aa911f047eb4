/** The behaviours of sends and asks that overlap, which every client library carries on one stream. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { PATIENTLY } from "../cluster-cases/clients.ts";
import { type Attempt, BatchingNode, LIMITS } from "./batching-node.ts";
import type { Client, Connection } from "./driver.ts";
import { type Behaviours, countOf, range, type Scene, subscribed } from "./scene.ts";
import { escapeAddress } from "../../src/actors/message/address.ts";
import { isSeriesOfReceiver, seriesPlaceOf } from "../../src/actors/partition/state/id-series.ts";

const OFTEN = { ...PATIENTLY, interval: 5 };

/** Returns a client of a stand-in. It has an ask in flight, so each further call overlaps. */
async function busyClient({ connect, to }: Scene, options: Partial<Connection> = {}) {
  const node = await BatchingNode.start();
  const client = await connect({ endpoints: [node.endpoint], ca: undefined, ...options });
  void client("ask", { to, text: "" });
  await expect.poll(() => node.asks, OFTEN).toBe(1);
  return { node, client };
}

/** Begins a send, and resolves with its attempt, which the node leaves to the test. */
async function heldSend(node: BatchingNode, client: Client, to: string, timeoutMs?: number) {
  const { promise, resolve } = Promise.withResolvers<Attempt>();
  node.onAttempt = resolve;
  const sent = client("send", { to, text: "held", ...(timeoutMs && { timeoutMs }) });
  const attempt = await promise;
  node.onAttempt = (next) => next.answer();
  return { sent, attempt };
}

/** Checks that the texts are those of `sendMany`, each once, and in order if the caller had one. */
export function expectNumbers(texts: unknown[], expected: number[], isOrdered: boolean): void {
  const numbers = texts.map(Number);
  expect(isOrdered ? numbers : numbers.sort((a, b) => a - b)).toEqual(expected);
}

export const OVERLAPS: Behaviours = {
  async "makes lone calls without a stream, with one series of ids for each receiver"({
    connect,
    to,
  }) {
    const node = await BatchingNode.start();
    const client = await connect({ endpoints: [node.endpoint], ca: undefined });
    const receivers = [`${to}-ü 1`, to.slice(0, to.lastIndexOf("/"))];
    await client("sendMany", { receivers, count: 4, width: 1 });
    const ids = node.attempts.map(({ id }) => id);
    const series = ids.slice(0, 2).map((id) => /^cx\.[0-9a-f]{24}\./.exec(id)![0]);
    expect(ids).toEqual([1, 2].flatMap((n) => series.map((prefix) => `${prefix}${n}`)));
    const keys = receivers.map((receiver, i) => `${escapeAddress(receiver)}\0client\0${ids[i]}`);
    expect(keys.map((key) => isSeriesOfReceiver(key, seriesPlaceOf(key)!))).toEqual([true, true]);
    expect(node.streams).toEqual([]);
  },

  async "delivers overlapping sends once, in the caller's order"(scene) {
    const { to } = scene;
    const client = await scene.connect();
    const { texts } = await subscribed(client, to);
    const many = { receivers: [to, `${to}-other`], count: 400, width: 50 };
    const { isOrdered } = await client("sendMany", many);
    await expect.poll(texts, OFTEN).toHaveLength(200);
    expectNumbers(
      texts(),
      range(200).map((n) => 2 * n),
      isOrdered,
    );
    expect(await countOf(scene, `${to}-other`)).toBe(200);
  },

  async "keeps to the limits of a stream, and makes a call that is too large by itself"(scene) {
    const { node, client } = await busyClient(scene);
    const waiting: Attempt[] = [];
    node.onAttempt = (attempt) => {
      if (waiting.push(attempt) >= LIMITS.callsMax)
        setImmediate(() => waiting.splice(0).forEach((one) => one.answer()));
    };
    await client("sendMany", { receivers: [scene.to], count: 5 * LIMITS.callsMax, width: 20 });
    node.onAttempt = (attempt) => attempt.answer();
    const lengths = [900, 900, 900, 900, 3000];
    await Promise.all(
      lengths.map((n) => client("send", { to: scene.to, text: "é".repeat(n / 2) })),
    );
    const singles = node.attempts.filter(
      ({ way, text }) => way === "single" && text.length !== 450,
    );
    expect(singles.map(({ text }) => text.length)).toEqual([1500]);
    expect([...node.exceeded]).toEqual([]);
  },

  async "fails one call of a stream, and repeats another before later ones to its receiver"(scene) {
    const { node, client } = await busyClient(scene);
    const final = await heldSend(node, client, `${scene.to}-final`);
    const busy = await heldSend(node, client, scene.to);
    const refusal = { code: "AGENT_SUSPENDED", hint: "Resume it.", traceId: "7", retryable: false };
    busy.attempt.answer({ code: "OVERLOADED", retryable: true, retryAfterMs: 300 });
    final.attempt.answer(refusal);
    await expect(final.sent).rejects.toMatchObject({
      ...refusal,
      status: "RESOURCE_EXHAUSTED",
      isAnswer: true,
    });
    const { isOrdered } = await client("sendMany", { receivers: [scene.to], count: 1, width: 1 });
    expect(await busy.sent).toMatchObject({ id: busy.attempt.id });
    const later = node.attempts.slice(2).map(({ text }) => text);
    expect(isOrdered ? later : later.sort().reverse()).toEqual(["held", "0"]);
    expect(node.attempts.filter(({ id }) => id === final.attempt.id)).toHaveLength(1);
  },

  async "repeats the calls of a stream that breaks, with their ids and in their order"(scene) {
    const { node, client } = await busyClient(scene);
    node.onAttempt = (attempt) => {
      if (node.attempts.length === LIMITS.callsMax) node.cut();
      if (node.attempts.length > LIMITS.callsMax) attempt.answer();
    };
    const { isOrdered } = await client("sendMany", { receivers: [scene.to], count: 20, width: 20 });
    const accepted = node.attempts.slice(LIMITS.callsMax);
    expectNumbers(
      accepted.map(({ text }) => text),
      range(20),
      isOrdered,
    );
    for (const { id, text } of node.attempts.slice(0, LIMITS.callsMax))
      expect(accepted).toContainEqual(expect.objectContaining({ id, text }));
  },

  async "ends calls on a stream at their deadline and at the close, and drops their series"(scene) {
    const { node, client } = await busyClient(scene);
    await client("send", { to: scene.to, text: "" });
    const late = await heldSend(node, client, scene.to, 1000);
    await expect(late.sent).rejects.toMatchObject({
      code: "DEADLINE_EXCEEDED",
      isAnswer: false,
      isSent: true,
    });
    late.attempt.answer();
    const open = await heldSend(node, client, scene.to);
    expect(open.attempt).toMatchObject({ way: "stream", id: expect.stringMatching(/\.1$/) });
    await client("close", {});
    await expect(open.sent).rejects.toMatchObject({ code: "CANCELLED" });
  },

  async "gets the server's answers to overlapping asks that fail"({ connect, to }) {
    const client = await connect();
    const { texts } = await subscribed(client, to);
    void client("ask", { to, text: "zzz", performative: "sleep" });
    await expect.poll(texts, OFTEN).toEqual(["zzz"]);
    await expect(client("ask", { to: "default/absent", text: "" })).rejects.toMatchObject({
      ...{ code: "AGENT_NOT_FOUND", status: "NOT_FOUND", isAnswer: true },
      traceId: expect.stringMatching(/^[0-9a-f]{32}$/),
    });
    const late = client("ask", { to, text: "", timeoutMs: 500 });
    await expect(late).rejects.toMatchObject({ code: "ASK_TIMEOUT", isAnswer: true });
    await client("close", {});
  },

  async "sends each overlapping call with the token of its moment"(scene) {
    const tokenFile = join(scene.folder, `${scene.name}.token`);
    writeFileSync(tokenFile, "first");
    const { node, client } = await busyClient(scene, { token: undefined, tokenFile });
    const { sent, attempt } = await heldSend(node, client, `${scene.to}-earlier`);
    writeFileSync(tokenFile, "second");
    await client("sendMany", { receivers: [scene.to], count: 2, width: 1 });
    attempt.answer();
    await sent;
    expect(node.attempts.map(({ token }) => token)).toEqual(["first", "second", "second"]);
    expect(node.attempts.at(-1)!.way).toBe("stream");
  },

  async "makes single calls if the server has no stream, or a proxy holds it back"(scene) {
    const fallBack = async (stream: BatchingNode["stream"]): Promise<void> => {
      const { node, client } = await busyClient(scene, { attemptsMax: 1 });
      node.stream = stream;
      await client("sendMany", { receivers: [scene.to], count: 30, width: 10 });
      expectNumbers(
        node.attempts.map(({ text }) => text),
        range(30),
        false,
      );
      expect(node.streams).toHaveLength(1);
    };
    await Promise.all([fallBack("absent"), fallBack("silent")]);
  },
};
