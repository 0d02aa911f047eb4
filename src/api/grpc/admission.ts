/**
 * Authenticates each gRPC call when its headers arrive. The request of a refused call is not read, so that clients
 * without a token can't fill the node's memory.
 */
import type { ServerHttp2Stream } from "node:http2";
import {
  type Metadata,
  type ServerInterceptingCallInterface,
  ServerInterceptingCall,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { asCaxtonError } from "../../base/errors.ts";
import type { CallOrigin } from "../audit/port.ts";
import { ANONYMOUS, type Caller } from "../auth/caller.ts";
import { clientAddress } from "../http/origin.ts";
import { type ApiContext, RequestRecord } from "../request.ts";
import { needsNoLogin } from "../service/login-service.ts";
import { toServiceError } from "./errors.ts";

/** Services that need no token. They tell whether the node is ready, and describe the API. */
const OPEN = /^\/grpc\.(health|reflection)\./;

export interface Admission {
  readonly caller: Caller;
  readonly origin: CallOrigin;
  readonly record: RequestRecord;
}

interface Peer {
  getPeer(): string;
}

/** The admitted calls, by their metadata. */
const admitted = new WeakMap<Metadata, Admission>();

export function admission(api: ApiContext): ServerInterceptor {
  const intercept = (
    { path }: { readonly path: string },
    call: ServerInterceptingCallInterface,
  ): ServerInterceptingCallInterface => {
    // An interceptor makes a call slower, so calls that need no token get none.
    if (OPEN.test(path) || needsNoLogin(path) || !api.gate.needsToken) return call;
    const method = path.slice(path.lastIndexOf("/") + 1);
    return new ServerInterceptingCall(call, {
      start: (next) => {
        next({
          onReceiveMetadata: (metadata, proceed) => admit(api, method, call, metadata, proceed),
        });
      },
    });
  };
  // grpc-js accepts every implementation of the interface, although its type names the class.
  return intercept as unknown as ServerInterceptor;
}

/** A call that began while the node needed no token is anonymous. It has no rights if the node needs one by now. */
export function admissionOf(
  api: ApiContext,
  method: string,
  call: Peer & { readonly metadata: Metadata },
): Admission {
  return admitted.get(call.metadata) ?? begin(api, method, call, call.metadata);
}

function begin(api: ApiContext, method: string, call: Peer, metadata: Metadata): Admission {
  const record = new RequestRecord(api, method, metadata.get("traceparent")[0]);
  const peer = call.getPeer();
  const host = peer.slice(0, Math.max(0, peer.lastIndexOf(":")));
  const { current } = api.config;
  const forwarded = current.api.tls.proxy ? metadata.get("x-forwarded-for").at(-1) : undefined;
  const origin = record.originAt("grpc", clientAddress(host, forwarded, current));
  return { caller: ANONYMOUS, origin, record };
}

function admit(
  api: ApiContext,
  method: string,
  call: ServerInterceptingCallInterface,
  metadata: Metadata,
  proceed: (metadata: Metadata) => void,
): void {
  const { origin, record } = begin(api, method, call, metadata);
  const accept = (caller: Caller): void => {
    admitted.set(metadata, { caller, origin, record });
    proceed(metadata);
  };
  const authorization = metadata.get("authorization")[0]?.toString();
  // The public `getAuthContext` hides a certificate that is not valid, so a refusal could not say why.
  const { stream } = call as unknown as { stream: ServerHttp2Stream };
  const socket = authorization === undefined ? stream.session?.socket : undefined;
  const caller = api.pipeline.admit({ authorization, socket }, origin);
  if (!(caller instanceof Promise)) {
    accept(caller);
    return;
  }
  caller.then(accept, (thrown: unknown) => {
    const error = asCaxtonError(thrown);
    record.failed(error);
    call.sendStatus(toServiceError(error, record.traceId));
  });
}
