import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingHttpHeaders } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createLogger } from "../../../src/base/log/log.ts";
import {
  FROM_ENVIRONMENT,
  type NetworkSettings,
  readNetworkSettings,
} from "../../../src/base/network/network-settings.ts";
import { SpanExporter } from "../../../src/base/tracing/span-exporter.ts";
import { newSpanId, newTraceId, type Span } from "../../../src/base/tracing/trace.ts";
import { makeCertificate } from "../../support/certificates.ts";
import { startCollector } from "../../support/collector.ts";

function span(name: string): Span {
  return {
    traceId: newTraceId(),
    spanId: newSpanId(),
    parentId: undefined,
    name,
    kind: "internal",
    startMs: 1_700_000_000_000.125,
    endMs: 1_700_000_000_001,
    attributes: { text: "x", number: 2.5 },
    error: undefined,
  };
}

/** Starts a collector that gives these answers, one for each request. */
async function answering(...answers: { status: number; headers?: object; body?: string }[]) {
  const requests: IncomingHttpHeaders[] = [];
  const server = createServer((request, response) => {
    const { status, headers, body } =
      answers[requests.push({ ...request.headers, ":path": request.url }) - 1]!;
    request.resume().on("end", () => response.writeHead(status, { ...headers }).end(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server[Symbol.asyncDispose]());
  return { endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

function exporter(
  endpoint: string,
  env: NodeJS.ProcessEnv = {},
  network: NetworkSettings = { ...FROM_ENVIRONMENT, proxy: "" },
) {
  const counts = { exported: 0, dropped: 0 };
  const log = createLogger({ level: "silent", format: "json" });
  const complaints: unknown[] = [];
  log.warn = (fields: unknown) => void complaints.push(fields);
  const made = new SpanExporter({
    endpoint,
    env,
    network,
    nodeId: "n",
    log,
    counted: (outcome, spans) => {
      counts[outcome] += spans;
    },
  });
  return { made, counts, complaints };
}

test("stopping sends what waits, in the order it came", async () => {
  const collector = await startCollector();
  const { made, counts } = exporter(`${collector.endpoint}/`);
  const names = Array.from({ length: 1500 }, (_, i) => `span ${i}`);
  for (const name of names) made.add(span(name));
  await made.stop();
  await collector.stop();
  expect(collector.spans.map(({ name }) => name)).toEqual(names);
  expect(counts).toEqual({ exported: 1500, dropped: 0 });
  expect(collector.spans[0]).toMatchObject({
    parentSpanId: undefined,
    start: 1_700_000_000_000_125_000n,
    end: 1_700_000_000_001_000_000n,
    attributes: { text: "x", number: 2.5 },
    error: undefined,
  });
});

test("keeps the query of the endpoint behind the path, and does not log it", async () => {
  const { endpoint, requests } = await answering({ status: 403 });
  const { made, complaints } = exporter(`${endpoint}/otlp/?key=secret`);
  made.add(span("one"));
  await made.stop();
  expect(requests).toMatchObject([{ ":path": "/otlp/v1/traces?key=secret" }]);
  expect(complaints).toMatchObject([{ url: `${endpoint}/otlp/v1/traces?(hidden)` }]);
});

test("sends the headers of the environment, follows no redirect with them, and logs none", async () => {
  const { endpoint, requests } = await answering({ status: 307, headers: { location: "/other" } });
  const headers = "x-key = a=b , authorization=Basic%20c,secret";
  const { made, complaints } = exporter(endpoint, { OTEL_EXPORTER_OTLP_HEADERS: headers });
  made.add(span("one"));
  await made.stop();
  expect(requests).toMatchObject([{ "x-key": "a=b", authorization: "Basic c" }]);
  expect(complaints[0]).toEqual({ variable: "OTEL_EXPORTER_OTLP_HEADERS", entry: 3 });
});

test("repeats a request for a busy collector, but none that it has refused in part or whole", async () => {
  const body = '{"partialSuccess":{"rejectedSpans":"12","errorMessage":"too old"}}';
  const { endpoint, requests } = await answering(
    { status: 503 },
    { status: 200, body },
    { status: 400 },
  );
  const { made, counts, complaints } = exporter(endpoint);
  for (let i = 0; i < 512 + 3; i++) made.add(span("one"));
  await expect.poll(() => counts).toEqual({ exported: 500, dropped: 12 + 3 });
  expect(requests).toHaveLength(3);
  expect(complaints).toMatchObject([{ why: "rejected: too old" }]);
});

test("without a collector spans are dropped, counted, and complained about once", async () => {
  const collector = await startCollector();
  await collector.stop();
  const { made, counts, complaints } = exporter(collector.endpoint);
  for (let i = 0; i < 10_000; i++) made.add(span("lost"));
  await made.stop();
  expect(counts).toEqual({ exported: 0, dropped: 10_000 });
  expect(complaints).toEqual([{ url: `${collector.endpoint}/v1/traces`, why: expect.any(String) }]);
});

test.for([false, true])("trusts the node's own authority, with the proxy: %s", async (useProxy) => {
  const folder = mkdtempSync(join(tmpdir(), "caxton-spans-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const tls = makeCertificate(folder, "collector");
  const collector = createTlsServer(tls, (_request, response) => response.end());
  let tunnels = 0;
  const proxy = createServer().on("connect", (_request, socket) => {
    tunnels++;
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    const onward = connect(ports[0]!, "127.0.0.1").on("error", () => socket.destroy());
    socket
      .on("error", () => onward.destroy())
      .pipe(onward)
      .pipe(socket);
  });
  const ports: number[] = [];
  for (const server of [collector, proxy]) {
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    ports.push((server.address() as AddressInfo).port);
  }
  const egress = { caFile: tls.certFile, proxy: `http://127.0.0.1:${ports[1]}`, noProxy: "" };
  const network = readNetworkSettings(egress as never, useProxy);
  const { made, counts } = exporter(`https://127.0.0.1:${ports[0]}`, {}, network);
  made.add(span("one"));
  await made.stop();
  expect({ ...counts, tunnels }).toEqual({ exported: 1, dropped: 0, tunnels: Number(useProxy) });
});
