/** How the client library chooses between single calls and the stream, with a server whose answers a test controls. */
import {
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type sendUnaryData,
  type ServerUnaryCall,
} from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import {
  type ExchangeMessagesRequest,
  type ExchangeMessagesResponse,
  MessageServiceService,
  type OutgoingMessage,
  type SendMessageRequest,
  SendMessageResponse,
} from "../../src/gen/caxton/v1/message.ts";
import { until } from "../support/until.ts";

const LIMITS = { callsMax: 3, batchCallsMax: 2, batchBytesMax: 100_000 };

/** The server answers a message at once, unless its text begins with "slow". */
async function start(stream: "works" | "missing" | "silent") {
  const seen: string[] = [];
  const slow: (() => void)[] = [];
  const take = (way: string, message: OutgoingMessage | undefined, answer: () => void): void => {
    const text = Buffer.from(message!.content).toString();
    seen.push(`${way} ${text}`);
    if (text.startsWith("slow")) slow.push(answer);
    else answer();
  };
  const sendMessage = (
    call: ServerUnaryCall<SendMessageRequest, unknown>,
    done: sendUnaryData<unknown>,
  ) => take("single", call.request.message, () => done(null, SendMessageResponse.create()));
  const exchangeMessages = (
    call: ServerDuplexStream<ExchangeMessagesRequest, ExchangeMessagesResponse>,
  ) => {
    if (stream === "works") call.write({ answers: [], limits: LIMITS });
    call.on("data", ({ calls }: ExchangeMessagesRequest) => {
      for (const { callId, message } of calls) {
        const result = { $case: "sent", value: SendMessageResponse.create() } as const;
        take(`batch of ${calls.length}`, message, () =>
          call.write({ answers: [{ callId, result }], limits: undefined }),
        );
      }
    });
  };
  const server = new Server();
  server.addService(MessageServiceService, {
    sendMessage,
    ...(stream !== "missing" && { exchangeMessages }),
  });
  const port = await new Promise<number>((resolve) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, bound) =>
      resolve(bound),
    );
  });
  const client = connect({ endpoint: `127.0.0.1:${port}` });
  onTestFinished(() => {
    client.close();
    server.forceShutdown();
  });
  return { client, seen, slow };
}

test("holds back the sends to a receiver while a single send to it is in flight", async () => {
  const { client, seen, slow } = await start("works");
  const first = client.send("a/b/x", "slow");
  await until(() => slow.length === 1);
  const second = client.send("a/b/x", "second");
  await client.send("a/b/y", "other");
  expect(seen).toEqual(["single slow", "batch of 1 other"]);
  slow[0]!();
  await Promise.all([first, second]);
});

test("writes no more calls than the limits allow, also if some have timed out", async () => {
  const { client, seen, slow } = await start("works");
  const send = (text: string, timeoutMs: number) => client.send("a/b/x", text, { timeoutMs });
  const [first, second] = [send("slow 1", 30_000), send("slow 2", 30_000)];
  const [third, fourth] = [send("slow 3", 1000), send("fourth", 30_000)];
  await expect(third).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED", isAnswer: false });
  expect(seen).toEqual(["batch of 2 slow 1", "batch of 2 slow 2", "batch of 1 slow 3"]);
  for (const answer of slow) answer();
  await Promise.all([first, second, fourth]);
});

test.for(["missing", "silent"] as const)(
  "makes single calls if the stream is %s",
  async (stream) => {
    const { client, seen } = await start(stream);
    await Promise.all([client.send("a/b/x", "1"), client.send("a/b/x", "2")]);
    expect(seen.toSorted()).toEqual(["single 1", "single 2"]);
  },
);
