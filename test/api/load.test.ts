/** Limits on the resources of many concurrent callers, over gRPC and REST. */
import { once } from "node:events";
import { connect as connectHttp2, type IncomingHttpHeaders } from "node:http2";
import { connect, type Socket } from "node:net";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest, refusal, Wire } from "../support/wire.ts";

const RECEIVING_BYTES_MAX = 1_048_576;
const BODY_BYTES = 400_000;
const SENDERS = 6;

let server: ServerProcess;
let wire: Wire;

beforeAll(async () => {
  const sets = [`limits.receivingBytesMax=${RECEIVING_BYTES_MAX}`, "limits.subscriptionsMax=2"];
  server = await startServerProcess({ sets });
  wire = new Wire(server.endpoint);
  await wire.deploy(manifest("echo"), fixtureModule("echo"));
});

afterAll(async () => {
  wire.close();
  await server.dispose();
});

/** Sends a part of a body over REST and leaves the request open. */
function startBody(): { socket: Socket; answer: Promise<string> } {
  const socket = connect(server.restPort, "127.0.0.1");
  const head =
    "POST /api/v1/agents HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n";
  socket.write(`${head}content-length: ${BODY_BYTES + 1}\r\n\r\n`);
  socket.write(Buffer.alloc(BODY_BYTES, " "));
  const answer = once(socket, "data").then(([data]) => String(data));
  return { socket, answer };
}

test("refuses large bodies over REST when too many arrive, but not small ones", async () => {
  const sending = Array.from({ length: SENDERS }, startBody);
  const refused = await Promise.any(sending.map(({ answer }) => answer));
  expect(refused).toMatch(/^HTTP\/1.1 429 /);
  expect(refused).toMatch(/retry-after: 1\r\n/i);
  expect(refused).toContain("limits.receivingBytesMax");
  expect(await wire.askText("default/echo/beside", "hi")).toBe("hi");
  for (const { socket } of sending) socket.destroy();
});

test("refuses large requests over gRPC when too many arrive, but not small ones", async () => {
  const session = connectHttp2(`http://${server.endpoint}`);
  const calls = Array.from({ length: SENDERS }, () => {
    const path = "/caxton.v1.AgentService/DeployAgent";
    const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
    const call = session.request({ ...headers, te: "trailers" });
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(BODY_BYTES + 1, 1);
    call.write(Buffer.concat([prefix, Buffer.alloc(BODY_BYTES)]));
    return call;
  });
  const answered = calls.map(async (call) => {
    const [headers] = (await once(call, "response")) as [IncomingHttpHeaders];
    return headers;
  });
  const refused = await Promise.any(answered);
  expect(refused).toMatchObject({ "grpc-status": "8", "caxton-code": "OVERLOADED" });
  expect(await wire.askText("default/echo/beside", "hi")).toBe("hi");
  session.destroy();
});

test("refuses subscriptions above the limit until one ends", async () => {
  const url = `http://127.0.0.1:${server.restPort}/api/v1/messages:stream`;
  const subscribe = async (): Promise<{ response: Response; end: () => void }> => {
    const abort = new AbortController();
    const response = await fetch(url, { signal: abort.signal });
    return { response, end: () => abort.abort() };
  };
  const first = await subscribe();
  const second = await subscribe();
  const third = await subscribe();
  expect([first, second, third].map(({ response }) => response.status)).toEqual([200, 200, 429]);
  // An EventSource gives up for good after any other status.
  const later = await fetch(third.response.url, { headers: { accept: "text/event-stream" } });
  expect(later.status).toBe(200);
  expect(await later.text()).toMatch(/^retry: 1000\nevent: error\ndata: .*"OVERLOADED"/);
  const { messages } = wire;
  const stream = messages.subscribeMessages({
    address: "",
    performatives: [],
    conversationId: "",
    resumeToken: "",
    repliesFrom: "",
    client: "",
  });
  stream.resume();
  const [error] = (await once(stream, "error")) as [{ details: string }];
  expect(error.details).toContain("limits.subscriptionsMax is 2");
  first.end();
  await expect.poll(async () => (await subscribe()).response.status).toBe(200);
  second.end();
});

test("refuses a request above the limit of its method before decoding it", async () => {
  const { node } = wire;
  const large = { reason: "x".repeat(100_000), namespace: "default", name: "echo" };
  const { agents } = wire;
  const suspending = await refusal(wire.call(agents.suspendAgent.bind(agents), large));
  expect(suspending.detail?.code).toBe("REQUEST_TOO_LARGE");
  const message = { receiver: "default/echo/a", content: new Uint8Array(3_000_000) };
  expect((await refusal(wire.send(message))).detail?.code).toBe("MESSAGE_TOO_LARGE");
  expect((await wire.call(node.getStatus.bind(node), {})).status?.ready).toBe(true);
});

test("frees the subscription of an A2A client that leaves while its task is working", async () => {
  await wire.deploy(manifest("probe"), fixtureModule("probe"));
  const firstEvent = async (messageId: string): Promise<string> => {
    const params = { message: { messageId, parts: [{ text: "wait 1 600000" }] } };
    const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method: "SendStreamingMessage", params });
    const url = `http://127.0.0.1:${server.restPort}/a2a/default/probe`;
    const reader = (await fetch(url, { method: "POST", body })).body!.getReader();
    const { value } = await reader.read();
    await reader.cancel();
    return Buffer.from(value).toString();
  };
  for (const id of ["1", "2", "3"]) await expect.poll(() => firstEvent(id)).toContain("WORKING");
});
