/**
 * Codes and names in the envelope of a message. docs/reference/agent-abi.md explains them. Each agent SDK in sdk/ has a copy of
 * the codes, and a test compares these copies with this file. The codes are stored in the log. Add new codes at the
 * end, and never change or reuse a code.
 *
 * This file imports nothing, because the runtime of TypeScript agents bundles it.
 */
export const FLAG_WANTS_REPLY = 1;
export const FLAG_REPLY = 2;
export const FLAG_FAILURE = 4;
export const FLAG_TIMER = 8;
export const FLAG_CLIENT = 16;
/**
 * Marks a message that tells a guest that the host has ended a handler. The correlation field has the number of the
 * handler. Only guests that track promises get this message.
 */
export const FLAG_CANCEL = 32;

/** Correlation of the failure that tells a handler that its message is cancelled. No ask has this number. */
export const NOTICE_CORRELATION = 0;
/** Header of an ask that goes on when its handler is cancelled. */
export const SHIELD_HEADER = "caxton-shield";
/** Header of an ask whose receiver is cancelled whenever the ask ends without a reply. */
export const CANCEL_HEADER = "caxton-cancel";

export const PERFORMATIVES = [
  "inform",
  "request",
  "query-if",
  "query-ref",
  "cfp",
  "propose",
  "accept-proposal",
  "reject-proposal",
  "agree",
  "refuse",
  "failure",
  "not-understood",
  "subscribe",
  "cancel",
  "confirm",
  "disconfirm",
  "inform-if",
  "inform-ref",
  "propagate",
  "proxy",
  "request-when",
  "request-whenever",
] as const;
export const INFORM = 0;
export const REQUEST = 1;

export const CONTENT_TYPES = [
  "application/octet-stream",
  "application/json",
  "text/plain",
] as const;
export const OCTETS = 0;
export const JSON_TEXT = 1;
export const PLAIN_TEXT = 2;

/** Code for a performative or content type that is not in the table. An extension of the envelope then has the name. */
export const OTHER = 255;

export const TAG_CONVERSATION_ID = 1;
export const TAG_REPLY_WITH = 2;
export const TAG_IN_REPLY_TO = 3;
export const TAG_REPLY_BY = 4;
export const TAG_ONTOLOGY = 5;
export const TAG_LANGUAGE = 6;
export const TAG_PROTOCOL = 7;
export const TAG_PERFORMATIVE = 8;
export const TAG_CONTENT_TYPE = 9;
export const TAG_HEADER = 10;
export const TAG_CHAIN = 11;
export const TAG_ERROR_CODE = 12;

export interface EnvelopeField {
  readonly tag: number;
  /**
   * Format of the field's value:
   * - `text`: an optional text.
   * - `name`: a text that exists only if the envelope's header has the code OTHER.
   * - `time`: a u64 with milliseconds since 1970.
   * - `header`: a key, a zero byte and a value. An envelope can have several such fields.
   * - `internal`: a format that only the host uses.
   */
  readonly type: "text" | "name" | "time" | "header" | "internal";
  /** Senders that may set the field. The host refuses a message if an agent has set a field that agents may not set. */
  readonly setBy: readonly ("agent" | "client" | "host")[];
}

/**
 * Extensions of an envelope, by their names in the API and in ascending order of tags. The codec, the API and the NATS
 * headers use this table. docs/internals/contributing.md says what else must change when a field is added.
 */
export const ENVELOPE_FIELDS = {
  conversationId: { tag: TAG_CONVERSATION_ID, type: "text", setBy: ["agent", "client"] },
  replyWith: { tag: TAG_REPLY_WITH, type: "text", setBy: ["agent", "client"] },
  inReplyTo: { tag: TAG_IN_REPLY_TO, type: "text", setBy: ["agent", "client"] },
  replyByMs: { tag: TAG_REPLY_BY, type: "time", setBy: ["agent"] },
  ontology: { tag: TAG_ONTOLOGY, type: "text", setBy: ["agent", "client"] },
  language: { tag: TAG_LANGUAGE, type: "text", setBy: ["agent", "client"] },
  protocol: { tag: TAG_PROTOCOL, type: "text", setBy: ["agent", "client"] },
  performative: { tag: TAG_PERFORMATIVE, type: "name", setBy: ["agent", "client"] },
  contentType: { tag: TAG_CONTENT_TYPE, type: "name", setBy: ["agent", "client"] },
  headers: { tag: TAG_HEADER, type: "header", setBy: ["agent", "client"] },
  chain: { tag: TAG_CHAIN, type: "internal", setBy: ["host"] },
  errorCode: { tag: TAG_ERROR_CODE, type: "internal", setBy: ["host"] },
} as const satisfies Readonly<Record<string, EnvelopeField>>;

type Fields = typeof ENVELOPE_FIELDS;
type FieldName = keyof Fields;

/** Names of the optional texts that agents and clients may set. */
export type TextField = {
  [Name in FieldName]: Fields[Name]["type"] extends "text" ? Name : never;
}[FieldName];

export const TEXT_FIELDS = (Object.keys(ENVELOPE_FIELDS) as FieldName[]).filter(
  (name): name is TextField => ENVELOPE_FIELDS[name].type === "text",
);

/** Lowest id that the TypeScript runtime gives to the timer of a sleep. Such a timer delays the upgrade of its actor. */
export const SLEEP_TIMER_ID_MIN = 2 ** 40;
/** The TypeScript runtime reserves timer ids up to this one for top-level code. So a handler's stored id never means a later version's top-level timer. */
export const TOP_LEVEL_TIMERS = 1000;
/** Config key that the TypeScript runtime reads when it exports its state: the ids of the timers to pass on, as JSON. Older nodes don't set it. */
export const WANTED_TIMERS_CONFIG = "caxton.wantedTimers";
