/** Turns the events of a trace into one span for each message, in the order of a tree of causes. */
import type { TraceEvent } from "../../src/gen/caxton/v1/message.ts";
import type { Json } from "../api/json.ts";

export interface Span {
  readonly arrival: Json<TraceEvent>;
  /** The attempts and the turn of the message. */
  readonly events: Json<TraceEvent>[];
  /** Set if the span is an HTTP call, from the request to the response. `arrival` is then the turn that has made it. */
  readonly request?: NonNullable<Json<TraceEvent>["effects"][number]["request"]>;
  readonly children: Span[];
  response?: Json<TraceEvent>;
  endMs: number;
  depth: number;
}

export function spansOf(events: readonly Json<TraceEvent>[]): Span[] {
  const roots: Span[] = [];
  const byId = new Map<string | undefined, Span>();
  const byReceiver = new Map<string, Span>();
  const keyOf = ({ receiver, messageId }: Json<TraceEvent>): string =>
    JSON.stringify([receiver, messageId]);
  for (const event of events) {
    const { kind, atMs: endMs, message, messageId } = event;
    if (kind === "arrived") {
      const span: Span = { arrival: event, events: [], children: [], endMs, depth: 0 };
      const answered = message?.inReplyTo === undefined ? undefined : byId.get(message.inReplyTo);
      if (answered !== undefined)
        [answered.response, answered.endMs] = [event, Math.max(answered.endMs, endMs)];
      const cause = event.causeId === undefined ? undefined : byId.get(event.causeId);
      (cause?.children ?? roots).push(span);
      byReceiver.set(keyOf(event), span);
      if (messageId !== undefined) byId.set(messageId, span);
      continue;
    }
    const span = byReceiver.get(keyOf(event));
    if (span === undefined) continue;
    span.events.push(event);
    span.endMs = Math.max(span.endMs, endMs);
    for (const { request, messageId: id } of event.effects) {
      if (request === undefined || request.part) continue;
      const http: Span = { arrival: event, events: [], request, children: [], endMs, depth: 0 };
      span.children.push(http);
      byId.set(id, http);
    }
  }
  return roots.flatMap((root) => flattened(root, 0));
}

/** Replies stay at the depth of the handler that they continue. */
function flattened(span: Span, depth: number): Span[] {
  span.depth = depth;
  const below = span.children.flatMap((child) => {
    const continues =
      child.request === undefined && child.arrival.receiver === span.arrival.receiver;
    return flattened(child, continues ? depth : depth + 1);
  });
  return [span, ...below];
}
