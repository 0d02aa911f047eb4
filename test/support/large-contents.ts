/** An agent that passes large contents on. The header `do` says how, and `to` names the next receiver. */
import { hash } from "node:crypto";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";

export const MIB = 1024 * 1024;

export const PASSER = `
const seen = [];
const digestOf = async (bytes) =>
  [...new Uint8Array(await crypto.subtle.digest("SHA-256", bytes))].map((b) => b.toString(16).padStart(2, "0")).join("");
export async function onMessage({ content, headers }, ctx) {
  const { do: verb = "note", to, count } = headers;
  if (verb === "seen") return seen;
  if (verb === "fail" && !seen.includes("mended")) throw new Error("broken");
  if (verb === "mend") return void seen.push("mended");
  seen.push(await digestOf(content));
  if (verb === "echo" || headers["http-path"] === "/echo") return content;
  if (verb === "ask") return (await ctx.ask(to, content, { headers: { do: "echo" }, timeoutMs: 480000 })).content;
  if (verb === "send") for (const each of ["before", content, "after"]) ctx.send(to, each);
  if (verb === "post") return (await fetch(to, { method: "POST", body: content })).bytes();
  if (verb === "post-and-leave") void fetch(to, { method: "POST", body: content });
  if (verb === "spread") {
    const call = (i) => to.startsWith("http")
      ? fetch(to, { method: "POST", body: content }).then((response) => response.bytes())
      : ctx.ask(to + i, content, { headers: { do: "echo" }, timeoutMs: 120000 }).then((reply) => reply.content);
    return Promise.all(Array.from({ length: Number(count) }, async (_, i) => digestOf(await call(i))));
  }
  return "done";
}
export function onSocketMessage(socket, { content }) {
  socket.send(content);
  socket.send("after");
}`;

export const digestOf = (bytes: Uint8Array | string): string => hash("sha256", bytes);

export async function seenBy(client: CaxtonClient, address: string): Promise<string[]> {
  return (await client.ask(address, "", { headers: { do: "seen" } })).json<string[]>();
}
