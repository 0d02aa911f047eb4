import { randomUUID } from "node:crypto";
import { fstatSync, readFileSync } from "node:fs";
import { Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { Option } from "commander";
import { CaxtonError, type Content } from "../../sdk/client-ts/index.ts";
import { shorten } from "../../src/base/errors.ts";
import { isJsonText } from "../../src/base/json-object.ts";
import { printableCell } from "../../src/base/printable.ts";
import type {
  CancelOutcome,
  OutgoingMessage,
  SubscribeMessagesResponse,
} from "../../src/gen/caxton/v1/message.ts";
import { collectPair, collectText, durationMs, positiveInteger } from "../arguments.ts";
import type { Defaults } from "../lines/line-message.ts";
import type { LinesOptions } from "../lines/send-lines.ts";
import { UsageError } from "../usage-error.ts";
import { GrowingText, note } from "../output.ts";
import { textOf } from "../plain.ts";
import { Command, type Session } from "../session.ts";
import { reading } from "../text-file.ts";
import { addTraceCommand } from "./message-trace.ts";

const ASK_TIMEOUT_MS = 30_000;
const TO = "namespace/agent/key; without a key: default";
const STREAMED_CONTENT_LENGTH_MAX = 120;

const CANCEL_OUTCOMES: Readonly<Partial<Record<CancelOutcome, string>>> = {
  CANCEL_OUTCOME_REMOVED: "is cancelled before its handler has begun",
  CANCEL_OUTCOME_STOPPING: "is cancelled, and its handler is stopping",
  CANCEL_OUTCOME_FINISHED: "has already ended",
};

interface MessageOptions {
  readonly to?: string;
  readonly content?: string;
  readonly contentFile?: string;
  readonly contentType?: string;
  readonly performative: string;
  readonly id: string;
  readonly conversation: string;
  readonly replyWith: string;
  readonly inReplyTo: string;
  readonly ontology: string;
  readonly language: string;
  readonly protocol: string;
  readonly header: Record<string, string>;
  readonly client: string;
}

interface StreamOptions {
  readonly address: string;
  readonly performative: string[];
  readonly conversation: string;
  readonly resume: string;
  readonly count?: number;
}

interface CancelOptions {
  readonly client?: string;
  readonly sender?: string;
}

type SendOptions = MessageOptions & Partial<LinesOptions>;

interface AskOptions extends MessageOptions {
  readonly timeout: number;
  readonly stream?: boolean;
}

export function messageCommand(): Command {
  const command = new Command("message").description(
    "send, ask, cancel, stream and trace messages",
  );
  withLinesOptions(withMessageOptions(command.command("send").option("--to <address>", TO)))
    .description("send a message, or many as JSON lines; returns when all are durable")
    .inSession((session, stdin: string | undefined, options: SendOptions) =>
      send(session, options, stdin),
    );
  withMessageOptions(command.command("ask").requiredOption("--to <address>", TO))
    .description("send a message and print the reply")
    .option("--timeout <duration>", "how long to wait, e.g. 500ms, 30s", durationMs, ASK_TIMEOUT_MS)
    .option("--stream", "print the parts that the agent sends before its reply, to standard error")
    .inSession(async (session, stdin: string | undefined, options: AskOptions) =>
      ask(session, await outgoing(options, stdin), options),
    );
  const sender =
    "cancel the message of this client or actor instead of your own; * for the only sender of this id";
  command
    .command("cancel")
    .description("cancel a message that waits or runs, and the asks that its handler waits for")
    .argument("<address>", TO)
    .argument("<id>", "id of the message; 'caxton actor inspect' shows those that run")
    .option("--client <name>", "name with which you have sent the message")
    .addOption(new Option("--sender <name>", sender).conflicts("client"))
    .inSession(cancel);
  command
    .command("stream")
    .description("print messages as they become durable, until interrupted")
    .option(
      "--address <address>",
      "only messages to or from this actor, or the actors of this agent, e.g. default/ledger",
      "",
    )
    .option(
      "--performative <name>",
      "only messages with this performative (repeatable)",
      collectText,
      [],
    )
    .option("--conversation <id>", "only this conversation", "")
    .option("--resume <token>", "continue after the message that came with this token", "")
    .option("--count <n>", "stop after this many messages", positiveInteger)
    .inSession(stream);
  addTraceCommand(command);
  return command;
}

function withMessageOptions(command: Command): Command {
  return command
    .argument("[-]", "read the content from standard input")
    .option("--content <text>", "the content")
    .option("--content-file <file>", "read the content from a file")
    .option(
      "--content-type <type>",
      "default: application/json for a JSON object or array, text/plain for other text",
    )
    .option("--performative <name>", "what the message means, e.g. inform, request, query-ref", "")
    .option("--id <id>", "client message id: a repeat with the same id takes effect once", "")
    .option("--conversation <id>", "conversation id", "")
    .option("--reply-with <id>", "id that a reply should refer to", "")
    .option("--in-reply-to <id>", "id that this message replies to", "")
    .option("--ontology <name>", "vocabulary of the content", "")
    .option("--language <name>", "language of the content", "")
    .option("--protocol <name>", "interaction protocol", "")
    .option("--header <key=value>", "header (repeatable)", collectPair, {})
    .option("--client <name>", "name of the sender", "");
}

function withLinesOptions(command: Command): Command {
  const lines =
    "send each JSON line of a file, or of standard input with -: a message, or with --to a content; see docs/clients/batches.md";
  const uncertain =
    "with --lines: what to do with lines that the server may have accepted and has forgotten";
  return command
    .addOption(new Option("--lines <file>", lines).conflicts(["content", "contentFile", "id"]))
    .option(
      "--progress <file>",
      "with --lines: where to record the sent lines; by default FILE.progress, until all are sent",
    )
    .option("--any-order", "with --lines: send lines to the same actor at once too")
    .option("--keep-going", "with --lines: report and skip lines that are invalid or refused")
    .addOption(new Option("--uncertain <action>", uncertain).choices(["send", "skip"]));
}

async function send(
  session: Session,
  options: SendOptions,
  stdin: string | undefined,
): Promise<void> {
  const { client, printer } = session;
  const { lines, progress, anyOrder, keepGoing, uncertain } = options;
  if (lines !== undefined) {
    if (stdin !== undefined) {
      throw new UsageError(
        `Unexpected argument "${stdin}".`,
        "Give one file to --lines, or - for standard input.",
      );
    }
    const { sendLines } = await import("../lines/send-lines.ts");
    return sendLines(session, fieldsOf(options), { ...options, lines });
  }
  if ((progress ?? anyOrder ?? keepGoing ?? uncertain) !== undefined) {
    throw new UsageError("--progress, --any-order, --keep-going and --uncertain need --lines.");
  }
  if (options.to === undefined)
    throw new UsageError("Name the receiver with --to, or send a file with --lines.");
  const { receiver, content, ...fields } = await outgoing(options, stdin);
  const answer = await repeatable(fields.id, client.send(receiver, content, fields));
  const outcome = answer.duplicate ? "was already accepted" : "is accepted";
  const place = `partition ${answer.partition}, frame ${answer.frame}`;
  printer.sentence(`${answer.id} ${outcome} (${place})`, answer);
}

async function ask(
  session: Session,
  message: OutgoingMessage,
  { timeout: timeoutMs, stream: isStreamed = false }: AskOptions,
): Promise<void> {
  const { client, printer } = session;
  const { receiver, content, ...fields } = message;
  const parts = new GrowingText();
  const onPart = isStreamed ? ({ text }: Content) => parts.write(text) : undefined;
  const asked = client.ask(receiver, content, { ...fields, timeoutMs, onPart });
  const answer = await repeatable(
    fields.id,
    asked.finally(() => parts.end()),
  );
  const { id, duplicate, message: reply } = answer;
  if (printer.isWide) {
    printer.facts(reply, [
      { title: "ID", value: (m) => m.id },
      { title: "SENDER", value: (m) => m.sender },
      { title: "PERFORMATIVE", value: (m) => m.performative },
      { title: "CONTENT-TYPE", value: (m) => m.contentType },
      { title: "DUPLICATE", value: () => duplicate },
    ]);
  }
  printer.content(reply.content, { id, duplicate, reply });
}

async function cancel(
  session: Session,
  receiver: string,
  id: string,
  { client = "", sender = "" }: CancelOptions,
): Promise<void> {
  const answer = await session.client.messages.cancelMessage({ receiver, id, client, sender });
  const absent =
    sender === ""
      ? "is not found among your messages, and is refused if it arrives soon. For another sender's message, add --sender"
      : "is not found: it has ended, or has not arrived";
  session.printer.sentence(`${id} ${CANCEL_OUTCOMES[answer.outcome] ?? absent}`, answer);
}

/** If the call fails and can be repeated, prints the option that makes the repeated message take effect only once. */
async function repeatable<T>(id: string, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof CaxtonError && (error.retryable || !error.isAnswer) && !error.noEffect) {
      note(`to repeat this message, add --id ${id}`);
    }
    throw error;
  }
}

async function stream(session: Session, options: StreamOptions): Promise<void> {
  const { address, performative: performatives, conversation: conversationId } = options;
  const request = { address, performatives, conversationId, resumeToken: options.resume };
  const events = session.client.subscribe(request);
  void events.opened.then(
    () => note("subscribed"),
    () => undefined,
  );
  let token = "";
  let printed = 0;
  try {
    for await (const event of events) {
      token = event.resumeToken;
      session.printer.event(eventText(event), event);
      printed++;
      if (printed === options.count) return;
    }
  } finally {
    if (token !== "" && !session.printer.isForPrograms) note(`continue with --resume ${token}`);
  }
}

function eventText({ message, partition, frame }: SubscribeMessagesResponse): string {
  const { sender, receiver, performative, content } = message!;
  const text = textOf(content) ?? `${content.length} bytes`;
  const short = shorten(text, STREAMED_CONTENT_LENGTH_MAX);
  return printableCell(`${partition}:${frame} ${sender} -> ${receiver} ${performative} ${short}`);
}

async function outgoing(
  options: MessageOptions,
  stdin: string | undefined,
): Promise<OutgoingMessage> {
  const content = await readContent(options, stdin);
  const contentType = options.contentType ?? contentTypeOf(content);
  return { ...fieldsOf(options), id: options.id || randomUUID(), contentType, content };
}

function fieldsOf(options: MessageOptions): Defaults {
  return {
    receiver: options.to ?? "",
    id: options.id,
    performative: options.performative,
    contentType: options.contentType ?? "",
    conversationId: options.conversation,
    replyWith: options.replyWith,
    inReplyTo: options.inReplyTo,
    ontology: options.ontology,
    language: options.language,
    protocol: options.protocol,
    headers: options.header,
    client: options.client,
  };
}

async function readContent(
  options: MessageOptions,
  stdin: string | undefined,
): Promise<Uint8Array> {
  const { content, contentFile } = options;
  if ([stdin, content, contentFile].filter((given) => given !== undefined).length > 1) {
    throw new UsageError("Give the content once: --content, --content-file or -.");
  }
  if (stdin !== undefined && stdin !== "-") {
    throw new UsageError(`Unexpected argument "${stdin}".`, "Give the content with --content.");
  }
  // Node.js makes a pipe or terminal non-blocking, so a synchronous read would fail if the writer is slow.
  if (stdin === "-")
    return process.stdin instanceof Socket ? buffer(process.stdin) : readFileSync(0);
  if ((content ?? contentFile) === undefined && hasPipedInput()) {
    note(
      "the content is empty: add - to send the standard input, or --content '' to hide this note",
    );
  }
  if (contentFile === undefined) return Buffer.from(content ?? "");
  return reading(contentFile, () => readFileSync(contentFile));
}

/** Does not read the input, which may belong to a loop of the shell around the command. */
function hasPipedInput(): boolean {
  const input = fstatSync(0);
  return input.isFIFO() || (input.isFile() && input.size > 0);
}

function contentTypeOf(content: Uint8Array): string {
  const text = textOf(content);
  if (text === undefined) return "application/octet-stream";
  return /^\s*[{[]/.test(text) && isJsonText(text) ? "application/json" : "text/plain";
}
