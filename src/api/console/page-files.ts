/** Serves the static files of the console. */
import { hash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { asset, IS_BUNDLED } from "../../base/assets.ts";
import { type Exchange, type Route, verbOf } from "../rest/routes.ts";

const PAGE = ["index.html", "text/html; charset=utf-8"] as const;
const FILES = new Map<string, readonly [name: string, type: string]>([
  ["/", PAGE],
  // An OpenID provider sends the browser back to this path.
  ["/callback", PAGE],
  ["/main.js", ["main.js", "text/javascript; charset=utf-8"]],
  ["/main.css", ["main.css", "text/css; charset=utf-8"]],
  ["/icon.svg", ["icon.svg", "image/svg+xml"]],
]);

interface PageFile {
  readonly plain: Uint8Array;
  readonly compressed: Uint8Array;
  readonly etag: string;
}

const loaded = new Map<string, PageFile>();
let built: Promise<Map<string, Uint8Array>> | undefined;

export function filesRoute(exchange: Exchange): ReturnType<Route> {
  const file = FILES.get(exchange.url.pathname);
  return file && verbOf(exchange.request) === "GET" ? send(exchange, file[0], file[1]) : undefined;
}

async function send({ request, response }: Exchange, name: string, type: string): Promise<void> {
  const { plain, compressed, etag } = loaded.get(name) ?? (await load(name));
  // The names stay the same, so browsers have to ask whether the node was upgraded.
  const headers = { etag, "cache-control": "no-cache", vary: "accept-encoding" };
  if (request.headers["if-none-match"] === etag) {
    response.writeHead(304, headers).end();
    return;
  }
  const takesGzip = /\bgzip\b/.test(request.headers["accept-encoding"] ?? "");
  if (takesGzip) response.setHeader("content-encoding", "gzip");
  const body = takesGzip ? compressed : plain;
  response.writeHead(200, { ...headers, "content-type": type, "content-length": body.length });
  response.end(body);
}

async function load(name: string): Promise<PageFile> {
  const plain = IS_BUNDLED
    ? await readFile(asset(`lib/console/${name}`))
    : (await (built ??= import("./build-page.ts").then(({ buildPage }) => buildPage()))).get(name)!;
  const etag = `W/"${hash("sha256", plain).slice(0, 32)}"`;
  const file = { plain, etag, compressed: await promisify(gzip)(plain) };
  loaded.set(name, file);
  return file;
}
