/** Asks several greeters in turn until SIGTERM. Fails at the first error, and at the first answer with another number. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../../sdk/client-ts/index.ts";

const ACTORS = 8;
const { CAXTON_ENDPOINT, CAXTON_CA_FILE, CAXTON_TLS_NAME, CAXTON_TOKEN_FILE } = process.env;
const client = connect({
  endpoint: CAXTON_ENDPOINT!,
  ca: readFileSync(CAXTON_CA_FILE!, "utf8"),
  tlsName: CAXTON_TLS_NAME,
  token: readFileSync(CAXTON_TOKEN_FILE!, "utf8").trim(),
});
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());

let [rounds, slowestMs] = [0, 0];
async function round(): Promise<void> {
  const expected = `Hello Ada, you are number ${++rounds}.`;
  const startMs = performance.now();
  const asks = Array.from({ length: ACTORS }, (_, n) => client.ask(`default/greeter/${n}`, "Ada"));
  for (const { text } of await Promise.all(asks)) assert.equal(text, expected);
  slowestMs = Math.max(slowestMs, performance.now() - startMs);
}

await round();
console.log("counting");
while (!stop.signal.aborted) await Promise.all([round(), delay(100)]);
await round();
client.close();
console.log(`${rounds * ACTORS} exact answers; the slowest took ${Math.round(slowestMs)} ms`);
