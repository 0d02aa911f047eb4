/** Decides whether a request may use a route, and makes its message. Upgrades to WebSockets take the same two steps. */
import type { IncomingMessage } from "node:http";
import { type AskInput, type HttpRoute, WEBHOOK_CLIENT } from "../../actors/index.ts";
import { actorAt } from "../auth/scope.ts";
import { refuseForeignPages } from "../http/web-pages.ts";
import type { Access } from "../pipeline.ts";
import type { ApiContext, IncomingCall, RequestRecord } from "../request.ts";
import { admitRequest, strangerCall } from "../rest/admit-request.ts";
import type { RouteTarget } from "./find-route.ts";
import { messageOf } from "./request-message.ts";

/** A request whose origin and credentials the node has accepted. */
export interface AdmittedRequest {
  readonly target: RouteTarget;
  readonly request: IncomingMessage;
  readonly call: IncomingCall;
}

/** The arguments for `pipeline.run` and `pipeline.watch`, and the message to send if the pipeline allows it. */
export interface RouteCall {
  readonly access: Access;
  readonly call: IncomingCall;
  readonly message: AskInput;
}

/** Rejects, after an entry in the audit log, if the route does not accept a request's origin or token. Reads no body. */
export async function admitToRoute(
  api: ApiContext,
  target: RouteTarget,
  request: IncomingMessage,
  record: RequestRecord,
): Promise<AdmittedRequest> {
  const stranger = strangerCall(api, "route", request, record);
  if (isOpen(target.route)) return { target, request, call: stranger };
  try {
    refuseForeignPages(request, api.config.current, api.gate.needsToken);
  } catch (error) {
    return api.pipeline.turnAway(stranger.origin, error);
  }
  return { target, request, call: await admitRequest(api, "route", request, record) };
}

/** Returns the call for an admitted request. Throws INVALID_ARGUMENT if the request lacks something that the route needs. */
export function routeCallOf(
  { gate }: ApiContext,
  { target, request, call }: AdmittedRequest,
  body: Buffer,
): RouteCall {
  const { method = "" } = request;
  const message = messageOf(target, { method, headers: request.headers, body }, gate);
  const { traceparent } = call;
  const headers = { ...message.headers, ...(traceparent !== undefined && { traceparent }) };
  const permission = isOpen(target.route) ? undefined : "messages.send";
  return {
    access: { kind: "message", permission, resource: actorAt(message.receiver) },
    call,
    message: { ...message, client: call.caller.name || WEBHOOK_CLIENT, headers },
  };
}

/** Returns true if strangers may send requests to the route, with or without a signature. */
export function isOpen(route: HttpRoute): boolean {
  return route.public || route.signature !== undefined;
}
