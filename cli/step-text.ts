/** Formats the steps of an actor's history for people: a heading, and a labelled entry for each thing that happened. */
import { parseExactly } from "../src/base/exact-json.ts";
import { printable, printableCell } from "../src/base/printable.ts";
import { dueText } from "../src/base/timer-delay.ts";
import { versionsText } from "../src/base/versions-text.ts";
import type { HistoryEffect, HistoryStep, ScriptValue } from "../src/gen/caxton/v1/history.ts";
import type { HttpMessage } from "../src/gen/caxton/v1/http_message.ts";
import type { Message } from "../src/gen/caxton/v1/message.ts";
import { exactTimeText, many } from "./output.ts";
import { enumName, JsonText, textOf } from "./plain.ts";
import { bold, styled } from "./style.ts";

const LABEL_WIDTH = 10;
/** Longer JSON is indented. */
const JSON_LINE_MAX = 100;
const CONTENT_MARGIN = `${" ".repeat(LABEL_WIDTH + 2)}| `;
const NOTICES: Readonly<Partial<Record<string, string>>> = {
  "import-timers": "none: the code sets its timers again",
  "end-handlers": "none: the code learns that the node has ended open handlers",
  cancel: "none: the code learns that its message is cancelled",
};

/** Returns lines for `Printer.drawn`. `firstTurn` is set if the step stands for several turns. */
export function stepLines(step: HistoryStep, isWide: boolean, firstTurn = step.turn): string[] {
  const { input, code, reason, replayFailure } = step;
  return [
    heading(step, firstTurn),
    ...(input === undefined ? [] : inputLines(input, step, isWide)),
    ...step.logs.flatMap(({ level, text }) => noted("log", `${enumName(level)}: ${text}`)),
    ...step.effects.flatMap((effect) => effectLines(effect, isWide)),
    ...(code === "" ? noted("reason", reason) : noted("error", `${code}: ${reason}`)),
    ...noted("no replay", replayFailure),
  ];
}

export function stepName({ kind, turn, control, attempts }: HistoryStep): string {
  switch (kind) {
    case "HISTORY_STEP_KIND_TURN":
      return `turn ${turn}`;
    case "HISTORY_STEP_KIND_FAILED":
      return `failed attempt ${attempts}`;
    case "HISTORY_STEP_KIND_DEAD_LETTER":
      return `dead letter after ${many(attempts, "attempt")}`;
    default:
      if (control === "revert" || control === "fork") return `turn ${turn}: ${control}`;
      return control || enumName(kind);
  }
}

function heading(step: HistoryStep, firstTurn: number): string {
  const name = firstTurn === step.turn ? stepName(step) : `turns ${firstTurn} to ${step.turn}`;
  const facts = [
    exactTimeText(step.atMs),
    `version ${step.version.slice(0, 12)}`,
    ...(step.fuel === 0 ? [] : [`fuel ${step.fuel}`]),
    ...(step.handler === "" || step.handler === step.input?.id
      ? []
      : [`for message ${step.handler}`]),
    ...(step.open ? ["then waits"] : []),
  ];
  return `${bold(step.code === "" ? name : styled("red", name))}  ${facts.join("  ")}`;
}

function inputLines(
  input: Message,
  { response, timer, notice }: HistoryStep,
  isWide: boolean,
): string[] {
  if (notice !== "") return entry("input", NOTICES[notice] ?? notice);
  if (response !== undefined) return httpLines(response, isWide);
  if (timer !== "") return entry("input", `timer ${timer}`, bodyLines(input.content));
  const { performative, sender, id, conversationId } = input;
  // Failures of the node have the actor itself as their sender.
  const isOwn = id === "" && sender === input.receiver;
  const from = isOwn ? performative : `${performative} from ${sender}`;
  const code = input.headers["caxton-error-code"] ?? "";
  const facts = [from, code, id && `id ${id}`, conversationId && `conversation ${conversationId}`];
  const title = facts.filter((fact) => fact !== "").join(", ");
  return entry("input", title, [
    ...(isWide ? headerLines(input) : []),
    ...bodyLines(input.content),
  ]);
}

/** Shows the headers of responses only if `isWide`, because most of them are noise. */
export function httpLines(http: HttpMessage, isWide: boolean): string[] {
  const { method, url, status, part, incomplete } = http;
  const call = `${method} ${url}`.trim();
  const lines = [
    ...(status === 0 || isWide ? headerLines(http) : []),
    ...bodyLines(http.content),
    ...(incomplete ? ["(a part of the body is missing here)"] : []),
  ];
  if (status === 0) return entry("http", part ? `${call} (continued)` : call, lines);
  const what = part ? "next part" : String(status);
  return entry("response", call === "" ? what : `${what} for ${call}`, lines);
}

function effectLines(effect: HistoryEffect, isWide: boolean): string[] {
  const { kind, name, message, request, value } = effect;
  if (request !== undefined) return request.part && !isWide ? [] : httpLines(request, isWide);
  if (message !== undefined) {
    const title = `${message.performative} to ${name}${isWide ? `, id ${message.id}` : ""}`;
    const headers = isWide ? headerLines(message) : [];
    return entry(enumName(kind), title, [...headers, ...bodyLines(message.content)]);
  }
  switch (kind) {
    case "TRACE_EFFECT_KIND_STATE_PUT":
      return entry("state", `put ${name}`, bodyLines(value));
    case "TRACE_EFFECT_KIND_STATE_DELETE":
      return entry("state", `delete ${name}`);
    case "TRACE_EFFECT_KIND_TIMER_SET":
      return entry("timer", `set ${name}, ${dueText(effect.delayMs)}`, bodyLines(value));
    case "TRACE_EFFECT_KIND_TIMER_CANCEL":
      return entry("timer", `cancel ${name}`);
    default:
      return entry(enumName(kind), name, bodyLines(value));
  }
}

/** Contents stand behind a margin, so that none of their lines can pass for an entry. */
function entry(label: string, title: string, content: readonly string[] = []): string[] {
  const margin = styled("dim", CONTENT_MARGIN);
  const first = `  ${styled("cyan", label.padEnd(LABEL_WIDTH))}${printableCell(title)}`;
  return [
    first,
    ...content.map((line) => `${margin}${printableCell(line.replaceAll("\t", "  "))}`),
  ];
}

function noted(label: string, text: string): string[] {
  const [first = "", ...rest] = text.trimEnd().split("\n");
  return text === "" ? [] : entry(label, first, rest);
}

function headerLines({ headers }: Pick<Message, "headers">): string[] {
  return Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
}

function bodyLines(content: Uint8Array): string[] {
  if (content.length === 0) return [];
  const text = textOf(content);
  if (text === undefined) return [`(${many(content.length, "byte")}; -o json has them)`];
  return printable(readableJson(text)).trimEnd().split("\n");
}

/** Indents long JSON, and breaks its strings after each `\n`, which keeps prompts readable. Returns other texts unchanged. */
export function readableJson(text: string): string {
  if (text.length <= JSON_LINE_MAX || !/^\s*["[{]/.test(text)) return text;
  let lines: string[];
  try {
    lines = JSON.stringify(parseExactly(text), undefined, 2).split("\n");
  } catch {
    return text;
  }
  const broken = lines.map((line) => {
    const indent = " ".repeat(line.search(/\S/) + 2);
    return line.replaceAll(/\\./g, (escape) => (escape === "\\n" ? `\\n\n${indent}` : escape));
  });
  return broken.join("\n");
}

/** Returns the value of an expression, or its failure, in one line. */
export function valueText({ json, code, reason, cut }: ScriptValue): string {
  if (code !== "") return `(${code}: ${exceptionLine(reason)})`;
  return cut ? `${json} (shortened)` : json;
}

/** Returns the line that names the exception. Python has it after the frames of the last traceback, and a group's behind a margin. */
function exceptionLine(reason: string): string {
  const lines = reason.split("\n");
  const header = lines.findLastIndex((line) =>
    /^( {2}\+ Exception Group )?Traceback \(/.test(line),
  );
  const rest = lines.slice(header + 1).map((line) => line.replace(/^ {2}\| /, ""));
  return rest.find((line) => /^\S/.test(line)) ?? lines[0]!;
}

/** Says in which versions an expression has failed, because each version has its own names. */
export function failedVersionsText(versions: readonly string[]): string {
  return `It failed in ${versionsText(versions)}. Expressions use the names of the version that ran, and follow no renames.`;
}

/** Returns the value of an expression for `-o json`: as a value, and not as a text that contains JSON. */
export function plainValue({ json, code, reason, cut }: ScriptValue): object {
  return code === "" ? { value: new JsonText(json), ...(cut && { cut }) } : { code, reason };
}
