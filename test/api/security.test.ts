/** A server with TLS and tokens, and everything that its clients can do wrong. */
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttp } from "node:http";
import {
  connect as connectHttp2,
  createSecureServer,
  createServer as createHttp2,
} from "node:http2";
import { request } from "node:https";
import type { AddressInfo, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { readHttpRules } from "../../src/api/rest/schema.ts";
import { type CaxtonClient, connect, type ConnectOptions } from "../../sdk/client-ts/index.ts";
import { makeCertificate } from "../support/certificates.ts";
import { filesIn, readIfPresent } from "../support/files-in.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { fixtureModule, manifest } from "../support/wire.ts";

const TO = "default/echo/security";
const OPERATOR_TOKEN = "operator-".padEnd(40, "x");

const folder = mkdtempSync(join(tmpdir(), "caxton-security-"));
const first = makeCertificate(folder, "first");
const second = makeCertificate(folder, "second");
const certFile = join(folder, "server.pem");
const keyFile = join(folder, "server.key");
const tokenFile = join(folder, "operator.token");
/** Tokens that no output may contain. */
const secrets = [OPERATOR_TOKEN];
const clients: CaxtonClient[] = [];

let server: ServerProcess;
let operator: CaxtonClient;

function install({ certFile: cert, keyFile: key }: typeof first): void {
  copyFileSync(cert, certFile);
  copyFileSync(key, keyFile);
}

beforeAll(async () => {
  install(first);
  writeFileSync(tokenFile, `${OPERATOR_TOKEN}\n`);
  server = await startServerProcess({
    directory: join(folder, "data"),
    sets: [
      `api.tls.cert=${certFile}`,
      `api.tls.key=${keyFile}`,
      `api.operatorTokenFile=${tokenFile}`,
      "log.level=debug",
    ],
  });
  operator = client({ token: OPERATOR_TOKEN });
  const source = { $case: "module" as const, value: fixtureModule("echo") };
  await operator.deploy({
    manifest: manifest("echo", "{ http: [{ method: GET, path: /, public: true }] }"),
    source,
  });
});

afterAll(async () => {
  for (const each of clients) each.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

function client(options: Partial<ConnectOptions> = {}): CaxtonClient {
  const endpoint = `https://127.0.0.1:${server.grpcPort}`;
  const ca = first.cert + second.cert;
  const made = connect({ endpoint, ca, attemptsMax: 1, timeoutMs: 10_000, ...options });
  clients.push(made);
  return made;
}

async function newToken(name: string, lifetimeMs = 0): Promise<string> {
  const { secret } = await operator.tokens.createToken({ name, lifetimeMs });
  secrets.push(secret);
  return secret;
}

async function failure(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => undefined,
    (error: unknown) => error,
  );
}

async function endOf(stream: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of stream);
}

async function http(
  port: number,
  method: string,
  path: string,
  token?: string,
): Promise<{ status: number | undefined; body: string }> {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return new Promise((resolve, reject) => {
    const options = { host: "127.0.0.1", port, method, path, headers };
    const sending = request({ ...options, ca: first.cert + second.cert }, (response) => {
      void text(response).then((body) => resolve({ status: response.statusCode, body }));
    });
    sending.on("error", reject).end();
  });
}

describe("a server with tokens", () => {
  test("needs one for every method, over gRPC and REST, and for metrics", async () => {
    const anonymous = client();
    const services = [
      ...[anonymous.agents, anonymous.actors, anonymous.messages, anonymous.state],
      ...[anonymous.deadLetters, anonymous.supervisor, anonymous.node, anonymous.tokens],
    ];
    const calls = services.flatMap((service) => Object.entries(service));
    for (const [name, call] of calls) {
      const answer = (call as (request: object) => unknown)({});
      const ended = answer instanceof Promise ? answer : endOf(answer as AsyncIterable<unknown>);
      expect(await failure(ended), name).toMatchObject({ code: "UNAUTHENTICATED" });
    }
    for (const { method, verb, path } of readHttpRules()) {
      const example = path
        .replaceAll(/\{[^}]*\*\/\*[^}]*\}/g, "a/b/c")
        .replaceAll(/\{[^}]*\}/g, "a");
      const { status } = await http(server.restPort, verb, example);
      expect([method.name, status]).toEqual([
        method.name,
        method.name === "ListIssuers" ? 200 : 401,
      ]);
    }
    expect(await http(server.httpPort, "GET", "/metrics")).toMatchObject({ status: 401 });
    const metrics = await http(server.httpPort, "GET", "/metrics", OPERATOR_TOKEN);
    expect(metrics.body).toContain('code="UNAUTHENTICATED"');
  });

  test("needs none for health checks and descriptions of the API", async () => {
    expect(await http(server.httpPort, "GET", "/readyz")).toEqual({ status: 200, body: "ready\n" });
    expect(await http(server.restPort, "GET", "/api/v1/openapi.json")).toMatchObject({
      status: 200,
    });
  });

  test("does not wait for the request of a refused call", async () => {
    const session = connectHttp2(`https://localhost:${server.grpcPort}`, { ca: first.cert });
    const path = "/caxton.v1.AgentService/DeployAgent";
    const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
    const call = session.request(headers);
    const closed = once(call, "close");
    // The first bytes of a message with 1,000,000 bytes.
    call.write(Buffer.from([0, 0, 0x0f, 0x42, 0x40, 1, 2, 3]));
    const [answer] = (await once(call, "response")) as [Record<string, unknown>];
    expect(answer["caxton-code"]).toBe("UNAUTHENTICATED");
    call.resume();
    await closed;
    session.close();
  });

  test("takes the sender of a message from the token", async () => {
    const shop = client({ token: await newToken("shop") });
    const seen = operator.subscribe({ address: TO });
    await seen.opened;
    const senders = (async () => {
      const names: string[] = [];
      for await (const { message } of seen) if (names.push(message!.sender) === 3) break;
      return names;
    })();
    await shop.send(TO, "1");
    await shop.send(TO, "2", { client: "shop:worker-1" });
    for (const other of ["bank", "shopping", "operator"]) {
      expect(await failure(shop.send(TO, "3", { client: other }))).toMatchObject({
        code: "CLIENT_NOT_ALLOWED",
      });
    }
    await operator.send(TO, "4");
    expect(await senders).toEqual(["shop", "shop:worker-1", "operator"]);
  });

  test("answers a public route that gets a token, which the last test must not find", async () => {
    for (const token of [await newToken("visitor"), OPERATOR_TOKEN]) {
      const status = async (path: string) =>
        (await http(server.restPort, "GET", path, token)).status;
      expect(await status(`/agents/default/echo?token=${token}`)).toBe(200);
      expect(await status(`/mcp?token=${token}`)).toBe(405);
    }
  });

  test("refuses a revoked token, and ends its streams", async () => {
    const old = client({ token: await newToken("worker") });
    const newer = client({ token: await newToken("worker") });
    const stream = old.subscribe({ address: TO });
    await stream.opened;
    const ended = failure(endOf(stream));
    await operator.tokens.revokeToken({ name: "worker", keepNewest: true });
    expect(await failure(old.node.getVersion({}))).toMatchObject({ code: "UNAUTHENTICATED" });
    expect(await ended).toMatchObject({ message: 'The token "worker" was revoked.' });
    await newer.node.getVersion({});
  });

  test("says what is wrong with a token", async () => {
    const token = await newToken("brief", 1);
    const reasons: [string | undefined, string][] = [
      [undefined, "The call has no token."],
      [token, 'The token "brief" expired at'],
      [token.slice(0, -2), "The token is not complete: it has 61 characters instead of 63."],
      [
        token.replace(/.$/, (last) => (last === "0" ? "1" : "0")),
        "The token has a wrong character.",
      ],
      ["hunter2", "The token is unknown. Tokens of 'caxton auth token create' begin with caxton_."],
    ];
    for (const [wrong, reason] of reasons) {
      const error = await failure(client({ token: wrong }).node.getVersion({}));
      expect(error).toMatchObject({ message: expect.stringContaining(reason), retryable: false });
    }
  });
});

describe("the certificate", () => {
  const served = (): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connectTls({ port: server.restPort, ca: [first.cert, second.cert] }, () => {
        resolve(String(socket.getPeerCertificate().subject.CN));
        socket.destroy();
      });
      socket.on("error", reject);
    });
  const logged = (text: string): boolean => server.log().some(({ msg }) => msg === text);

  test("is replaced while the server runs, for new connections to every listener", async () => {
    const before = client({ token: OPERATOR_TOKEN, ca: first.cert });
    await before.node.getVersion({});
    install(second);
    await until(async () => (await served()) === "second");
    await before.node.getVersion({});
    const newer = client({ token: OPERATOR_TOKEN, ca: second.cert });
    await newer.node.getVersion({});
    expect(await http(server.httpPort, "GET", "/livez")).toMatchObject({ status: 200 });
  });

  test("stays when the new one is wrong, and a reload looks at once", async () => {
    copyFileSync(first.keyFile, keyFile);
    server.signal("SIGHUP");
    await until(() => logged("changed files not used"));
    const line = server.log().find(({ msg }) => msg === "changed files not used")!;
    expect(line["findings"]).toEqual([
      { at: "api.tls.key", message: "does not belong to the first certificate in api.tls.cert" },
    ]);
    expect(await served()).toBe("second");
  });
});

describe("a client says why it can't connect:", () => {
  const expired = makeCertificate(folder, "expired", { days: 0 });
  const elsewhere = makeCertificate(folder, "elsewhere", { names: "DNS:example.org" });
  const servers: Server[] = [];
  const listen = async (made: Server): Promise<number> => {
    servers.push(made);
    await new Promise<void>((resolve) => made.listen(0, "127.0.0.1", resolve));
    return (made.address() as AddressInfo).port;
  };
  afterAll(() => {
    for (const each of servers) each.close();
  });

  const cases: [string, () => Promise<Partial<ConnectOptions>>, string][] = [
    [
      "an authority that it does not trust",
      async () => ({ ca: undefined }),
      "has a certificate that this client does not trust",
    ],
    [
      "an expired certificate",
      async () => ({
        endpoint: `https://127.0.0.1:${await listen(createSecureServer(expired))}`,
        ca: expired.cert,
      }),
      "has a certificate that is not valid today",
    ],
    [
      "a certificate for another name",
      async () => ({
        endpoint: `https://localhost:${await listen(createSecureServer(elsewhere))}`,
        ca: elsewhere.cert,
      }),
      "has a certificate for another name",
    ],
    [
      "TLS to a port without it",
      async () => ({ endpoint: `https://127.0.0.1:${await listen(createHttp2())}` }),
      "does not use TLS",
    ],
    [
      "no TLS to a port with it",
      async () => ({ endpoint: `127.0.0.1:${server.grpcPort}` }),
      "closed the connection at once",
    ],
    [
      "no TLS to a port with HTTP/1.1",
      async () => ({ endpoint: `127.0.0.1:${await listen(createHttp())}` }),
      "does not answer with gRPC on this port",
    ],
    [
      "the port of REST",
      async () => ({ endpoint: `https://127.0.0.1:${server.restPort}` }),
      "does not offer gRPC on this port",
    ],
  ];
  test.each(cases)("%s", async (_, options, reason) => {
    const error = await failure(client(await options()).node.getVersion({}));
    expect(error).toMatchObject({ code: "UNAVAILABLE", hint: expect.stringMatching(/./) });
    expect(error).toMatchObject({ message: expect.stringContaining(reason) });
  });
});

test("no log line, metric, diagnostic or stored file has a token", async () => {
  const { metrics, logLines } = await operator.node.getDiagnostics({});
  const { settings } = await operator.node.getConfig({});
  const files = filesIn(server.directory).map((name) =>
    readIfPresent(join(server.directory, name)).toString("latin1"),
  );
  const log = JSON.stringify(server.log());
  expect(log).toContain('"method":"CreateToken"');
  const outputs = [log, metrics, ...logLines, JSON.stringify(settings), ...files];
  expect(secrets.length).toBeGreaterThan(4);
  for (const secret of secrets) {
    expect(outputs.filter((output) => output.includes(secret))).toEqual([]);
  }
});
