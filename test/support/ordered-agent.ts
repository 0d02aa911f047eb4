/** An agent that shows whether numbered messages have arrived once and in order. */
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { agentManifest } from "./teams.ts";

const SOURCE = `
let last = 0, fault = "", waiting = [];
export async function onMessage({ text, headers }) {
  if (text === "report") return fault || "1 to " + last;
  if (text === "trace") return headers.traceparent;
  if (text === "large") return "x".repeat(200000);
  if (text === "wait") return new Promise((resolve) => waiting.push(resolve));
  if (text === "go") return void waiting.splice(0).forEach((resolve) => resolve("went"));
  if (Number(text) !== last + 1) fault ||= text + " after " + last;
  last = Number(text);
}`;

export async function deployOrdered(
  admin: CaxtonClient,
  agent: string,
  spec: object = {},
): Promise<void> {
  const value = { language: "typescript", files: { "index.ts": SOURCE } };
  const manifest = agentManifest(agent, { reentrant: true, ...spec });
  await admin.deploy({ manifest, source: { $case: "bundle", value } });
}

/** Sends the numbers `from` to `to` without waiting in between. */
export function sendNumbers(
  client: CaxtonClient,
  receiver: string,
  from: number,
  to: number,
): Promise<unknown> {
  return Promise.all(
    Array.from({ length: to - from + 1 }, (_, i) => client.send(receiver, String(from + i))),
  );
}
