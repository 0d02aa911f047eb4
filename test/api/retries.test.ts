/** The facts by which clients decide on a retry, and retries that come too late. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { MessageCall, OutgoingMessage } from "../../src/gen/caxton/v1/message.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest, Wire } from "../support/wire.ts";

const AGENT = `let count = 0;
export async function onMessage(m, ctx) {
  if (m.text === "timers") for (let i = 0; i < 3; i++) setTimeout(() => {}, 1e8);
  if (m.text === "asks") await Promise.all([1, 2, 3].map((i) => ctx.ask("default/shop/" + i, "")));
  if (m.text === "large") return "x".repeat(2000);
  if (m.text === "pay") count++;
  return String(count);
}`;
const LATE_MS = 100_000;
let server: ServerProcess;
let caxton: CaxtonClient;

beforeAll(async () => {
  server = await startServerProcess();
  caxton = connect({ endpoint: server.endpoint });
  const wire = new Wire(server.endpoint);
  const spec = "{limits: {timersMax: 2, asksPendingMax: 2, messageBytesMax: 1000}}";
  await wire.deployTypeScript(manifest("shop", spec), { "index.ts": AGENT });
  wire.close();
});

afterAll(async () => {
  caxton.close();
  await server.dispose();
});

const inBatch = (ask: boolean) => async (message: OutgoingMessage) => {
  const calls = [MessageCall.create({ message, ask })];
  const result = (await caxton.messages.batchMessages({ calls })).answers[0]!.result!;
  if (result.$case === "failure") throw Object.assign(new Error("failed"), result.value.error);
  return result.value;
};
const WAYS = {
  send: (message: OutgoingMessage) => caxton.messages.sendMessage({ message }),
  ask: (message: OutgoingMessage) => caxton.messages.ask({ message }),
  "batched-send": inBatch(false),
  "batched-ask": inBatch(true),
};

test.for(Object.entries(WAYS))("accepts no late retry as a new message: %s", async ([key, way]) => {
  const receiver = `default/shop/${key}`;
  const retry = (id: string, retryAgeMs: number) =>
    way(OutgoingMessage.create({ receiver, id, retryAgeMs, content: Buffer.from("pay") }));
  expect(await retry("early", 1000)).toMatchObject({ duplicate: false });
  expect(await retry("early", LATE_MS)).toMatchObject({ duplicate: true });
  const unknown = { code: "SEND_OUTCOME_UNKNOWN", retryable: false, noEffect: false };
  await expect(retry("forgotten", LATE_MS)).rejects.toMatchObject(unknown);
  expect((await caxton.ask(receiver, "")).text).toBe("1");
});

test("tells a refusal from the failure of an accepted ask with the same code", async () => {
  const code = "MESSAGE_TOO_LARGE";
  const ask = (text: string) => caxton.ask("default/shop/sizes", text);
  await expect(ask("x".repeat(2000))).rejects.toMatchObject({ code, noEffect: true });
  await expect(ask("large")).rejects.toMatchObject({ code, noEffect: false });
});

test.for(["timers", "asks"])("fails a turn with too many %s for good", async (text) => {
  const final = { code: "TURN_LIMIT_EXCEEDED", retryable: false, noEffect: false };
  await expect(caxton.ask(`default/shop/${text}`, text)).rejects.toMatchObject(final);
});
