/** Writes a streamed response to its client, until it is complete, fails, or may no longer be read. */
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { afterEffect, asCaxtonError, CaxtonError } from "../../base/errors.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { jsonEvent, LAST_READ_MS, startHeartbeat } from "../http/server-sent-events.ts";
import { publicError } from "../sight.ts";
import type { ApiContext } from "../request.ts";
import { type Problem, problemOf } from "../rest/problem.ts";
import type { RouteCall } from "./admit-to-route.ts";
import { EventIds } from "./event-ids.ts";
import type { ResponseHead } from "./response-head.ts";
import type { StreamReader } from "./stream-reader.ts";

/** Time for which a client may read nothing. */
const STALL_MS_MAX = 30_000;
/** Time after `streamMs` in which the agent can end its stream by itself. */
const END_GRACE_MS = 5000;

export interface StreamedAnswer extends ResponseHead, Pick<RouteCall, "access" | "call"> {
  readonly reader: StreamReader;
  readonly streamMs: number;
  /** Called once, when the response has ended. */
  done(): void;
}

/** Rejects if the response is incomplete. The caller then destroys the connection, so that the client can tell. */
export async function sendStream(
  { pipeline, openCalls }: ApiContext,
  answer: StreamedAnswer,
  response: ServerResponse,
): Promise<void> {
  const { reader, streamMs, access, call } = answer;
  const ids = isEventStream(answer)
    ? new EventIds(reader.from.stream, reader.from.bytes)
    : undefined;
  const stopped = Promise.withResolvers<true>();
  const end = (error?: CaxtonError): void => {
    reader.close(error);
    stopped.resolve(true);
  };
  const open = { isStream: true, end };
  openCalls.add(open);
  const unwatch = pipeline.watch(access, call, end);
  const deadline = setTimeout(
    () => end(new CaxtonError("STREAM_EXPIRED")),
    streamMs + END_GRACE_MS,
  );
  startHeartbeat(response, () => {
    if (ids?.isBetweenEvents === true) response.write(":\n\n");
  });
  response.once("close", () => end());
  if (response.closed || response.req.method === "HEAD") end();
  try {
    // The head shares a packet with the first bytes, if they are there.
    response.writeHead(answer.status, answer.headers).cork();
    response.flushHeaders();
    process.nextTick(() => response.uncork());
    for (let part; (part = await reader.next()) !== undefined;) {
      const marked = ids?.add(part);
      if (response.write(reader.isResumable ? (marked ?? part) : part)) continue;
      const drained = Promise.race([once(response, "drain"), stopped.promise]);
      if ((await withTimeout(STALL_MS_MAX, drained)) === undefined) {
        throw new CaxtonError("SUBSCRIBER_TOO_SLOW");
      }
    }
    response.end();
  } catch (thrown) {
    const error = asCaxtonError(thrown);
    const problem = problemOf(afterEffect(publicError(error)), call.origin.traceId);
    let last: Uint8Array | string = "";
    if (ids?.isBetweenEvents === true && error.code === "MESSAGE_CANCELLED") {
      const data = isChat(answer) ? { type: "abort" } : { code: error.code };
      last = Buffer.from(jsonEvent("cancelled", data));
      // An EventSource that reconnects with this event's id is refused, and does not start the work again.
      if (reader.isResumable) last = ids.add(last);
      // Other clients may ignore the event, so only a broken connection tells them that the body is incomplete.
      if (isChat(answer)) {
        response.end(last);
        return;
      }
    } else if (ids?.isBetweenEvents === true) last = errorEvent(problem, answer);
    await withTimeout(LAST_READ_MS, new Promise((sent) => response.write(last, sent)));
    throw error;
  } finally {
    clearTimeout(deadline);
    unwatch();
    openCalls.remove(open);
    reader.close();
    answer.done();
  }
}

/** The chat clients of the AI SDK ignore the names of events, and refuse data of another form. */
function isChat({ headers }: ResponseHead): boolean {
  return "x-vercel-ai-ui-message-stream" in headers;
}

function errorEvent(problem: Problem, head: ResponseHead): string {
  const data = isChat(head)
    ? { type: "error", errorText: `${problem.code}: ${problem.detail}` }
    : problem;
  return jsonEvent("error", data);
}

function isEventStream({ headers }: ResponseHead): boolean {
  const isEvents = /^text\/event-stream/i.test(String(headers["content-type"]));
  return isEvents && headers["content-encoding"] === undefined;
}
