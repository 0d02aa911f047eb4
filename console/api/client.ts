/** Calls the REST API with the user's login. */
import type { GetActorResponse } from "../../src/gen/caxton/v1/actor.ts";
import { ApiError, jsonRequest, request, serverNowMs } from "./http.ts";
import { type Json, parseJson } from "./json.ts";
import { freshToken, refused } from "./login.ts";

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Call {
  readonly query?: Query;
  /** Makes the request a POST. */
  readonly body?: unknown;
  readonly method?: "DELETE";
  readonly signal?: AbortSignal | undefined;
}

export function queryText(query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== "");
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return text === "" ? "" : `?${text}`;
}

/** Keeps the slashes where it can, because some proxies refuse escaped ones. Browsers would remove a key such as `..`. */
export function actorPath(address: string): string {
  const [namespace = "", agent = "", ...rest] = address.split("/");
  const parts = [namespace, agent, rest.join("/")].map(encodeURIComponent);
  return `actors/${parts.join(/^\.\.?$/.test(parts[2]!) ? "%2F" : "/")}`;
}

async function send(path: string, { query = {}, body, method, signal }: Call): Promise<Response> {
  const token = await freshToken(serverNowMs());
  const init = body === undefined ? { method: method ?? "GET" } : jsonRequest(body);
  const headers = new Headers(init.headers);
  if (token !== undefined) headers.set("authorization", `Bearer ${token}`);
  try {
    return await request(`api/v1/${path}${queryText(query)}`, {
      ...init,
      headers,
      signal: signal ?? null,
    });
  } catch (error) {
    if (error instanceof ApiError && error.code === "UNAUTHENTICATED") refused(token, error);
    throw error;
  }
}

export async function call<T>(path: string, options: Call = {}): Promise<Json<T>> {
  return parseJson(await (await send(path, options)).text()) as Json<T>;
}

/** Behind a proxy that normalizes paths, the page of the key `/a` would show and delete the actor `a`. */
export async function readActor(
  address: string,
  signal?: AbortSignal,
): Promise<Json<GetActorResponse>> {
  const found = await call<GetActorResponse>(actorPath(address), { signal });
  if (found.actor!.address === address) return found;
  const detail = `The server has answered for ${found.actor!.address}, so a proxy has changed the path.`;
  const hint = "Let the proxy pass paths on as they are. In nginx, give proxy_pass no path.";
  throw new ApiError({ code: "UNKNOWN_PATH", detail, hint });
}

/** Resolves when the stream is open. */
export async function stream<T>(path: string, options: Call): Promise<AsyncGenerator<Json<T>>> {
  return events(await send(path, options));
}

/** Reads server-sent events. `EventSource` can send neither a token nor a body. */
async function* events<T>(response: Response): AsyncGenerator<Json<T>> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    const blocks = (rest + read.value).split("\n\n");
    rest = blocks.pop()!;
    for (const lines of blocks.map((block) => block.split("\n"))) {
      const data = lines.find((line) => line.startsWith("data: "))?.slice("data: ".length);
      if (data === undefined) continue;
      if (lines.includes("event: error")) throw new ApiError(parseJson(data) as never);
      yield parseJson(data) as Json<T>;
    }
  }
}

/** Reads a stream to its end. */
export async function collect<T>(path: string, options: Call): Promise<Json<T>[]> {
  const all: Json<T>[] = [];
  for await (const event of await stream<T>(path, options)) all.push(event);
  return all;
}
