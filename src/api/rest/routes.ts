/** Answers an HTTP request with the first route of a table that takes it. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { asCaxtonError, CaxtonError, isPassing } from "../../base/errors.ts";
import { isRefusal } from "../pipeline.ts";
import { type ApiContext, RequestRecord } from "../request.ts";
import { strangerCall } from "./admit-request.ts";
import { postponeEvents } from "./events.ts";
import { refuseRequest } from "./refusal.ts";

/** Maximum length of a path in an error message. */
const PATH_LENGTH_MAX = 200;

export interface Exchange {
  readonly api: ApiContext;
  readonly url: URL;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/** Returns undefined to leave the request to the next route, and throws to refuse it. The last route of a table takes all. */
export type Route = (exchange: Exchange) => Promise<void> | undefined;

/** The result of a route that has answered at once. */
export const ANSWERED: Promise<void> = Promise.resolve();

export async function answerBy(
  routes: readonly Route[],
  api: ApiContext,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  try {
    const exchange = { api, url: targetOf(request), request, response };
    for (const route of routes) {
      const answering = route(exchange);
      if (answering === undefined) continue;
      await answering;
      return;
    }
  } catch (thrown) {
    const error = asCaxtonError(thrown);
    const record = new RequestRecord(api, "unknown", request.headers.traceparent);
    const { origin } = strangerCall(api, "rest", request, record);
    if (isRefusal(error)) await api.pipeline.turnAway(origin, error).catch(() => undefined);
    refuseRequest(api, response, record, error);
  }
}

/** Runs `work` as a request of this method, for the log and the metrics. Answers with its error if it fails. */
export async function recorded(
  { api, request, response }: Exchange,
  method: string,
  work: (record: RequestRecord) => Promise<void>,
  isEventSource = false,
): Promise<void> {
  const record = new RequestRecord(api, method, request.headers.traceparent);
  try {
    await work(record);
    record.succeeded();
  } catch (thrown) {
    const error = asCaxtonError(thrown);
    // A request that has timed out stays accepted, and a new connection would be another one.
    const mayRetry = isPassing(error) && error.code !== "ASK_TIMEOUT";
    if (isEventSource && mayRetry && !response.headersSent) postponeEvents(response, record, error);
    else refuseRequest(api, response, record, error);
  }
}

/** Treats HEAD like GET, because Node.js omits the body of an answer to HEAD. */
export function verbOf({ method = "" }: IncomingMessage): string {
  return method === "HEAD" ? "GET" : method;
}

/** Returns the URL of a request. Throws if the URL is invalid, such as "//". */
function targetOf({ url = "/" }: IncomingMessage): URL {
  const target = URL.parse(url, "http://localhost");
  if (target !== null) return target;
  throw new CaxtonError("UNKNOWN_PATH", `There is nothing at ${url.slice(0, PATH_LENGTH_MAX)}.`);
}
