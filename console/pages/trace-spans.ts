/** Turns the events of a trace into a tree of spans. A span is a message with all turns of its handler, or an HTTP call. */
import type { TraceEvent } from "../../src/gen/caxton/v1/message.ts";
import type { Json } from "../api/json.ts";

type Event = Json<TraceEvent>;
type Effect = Event["effects"][number];

export interface Span {
  readonly arrival: Event;
  /** The attempts and the turns of the handler. */
  readonly events: Event[];
  /** The effect that has sent the message. Has the request of an HTTP call. */
  readonly effect: Effect | undefined;
  readonly parent: Span | undefined;
  readonly children: Span[];
  readonly depth: number;
  /** The reply, or its parts. */
  readonly replies: Event[];
  endMs: number;
}

/** Returns each span before those that it has caused. */
export function spansOf(events: readonly Event[]): Span[] {
  const roots: Span[] = [];
  const byId = new Map<string | undefined, Span>();
  const handlers = new Map<string, Span>();
  const sources = new Map<string | undefined, { span: Span; effect: Effect }>();
  const keyOf = ({ receiver, messageId }: Event): string => JSON.stringify([receiver, messageId]);
  const arrived = (event: Event): void => {
    const { message, messageId, causeId, atMs } = event;
    const asked = byId.get(message?.inReplyTo);
    // A reply to a send begins a new handler.
    if (asked !== undefined && asked.effect?.kind !== "send") {
      asked.replies.push(event);
      asked.endMs = Math.max(asked.endMs, atMs);
      if (asked.parent !== undefined) handlers.set(keyOf(event), asked.parent);
      return;
    }
    const { span: parent = byId.get(causeId), effect } = sources.get(messageId) ?? {};
    const depth = (parent?.depth ?? -1) + 1;
    const span: Span = {
      arrival: event,
      effect,
      parent,
      depth,
      endMs: atMs,
      events: [],
      children: [],
      replies: [],
    };
    (parent?.children ?? roots).push(span);
    handlers.set(keyOf(event), span);
    if (messageId !== undefined) byId.set(messageId, span);
  };
  for (const event of events) {
    if (event.kind === "arrived") arrived(event);
    const span = handlers.get(keyOf(event));
    if (event.kind === "arrived" || span === undefined) continue;
    span.events.push(event);
    span.endMs = Math.max(span.endMs, event.atMs);
    for (const effect of event.effects) {
      if (effect.messageId !== undefined) sources.set(effect.messageId, { span, effect });
    }
  }
  return roots.flatMap(flattened);
}

function flattened(span: Span): Span[] {
  return [span, ...span.children.flatMap(flattened)];
}
