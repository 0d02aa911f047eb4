/** An agent that shows the requests of its routes, and requests with any header Host. */
import { type IncomingHttpHeaders, request } from "node:http";
import { text as textOf } from "node:stream/consumers";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { agentManifest } from "../support/teams.ts";

const MIRROR = `
let turns = 0;
export async function onMessage(message, ctx) {
  const { headers, sender } = message;
  const query = new URLSearchParams(headers["http-query"]);
  if (query.has("fail")) throw new Error("a private reason");
  if (query.has("stream")) {
    const start = (body) => body.enqueue(new TextEncoder().encode("first"));
    return new Response(new ReadableStream({ start, pull: (body) => ctx.sleep(20_000).then(() => body.close()) }));
  }
  if (query.has("wait")) await ctx.sleep(600_000);
  if (query.has("page")) return ctx.reply("<title>page</title>", { contentType: "text/html" });
  if (headers.topic !== undefined) ctx.state.put("published", JSON.stringify(headers));
  const seen = { actor: message.receiver, sender, headers, user: ctx.user, turns: ++turns };
  ctx.reply(seen, { headers: JSON.parse(query.get("headers") ?? "{}") });
}`;

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  /** The agent's view of the request, or a problem. */
  readonly json: {
    actor?: string;
    sender?: string;
    headers: Record<string, string>;
    user?: string;
    turns: number;
    code?: string;
    detail?: string;
  };
}

export function deployMirror(client: CaxtonClient, agent: string, spec: object) {
  const value = { language: "typescript", files: { "index.ts": MIRROR } };
  const manifest = agentManifest(agent, { attemptsMax: 1, ...spec });
  return client.deploy({ manifest, source: { $case: "bundle", value } });
}

/** Returns the query that makes the mirror reply with these headers. */
export function replyWith(headers: object): string {
  return `?headers=${encodeURIComponent(JSON.stringify(headers))}`;
}

export const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

/** `line` is a method and a path. */
export function callAt(
  port: number,
  line: string,
  headers: Record<string, string> = {},
  body?: Buffer,
) {
  const [method, path] = line.split(" ");
  return new Promise<Answer>((resolve, reject) => {
    const sent = request({ host: "127.0.0.1", port, method, path, headers }, (response) => {
      textOf(response).then((text) => {
        const json = JSON.parse(text.startsWith("{") ? text : "{}") as Answer["json"];
        resolve({ status: response.statusCode!, headers: response.headers, text, json });
      }, reject);
    });
    sent.on("error", reject).end(body);
  });
}
