import type { IncomingMessage } from "node:http";
import type { CallOrigin } from "../audit/port.ts";
import { ANONYMOUS } from "../auth/caller.ts";
import { addressOfRequest, credentialsIn } from "../http/origin.ts";
import type { ApiContext, IncomingCall, RequestRecord } from "../request.ts";

/** Returns the call for a request that needs no login. Its credentials are ignored. */
export function strangerCall(
  { config }: ApiContext,
  protocol: CallOrigin["protocol"],
  request: IncomingMessage,
  record: RequestRecord,
): IncomingCall {
  const origin = record.originAt(protocol, addressOfRequest(request, config.current));
  return { caller: ANONYMOUS, origin, traceparent: record.traceparent, remainingMs: Infinity };
}

/** Authenticates a request. Called before its body is read. */
export async function admitRequest(
  api: ApiContext,
  protocol: CallOrigin["protocol"],
  request: IncomingMessage,
  record: RequestRecord,
): Promise<IncomingCall> {
  const call = strangerCall(api, protocol, request, record);
  return { ...call, caller: await api.pipeline.admit(credentialsIn(request), call.origin) };
}
