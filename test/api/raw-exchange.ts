/** A stream of ExchangeMessages without a library: it follows no rules, and reads only when a test asks for a response. */
import { once } from "node:events";
import { type ClientHttp2Stream, connect, type OutgoingHttpHeaders } from "node:http2";
import { onTestFinished } from "vitest";
import {
  ExchangeMessagesRequest,
  ExchangeMessagesResponse,
  type MessageAnswer,
  MessageCall,
  MessageServiceService,
} from "../../src/gen/caxton/v1/message.ts";

export function callTo(
  receiver: string,
  text: string,
  fields: Partial<MessageCall> = {},
): MessageCall {
  const message = { receiver, contentType: "text/plain", content: Buffer.from(text) };
  return MessageCall.create({ message, ...fields });
}

/** Consecutive sends of this kind to one agent make a run. */
export function sendWithId(receiver: string, id: string, text: string, fields = {}): MessageCall {
  const content = Buffer.from(text);
  return MessageCall.create({
    message: { receiver, id, contentType: "text/plain", content, ...fields },
  });
}

/** Returns the code of a failure, the text of a reply, or "sent". */
export function outcomeOf({ result }: MessageAnswer): string {
  if (result!.$case === "failure") return result!.value.error!.code;
  return result!.$case === "sent" ? "sent" : Buffer.from(result!.value.reply!.content).toString();
}

export class RawExchange {
  /** Resolves with the code of the stream's error, or with "OK". */
  readonly #status = Promise.withResolvers<string>();
  readonly stream: ClientHttp2Stream;
  readonly #chunks: AsyncIterator<Buffer, undefined>;
  #bytes = Buffer.alloc(0);

  constructor(endpoint: string, token: string, headers: OutgoingHttpHeaders = {}) {
    const session = connect(`http://${endpoint}`).on("error", () => undefined);
    onTestFinished(() => session.destroy());
    this.stream = session.request({
      ...{ ":method": "POST", ":path": MessageServiceService.exchangeMessages.path },
      ...{ "content-type": "application/grpc", authorization: `Bearer ${token}`, ...headers },
    });
    const take = (got: Record<string, unknown>): void => {
      if ("grpc-status" in got)
        this.#status.resolve((got["caxton-code"] as string | undefined) ?? "OK");
    };
    this.stream.on("response", take).on("trailers", take);
    void once(this.stream, "close")
      .catch(() => undefined)
      .then(() => this.#status.resolve("RESET"));
    this.#chunks = this.stream.iterator({ destroyOnReturn: false }) as AsyncIterator<
      Buffer,
      undefined
    >;
  }

  write(request: readonly MessageCall[] | Buffer): void {
    const bytes = Buffer.isBuffer(request)
      ? request
      : ExchangeMessagesRequest.encode({ calls: [...request] }).finish();
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(bytes.length, 1);
    this.stream.write(Buffer.concat([prefix, bytes]));
  }

  /** Resolves with undefined at the end of the stream. */
  async response(): Promise<ExchangeMessagesResponse | undefined> {
    while (this.#bytes.length < 5 || this.#bytes.length < 5 + this.#bytes.readUInt32BE(1)) {
      const { value } = await this.#chunks.next().catch(() => ({ value: undefined }));
      if (value === undefined) return undefined;
      this.#bytes = Buffer.concat([this.#bytes, value]);
    }
    const end = 5 + this.#bytes.readUInt32BE(1);
    const response = ExchangeMessagesResponse.decode(this.#bytes.subarray(5, end));
    this.#bytes = this.#bytes.subarray(end);
    return response;
  }

  /** Reads at least `count` answers, in the order of their arrival. */
  async answers(count: number): Promise<MessageAnswer[]> {
    const answers: MessageAnswer[] = [];
    while (answers.length < count) answers.push(...(await this.response())!.answers);
    return answers;
  }

  /** Reads the rest of the stream. Resolves with the code of its error, or with "OK". */
  async status(): Promise<string> {
    while ((await this.response()) !== undefined);
    return this.#status.promise;
  }
}
