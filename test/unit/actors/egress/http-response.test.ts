/** Responses of real servers on this machine: their encodings and their parts. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import {
  brotliCompressSync,
  deflateRawSync,
  deflateSync,
  gzipSync,
  zstdCompressSync,
} from "node:zlib";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { until } from "../../../support/until.ts";
import { accept, call, ended, serve, startGateway, startUsualGateway } from "./gateway.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-responses-"));

beforeAll(() => startUsualGateway({ secretsDirectory: folder }));
afterAll(() => rmSync(folder, { recursive: true }));

test.each<[string | string[], Buffer]>([
  ["deflate", deflateSync("plain")],
  ["Deflate", deflateRawSync("plain")],
  ["zstd", zstdCompressSync("plain")],
  ["deflate, identity,gzip", gzipSync(deflateSync("plain"))],
  [["gzip", "br"], brotliCompressSync(gzipSync("plain"))],
  ["gzip, unknown", Buffer.from("plain")],
])("a response with the encoding %s is readable", async (encoding, content) => {
  const { origin } = await serve((response) =>
    response.setHeader("content-encoding", encoding).end(content),
  );
  const { head, body } = await call(`GET ${origin}/`);
  expect([body, head.includes("content-encoding")]).toEqual([
    "plain",
    encoding.includes("unknown"),
  ]);
  expect((await call(`HEAD ${origin}/`)).body).toBe("");
});

test("a response with a transfer coding is readable", async () => {
  const { origin } = await serve((response) =>
    response.setHeader("transfer-encoding", "gzip, chunked").end(gzipSync("plain")),
  );
  expect((await call(`GET ${origin}/`)).body).toBe("plain");
});

describe.each([
  ["gzip", gzipSync],
  ["deflate", deflateSync],
  ["raw deflate", deflateRawSync],
  ["br", brotliCompressSync],
  ["zstd", zstdCompressSync],
])("a body in %s that ends with its connection", (format, encode) => {
  const encoding = format.replace("raw ", "");
  const [one, zeros] = [encode("one"), Buffer.alloc(3)];
  const answer = (...body: Buffer[]) =>
    accept((socket) => {
      const head = `HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-encoding: ${encoding}\r\n\r\n`;
      socket.on("error", () => undefined);
      socket.once("data", () => socket.end(Buffer.concat([Buffer.from(head), ...body])));
    });
  const outcomeOf = async (...body: Buffer[]) =>
    call(`POST ${await answer(...body)}/`).then(
      (response) => response.body,
      (error: unknown) => (error as { code: string }).code,
    );

  test("is refused if it is cut off", async () => {
    expect(await outcomeOf(one)).toBe("one");
    for (let length = 0; length < one.length; length++)
      expect(await outcomeOf(one.subarray(0, length)), `${length}`).toBe("OUTCOME_UNKNOWN");
    expect((await call(`HEAD ${await answer()}/`)).body).toBe("");
  });

  test("is whole or refused if data follows its stream", async () => {
    const hasMembers = ["gzip", "zstd"].includes(encoding);
    expect(await outcomeOf(one, encode("two"))).toBe(hasMembers ? "onetwo" : "OUTCOME_UNKNOWN");
    for (const padding of [zeros, Buffer.alloc(300_000)])
      expect(await outcomeOf(one, padding, encode("two"))).toBe("OUTCOME_UNKNOWN");
  });

  test("may have padding", async () => {
    expect(await outcomeOf(one, zeros, Buffer.from("\r\n"))).toBe("one");
  });
});

/** Has a thread of its own, as the gateway has, so that its pings go on while the thread of the tests is busy. */
const PINGING_SERVER = `
  const { parentPort } = require("node:worker_threads");
  const server = require("node:http").createServer(({ url }, response) => {
    response.flushHeaders();
    if (url !== "/pings") return;
    const pings = setInterval(() => response.write(":\\n"), 100);
    parentPort.once("message", (last) => (clearInterval(pings), response.end(last)));
  });
  server.listen(0, "127.0.0.1", () => parentPort.postMessage(server.address().port));`;

describe("a response in parts", () => {
  const takesParts = "caxton-parts: yes\r\n\r\n";
  const restIn = (head: string): string => /^caxton-rest: (.*)$/m.exec(head)?.[1]?.trim() ?? "";
  const open: ServerResponse[] = [];

  test("arrives as its agent reads it", async () => {
    writeFileSync(join(folder, "long-key"), "secret-of-streams");
    const { origin } = await serve((response) => {
      response.setHeader("caxton-rest", "from the server").write("one");
      open.push(response);
    });
    const egress = `{host: "${origin}", headers: {x-key: "{{secrets.long-key}}"}}`;
    const first = await call(`POST ${origin}/`, { egress }, takesParts);
    const rest = restIn(first.head);
    expect([first.body, rest]).toEqual(["one", expect.stringContaining("caxton:response/")]);
    const more = call(`GET ${rest}`, {}, takesParts);
    open[0]!.write("two, secret-of");
    expect(await more).toEqual({ head: `HTTP/1.1 200 OK\r\ncaxton-rest: ${rest}`, body: "two, " });
    open[0]!.write("-streams");
    const masked = await call(`GET ${rest}`, {}, takesParts);
    expect(masked.body).toBe("*".repeat("secret-of-streams".length));
    open[0]!.end("three");
    expect(await call(`GET ${rest}`)).toEqual({ head: "HTTP/1.1 200 OK", body: "three" });
    expect(ended.at(-1)).toMatchObject({ outcome: "2xx" });
    await expect(call(`GET ${rest}`)).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
  });

  test("is lost with its connection, and lets other calls begin while nobody reads", async () => {
    const closed: string[] = [];
    const { origin } = await serve((response, { request }) => {
      open.push(response.on("close", () => closed.push(request.url!)));
      response.flushHeaders();
      if (request.url === "/other") response.end("done");
    });
    const begin = async (path: string): Promise<string> =>
      restIn((await call(`GET ${origin}/${path}`, {}, takesParts)).head);
    const [broken, unread] = [await begin("broken"), await begin("unread")];
    expect(await call(`GET ${origin}/other`)).toMatchObject({ body: "done" });
    const lost = expect(call(`GET ${broken}`, {}, takesParts)).rejects.toThrow(
      `The rest of the response to GET ${origin}/broken is lost: `,
    );
    open.at(-3)!.destroy();
    await lost;
    expect(await call(`DELETE ${unread}`)).toMatchObject({ head: "HTTP/1.1 204 No Content" });
    await until(() => closed.includes("/unread"));
  });

  test("is piped for longer than egress.timeoutMs, and lets other calls begin while it has only pings", async () => {
    const settings = { allowedAddresses: "127.0.0.1", callsPerAgentMax: 1, timeoutMs: 5000 };
    const through = startGateway(settings);
    const server = new Worker(PINGING_SERVER, { eval: true });
    onTestFinished(async () => {
      await server.terminate();
    });
    const origin = `http://127.0.0.1:${String(await once(server, "message"))}`;
    const pipe = async (path: string): Promise<{ readonly ended: ReturnType<typeof call> }> => {
      const { head } = await call(`GET ${origin}/${path}`, { through }, takesParts);
      return { ended: call(`GET ${restIn(head)}`, { through }, "caxton-parts: piped\r\n\r\n") };
    };
    const pinged = await pipe("pings");
    // Begins later, so its end shows that the first one has lasted for longer than the timeout.
    const silent = await pipe("silent");
    await expect(silent.ended).rejects.toThrow("egress.timeoutMs");
    server.postMessage("last");
    expect((await pinged.ended).body).toMatch(/^(:\n)+last$/);
  });

  test("lets other calls begin while its server only pings, up to a limit of such responses", async () => {
    const settings = { allowedAddresses: "127.0.0.1", callsPerAgentMax: 2, idleResponsesMax: 1 };
    const through = startGateway(settings);
    const { origin } = await serve((response, { request }) => {
      if (request.url === "/other") return void response.end("done");
      const kinds = [": ping", "data:", "event: ping\r\ndata: 1", 'id: 1\ndata: {"method":"ping"}'];
      const pings = setInterval(() => response.write(`${kinds.join("\n\n")}\n\n`), 100);
      response.on("close", () => clearInterval(pings)).flushHeaders();
    });
    const listen = async (rest: string): Promise<never> => {
      // The node finds its header in any place.
      for (;;) await call(`GET ${rest}`, { through }, `x-first: 1\r\n${takesParts}`);
    };
    const heads = await Promise.all(
      [1, 2].map(() => call(`GET ${origin}/`, { through }, takesParts)),
    );
    const closed = Promise.race(heads.map(({ head }) => listen(restIn(head)))).catch(String);
    expect(await call(`GET ${origin}/other`, { through })).toMatchObject({ body: "done" });
    expect(await closed).toMatch(/egress\.idleResponsesMax|connection was closed/);
  });
});
