import { MessageChannel } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { CaxtonError, decodeError, encodeError } from "../../../src/base/errors.ts";
import { ThreadCalls } from "../../../src/base/thread-calls.ts";

const FACTS = { findings: [{ at: "a", message: "b" }], retryAfterMs: 5, hint: "Wait." };
const functions = {
  lengthOf: (bytes: Uint8Array): number => bytes.length,
  refuse: (): Promise<void> => Promise.reject(new CaxtonError("OVERLOADED", "Busy.", FACTS)),
  crash: (): Promise<void> => Promise.reject(new Error("a bug")),
};

function connect(encode?: typeof encodeError): ThreadCalls<typeof functions> {
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  const served = new ThreadCalls(port2, functions, encode);
  onTestFinished(() => served.fail(new Error("closed")));
  return new ThreadCalls(port1, {});
}

test("transfers buffers to the other thread", async () => {
  const bytes = new Uint8Array(3);
  expect(await connect().call("lengthOf", [bytes], [bytes.buffer])).toBe(3);
  expect(bytes.length).toBe(0);
});

test("keeps the facts of an error", async () => {
  const expected = { code: "OVERLOADED", message: "Busy.", ...FACTS };
  await expect(connect().call("refuse", [])).rejects.toMatchObject(expected);
});

test("hides the text of an unexpected error, unless the serving side converts it", async () => {
  await expect(connect().call("crash", [])).rejects.toThrow(new CaxtonError("INTERNAL").message);
  const converting = connect(() => encodeError(new CaxtonError("INTERNAL", "Shown.")));
  await expect(converting.call("crash", [])).rejects.toThrow("Shown.");
});

test("rejects calls in flight and later calls after the other thread has ended", async () => {
  const calls = connect();
  const inFlight = calls.call("lengthOf", [new Uint8Array()]);
  calls.fail(new Error("ended"));
  await expect(inFlight).rejects.toThrow("ended");
  await expect(calls.call("refuse", [])).rejects.toThrow("ended");
});

test("encodes an error without a hint in the fields that earlier releases send", () => {
  const encoded = encodeError(new CaxtonError("OVERLOADED"));
  expect(Object.keys(encoded).join()).toBe("code,message,findings,retryAfterMs,isAfterEffect");
  expect(decodeError(encoded)).toEqual(new CaxtonError("OVERLOADED"));
});
