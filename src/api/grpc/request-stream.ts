/** Reads the requests of a bidirectional gRPC stream. Bytes that have arrived and are not taken yet count against limits.receivingBytesMax. */
import type { Http2Session, ServerHttp2Stream } from "node:http2";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { CaxtonError } from "../../base/errors.ts";
import type { ReceivedBody, Receiving } from "../http/receiving.ts";
import { encodedBytesOf } from "./decode.ts";

/** Bytes that gRPC puts before each request. */
const PREFIX_BYTES = 5;
const CLOSE_AFTER_MS = 1000;
/** Flow control window of HTTP/2 on a connection that an admitted caller has opened a stream on. */
const WINDOW_BYTES = 1024 * 1024;
const widened = new WeakSet<Http2Session>();

export class RequestStream {
  readonly #received: ReceivedBody;

  /** Calls `abandon` if the node is receiving too much. The caller then ends the stream. */
  constructor(
    stream: ServerDuplexStream<unknown, unknown>,
    receiving: Receiving,
    abandon: (error: CaxtonError) => void,
  ) {
    const http2 = http2StreamOf(stream);
    this.#received = receiving.begin((error) => {
      abandon(error);
      // The status can't leave if the client does not read, and grpc-js would keep the requests until then.
      setTimeout(() => http2.close(), CLOSE_AFTER_MS).unref();
    });
    widenWindow(http2.session);
    http2.on("data", (chunk: Buffer) => this.#received.add(chunk.length));
    // grpc-js would read 16 requests ahead of a paused stream, and has no option for that.
    (stream as unknown as ReadAhead)._readableState.highWaterMark = 1;
  }

  taken(request: object): void {
    this.#received.add(-(PREFIX_BYTES + encodedBytesOf(request)));
  }

  end(): void {
    this.#received.end();
  }
}

interface ReadAhead {
  readonly _readableState: { highWaterMark: number };
}

interface InnerCall {
  readonly stream?: ServerHttp2Stream;
  readonly nextCall: InnerCall;
}

/** grpc-js has no public way to the bytes of a call. With an interceptor, there is one more call in between. */
function http2StreamOf(stream: object): ServerHttp2Stream {
  const { call } = stream as { call: InnerCall };
  return call.stream ?? call.nextCall.stream!;
}

/** With the default of 64 KiB, a client could send only about 200 small messages in each round trip. */
function widenWindow(session: Http2Session | undefined): void {
  if (session === undefined || session.closed || session.destroyed || widened.has(session)) return;
  widened.add(session);
  session.settings({ initialWindowSize: WINDOW_BYTES });
  session.setLocalWindowSize(WINDOW_BYTES);
}
