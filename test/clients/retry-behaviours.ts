/** How a library decides on a retry, and what it knows about the effect of a failed call. */
import { Metadata, type ServerWritableStream, status } from "@grpc/grpc-js";
import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { SubscribeMessagesResponse } from "../../src/gen/caxton/v1/message.ts";
import { BatchingNode } from "./batching-node.ts";
import { refusingNode, serve } from "./refusing-node.ts";
import { type Behaviours, deadEndpoint, subscribed } from "./scene.ts";

const CUTS = [status.UNKNOWN, status.INTERNAL, status.CANCELLED];
const DELAY_MS = 100;
const REFUSED = { code: "RATE_EXCEEDED", retryable: true, noEffect: true, retryAfterMs: DELAY_MS };
const UNCERTAIN = { ...REFUSED, code: "OVERLOADED", noEffect: false };
const DENIED = { code: "PERMISSION_DENIED", noEffect: true };

export const RETRIES: Behaviours = {
  async "retries a call that a proxy has ended, but not the same status from a node"(scene) {
    const cuts = CUTS.map((status) => ({ status }));
    const bug = { code: "INTERNAL", status: status.INTERNAL };
    const { endpoint, ids } = await refusingNode([...cuts, bug]);
    const client = await scene.connect({ endpoints: [endpoint], ca: undefined });
    const sent = client("send", { to: scene.to, text: "" });
    await expect(sent).rejects.toMatchObject({ isAnswer: true, retryable: false });
    expect(ids).toHaveLength(4);
  },

  async "continues a subscription that a proxy has ended"({ connect, to }) {
    const cuts = [...CUTS];
    const subscribeMessages = (stream: ServerWritableStream<unknown, unknown>): void => {
      stream.sendMetadata(Metadata.fromHttp2Headers({ "caxton-resume-token": "start" }));
      const code = cuts.shift();
      const message = { content: Buffer.from("at last") };
      if (code === undefined) stream.write(SubscribeMessagesResponse.create({ message }));
      else stream.emit("error", { code, details: "no wording" });
    };
    const endpoints = [await serve({ subscribeMessages })];
    const client = await connect({ endpoints, ca: undefined });
    const { running, texts } = await subscribed(client, to);
    await expect.poll(texts).toEqual(["at last"]);
    await client("cancel", { target: running.id });
    await running;
  },

  async "gives a retry the age of the first attempt that may have been accepted"(scene) {
    const { endpoint, ages } = await refusingNode([REFUSED, UNCERTAIN, REFUSED, UNCERTAIN]);
    const client = await scene.connect({ endpoints: [endpoint], ca: undefined });
    await client("send", { to: scene.to, text: "" });
    expect(ages.slice(0, 2)).toEqual([undefined, undefined]);
    // The delays that the node has advised are a lower bound.
    expect(ages[4]).toBeGreaterThan(2.5 * DELAY_MS);
  },

  async "retries the calls of a stream that a proxy has ended, with their age"({ connect, to }) {
    const node = await BatchingNode.start();
    const client = await connect({ endpoints: [node.endpoint], ca: undefined });
    // Keeps the later call from being alone.
    const waiting = client("ask", { to: `${to}-other`, text: "" }).catch(() => undefined);
    await expect.poll(() => node.asks).toBe(1);
    const cuts = [...CUTS];
    node.onAttempt = (attempt) => (cuts.length > 0 ? node.cut(cuts.shift()) : attempt.answer());
    await client("send", { to, text: "" });
    const seen = node.attempts.map(({ way, retryAgeMs = 0 }) => `${way} ${retryAgeMs > 0}`);
    expect(seen).toEqual(["stream false", "stream true", "stream true", "stream true"]);
    await client("close", {});
    await waiting;
  },

  async "says that a call had no effect only if that holds for all attempts"(scene) {
    for (const [refusals, noEffect] of [
      [[REFUSED, DENIED], true],
      [[UNCERTAIN, REFUSED, DENIED], false],
      [[{ status: status.UNKNOWN }, DENIED], false],
      // A server of an earlier release does not send the fact.
      [[{ code: DENIED.code }], false],
    ] as const) {
      const { endpoint } = await refusingNode([...refusals]);
      const client = await scene.connect({ endpoints: [endpoint], ca: undefined });
      const sent = client("send", { to: scene.to, text: "" });
      await expect(sent).rejects.toMatchObject({ code: DENIED.code, noEffect });
    }
    const dead = await scene.connect({ endpoints: [await deadEndpoint(scene)], attemptsMax: 2 });
    const sent = dead("send", { to: scene.to, text: "" });
    await expect(sent).rejects.toMatchObject({ noEffect: true });
  },

  async "ends a call at its timeout while the token function hangs"({ connect, folder, name, to }) {
    // The other libraries call the function on the caller's thread.
    if (!name.startsWith("typescript")) return;
    const tokenFile = join(folder, `${name}.fifo`);
    execFileSync("mkfifo", [tokenFile]);
    const client = await connect({ token: undefined, tokenFile });
    const sent = client("send", { to, text: "", timeoutMs: 1000 });
    await expect(sent).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED", noEffect: true });
    await expect(sent).rejects.toThrow("token function");
    await writeFile(tokenFile, "");
  },
};
