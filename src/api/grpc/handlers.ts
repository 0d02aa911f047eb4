/** Wraps methods of the API as gRPC handlers. The handlers add deadlines, trace context, cancellation and errors. */
import type { Writable } from "node:stream";
import {
  type Deadline,
  type handleServerStreamingCall,
  type handleUnaryCall,
  Metadata,
  type ServerWritableStream,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { type Deprecation, deprecationOf } from "../../base/deprecations.ts";
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
import { announceDeprecations } from "../http/deprecation-headers.ts";
import type { OpenCall } from "../open-calls.ts";
import type { ApiContext, IncomingCall, RequestRecord } from "../request.ts";
import type { GuardedStream, GuardedUnary } from "../service/guard.ts";
import type { ApiService } from "../service/services.ts";
import { type Admission, admissionOf } from "./admission.ts";
import { requestOf } from "./decode.ts";
import { toServiceError } from "./errors.ts";
import { Exchange, type ExchangeStream } from "./exchange.ts";
import { ResultSpace } from "./result-space.ts";
import { TaskStream, type TaskStreamCall } from "./task-stream.ts";

export function handlersOf(
  api: ApiContext,
  { definition, methods }: ApiService,
): UntypedServiceImplementation {
  const handlers = Object.entries(definition).map(([name, described]) => {
    const { path, requestStream, responseStream } = described;
    const method = path.split("/").at(-1)!;
    if (requestStream) return [name, (name === "serveTasks" ? serving : exchanging)(api, method)];
    const handler = responseStream
      ? streaming(api, method, methods[name] as GuardedStream<unknown, unknown>)
      : unary(api, method, methods[name] as GuardedUnary<unknown, unknown>);
    return [name, handler];
  });
  return Object.fromEntries(handlers) as UntypedServiceImplementation;
}

function unary<Q, A>(
  api: ApiContext,
  method: string,
  run: GuardedUnary<Q, A>,
): handleUnaryCall<Q | CaxtonError, A> {
  const deprecation = deprecationOf("method", method);
  return (call, callback) => {
    if (deprecation !== undefined) call.sendMetadata(firstMetadata(api, deprecation));
    const admission = admissionOf(api, method, call);
    const { record } = admission;
    const fail = (error: CaxtonError): void => {
      api.openCalls.remove(open);
      callback(toServiceError(error, record.traceId));
      record.failed(error);
    };
    let isEnded = false;
    const open: OpenCall = {
      isStream: false,
      end: (error) => {
        isEnded = true;
        fail(error);
      },
    };
    api.openCalls.add(open);
    const answering = async (): Promise<A> =>
      run(requestOf(call.request), callInfo(admission, call));
    answering().then(
      (answer) => {
        if (isEnded) return;
        api.openCalls.remove(open);
        callback(null, answer);
        record.succeeded();
      },
      (thrown: unknown) => {
        if (!isEnded) fail(asCaxtonError(thrown));
      },
    );
  };
}

/** Returns the metadata that precedes the answer. */
function firstMetadata({ log }: ApiContext, deprecation: Deprecation | undefined): Metadata {
  const metadata = new Metadata();
  if (deprecation === undefined) return metadata;
  for (const [key, value] of announceDeprecations([deprecation], log)) metadata.set(key, value);
  return metadata;
}

/** Name of the metadata entry that contains the resume token of a subscription. */
const RESUME_TOKEN = "caxton-resume-token";

function callInfo(
  { caller, origin, record: { traceparent } }: Admission,
  call: { getDeadline(): Deadline },
): IncomingCall {
  const deadline = call.getDeadline();
  const remainingMs = deadline === Infinity ? Infinity : Number(deadline) - Date.now();
  return { caller, origin, traceparent, remainingMs };
}

function streaming<Q, A>(
  api: ApiContext,
  method: string,
  run: GuardedStream<Q, A>,
): handleServerStreamingCall<Q | CaxtonError, A> {
  const deprecation = deprecationOf("method", method);
  const serve = async (stream: ServerWritableStream<Q | CaxtonError, A>): Promise<void> => {
    const admission = admissionOf(api, method, stream);
    const end = endOnce(stream, admission.record);
    try {
      const write = (answer: A, sent: () => void): void => {
        stream.write(answer, sent);
      };
      const start = await run(requestOf(stream.request), callInfo(admission, stream));
      if (stream.cancelled) {
        end(undefined);
        return;
      }
      const { earlier, leave, resumeToken } = start({ write, ended: end });
      // Sends the metadata at once. This tells the client that the subscription has started and gets all later events.
      const metadata = firstMetadata(api, deprecation);
      if (resumeToken !== undefined) metadata.set(RESUME_TOKEN, resumeToken);
      stream.sendMetadata(metadata);
      for (const answer of earlier) stream.write(answer);
      if (leave === undefined) {
        end(undefined);
        return;
      }
      const close = (error: CaxtonError | undefined): void => {
        api.openCalls.remove(open);
        leave();
        end(error);
      };
      const open: OpenCall = { isStream: true, end: close };
      api.openCalls.add(open);
      stream.once("close", () => close(undefined));
    } catch (error) {
      end(asCaxtonError(error));
    }
  };
  return (stream) => void serve(stream);
}

function exchanging(api: ApiContext, method: string) {
  const unread = { small: 0, large: 0 };
  return (stream: ExchangeStream): void => {
    const admission = admissionOf(api, method, stream);
    // The calls continue the client's trace, or each begins its own. The stream's span lasts too long to be their parent.
    const traceparent = stream.metadata.get("traceparent")[0]?.toString();
    const incoming = (): IncomingCall => ({ ...callInfo(admission, stream), traceparent });
    const end = endOnce(stream, admission.record);
    new Exchange(stream, { api, unread, incoming, end }).start();
  };
}

function serving(api: ApiContext, method: string) {
  const space = new ResultSpace(api.config);
  return (stream: TaskStreamCall): void => {
    const admission = admissionOf(api, method, stream);
    const end = endOnce(stream, admission.record);
    new TaskStream(stream, { api, space, call: callInfo(admission, stream), end }).start();
  };
}

/** Returns a function. Its first call ends the stream and writes the log line of the request. */
function endOnce(stream: Writable, record: RequestRecord): (error: Error | undefined) => void {
  let isEnded = false;
  return (error) => {
    if (isEnded) return;
    isEnded = true;
    if (error === undefined) {
      stream.end();
      record.succeeded();
      return;
    }
    const caxtonError = asCaxtonError(error);
    stream.emit("error", toServiceError(caxtonError, record.traceId));
    record.failed(caxtonError);
  };
}
