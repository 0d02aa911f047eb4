/**
 * Settles an event that an actor waits for (`ctx.event`). The path has a token that only the actor could hand out, so the
 * caller needs no other token, and any web page may send the request.
 */
import { plainAddress } from "../../actors/message/index.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import { actorAt } from "../auth/scope.ts";
import { checkRequestBytes } from "../http/request-size.ts";
import { type RequestRecord, SETTLE_EVENT } from "../request.ts";
import { strangerCall } from "../rest/admit-request.ts";
import { receive } from "../rest/request-body.ts";
import { MethodNotAllowed } from "../rest/router.ts";
import { type Exchange, recorded, type Route } from "../rest/routes.ts";

export function eventRoute(exchange: Exchange): ReturnType<Route> {
  if (!exchange.url.pathname.startsWith("/events/")) return undefined;
  return recorded(exchange, SETTLE_EVENT, (record) => settleEvent(exchange, record));
}

/** Sends the body to the actor, and answers when it is durable. Throws EVENT_NOT_FOUND if nobody waits for the event. */
async function settleEvent(
  { api, url: { pathname }, request, response }: Exchange,
  record: RequestRecord,
): Promise<void> {
  const { method = "" } = request;
  if (method !== "POST") throw new MethodNotAllowed(method, "An event", ["POST"]);
  const [, actor, token] = /^\/events\/([^/]+\/[^/]+\/[^/]+)\/([\w-]+)$/.exec(pathname) ?? [];
  if (actor === undefined || token === undefined) throw new CaxtonError("EVENT_NOT_FOUND");
  const content = await receive(request, api.receiving, (bytes) => {
    checkRequestBytes("SendMessage", "json", bytes, api.config);
  });
  const contentType = request.headers["content-type"] ?? "application/octet-stream";
  const message = { receiver: plainAddress(actor), id: token, settlesEvent: true };
  const access = {
    kind: "message",
    permission: undefined,
    isUnmetered: true,
    resource: actorAt(message.receiver),
  } as const;
  try {
    await api.pipeline.run(access, strangerCall(api, "event", request, record), () =>
      api.kernel.messages.send({ ...message, contentType, content }),
    );
  } catch (error) {
    // The event was settled a moment ago, with another body.
    const isSettled = hasCode(error, "MESSAGE_ID_REUSED");
    throw isSettled ? new CaxtonError("EVENT_NOT_FOUND") : error;
  }
  response.writeHead(204).end();
}
