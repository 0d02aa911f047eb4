/** A stand-in for a node that has the stream for sends and asks. A test sees each attempt, and decides its answer. */
import { type handleUnaryCall, type ServerDuplexStream, status } from "@grpc/grpc-js";
import {
  ExchangeMessagesRequest,
  ExchangeMessagesResponse,
  type OutgoingMessage,
  type SendMessageRequest,
  SendMessageResponse,
} from "../../src/gen/caxton/v1/message.ts";
import { type Refusal, serve } from "./refusing-node.ts";

export const LIMITS = { callsMax: 8, batchCallsMax: 3, batchBytesMax: 2000 };

export interface Attempt {
  readonly way: "single" | "stream";
  readonly id: string;
  readonly text: string;
  readonly token: string;
  readonly retryAgeMs: number | undefined;
  /** Only an attempt on a stream can be refused. */
  answer(refusal?: Refusal): void;
}

type Stream = ServerDuplexStream<ExchangeMessagesRequest, ExchangeMessagesResponse>;

export class BatchingNode {
  endpoint = "";
  readonly attempts: Attempt[] = [];
  readonly streams: Stream[] = [];
  /** The names of the limits that a client has exceeded. */
  readonly exceeded = new Set<string>();
  /** Number of single asks, which get no answer. */
  asks = 0;
  /** "absent" is an older server, and "silent" a proxy that holds the responses of a stream back. */
  stream: "served" | "absent" | "silent" = "served";
  onAttempt = (attempt: Attempt): void => attempt.answer();

  static async start(): Promise<BatchingNode> {
    const node = new BatchingNode();
    const sendMessage: handleUnaryCall<SendMessageRequest, SendMessageResponse> = (call, done) => {
      const message = call.request.message!;
      node.#see("single", message, call, () => done(null, SendMessageResponse.create(message)));
    };
    node.endpoint = await serve({
      sendMessage,
      ask: () => node.asks++,
      exchangeMessages: (stream: Stream) => node.#serve(stream),
    });
    return node;
  }

  /** Ends the newest stream, as a lost connection does. */
  cut(code = status.UNAVAILABLE): void {
    this.streams.at(-1)!.emit("error", { code, details: "ended by the test" });
  }

  #serve(stream: Stream): void {
    this.streams.push(stream);
    if (this.stream === "absent") this.cut(status.UNIMPLEMENTED);
    if (this.stream !== "served") return;
    stream.write({ answers: [], limits: LIMITS });
    let unanswered = 0;
    stream.on("data", (request: ExchangeMessagesRequest) => {
      const used = {
        callsMax: (unanswered += request.calls.length),
        batchCallsMax: request.calls.length,
        batchBytesMax: ExchangeMessagesRequest.encode(request).finish().length,
      };
      for (const name of Object.keys(LIMITS) as (keyof typeof LIMITS)[])
        if (used[name] > LIMITS[name]) this.exceeded.add(name);
      for (const { callId, message } of request.calls) {
        this.#see("stream", message!, stream, (error) => {
          unanswered--;
          const result = error
            ? ({
                $case: "failure",
                value: { grpcStatus: status.RESOURCE_EXHAUSTED, error },
              } as const)
            : ({ $case: "sent", value: { id: message!.id } } as const);
          stream.write(ExchangeMessagesResponse.create({ answers: [{ callId, result }] }));
        });
      }
    });
  }

  #see(
    way: Attempt["way"],
    { id, content, retryAgeMs }: OutgoingMessage,
    { metadata }: Pick<Stream, "metadata">,
    answer: Attempt["answer"],
  ): void {
    const token = String(metadata.get("authorization")).replace("Bearer ", "");
    const attempt = { way, id, text: Buffer.from(content).toString(), token, retryAgeMs, answer };
    this.attempts.push(attempt);
    this.onAttempt(attempt);
  }
}
