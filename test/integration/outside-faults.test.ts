/** Everything outside fails: servers, the source of secrets, the clock and people. One node has all these cases at once. */
import { createHmac } from "node:crypto";
import { createServer as createHttpServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { makeCertificate } from "../support/certificates.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { bytes, manifest, refusal, Wire } from "../support/wire.ts";

const AGENT = `
import type { Context, Message } from "caxton";

export async function onMessage(message: Message, ctx: Context) {
  if (message.sender === "caxton/schedule/night") {
    ctx.state.put("runs", (ctx.state.getText("runs") ?? "") + message.headers["scheduled-at"] + " ");
    return;
  }
  if (message.headers["http-path"] !== undefined) return "thanks";
  const { url, method, pauseMs } = message.json<{ url: string; method: string; pauseMs: number }>();
  try {
    const response = await fetch(url, { method });
    if (pauseMs > 0) {
      const { path, message } = ctx.event("pause", { timeoutMs: pauseMs });
      ctx.state.put("path", path);
      await message;
    }
    return (await response.text()).slice(0, 100);
  } catch (error) {
    return (error as Error).message;
  }
}
`;

const START = "2026-03-28T12:00Z";
/** Times that the clock of the node is set to, one after the other: to before, between and after two changes of summer time. */
const TIMES = ["2026-03-29T01:00:30Z", "2026-03-28T12:00Z", "2026-10-26T02:00Z"];
const CLOCK = `
  const { now } = Date;
  const times = ${JSON.stringify(TIMES)};
  const set = (time) => {
    const aheadMs = Date.parse(time) - now();
    Date.now = () => now() + aheadMs;
  };
  set("${START}");
  process.on("SIGUSR2", () => set(times.shift()));`;
const NIGHT = { timezone: "Europe/Berlin", missed: "all", missedRunsMax: 2 };
const TIMEOUT_MS = 2000;
const OK = "HTTP/1.1 200 OK\r\n";
/** Each connection has one request. */
const CLOSE = "connection: close\r\ncontent-length:";
const DONE = `${OK}${CLOSE} 4\r\n\r\ndone`;
const BUSY = `HTTP/1.1 429 Too Many Requests\r\nretry-after: 1\r\n${CLOSE} 0\r\n\r\n`;
const MOVED = `HTTP/1.1 302 Found\r\nlocation: http://127.0.0.1/\r\n${CLOSE} 0\r\n\r\n`;
/** The only address that agents may reach here. */
const OUTSIDE = "127.0.0.2";
/** Responses of the server, by path. The server keeps the connection open after them. */
const ANSWERS: Readonly<Record<string, string>> = {
  "/silent": "",
  "/stops": `${OK}transfer-encoding: chunked\r\n\r\n4\r\nhalf\r\n`,
  "/half": `${OK}content-length: 100\r\n\r\nhalf`,
  "/chunks": `${OK}transfer-encoding: chunked\r\n\r\nno size\r\n`,
  "/inside": MOVED,
  "/endless-redirect": "HTTP/1.1 302 Found\r\nlocation: /done\r\n\r\nmore follows",
  "/busy": BUSY,
  "/secret": DONE,
  "/done": DONE,
  "/endless": `${OK}\r\n`,
  "/gigabyte": `${OK}content-length: 1000000000\r\n\r\n`,
};
/** Its first part is too long for a name in DNS. So the answer does not depend on a network. */
const UNKNOWN_HOST = `https://${"a".repeat(64)}.example`;
const FLOOD = Buffer.alloc(100_000, "x");
const FLOODS_MAX = 4;

const folder = mkdtempSync(join(tmpdir(), "caxton-faults-"));
const closing: (() => void)[] = [];
/** Times of the requests to /busy. */
const busy: number[] = [];
const closed: string[] = [];
const secretsSent: unknown[] = [];
let vaultRequests = 0;
let isVaultUp = false;
let base: string;
let tls: string;
let node: ServerProcess;
let wire: Wire;

async function listen(server: Server, address = OUTSIDE): Promise<string> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket.on("error", () => undefined)));
  await new Promise<void>((resolve) => server.listen(0, address, resolve));
  closing.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `${address}:${(server.address() as AddressInfo).port}`;
}

function answer(socket: Socket, request: string): void {
  const [method = "", path = ""] = request.split(" ");
  socket.on("close", () => closed.push(`${method} ${path}`));
  if (path === "/secret") secretsSent.push(/^x-key: (.*)\r$/m.exec(request)?.[1]);
  if (path === "/busy") busy.push(performance.now());
  // Does not accept a request before the time that it has named.
  const isFree = path === "/busy" && busy.at(-1)! - busy[0]! > 990;
  socket.write(isFree ? DONE : ANSWERS[path]!);
  if (path === "/half") socket.end();
  if (path !== "/endless" && path !== "/gigabyte") return;
  const flood = (): void => {
    while (socket.writable && socket.write(FLOOD));
  };
  socket.on("drain", flood);
  flood();
}

beforeAll(async () => {
  base = `http://${await listen(
    createServer((socket) => socket.once("data", (data) => answer(socket, String(data)))),
  )}`;
  const vault = createHttpServer((request, response) => {
    vaultRequests++;
    if (isVaultUp) response.end(JSON.stringify({ data: { data: { key: "from the vault" } } }));
    else request.socket.destroy();
  });
  const { cert, key } = makeCertificate(folder, "server");
  tls = `https://${await listen(createTlsServer({ cert, key }))}`;
  node = await startServerProcess({
    sets: [
      `egress.allowedAddresses=${OUTSIDE}`,
      "egress.attemptsMax=3",
      `egress.timeoutMs=${TIMEOUT_MS}`,
      `egress.vaultUrl=http://${await listen(vault, "127.0.0.1")}/v1/secret/data/caxton`,
    ],
    env: { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(CLOCK)}` },
  });
  wire = new Wire(node.endpoint);
  await deploy({ schedules: [{ name: "night", cron: "30 2 * * *", ...NIGHT }] });
});

function deploy(spec: object): Promise<unknown> {
  const secret = { "x-key": "{{secrets.key}}" };
  const inside = ["http://127.0.0.1", "http://localhost"];
  const hosts = [base, tls, UNKNOWN_HOST, ...inside].map((host) => ({ host }));
  const all = {
    limits: { memoryPagesMax: 64 },
    egress: [{ host: base, paths: ["/secret"], headers: secret }, ...hosts],
    http: [
      { path: "/vault", signature: { scheme: "github", secret: "key" } },
      { path: "/stripe", signature: { scheme: "stripe", secret: "stripe" } },
    ],
    ...spec,
  };
  return wire.deployTypeScript(manifest("caller", JSON.stringify(all)), { "index.ts": AGENT });
}

/**
 * Has an actor make a request, and wait for an event before it reads the response if `pauseMs` is given. Returns what the
 * actor replies.
 */
async function call(
  key: string,
  url: string,
  { method = "GET", pauseMs = 0 } = {},
): Promise<string> {
  const content = bytes(JSON.stringify({ url, method, pauseMs }));
  const receiver = `default/caller/${key}`;
  const { reply } = await wire.ask({ receiver, contentType: "application/json", content });
  return Buffer.from(reply!.content).toString();
}

/** Returns a text that an actor has put into its state. Empty if there is none yet. */
async function stateOf(actor: string, key: string): Promise<string> {
  const { state } = wire;
  const request = { address: `default/caller/${actor}`, key };
  const found = await wire.call(state.getState.bind(state), request).catch(() => undefined);
  return Buffer.from(found?.entry?.value ?? []).toString();
}

/** Returns the status, and the code and the text of the error if there is one. */
async function post(
  path: string,
  body: string,
  headers: Record<string, string> = {},
): Promise<[number, string?, string?]> {
  const url = `http://127.0.0.1:${node.restPort}${path}`;
  const response = await fetch(url, { method: "POST", body, headers });
  if (response.ok) return [response.status];
  const { code, detail } = (await response.json()) as { code: string; detail: string };
  return [response.status, code, detail];
}

afterAll(async () => {
  wire.close();
  await node.dispose();
  for (const close of closing) close();
  rmSync(folder, { recursive: true });
});

describe.concurrent("on one node", () => {
  test("a request fails with a code, the reason and what to do about it", async ({ expect }) => {
    const late = `within ${TIMEOUT_MS} ms \\(egress.timeoutMs\\)$`;
    const cases = [
      [`GET ${base}/silent`, `^HTTP_CALL_FAILED: .* no whole response came ${late}`],
      [
        `POST ${base}/silent`,
        `^OUTCOME_UNKNOWN: .* was sent, but .* no whole response came ${late}`,
      ],
      [`GET ${base}/stops`, `^OUTCOME_UNKNOWN: .* no whole response came ${late}`],
      [`GET ${base}/half`, "^HTTP_CALL_FAILED: .* other side closed$"],
      [`POST ${base}/half`, "^OUTCOME_UNKNOWN: .* other side closed$"],
      [`GET ${base}/chunks`, "^(HTTP_CALL_FAILED|OUTCOME_UNKNOWN): .*chunk size"],
      [
        `GET ${base}/inside`,
        "^EGRESS_DENIED: .* 127.0.0.1 is not public.* egress.allowedAddresses",
      ],
      ["GET http://localhost/", "^EGRESS_DENIED: .* localhost: its address .* is not public"],
      ["GET https://example.org/", "^EGRESS_DENIED: .* add this to spec.egress"],
      [`GET ${UNKNOWN_HOST}/`, "^HTTP_CALL_FAILED: .* getaddrinfo"],
      [`GET ${tls}/`, "^HTTP_CALL_FAILED: .* self-signed certificate. .* egress.caFile"],
      [`GET ${base}/busy`, "^done$"],
      [`GET ${base}/endless-redirect`, "^done$"],
    ] as const;
    const replies = cases.map(([request], i) => {
      const [method, url] = request.split(" ") as [string, string];
      return call(`case-${i}`, url, { method });
    });
    expect(await Promise.all(replies)).toEqual(
      cases.map(([, reply]) => expect.stringMatching(new RegExp(reply)) as unknown),
    );
    expect(busy).toHaveLength(2);
  });

  test.for(["/endless", "/gigabyte"])("%s fills only its actor", async (path, { expect }) => {
    let attempts = 0;
    const flood = async (): Promise<never> => {
      const reply = await call(`${path.slice(1)}-${++attempts}`, base + path);
      // On a busy machine, a read or the pause before one can exceed egress.timeoutMs before the memory is full.
      const isLate = /(\(egress\.timeoutMs\)|its connection was closed\.)$/.test(reply);
      if (attempts < FLOODS_MAX && isLate) return flood();
      throw new Error(`the agent has replied: ${reply}`);
    };
    const { detail } = await refusal(flood());
    expect(detail).toMatchObject({
      code: "AGENT_FAILED",
      message: expect.stringContaining("out of memory (see limits.memoryPagesMax)") as string,
    });
    await expect.poll(() => closed.filter((each) => each === `GET ${path}`)).toHaveLength(attempts);
  });

  test("an agent that stops reading loses the connection", async ({ expect }) => {
    const reply = call("pauses", `${base}/stops`, { method: "POST", pauseMs: 60_000 });
    await expect.poll(() => closed).toContain("POST /stops");
    expect(await post(await stateOf("pauses", "path"), "")).toEqual([204]);
    expect(await reply).toMatch(/^OUTCOME_UNKNOWN: .* its connection was closed\.$/);
  });

  test("an event can't be settled after its time", async ({ expect }) => {
    expect(await call("waits", `${base}/done`, { pauseMs: 1 })).toMatch(/^ASK_TIMEOUT: /);
    const refused = [404, "EVENT_NOT_FOUND", expect.any(String)];
    expect(await post(await stateOf("waits", "path"), "")).toEqual(refused);
  });

  test("calls and webhooks that need a secret wait until its source is reachable", async ({
    expect,
  }) => {
    const hmac = createHmac("sha256", "from the vault").update("{}").digest("hex");
    const webhook = (): Promise<unknown> =>
      post("/agents/default/caller/vault", "{}", { "x-hub-signature-256": `sha256=${hmac}` });
    // The sender does not learn where the secret is.
    const text = "The node can't read the secret of this route now.";
    expect(await webhook()).toEqual([503, "NOT_READY", text]);
    const before = vaultRequests;
    const reply = call("secret", `${base}/secret`, { method: "POST" });
    await expect.poll(() => vaultRequests).toBeGreaterThan(before);
    isVaultUp = true;
    expect(await reply).toBe("done");
    expect(await webhook()).toEqual([200]);
    isVaultUp = false;
    const seen = vaultRequests;
    const again = async (): Promise<number> => {
      expect(await call("secret", `${base}/secret`, { method: "POST" })).toBe("done");
      return vaultRequests;
    };
    await expect.poll(again).toBeGreaterThan(seen);
    expect(new Set(secretsSent)).toEqual(new Set(["from the vault"]));
  });

  test("schedules and signatures follow a clock that is set", async ({ expect }) => {
    const wrong = deploy({ schedules: [{ name: "night", cron: "30 25 * * *" }] });
    expect((await refusal(wrong)).detail).toMatchObject({
      ...{ code: "INVALID_MANIFEST", findings: [{ at: "spec.schedules.0.cron" }] },
    });
    const client = connect({ endpoint: node.endpoint });
    await client.secrets.setSecret({ namespace: "default", name: "stripe", value: "shared" });
    client.close();
    const signedS = Date.parse(START) / 1000;
    const hmac = createHmac("sha256", "shared").update(`${signedS}.{}`).digest("hex");
    const webhook = (v1 = hmac): Promise<unknown> =>
      post("/agents/default/caller/stripe", "{}", { "stripe-signature": `t=${signedS},v1=${v1}` });
    expect(await webhook()).toEqual([200]);
    expect(await webhook("00")).toEqual([401, "SIGNATURE_INVALID", expect.any(String)]);

    const jumps = (): number =>
      node.log().filter(({ msg }) => String(msg).startsWith("wall clock jumped")).length;
    const setClock = async (): Promise<void> => {
      const before = jumps();
      node.signal("SIGUSR2");
      await expect.poll(jumps).toBe(before + 1);
    };
    const runs = (): Promise<string> => stateOf("default", "runs");
    await setClock();
    // 02:30 does not exist on this day.
    await expect.poll(runs).toBe("2026-03-29T01:00:00.000Z ");
    const old = expect.stringMatching(/^The request was signed \d+ s from now; 300 s are allowed/);
    expect(await webhook()).toEqual([401, "SIGNATURE_INVALID", old]);
    await setClock();
    await setClock();
    // 02:30 exists twice on the first of these days.
    const newest = "2026-10-25T00:30:00.000Z 2026-10-26T01:30:00.000Z ";
    await expect.poll(runs).toBe(`2026-03-29T01:00:00.000Z ${newest}`);
  });
});
