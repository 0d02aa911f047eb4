/**
 * Counts the bytes of gRPC requests that are being received. grpc-js buffers requests without reporting their bytes, so
 * this module counts them at the HTTP/2 streams of Node.js.
 */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { CaxtonError } from "../../base/errors.ts";
import { newTraceId } from "../../base/tracing/trace.ts";
import { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import { TaskServiceService } from "../../gen/caxton/v1/task.ts";
import type { Receiving } from "../http/receiving.ts";
import { refusal } from "../service/validate.ts";
import { toServiceError } from "./errors.ts";

const REQUEST_STREAMS: ReadonlySet<string | undefined> = new Set([
  MessageServiceService.exchangeMessages.path,
  TaskServiceService.serveTasks.path,
]);
const STREAMS = "http2.server.stream.created";
/** Maximum number of bytes that one compressed byte can become (https://zlib.net/zlib_tech.html). */
const DEFLATE_FACTOR = 1032;
/**
 * Time after which an incomplete compressed request counts with its possible uncompressed size. Normal requests are
 * complete by then.
 */
const HELD_AFTER_MS = 1000;
const NOT_COMPRESSED = "must be identity: turn compression off for this stream";

interface StreamCreated {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
}

/**
 * Counts the bytes of all requests. Returns a function that stops the counting. `requestBytesMax` is the maximum number
 * of bytes that grpc-js buffers of one request.
 */
export function countReceivedBytes(receiving: Receiving, requestBytesMax: number): () => void {
  const begin = (message: unknown): void => {
    const { stream, headers } = message as StreamCreated;
    const isCompressed = (headers["grpc-encoding"] ?? "identity") !== "identity";
    if (REQUEST_STREAMS.has(headers[":path"])) {
      // request-stream.ts counts the bytes of this stream. It could not know what they become.
      if (isCompressed) refuse(stream, refusal({ at: "grpc-encoding", message: NOT_COMPRESSED }));
      // Ends the stream of a client that does not close its side. The status is not sent yet when the answers are.
      stream.once("finish", () => setTimeout(() => stream.close(), HELD_AFTER_MS).unref());
      return;
    }
    const body = receiving.begin((error) => refuse(stream, error));
    stream.on("data", (chunk: Buffer) => body.add(chunk.length));
    const unpacked = (): void => body.add(Math.min(body.bytes * DEFLATE_FACTOR, requestBytesMax));
    const held = isCompressed ? setTimeout(unpacked, HELD_AFTER_MS) : undefined;
    const end = (): void => {
      clearTimeout(held);
      body.end();
    };
    stream.once("end", end);
    stream.once("close", end);
    // Ends a request that was answered before it was complete, such as the request of a caller without a token.
    stream.once("finish", () => {
      if (!stream.readableEnded) closeSoon(stream);
    });
  };
  subscribe(STREAMS, begin);
  return () => unsubscribe(STREAMS, begin);
}

/** Answers a request with an error and closes its stream. grpc-js then treats the call as cancelled. */
function refuse(stream: ServerHttp2Stream, error: CaxtonError): void {
  if (stream.destroyed || stream.closed) return;
  stream.removeAllListeners("data").removeAllListeners("end");
  if (!stream.headersSent) {
    const { code, details, metadata } = toServiceError(error, newTraceId());
    const status = { "grpc-status": String(code), "grpc-message": encodeURI(details) };
    const headers = { ":status": 200, "content-type": "application/grpc+proto" };
    stream.respond({ ...headers, ...metadata.toHttp2Headers(), ...status }, { endStream: true });
  }
  closeSoon(stream);
}

/** Closes a stream, but sends its answer first. */
function closeSoon(stream: ServerHttp2Stream): void {
  setImmediate(() => stream.close(constants.NGHTTP2_NO_ERROR));
}
