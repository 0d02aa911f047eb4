/** The command `message trace` prints the timeline of a conversation. */
import {
  type TraceEffect,
  TraceEffectKind,
  type TraceEvent,
  TraceEventKind,
} from "../../src/gen/caxton/v1/message.ts";
import { shorten } from "../../src/base/errors.ts";
import { printableCell } from "../../src/base/printable.ts";
import { delayMs } from "../arguments.ts";
import { type Column, exactTimeText, many, note } from "../output.ts";
import { enumName, textOf } from "../plain.ts";
import type { Command } from "../session.ts";
import { httpLines } from "../step-text.ts";
import { UsageError } from "../usage-error.ts";
import { logReachText } from "../past-point.ts";

const TIMEOUT_MS = 10_000;
const CONTENT_LENGTH_MAX = 60;
const DEPTH_MAX = 20;

interface TraceOptions {
  readonly message?: string;
  readonly any?: string;
  readonly newestFirst?: boolean;
  readonly timeout: number;
}

/** An event of the trace. `depth` is the length of the chain of messages that caused the event. */
interface Line {
  readonly event: TraceEvent;
  readonly depth: number;
}

const COLUMNS: readonly Column<Line>[] = [
  { title: "TIME", value: ({ event }) => exactTimeText(event.atMs) },
  { title: "EVENT", value: ({ event }) => enumName(event.kind) },
  {
    title: "RECEIVER",
    value: ({ event, depth }) => `${"  ".repeat(Math.min(depth, DEPTH_MAX))}${event.receiver}`,
  },
  { title: "VERSION", value: ({ event }) => event.version.slice(0, 12) },
  { title: "MESSAGE", value: ({ event }) => event.messageId },
  { title: "CAUSE", value: ({ event }) => event.causeId, wide: true },
  { title: "PARTITION", value: ({ event }) => event.partition, wide: true },
  { title: "FRAME", value: ({ event }) => event.frame, wide: true },
  { title: "WHAT", value: ({ event }) => whatOf(event) },
];

export function addTraceCommand(message: Command): void {
  message
    .command("trace")
    .description("show the messages of a conversation, when each was handled, and its effects")
    .argument("[conversation]", "conversation id")
    .option("--message <id>", "start from this message instead of a conversation")
    .option("--any <id>", "start from the message, the conversation or the W3C trace with this id")
    .option("--newest-first", "search back from now, and stop when that finds no more")
    .option("--timeout <duration>", "how long to search", delayMs, TIMEOUT_MS)
    .inSession(
      async ({ client, printer }, conversation: string | undefined, options: TraceOptions) => {
        const { message: messageId = "", any: anyId, newestFirst, timeout: timeoutMs } = options;
        if ([conversation, messageId, anyId].filter(Boolean).length !== 1) {
          throw new UsageError(
            "Give either a conversation or --message.",
            "If you don't know what the id belongs to, give only --any.",
          );
        }
        const ids = { conversationId: conversation ?? "", messageId, anyId };
        const request = { ...ids, newestFirst, timeoutMs };
        const answer = await client.messages.traceMessage(request, { timeoutMs: timeoutMs * 2 });
        const { events, reachMs } = answer;
        if (printer.isForPrograms) printer.document(answer);
        else if (events.length > 0) printer.rows(linesOf(events), COLUMNS);
        if (events.length === 0) note(`Found no such message. ${logReachText(reachMs)}`);
        else if (reachMs > 0 && printer.isTable) note(logReachText(reachMs));
        if (printer.isTable) printer.drawn(requestLines(answer.events));
        const cut = events.filter(
          (each) => each.contentBytes > (each.message?.content.length ?? 0),
        );
        if (printer.isForPrograms && cut.length > 0) {
          note(`cut ${many(cut.length, "content")}; 'caxton actor history' shows them whole`);
        }
        if (answer.replayFailure !== "") {
          note(`versions and HTTP requests are missing: ${answer.replayFailure}`);
        }
        if (answer.searchedFromMs !== undefined)
          note(`searched back to ${exactTimeText(answer.searchedFromMs)}`);
        else if (!answer.complete)
          note(
            "incomplete: stopped at the timeout or at 1,000 events, or the log was trimmed meanwhile",
          );
      },
    );
}

function linesOf(events: readonly TraceEvent[]): Line[] {
  const depths = new Map<string, number>();
  return events.map((event) => {
    const { messageId, causeId } = event;
    const known = depths.get(messageId);
    const depth = causeId === "" ? (known ?? 0) : (depths.get(causeId) ?? 0) + 1;
    if (known === undefined) depths.set(messageId, depth);
    return { event, depth };
  });
}

/** Returns the HTTP requests, which are too long for the table. */
function requestLines(events: readonly TraceEvent[]): string[] {
  return events.flatMap(({ atMs, receiver, effects }) => {
    const requests = effects.flatMap(({ request }) => (request?.part === false ? [request] : []));
    if (requests.length === 0) return [];
    const heading = printableCell(`${exactTimeText(atMs)}  ${receiver}`);
    return ["", heading, ...requests.flatMap((request) => httpLines(request, false))];
  });
}

function whatOf(event: TraceEvent): string {
  switch (event.kind) {
    case TraceEventKind.ARRIVED: {
      const { sender, performative, content } = event.message!;
      const text = textOf(content) ?? `${event.contentBytes} bytes`;
      return `${performative} of ${sender}: ${shorten(text, CONTENT_LENGTH_MAX)}`;
    }
    case TraceEventKind.HANDLED: {
      const effects = event.effects.map(effectText);
      if (event.open) effects.push("waits");
      return effects.length === 0 ? "nothing" : effects.join(", ");
    }
    default:
      return `${event.code} at attempt ${event.attempts}: ${event.reason}`;
  }
}

const EFFECT_TEXT: Readonly<Partial<Record<TraceEffectKind, string>>> = {
  [TraceEffectKind.SEND]: "send to",
  [TraceEffectKind.ASK]: "ask",
  [TraceEffectKind.REPLY]: "reply to",
  [TraceEffectKind.STATE_PUT]: "put",
  [TraceEffectKind.STATE_DELETE]: "delete",
  [TraceEffectKind.EVENT]: "event",
  [TraceEffectKind.TIMER_SET]: "set timer",
  [TraceEffectKind.TIMER_CANCEL]: "cancel timer",
  [TraceEffectKind.DESTROY]: "destroy",
};

function effectText({ kind, name }: TraceEffect): string {
  return `${EFFECT_TEXT[kind] ?? kind} ${name}`;
}
