/** Sends the user's browser to a provider, and receives it back on loopback (RFC 8252). */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { CaxtonError, ensureError } from "../../src/base/errors.ts";
import { UsageError } from "../usage-error.ts";

const PATH = "/callback";
const WAIT_MINUTES = 10;

interface Redirect<T> {
  /** 0 takes any free port. */
  readonly port: number;
  /** Requests with another state are not from this login, and are ignored. */
  readonly state: string;
  readonly start: (redirectUri: string) => Promise<void>;
  /** Gets the URL with which the browser came back. */
  readonly finish: (url: URL) => Promise<T>;
}

export async function withRedirect<T>({ port, state, start, finish }: Redirect<T>): Promise<T> {
  const server = createServer();
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
  } catch (error) {
    const text = `Can't wait for the browser on port ${port}: ${ensureError(error).message}`;
    throw new UsageError(text, "Choose another --port, or use --device.");
  }
  const redirectUri = `http://127.0.0.1:${(server.address() as AddressInfo).port}${PATH}`;
  const back = Promise.withResolvers<[URL, ServerResponse]>();
  server.on("request", ({ url: target = "" }, response) => {
    const url = URL.parse(target, redirectUri);
    const isOurs = url?.pathname === PATH && url.searchParams.get("state") === state;
    if (isOurs) back.resolve([url, response]);
    else void show(response, 400, "This is not the login that caxton waits for.");
  });
  const late = new CaxtonError(
    "LOGIN_FAILED",
    `The browser did not come back in ${WAIT_MINUTES} minutes.`,
  );
  const timer = setTimeout(() => back.reject(late), WAIT_MINUTES * 60_000);
  try {
    await start(redirectUri);
    const [url, response] = await back.promise;
    const result = await finish(url).catch(async (error: unknown) => {
      await show(response, 400, "The login has failed. The terminal says why.");
      throw error;
    });
    await show(response, 200, "You are logged in, and can close this page.");
    return result;
  } finally {
    clearTimeout(timer);
    server.close();
  }
}

async function show(response: ServerResponse, status: number, text: string): Promise<void> {
  if (response.closed) return;
  const headers = { "content-type": "text/plain; charset=utf-8", connection: "close" };
  await once(response.writeHead(status, headers).end(`${text}\n`), "close");
}

/** Starts the command in BROWSER, or the desktop's browser. A failure is no error, because the URL is printed too. */
export function openBrowser(url: string): void {
  const usual = process.platform === "darwin" ? "open" : "xdg-open";
  const [program, ...words] = (process.env["BROWSER"]?.trim() || usual).split(/ +/);
  spawn(program!, [...words, url], { stdio: "ignore", detached: true })
    .on("error", () => undefined)
    .unref();
}
