/**
 * Handles sends and asks of clients: validates the requests and passes them to the kernel. This code runs for every
 * message, so it has to be fast.
 */
import {
  type AddressScope,
  ASK_TIMEOUT_DEFAULT_MS,
  type AskInput,
  type AskResult,
  type MessageEvent,
  type MessageFilter,
  type SendInput,
  UNNAMED_CLIENT,
} from "../../actors/contract/index.ts";
import { escapeAddress, escapePrefix, TEXT_FIELDS } from "../../actors/message/index.ts";
import { asCaxtonError, CaxtonError, hasCode } from "../../base/errors.ts";
import { clientNameOf } from "../auth/caller.ts";
import { pathOf, type Scope } from "../auth/scope.ts";
import type {
  AskRequest,
  AskResponse,
  CancelMessageRequest,
  CancelMessageResponse,
  MessageServiceService,
  OutgoingMessage,
  SendMessageRequest,
  SendMessageResponse,
  SubscribeMessagesRequest,
  SubscribeMessagesResponse,
  TraceMessageRequest,
  TraceMessageResponse,
} from "../../gen/caxton/v1/message.ts";
import { CancelOutcome } from "../../gen/caxton/v1/message.ts";
import type { ApiContext, CallInfo } from "../request.ts";
import { encodeMessage } from "./encode.ts";
import { encodeTraceEvent } from "./encode-trace.ts";
import { type Methods, streamOf, type StreamSource } from "./method.ts";
import { checkCancellation, checkMessage, refusal, refuse } from "./validate.ts";

const ASK_TIMEOUT_MAX_MS = 86_400_000;
const TRACE_TIMEOUT_DEFAULT_MS = 10_000;
const TRACE_TIMEOUT_MAX_MS = 300_000;
/** Share of the time until the caller's deadline that a trace may take. The answer needs the rest. */
const DEADLINE_SHARE = 0.9;
/** Share of limits.dedupWindowMs in which a retry may be accepted as new. The rest is for its way to the partition. */
const RETRY_AGE_SHARE = 0.75;
/** Approximate size of an envelope without its content. */
const ENVELOPE_BYTES = 512;

const ANY_SENDER = "*";
const CANCEL_OUTCOMES = {
  removed: CancelOutcome.REMOVED,
  stopping: CancelOutcome.STOPPING,
  finished: CancelOutcome.FINISHED,
  "not-found": CancelOutcome.NOT_FOUND,
} as const;

type Draft<T> = { -readonly [K in keyof T]: T[K] };

export function messageService(api: ApiContext): Methods<MessageServiceService> {
  return {
    sendMessage: (request: SendMessageRequest, call) => send(api, request, call),
    ask: (request: AskRequest, call) => ask(api, request, call),
    cancelMessage: (request: CancelMessageRequest, call) => cancel(api, request, call),
    traceMessage: (request: TraceMessageRequest, call) => trace(api, request, call),
    subscribeMessages: streamOf(messageSource(api), api),
  };
}

async function send(
  api: ApiContext,
  request: SendMessageRequest,
  call: CallInfo,
): Promise<SendMessageResponse> {
  const input = sendInput(api, request.message, "inform", call);
  const sent = await resultOf(input, api.kernel.messages.send(input));
  if (!sent.duplicate) api.metrics.messageAccepted();
  return sent;
}

export async function ask(
  api: ApiContext,
  request: AskRequest,
  call: CallInfo,
): Promise<AskResponse> {
  const input = askInput(api, request, call);
  const asked = await resultOf(input, api.kernel.messages.ask(input));
  if (!asked.duplicate) api.metrics.messageAccepted();
  return encodeAsked(api, conversationAskOf(api, request.message!), asked);
}

async function cancel(
  api: ApiContext,
  request: CancelMessageRequest,
  { caller }: CallInfo,
): Promise<CancelMessageResponse> {
  checkCancellation(request);
  const { receiver, id, client, sender } = request;
  const from =
    sender === ""
      ? { sender: clientNameOf(caller, client) || UNNAMED_CLIENT, isOwn: true }
      : { sender: sender === ANY_SENDER ? undefined : sender };
  return { outcome: CANCEL_OUTCOMES[await api.kernel.messages.cancel({ receiver, id, ...from })] };
}

/** Explains the failure of a late retry whose id the partition does not have. */
export function resultOf<R>({ isLookup, id }: SendInput, result: Promise<R>): Promise<R> {
  if (isLookup !== true) return result;
  return result.catch((error: unknown) => {
    if (!hasCode(error, "MESSAGE_NOT_FOUND")) throw error;
    const text = `An earlier attempt of message ${id} may have been accepted, and its id forgotten since (limits.dedupWindowMs).`;
    throw new CaxtonError("SEND_OUTCOME_UNKNOWN", text);
  });
}

/** The fields of an ask that tell whether a subscription to its conversation gets the reply. */
export type ConversationAsk = Pick<
  OutgoingMessage,
  "conversationId" | "receiver" | "replyWith" | "retryAgeMs"
> & {
  /** The last frame of the receiver's partition before the subscription, if the ask says so. */
  readonly subscribedAt: number | undefined;
};

/** Returns a copy, so that the content need not be kept until the reply. Undefined without a conversation id. */
export function conversationAskOf(
  api: ApiContext,
  ask: OutgoingMessage,
): ConversationAsk | undefined {
  const { conversationId, receiver, replyWith, retryAgeMs, subscriptionToken: token } = ask;
  if (conversationId === "") return undefined;
  const subscribedAt = token ? api.kernel.messages.frameAt(token, receiver) : undefined;
  return { conversationId, receiver, replyWith, retryAgeMs, subscribedAt };
}

export function encodeAsked(
  api: ApiContext,
  ask: ConversationAsk | undefined,
  asked: AskResult,
): AskResponse {
  const { id, duplicate, reply } = asked;
  const response = { id, duplicate, reply: encodeMessage(reply) };
  return ask && replyFollows(api, ask, asked) ? { ...response, replyFollows: true } : response;
}

/**
 * See `AskResponse.reply_follows`. The frames alone can't decide: owners report their frames periodically, so the token may be
 * older than the subscription.
 */
function replyFollows(api: ApiContext, ask: ConversationAsk, asked: AskResult): boolean {
  const { id, duplicate, isRepeatedByNode = false, replyFrame = Infinity, reply } = asked;
  const isRetried = isRepeatedByNode || ask.retryAgeMs !== undefined;
  return (
    reply.conversationId === ask.conversationId &&
    (!duplicate || (isRetried && replyFrame > (ask.subscribedAt ?? 0))) &&
    reply.inReplyTo === (ask.replyWith || id) &&
    reply.sender === escapeAddress(ask.receiver) &&
    api.kernel.messages.isLogged(reply.sender)
  );
}

export function askInput(api: ApiContext, request: AskRequest, call: CallInfo): Draft<AskInput> {
  const input: Draft<AskInput> = sendInput(api, request.message, "request", call);
  const asked = request.timeoutMs === 0 ? ASK_TIMEOUT_DEFAULT_MS : request.timeoutMs;
  if (asked > ASK_TIMEOUT_MAX_MS) {
    refuse([{ at: "timeout_ms", message: `must be at most ${ASK_TIMEOUT_MAX_MS}` }]);
  }
  const timeoutMs = Math.floor(Math.min(asked, call.remainingMs));
  if (timeoutMs <= 0) throw new CaxtonError("ASK_TIMEOUT");
  input.timeoutMs = timeoutMs;
  return input;
}

function addressesIn(scope: Scope): AddressScope {
  const { namespace, key, isPrefix = false } = scope;
  if (key !== undefined) return { address: pathOf({ ...scope, isPrefix: false }), isPrefix };
  return { address: namespace === undefined ? "" : `${pathOf(scope)}/`, isPrefix: true };
}

async function trace(
  api: ApiContext,
  { conversationId, messageId, anyId, timeoutMs, newestFirst }: TraceMessageRequest,
  call: CallInfo,
): Promise<TraceMessageResponse> {
  const roots = [
    { kind: "conversation", id: conversationId },
    { kind: "message", id: messageId },
    { kind: "any", id: anyId ?? "" },
  ] as const;
  const [root, other] = roots.filter(({ id }) => id !== "");
  if (root === undefined || other !== undefined) {
    throw refusal({ at: "conversation_id", message: "give either this or the id of a message" });
  }
  const wantedMs = timeoutMs === 0 ? TRACE_TIMEOUT_DEFAULT_MS : timeoutMs;
  const limitMs = Math.min(TRACE_TIMEOUT_MAX_MS, call.remainingMs * DEADLINE_SHARE);
  // Replays may take as long again as the search.
  const signal = AbortSignal.timeout(
    Math.max(0, Math.floor(Math.min(2 * wantedMs * DEADLINE_SHARE, limitMs))),
  );
  const rights = api.gate.rightsOf(call.caller);
  const { events, ...facts } = await api.kernel.history.trace(root, {
    timeoutMs: Math.min(wantedMs, limitMs),
    isNewestFirst: newestFirst === true,
    scopes: rights.scopesOf("contents.read").map(addressesIn),
  });
  try {
    const explained = await api.kernel.past.explain(events, signal);
    return { ...facts, events: explained.map(encodeTraceEvent), replayFailure: "" };
  } catch (error) {
    // Only the code, because the text may name an actor that the caller must not see.
    const replayFailure = signal.aborted ? "OVERLOADED" : asCaxtonError(error).code;
    return { ...facts, events: events.map(encodeTraceEvent), replayFailure };
  }
}

/** Validates a message and converts it for the kernel, without empty fields. Throws with all findings. */
export function sendInput(
  api: ApiContext,
  message: OutgoingMessage | undefined,
  performative: string,
  { caller, traceparent }: Pick<CallInfo, "caller" | "traceparent">,
): Draft<SendInput> {
  if (message === undefined) {
    throw refusal({ at: "message", message: "is required" });
  }
  checkMessage(message, api.config.current.limits.messageBytesMax);
  const input: Draft<SendInput> = {
    receiver: message.receiver,
    performative: message.performative === "" ? performative : message.performative,
    content: message.content,
    headers: message.headers,
  };
  if (message.id !== "") input.id = message.id;
  const ageMsMax = api.config.current.limits.dedupWindowMs * RETRY_AGE_SHARE;
  if (message.id !== "" && (message.retryAgeMs ?? 0) >= ageMsMax) input.isLookup = true;
  if (message.contentType !== "") input.contentType = message.contentType;
  for (const name of TEXT_FIELDS) if (message[name] !== "") input[name] = message[name];
  const client = clientNameOf(caller, message.client);
  if (client !== "") input.client = client;
  if (traceparent !== undefined && message.headers["traceparent"] === undefined) {
    input.headers = { ...message.headers, traceparent };
  }
  return input;
}

function messageSource(
  api: ApiContext,
): StreamSource<SubscribeMessagesRequest, SubscribeMessagesResponse, MessageFilter, MessageEvent> {
  return {
    filterOf: ({ address, performatives, conversationId, repliesFrom, client }, { caller }) => ({
      ...(repliesFrom !== "" && {
        replies: {
          actor: escapeAddress(repliesFrom),
          client: clientNameOf(caller, client) || UNNAMED_CLIENT,
        },
      }),
      ...(address === "" ? {} : { address: escapePrefix(address) }),
      ...(performatives.length === 0 ? {} : { performatives }),
      ...(conversationId === "" ? {} : { conversationId }),
    }),
    earlier: () => [],
    subscribe: (subscriber, { resumeToken }) =>
      api.kernel.messages.subscribe(subscriber, resumeToken === "" ? undefined : resumeToken),
    resumeToken: ({ resumeToken }) =>
      resumeToken === "" ? api.kernel.messages.resumeToken() : resumeToken,
    encode: ({ message, ...rest }) => ({ message: encodeMessage(message), ...rest }),
    bytesOf: ({ message }) => message.content.length + ENVELOPE_BYTES,
  };
}
