/** A node on which the team `shop` fills the history, and the quiet team `pay` has actors with every kind of step. */
import { randomBytes } from "node:crypto";
import { vi } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import type { ServerProcess } from "../support/server.ts";
import { agentManifest, namespaceManifest } from "../support/teams.ts";

export const BYTES_MAX = 3 * 1024 * 1024;
export const CROWDED = [
  `retention.logBytesMax=${BYTES_MAX}`,
  "snapshots.intervalMs=200",
  "partitions.count=2",
];
export const POLL = { timeout: 90_000, interval: 100 };

const code = (version: number) => `
let notes = [];
export async function onMessage(message, ctx) {
  const [word, rest = "", ...more] = message.text.split(" ");
  if (word === "note") {
    notes.push(rest);
    ctx.state.put("last", rest);
    console.log("v${version}", rest, ctx.variant("prompt"), Math.random());
  }
  if (word === "fail" && !notes.includes("mended")) throw new Error("failed with " + Math.random());
  if (word === "sleep") await ctx.sleep(Number(rest));
  if (word === "in") setTimeout(() => void notes.push("fired"), Number(rest));
  if (word === "tell") for (const to of [rest, ...more]) ctx.send(to, "note from:" + ctx.self);
  if (word === "ask") notes.push(await ctx.ask(rest, more.join(" ")).then((r) => r.text, (e) => e.code));
  return notes.join();
}`;

export async function deployTeller(client: CaxtonClient, agent: string, more = {}, version = 1) {
  await client.namespaces.setNamespace({ manifest: namespaceManifest(agent.split("/")[0]!) });
  const flags = { prompt: { split: { long: 50, short: 50 } } };
  const spec = { attemptsMax: 1, supervision: { restartsMax: 1000 }, flags, ...more };
  const value = { language: "typescript", files: { "index.ts": code(version) } };
  await client.deploy({ manifest: agentManifest(agent, spec), source: { $case: "bundle", value } });
}

export async function metric({ httpPort }: ServerProcess, name: string): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  return Number(new RegExp(`^${name} (.*)$`, "m").exec(text)![1]);
}

/** Does nothing while much history waits for its excerpts, because that would fill the small log of a test. */
export async function upload(server: ServerProcess, client: CaxtonClient): Promise<void> {
  if ((await metric(server, "caxton_history_bytes")) > 2 * BYTES_MAX) return;
  const send = (key: number) =>
    client.ask(`shop/upload/${key}`, randomBytes(40_000).toString("hex"));
  await Promise.all([1, 2, 3, 4, 5, 6].map(send));
}

/** Lets `shop` write until no partition has a whole state from before this call. */
export async function flood(server: ServerProcess, client: CaxtonClient): Promise<void> {
  const since = () => metric(server, "caxton_history_start_timestamp_seconds");
  const passes = (timeS: number) =>
    vi.waitUntil(async () => (await upload(server, client).then(since)) > timeS, POLL);
  await passes(Date.now() / 1000);
  // The metric has the newest of the two partitions' oldest states. The other one is dropped before it moves again.
  await passes(await since());
}
