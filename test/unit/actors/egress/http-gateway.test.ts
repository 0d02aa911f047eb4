/** Calls of agents to real servers on this machine. */
import { channel } from "node:diagnostics_channel";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CaxtonError } from "../../../../src/base/errors.ts";
import { openDispatcher } from "../../../../src/base/network/dispatcher.ts";
import { makeCertificate } from "../../../support/certificates.ts";
import { until } from "../../../support/until.ts";
import {
  accept,
  call,
  ended,
  listen,
  MESSAGE_BYTES_MAX,
  type Seen,
  serve,
  startGateway,
  startUsualGateway,
} from "./gateway.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-egress-"));
const certificate = makeCertificate(folder, "server");

beforeAll(() => startUsualGateway({ secretsDirectory: folder, caFile: certificate.certFile }));
afterAll(() => rmSync(folder, { recursive: true }));

describe("requests and responses", () => {
  test("have the headers of the agent and of the rule, and arrive whole", async () => {
    const { origin, seen } = await serve((response) => {
      response.writeHead(201, "Made", { "set-cookie": ["a=1", "b=2"], "x-kind": "book" });
      response.write("first ");
      response.end("second");
    });
    const rule = `{host: "${origin}", headers: {X-Shop: seven}}`;
    const headers = "accept: text/plain\r\nx-shop: eight\r\ncontent-length: 7000\r\n\r\n";
    const answer = await call(`POST ${origin}/orders?n=3`, { egress: rule }, `${headers}3 books`);
    expect(answer.body).toBe("first second");
    expect(answer.head.split("\r\n")).toEqual(
      expect.arrayContaining([
        "HTTP/1.1 201 Made",
        "set-cookie: a=1",
        "set-cookie: b=2",
        "x-kind: book",
        "content-length: 12",
      ]),
    );
    expect(answer.head).not.toContain("chunked");
    expect(seen[0]).toMatchObject({
      body: "3 books",
      request: {
        method: "POST",
        url: "/orders?n=3",
        headers: {
          accept: "text/plain",
          "x-shop": "seven",
          "content-length": "7",
          "idempotency-key": "call-1",
        },
      },
    });
    await call(`GET ${origin}/`, {}, "Idempotency-Key: mine\r\nRange: bytes=0-99\r\n\r\n");
    expect(seen[1]!.request.headers).toMatchObject({
      "idempotency-key": "mine",
      "accept-encoding": "identity",
    });
    expect((await call(`HEAD ${origin}/`)).body).toBe("");
    expect(ended.at(-1)).toMatchObject({ agent: "default/shop", outcome: "2xx" });
  });

  test("are encrypted, with a certificate that the node trusts", async () => {
    const { cert, key } = certificate;
    const port = await listen(
      createTlsServer({ cert, key }, (_, response) => response.end("safe")),
    );
    expect(await call(`GET https://localhost:${port}/`)).toMatchObject({ body: "safe" });
    const untrusting = startGateway({ allowedAddresses: "127.0.0.1", attemptsMax: 1 });
    await expect(
      call(`GET https://localhost:${port}/`, { through: untrusting }),
    ).rejects.toMatchObject({
      code: "HTTP_CALL_FAILED",
      message: expect.stringContaining("self-signed certificate") as string,
    });
  });

  test("are decoded, and limited to the size of a message", async () => {
    const long = "x".repeat(MESSAGE_BYTES_MAX);
    const { origin } = await serve((response, { request }) => {
      const [, encoding = "", size] = request.url!.split("/");
      const content = size === "long" ? long : "short";
      if (encoding !== "plain") response.setHeader("content-encoding", encoding);
      const encoders: Record<string, (content: string) => Buffer> = {
        gzip: gzipSync,
        br: brotliCompressSync,
      };
      response.end(encoders[encoding]?.(content) ?? content);
    });
    for (const encoding of ["gzip", "br", "plain"]) {
      const { head, body } = await call(`GET ${origin}/${encoding}/short`);
      expect([body, head.includes("content-encoding")]).toEqual(["short", false]);
      await expect(call(`GET ${origin}/${encoding}/long`)).rejects.toMatchObject({
        code: "HTTP_RESPONSE_TOO_LARGE",
      });
    }
  });
});

describe("a request that must not be sent twice", () => {
  test("leaves when this is known to survive a crash", async () => {
    const events: string[] = [];
    const origin = await accept((socket) => {
      socket.on("data", (data) => {
        events.push(data.toString().split(" ")[0]!);
        socket.end("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok");
      });
    });
    const recordDeparture = async (): Promise<void> => {
      events.push("leaving");
      // Bytes that had left would arrive before those of a later connection.
      await fetch(`${origin}/`, { method: "OPTIONS" });
      events.push("durable");
    };
    expect(await call(`POST ${origin}/`, { recordDeparture })).toMatchObject({ body: "ok" });
    expect(events).toEqual(["leaving", "OPTIONS", "durable", "POST"]);
    const failing = () => Promise.reject(new Error("the log is closed"));
    await expect(call(`POST ${origin}/`, { recordDeparture: failing })).rejects.toThrow();
    expect(events.filter((event) => event === "POST")).toHaveLength(1);
  });

  test("has an unknown outcome after a crash, and after a broken connection", async () => {
    let requests = 0;
    const origin = await accept((socket) => {
      socket.on("data", () => {
        requests++;
        socket.destroy();
      });
    });
    const unknown = { code: "OUTCOME_UNKNOWN" };
    await expect(call(`POST ${origin}/`, { mayHaveLeft: true })).rejects.toMatchObject(unknown);
    expect(requests).toBe(0);
    await expect(call(`PATCH ${origin}/`)).rejects.toMatchObject(unknown);
    expect(requests).toBe(1);
  });

  test("counts as not sent while it waits for another attempt to connect", async () => {
    const server = createServer((_, response) => response.end("sent"));
    const port = await listen(server);
    await new Promise((resolve) => server.close(resolve));
    const recorded: boolean[] = [];
    const recordDeparture = async (mayHaveLeft: boolean): Promise<void> => {
      recorded.push(mayHaveLeft);
      if (!mayHaveLeft) await once(server.listen(port, "127.0.0.1"), "listening");
    };
    const answer = await call(`POST http://127.0.0.1:${port}/`, { recordDeparture });
    expect([answer.body, recorded]).toEqual(["sent", [true, false, true]]);
  });

  test("is not repeated after an answer", async () => {
    const { origin, seen } = await serve((response) => response.writeHead(503).end("busy"));
    expect(await call(`POST ${origin}/`)).toMatchObject({ body: "busy" });
    expect(seen).toHaveLength(1);
  });
});

describe("other requests", () => {
  test("are repeated with the same key, until the server has handled them", async () => {
    const { origin, seen } = await serve((response, _, count) => {
      if (count === 1) response.destroy();
      else if (count === 2) response.writeHead(429, { "retry-after": "0" }).end();
      else response.end("done");
    });
    const egress = `{host: "${origin}", idempotent: true}`;
    expect(await call(`POST ${origin}/`, { egress, mayHaveLeft: true }, "\r\nx")).toMatchObject({
      body: "done",
    });
    expect(seen.map(({ request, body }) => [request.headers["idempotency-key"], body])).toEqual(
      Array(3).fill(["call-1", "x"]),
    );
  });

  test("return the last answer, or the one that asks for too long a pause", async () => {
    const { origin, seen } = await serve((response, { request }) => {
      response.writeHead(503, { "retry-after": request.url!.slice(1) }).end("busy");
    });
    expect(await call(`GET ${origin}/0`)).toMatchObject({ body: "busy" });
    expect(seen).toHaveLength(3);
    expect(await call(`GET ${origin}/100000`)).toMatchObject({ body: "busy" });
    expect(seen).toHaveLength(4);
  });

  test("fail when there is no connection", async () => {
    const server = createTcpServer();
    const port = await listen(server);
    await new Promise((resolve) => server.close(resolve));
    await expect(call(`POST http://127.0.0.1:${port}/`)).rejects.toMatchObject({
      code: "HTTP_CALL_FAILED",
      message: expect.stringContaining("ECONNREFUSED") as string,
    });
  });
});

test("the check for cut bodies passes over responses of HTTP/2", () => {
  // A subscriber that throws ends the process.
  const message = { request: { method: "GET" }, response: { statusCode: 200, headers: {} } };
  expect(channel("undici:request:headers").hasSubscribers).toBe(true);
  channel("undici:request:headers").publish(message);
});

test("a body with a length reaches a slow reader although a reset follows it", async () => {
  const body = "x".repeat(70_000);
  const reset = Promise.withResolvers();
  const origin = await accept((socket) =>
    socket.on("close", reset.resolve).once("data", () => {
      const head = `HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: ${body.length}`;
      socket.write(`${head}\r\n\r\n${body}`, () => socket.resetAndDestroy());
    }),
  );
  const dispatcher = openDispatcher(
    { proxy: undefined, noProxy: "*", ca: undefined, proxyLogin: undefined },
    5000,
  );
  const response = await dispatcher.request({ origin, path: "/", method: "GET" });
  await Promise.all([reset.promise, dispatcher.close()]);
  expect(await response.body.text()).toBe(body);
});

test("a body before a reset is complete only if it has a length", async () => {
  const outcomeWith = async (header: string) => {
    const origin = await accept((socket) =>
      socket.once("data", () => {
        socket.write(`HTTP/1.1 200 OK\r\nconnection: close\r\n${header}\r\nrow1`);
        socket.resetAndDestroy();
      }),
    );
    return call(`POST ${origin}/`).then(
      ({ body }) => body,
      (error: unknown) => (error as CaxtonError).code,
    );
  };
  expect(await outcomeWith("")).toBe("OUTCOME_UNKNOWN");
  expect(await outcomeWith("content-length: 4\r\n")).toBe("row1");
});

describe("a POST with an idempotent rule", () => {
  const codeOf = (origin: string, options: Parameters<typeof call>[1] = {}, rest?: string) =>
    call(`POST ${origin}/`, { egress: `{host: "${origin}", idempotent: true}`, ...options }, rest)
      .then(({ head }) => head)
      .catch((error: unknown) => (error as CaxtonError).code);

  test("has an unknown outcome if an attempt has arrived", async () => {
    const hasty = startGateway({ allowedAddresses: "127.0.0.1", timeoutMs: 1500 });
    const silent = await serve(() => undefined);
    const cutting = await serve((response) => response.destroy());
    const looping = await serve((response) => response.writeHead(307, { location: "/" }).end());
    const leading = await serve((response) =>
      response.writeHead(303, { location: looping.origin }).end(),
    );
    const dying = createServer((_, response) => {
      dying.close();
      response.destroy();
    });
    const codes = await Promise.all([
      codeOf(silent.origin, { through: hasty }),
      codeOf(cutting.origin),
      codeOf(looping.origin),
      codeOf(leading.origin),
      codeOf(`http://127.0.0.1:${await listen(dying)}`),
    ]);
    expect(codes).toEqual(Array(5).fill("OUTCOME_UNKNOWN"));
    expect(cutting.seen).toHaveLength(3);
  });

  test("has an unknown outcome if an earlier run or the old server may have sent it", async () => {
    const through = startGateway({ allowedAddresses: "127.0.0.1", attemptsMax: 1 });
    const server = createTcpServer();
    const origin = `http://127.0.0.1:${await listen(server)}`;
    await new Promise((resolve) => server.close(resolve));
    const noSecret = `{host: "${origin}", idempotent: true, headers: {x-key: "{{secrets.gone}}"}}`;
    const codes = (before: Parameters<typeof call>[1]) =>
      Promise.all([
        codeOf(origin, { through, ...before }),
        codeOf(origin, { through, ...before }, "caxton-body: caxton:request/lost\r\n\r\n"),
        codeOf(origin, { through, ...before, egress: "" }),
        codeOf(origin, { through, ...before, egress: noSecret }),
      ]);
    expect(await codes({})).toEqual([
      "HTTP_CALL_FAILED",
      "HTTP_CALL_FAILED",
      "EGRESS_DENIED",
      "SECRET_NOT_FOUND",
    ]);
    const unknown = Array(4).fill("OUTCOME_UNKNOWN");
    expect(await codes({ mayHaveLeft: true })).toEqual(unknown);
    expect(await codes({ sentByOldServer: () => "same id" })).toEqual(unknown);
    await expect(
      call(`PUT ${origin}/`, { through, sentByOldServer: () => "same id" }),
    ).rejects.toMatchObject({ code: "HTTP_CALL_FAILED" });
  });

  test("is recorded as having left once, and for good", async () => {
    const { origin } = await serve((response, _, count) => {
      if (count === 1) response.destroy();
      else response.end();
    });
    const recorded: boolean[] = [];
    const recordDeparture = async (mayHaveLeft: boolean) => void recorded.push(mayHaveLeft);
    expect(await codeOf(origin, { recordDeparture })).toContain("200");
    expect(recorded).toEqual([true]);
  });
});

describe("redirects", () => {
  test("are followed without secrets to other servers, as far as rules allow", async () => {
    writeFileSync(join(folder, "shop-key"), "secret-of-the-shop\n");
    const other = await serve((response) => response.end("found"));
    const { origin, seen } = await serve((response, { request }) => {
      const targets: Record<string, [number, string]> = {
        "/moved": [307, "/again"],
        "/again": [303, `${other.origin}/found`],
        "/away": [302, "https://example.com/x"],
        "/inside": [301, "http://127.0.0.2/"],
        "/echo": [301, `https://example.com/${String(request.headers["x-key"])}`],
      };
      const [status, location] = targets[request.url!] ?? [301, "/loop"];
      response.writeHead(status, { location }).end("moved");
    });
    const egress = [
      `{host: "${origin}", headers: {x-key: "{{secrets.shop-key}}"}}`,
      `{host: "${other.origin}"}, {host: "http://127.0.0.2"}`,
    ].join();
    const headers = "authorization: mine\r\nx-a: 1\r\ncontent-type: text/plain\r\n\r\nbody";
    expect(await call(`POST ${origin}/moved`, { egress }, headers)).toMatchObject({
      head: expect.stringContaining(`\r\ncaxton-url: ${other.origin}/found`) as string,
      body: "found",
    });
    const sent = { "x-key": "secret-of-the-shop", authorization: "mine", "x-a": "1" };
    expect(seen).toMatchObject([
      { body: "body", request: { method: "POST", url: "/moved", headers: sent } },
      { body: "body", request: { method: "POST", url: "/again", headers: sent } },
    ]);
    expect(other.seen).toMatchObject([{ body: "", request: { method: "GET", url: "/found" } }]);
    const { headers: received } = other.seen[0]!.request;
    expect(received).toMatchObject({ "x-a": "1" });
    for (const name of ["x-key", "authorization", "content-type"]) {
      expect(received).not.toHaveProperty(name);
    }
    await expect(call(`GET ${origin}/away`, { egress })).rejects.toMatchObject({
      code: "EGRESS_DENIED",
      message: `No rule allows GET https://example.com/x, to which GET ${origin}/away redirects. To allow it, add this to spec.egress in the manifest of default/shop: { host: "example.com", methods: [GET], paths: ["/x"] }`,
    });
    await expect(call(`GET ${origin}/echo`, { egress })).rejects.toMatchObject({
      message: expect.stringContaining("GET https://example.com/{{secrets.shop-key}}") as string,
    });
    await expect(call(`GET ${origin}/inside`, { egress })).rejects.toMatchObject({
      code: "EGRESS_DENIED",
      message: expect.stringContaining("127.0.0.2 is not public") as string,
    });
    await expect(call(`GET ${origin}/loop`, { egress })).rejects.toMatchObject({
      code: "HTTP_CALL_FAILED",
      message: expect.stringContaining("redirected more than 20 times") as string,
    });
    expect(seen.filter(({ request }) => request.url === "/loop")).toHaveLength(21);
  });

  test("get the headers of their own rule, whose secrets the agent does not see", async () => {
    writeFileSync(join(folder, "other-key"), "secret-of-the-other");
    const other = await serve((response, { request }) => response.end(request.headers["x-key"]));
    const { origin } = await serve((response) =>
      response.writeHead(307, { location: other.origin }).end(),
    );
    const egress = `{host: "${origin}", headers: {x-key: first}}, {host: "${other.origin}", headers: {x-key: "{{secrets.other-key}}"}}`;
    expect((await call(`GET ${origin}/`, { egress })).body).toMatch(/^\*+$/);
    expect(other.seen[0]!.request.headers["x-key"]).toBe("secret-of-the-other");
  });
});

test("addresses that are not public are refused, however they are written", async () => {
  const closed = startGateway();
  const { origin, seen } = await serve((response) => response.end());
  const { port } = new URL(origin);
  const hosts = ["localhost", "127.0.0.1", "2130706433", "0x7f.1", "[::1]", "[::ffff:127.0.0.1]"];
  for (const host of hosts) {
    const request = call(`GET http://${host}:${port}/`, { through: closed });
    await expect(request).rejects.toMatchObject({
      code: "EGRESS_DENIED",
      message: expect.stringMatching(/is not public.*egress\.allowedAddresses/) as string,
    });
  }
  expect(seen).toEqual([]);
});

test("secrets come from files and variables, and agents don't see them", async () => {
  const { origin } = await serve((response, { request }) => {
    response.end(JSON.stringify(request.headers["x-key"]));
  });
  const ask = async (secret: string, agent = "default/shop") => {
    const egress = `{host: "${origin}", headers: {x-key: "key {{secrets.${secret}}}"}}`;
    return (await call(`GET ${origin}/`, { egress, agent })).body;
  };
  writeFileSync(join(folder, "changing"), "one");
  expect(await ask("changing")).toBe('"key one"');
  writeFileSync(join(folder, "changing"), "two\n");
  expect(await ask("changing")).toBe('"key two"');
  mkdirSync(join(folder, "bank"));
  writeFileSync(join(folder, "bank", "changing"), "safe");
  writeFileSync(join(folder, "bank", "own"), "a-long-secret");
  expect(await ask("changing", "bank/shop")).toBe('"key safe"');
  expect(await ask("own", "bank/shop")).toBe('"key *************"');
  writeFileSync(join(folder, "broken"), "a\nb");
  for (const secret of ["own", "bank", "broken"]) {
    await expect(ask(secret)).rejects.toMatchObject({
      code: "SECRET_NOT_FOUND",
      message: expect.stringContaining(`"${secret}"`) as string,
    });
  }
});

test("an agent has a limited number of concurrent calls", async () => {
  const waiting: ServerResponse[] = [];
  const { origin, seen } = await serve((response) => waiting.push(response));
  const calls = [1, 2, 3].map((no) => call(`GET ${origin}/${no}`));
  const other = call(`GET ${origin}/other`, { agent: "default/other" });
  await until(() => seen.length === 3);
  expect(seen.map(({ request }) => request.url).sort()).toEqual(["/1", "/2", "/other"]);
  waiting.forEach((response) => response.end());
  await until(() => seen.length === 4);
  waiting.at(-1)!.end();
  await Promise.all([...calls, other]);
});

test("slow servers lose against the time limit", async () => {
  const hasty = startGateway({ allowedAddresses: "127.0.0.1", timeoutMs: 2000 });
  const { origin } = await serve((response) => response.write("a part"));
  const message = expect.stringContaining("2000 ms (egress.timeoutMs)") as string;
  await Promise.all([
    expect(call(`GET ${origin}/`, { through: hasty })).rejects.toMatchObject({
      code: "HTTP_CALL_FAILED",
      message,
    }),
    expect(call(`POST ${origin}/`, { through: hasty })).rejects.toMatchObject({
      code: "OUTCOME_UNKNOWN",
      message,
    }),
  ]);
});

test("calls can go through a proxy", async () => {
  const asked: string[] = [];
  const proxy = createServer((request, response) => {
    asked.push(`${request.method!} ${request.url!}`);
    response.end("from the proxy");
  });
  proxy.on("connect", (request, client: Socket) => {
    asked.push(`CONNECT ${request.url!}`);
    const target = connect(Number(request.url!.split(":")[1]), "127.0.0.1", () => {
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      client.pipe(target).pipe(client);
    });
  });
  const through = startGateway({
    proxy: `http://127.0.0.1:${await listen(proxy)}`,
    caFile: certificate.certFile,
  });
  const { cert, key } = certificate;
  const port = await listen(createTlsServer({ cert, key }, (_, response) => response.end("safe")));
  expect(await call(`POST https://localhost:${port}/`, { through })).toMatchObject({
    body: "safe",
  });
  const plain = await call("GET http://example.com/x", { through });
  expect(plain).toMatchObject({ body: "from the proxy" });
  expect(asked).toEqual([`CONNECT localhost:${port}`, "GET http://example.com/x"]);
  await expect(call("GET http://127.0.0.1/", { through })).rejects.toMatchObject({
    code: "EGRESS_DENIED",
  });
});

test("the proxy gets its login, and exceptions are called directly if their address is allowed", async () => {
  const answer = (response: ServerResponse, { request }: Seen): unknown =>
    response.end(request.headers["proxy-authorization"] ?? "no login");
  const [proxy, server] = [await serve(answer), await serve(answer)];
  const proxyLoginFile = join(folder, "proxy-login");
  writeFileSync(proxyLoginFile, "ann:open sesame\n");
  const settings = { proxy: proxy.origin, proxyLoginFile, noProxy: "example.org, localhost" };
  const through = startGateway({ ...settings, allowedAddresses: "127.0.0.1" });
  const line = `GET http://localhost:${new URL(server.origin).port}/`;
  expect((await call(`GET ${server.origin}/`, { through })).body).toBe(
    `Basic ${btoa("ann:open sesame")}`,
  );
  expect((await call(line, { through })).body).toBe("no login");
  await expect(call(line, { through: startGateway(settings) })).rejects.toMatchObject({
    code: "EGRESS_DENIED",
  });
});

test("calls end when they are aborted, and when the gateway stops", async () => {
  const stopping = startGateway({ allowedAddresses: "127.0.0.1" });
  const closed: string[] = [];
  const { origin, seen } = await serve((response, { request }) => {
    response.on("close", () => closed.push(request.url!));
  });
  const aborting = new AbortController();
  const aborted = call(`POST ${origin}/aborted`, { through: stopping, signal: aborting.signal });
  const stopped = call(`POST ${origin}/stopped`, { through: stopping });
  await until(() => seen.length === 2);
  aborting.abort(new CaxtonError("ASK_TIMEOUT"));
  await expect(aborted).rejects.toMatchObject({ code: "ASK_TIMEOUT" });
  expect(ended.at(-1)).toMatchObject({ outcome: "cancelled" });
  await until(() => closed.length === 1);
  expect(closed).toEqual(["/aborted"]);
  const notReady = expect(stopped).rejects.toMatchObject({ code: "NOT_READY" });
  await stopping.stop();
  await notReady;
  await expect(call(`GET ${origin}/`, { through: stopping })).rejects.toMatchObject({
    code: "NOT_READY",
  });
});

test("calls fail when the gateway's thread does", async () => {
  const through = startGateway({ proxy: "no URL" });
  for (let i = 0; i < 2; i++) {
    await expect(call("GET https://example.com/", { through })).rejects.toMatchObject({
      code: "HTTP_CALL_FAILED",
    });
  }
});
