/** Decides whether a request may use a route, and makes its message. Upgrades to WebSockets take the same two steps. */
import type { IncomingMessage } from "node:http";
import type { AskInput } from "../../actors/contract/index.ts";
import { type HttpRoute, issuersOf } from "../../actors/agent/index.ts";
import { WEBHOOK_CLIENT } from "../../actors/partition/index.ts";
import { CaxtonError, ensureError, hasCode } from "../../base/errors.ts";
import type { EndUser } from "../auth/end-users.ts";
import { actorAt } from "../auth/scope.ts";
import type { Access } from "../pipeline.ts";
import type { ApiContext, IncomingCall, RequestRecord } from "../request.ts";
import { admitRequest, strangerCall } from "../rest/admit-request.ts";
import type { RouteTarget } from "./find-route.ts";
import { messageOf, receiverOf, TOKEN_PARAMETER, withoutTokens } from "./request-message.ts";
import { checkPage, isForStrangers } from "./route-origins.ts";

const USER_TOKEN_HINT =
  "Get a new token from the application's backend or its issuer. A token of 'caxton auth token for-user' must be for the actor that the route's key leads to.";

/** A request whose origin and credentials the node has accepted. */
export interface AdmittedRequest {
  readonly target: RouteTarget;
  readonly request: IncomingMessage;
  readonly call: IncomingCall;
  /** Name of the end user, if the node has checked one. */
  readonly user?: string | undefined;
}

/** The arguments for `pipeline.run` and `pipeline.watch`, and the message to send if the pipeline allows it. */
export interface RouteCall {
  readonly access: Access;
  readonly call: IncomingCall;
  readonly message: AskInput;
}

/**
 * Rejects, after an entry in the audit log, if the route does not accept a request's origin or token. Reads no body. `token`
 * replaces the one of an end user in the request's query or headers.
 */
export async function admitToRoute(
  api: ApiContext,
  target: RouteTarget,
  request: IncomingMessage,
  record: RequestRecord,
  token?: string,
): Promise<AdmittedRequest> {
  const stranger = strangerCall(api, "route", request, record);
  let user: EndUser | undefined;
  try {
    checkPage(api, target, request);
    if (target.route.users) user = await userOf(api, target, token ?? tokenIn(target, request));
  } catch (error) {
    return api.pipeline.turnAway(stranger.origin, error);
  }
  if (user === undefined) {
    const call = isOpen(target.route)
      ? stranger
      : await admitRequest(api, "route", request, record);
    return { target, request, call };
  }
  const call = { ...stranger, caller: user.caller };
  const receiver = receiverOf(target, withoutTokens(request.headers, api.gate), user.name);
  if (user.actor !== undefined && user.actor !== receiver) {
    const access: Access = { kind: "message", permission: undefined, resource: actorAt(receiver) };
    const text = `The user's token is for ${user.actor}, but the request is for another actor.`;
    return api.pipeline.refuse(
      access,
      call,
      new CaxtonError("PERMISSION_DENIED", text, { hint: USER_TOKEN_HINT }),
    );
  }
  return { target, request, call, user: user.name };
}

/** Resolves with undefined for a stranger at a public route. */
async function userOf(
  { gate }: ApiContext,
  { route }: RouteTarget,
  token: string | undefined,
): Promise<EndUser | undefined> {
  if (token !== undefined) {
    return gate.endUsers.admit(token, issuersOf(route)).catch((error: unknown) => {
      if (!hasCode(error, "UNAUTHENTICATED")) throw error;
      throw new CaxtonError("UNAUTHENTICATED", ensureError(error).message, {
        hint: USER_TOKEN_HINT,
      });
    });
  }
  if (route.public) return undefined;
  const text = `The route is for end users. Send a user's token in the header 'Authorization: Bearer TOKEN', or as ${TOKEN_PARAMETER} in the query.`;
  throw new CaxtonError("UNAUTHENTICATED", text, { hint: USER_TOKEN_HINT });
}

/** Browsers can't set headers for an EventSource or a WebSocket, so the query counts too. */
function tokenIn({ query }: RouteTarget, { headers }: IncomingMessage): string | undefined {
  const [, bearer] = /^Bearer +(.+)$/i.exec(headers.authorization ?? "") ?? [];
  return bearer ?? (new URLSearchParams(query).get(TOKEN_PARAMETER) || undefined);
}

/** Returns the call for an admitted request. Throws INVALID_ARGUMENT if the request lacks something that the route needs. */
export function routeCallOf(
  { gate }: ApiContext,
  { target, request, call, user }: AdmittedRequest,
  body: Buffer,
): RouteCall {
  const { method = "" } = request;
  const message = messageOf(target, { method, headers: request.headers, body, user }, gate);
  const { traceparent } = call;
  const headers = { ...message.headers, ...(traceparent !== undefined && { traceparent }) };
  const permission = isOpen(target.route) ? undefined : "messages.send";
  return {
    access: { kind: "message", permission, resource: actorAt(message.receiver) },
    call,
    message: { ...message, client: call.caller.name || WEBHOOK_CLIENT, headers },
  };
}

/** Returns true if callers of the route need no grant: strangers, with or without a signature, or end users. */
export function isOpen(route: HttpRoute): boolean {
  return isForStrangers(route) || Boolean(route.users);
}
