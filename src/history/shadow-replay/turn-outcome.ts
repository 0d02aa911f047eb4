/**
 * Normalizes the effects of a turn to texts that are equal if two programs behave the same. The texts omit message ids,
 * ask numbers, timer ids, trace ids and event tokens.
 */
import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import { pushAll } from "../../base/collections/long-lists.ts";
import type { EffectText } from "../../actors/contract/index.ts";
import {
  AT_CORRELATION,
  CALL_URL,
  decodeMessage,
  EFFECT_ASK,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_AT_SHORT,
  EFFECT_DESTROY,
  EFFECT_EMIT,
  EFFECT_HANDLER,
  EFFECT_HANDLER_AT_NUMBER,
  EFFECT_REPLY,
  EFFECT_SEND,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
  EFFECT_TIMER_AT_DELAY,
  EFFECT_TIMER_AT_EVERY,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_CANCEL,
  EFFECT_TIMER_HEADER_BYTES,
  EFFECT_TIMER_SET,
  effectOffsets,
  envelopeFlags,
  FLAG_CANCEL,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
  isCancellationNotice,
  SHIELD_HEADER,
  keyedEffect,
  type Message,
  plainAddress,
  sentMessageAt,
  servedByNode,
} from "../../actors/message/index.ts";
import { handlerFailure } from "../rebuild/handler-failure.ts";

const EVENT_TOKEN = /(?<=\/|%2F)\d+-[\w-]{22}(?![\w-])/g;
const CALL_NUMBER = new RegExp(`(?<=^DELETE ${CALL_URL}/)\\d+`);
const INPUT_LENGTH_MAX = 200;

export const TIMER_CANCELLED: EffectText = { name: "cancel timer", content: "" };

/** An ask or a timer, for which the actor later receives an input. */
export interface Wait {
  readonly key: string;
  /** Hash of the effect's text. The logged answer to a wait can be given to a wait of the new code that has the same hash. */
  readonly digest: string;
}

export interface StartedWait extends Wait {
  readonly effect: EffectText;
  readonly id: bigint;
  /** The handler that the wait belongs to; 0 for a timer of the actor. */
  readonly rootSeq: number;
  readonly timer?: { readonly delayMs: number; readonly everyMs: number };
}

export interface OutcomeFailure {
  readonly code: string;
  readonly reason: string;
}

export interface TurnOutcome {
  readonly effects: EffectText[];
  /** The failure of the turn, or of another handler that the turn has ended. */
  failure: OutcomeFailure | undefined;
  /** True if the turn itself failed, and was rolled back. */
  readonly isUndone: boolean;
  readonly waits: StartedWait[];
  readonly cancels: string[];
}

const askKey = (number: bigint): string => `ask ${number}`;
export const timerKey = (id: bigint): string => `timer ${id}`;

/** Returns the key of the ask or timer that a message answers. Undefined if the message is not a reply, a failure or a timer. */
export function waitKeyOf(envelope: Buffer): string | undefined {
  const flags = envelopeFlags(envelope, 0);
  const id = envelope.readBigUInt64LE(AT_CORRELATION);
  if ((flags & FLAG_TIMER) !== 0) return timerKey(id);
  if (isCancellationNotice(envelope, 0)) return undefined;
  return (flags & (FLAG_REPLY | FLAG_FAILURE)) === 0 ? undefined : askKey(id);
}

export function emptyOutcome(failure?: OutcomeFailure): TurnOutcome {
  return { effects: [], failure, isUndone: failure !== undefined, waits: [], cancels: [] };
}

/** `bytes` has the untruncated effects of a turn, and `own` is the number of the turn's handler. */
export function outcomeOfEffects(bytes: Buffer, own: number): TurnOutcome {
  const outcome = emptyOutcome();
  const { effects, waits, cancels } = outcome;
  let rootSeq = own;
  for (const at of effectOffsets(bytes)) {
    const kind = bytes[at + EFFECT_AT_KIND]!;
    const text = effectText(bytes, at, rootSeq === own);
    if (text !== undefined) effects.push(text);
    if (kind === EFFECT_ASK || kind === EFFECT_TIMER_SET) {
      waits.push(waitOf(bytes, at, text!, rootSeq));
    } else if (kind === EFFECT_TIMER_CANCEL) {
      cancels.push(timerKey(bytes.readBigUInt64LE(at + EFFECT_TIMER_AT_ID)));
    } else if (kind === EFFECT_HANDLER) {
      rootSeq = bytes.readDoubleLE(at + EFFECT_HANDLER_AT_NUMBER);
    }
  }
  outcome.failure = handlerFailure(bytes);
  // Cancellations go last, because their order among the other effects does not matter.
  pushAll(
    effects,
    cancels.map(() => TIMER_CANCELLED),
  );
  return outcome;
}

function waitOf(bytes: Buffer, at: number, text: EffectText, rootSeq: number): StartedWait {
  const digest = hash("sha256", `${text.name}\n${text.content}`, "base64url").slice(0, 22);
  const common = { digest, effect: text };
  const message = sentMessageAt(bytes, at);
  if (message !== undefined) {
    const id = bytes.readBigUInt64LE(message + AT_CORRELATION);
    return { ...common, key: askKey(id), id, rootSeq };
  }
  const id = bytes.readBigUInt64LE(at + EFFECT_TIMER_AT_ID);
  const isOfActor = bytes.readUInt16LE(at + EFFECT_AT_SHORT) === 1;
  const timer = timerOf(bytes, at);
  return { ...common, key: timerKey(id), id, rootSeq: isOfActor ? 0 : rootSeq, timer };
}

function timerOf(bytes: Buffer, at: number): { delayMs: number; everyMs: number } {
  return {
    delayMs: bytes.readDoubleLE(at + EFFECT_TIMER_AT_DELAY),
    everyMs: bytes.readDoubleLE(at + EFFECT_TIMER_AT_EVERY),
  };
}

function bodyOf(bytes: Buffer, at: number, headerBytes: number): Buffer {
  const from = at + headerBytes;
  return bytes.subarray(from, from + bytes.readUInt32LE(at + EFFECT_AT_NUMBER));
}

function effectText(bytes: Buffer, at: number, isOwn: boolean): EffectText | undefined {
  const kind = bytes[at + EFFECT_AT_KIND]!;
  const envelope = sentMessageAt(bytes, at);
  if (envelope !== undefined) return sentText(bytes, envelope, kind, isOwn);
  if (kind === EFFECT_TIMER_SET) {
    const { delayMs, everyMs } = timerOf(bytes, at);
    const payload = textOf(bodyOf(bytes, at, EFFECT_TIMER_HEADER_BYTES));
    const repeat = everyMs === 0 ? "" : `, then every ${everyMs} ms`;
    return { name: "timer", content: `in ${delayMs} ms${repeat}${payload && `: ${payload}`}` };
  }
  if (kind === EFFECT_DESTROY) return { name: "destroy", content: "" };
  const word = KEYED_NAMES[kind];
  if (word === undefined) return undefined;
  const { key, value } = keyedEffect(bytes, at);
  return { name: `${word} ${key}`, content: textOf(value) };
}

const KEYED_NAMES: Readonly<Partial<Record<number, string>>> = {
  [EFFECT_STATE_PUT]: "state",
  [EFFECT_STATE_DELETE]: "delete state",
  [EFFECT_EMIT]: "event",
};

function sentText(bytes: Buffer, at: number, kind: number, isOwn: boolean): EffectText {
  const message = decodeMessage(bytes, at);
  const receiver = plainAddress(message.receiver);
  if (servedByNode(bytes, at) === "http") {
    const content = httpText(Buffer.from(message.content)).replace(CALL_NUMBER, "N");
    return { name: `http ${receiver.split("/").at(-1)!}`, content };
  }
  // The address has the number of the task's ask, which any earlier send changes.
  if (servedByNode(bytes, at) === "progress") return { name: "ask for progress", content: "" };
  const isPart = message.performative === "part" && message.inReplyTo !== undefined;
  if (kind !== EFFECT_REPLY && !isPart) {
    const name = `${kind === EFFECT_SEND ? "send" : "ask"} ${receiver}`;
    return {
      name,
      content: messageText(message, kind === EFFECT_SEND ? "inform" : "request"),
    };
  }
  const { inReplyTo = "", conversationId: _, ...own } = message;
  const name = `${isPart ? "part" : "reply"}${isOwn ? "" : ` to ${inReplyTo}`}`;
  return { name, content: messageText(own, isPart ? "part" : "inform") };
}

/** Returns a line for each header and for each field that differs from its usual value, followed by the content. */
function messageText(message: Message, performative: string): string {
  const { id: _id, sender: _sender, receiver: _receiver, content, headers, ...fields } = message;
  const text = textOf(Buffer.from(content));
  // A scalar such as a number reads the same as JSON and as plain text. So for a scalar, neither `application/json` nor `text/plain` gets a line.
  const isScalar = /^(-?[\d.]+|true|false|null)$/.test(text);
  const isJson = /^[[{]/.test(text) || (isScalar && message.contentType === "application/json");
  const contentType = isJson ? "application/json" : "text/plain";
  const usual: Record<string, unknown> = { performative, contentType };
  const lines = [
    ...Object.entries(fields).filter(([name, value]) => usual[name] !== value),
    ...Object.entries(headers).filter(([name]) => name !== "traceparent" && name !== SHIELD_HEADER),
  ].map(([name, value]) => `${name}: ${String(value)}\n`.replace(EVENT_TOKEN, "TOKEN"));
  return `${lines.join("")}${lines.length > 0 ? "\n" : ""}${text}`;
}

function httpText(content: Buffer): string {
  const end = content.indexOf("\r\n\r\n");
  if (end < 0) return textOf(content);
  const head = textOf(content.subarray(0, end)).replaceAll("\r\n", "\n");
  const body = textOf(content.subarray(end + 4));
  return body === "" ? head : `${head}\n\n${body}`;
}

function textOf(bytes: Buffer): string {
  if (!isUtf8(bytes)) return `base64:${bytes.toString("base64")}`;
  return bytes.toString().replace(EVENT_TOKEN, "TOKEN");
}

export function inputText(envelope: Buffer): string {
  const flags = envelopeFlags(envelope, 0);
  if ((flags & FLAG_CANCEL) !== 0) return "the end of a handler";
  if (isCancellationNotice(envelope, 0)) return "the cancellation of a handler";
  if ((flags & FLAG_TIMER) !== 0) return "a timer";
  const { id, sender, content, headers } = decodeMessage(envelope, 0);
  const route = ["http-method", "http-path"].flatMap((name) => headers[name] ?? []);
  const whole = [...route, textOf(Buffer.from(content.subarray(0, 4 * INPUT_LENGTH_MAX)))];
  const text = whole.join(" ").replaceAll(/\s+/g, " ").trim();
  const shown = text.length > INPUT_LENGTH_MAX ? `${text.slice(0, INPUT_LENGTH_MAX)}…` : text;
  if ((flags & FLAG_FAILURE) !== 0) return `failure from ${plainAddress(sender)}: ${shown}`;
  return `${(flags & FLAG_REPLY) === 0 ? `message ${id}` : `reply from ${plainAddress(sender)}`}: ${shown}`;
}
