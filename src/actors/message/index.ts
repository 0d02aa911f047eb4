/**
 * Actor addresses, and the binary form of messages and effects.
 *
 * May use no other folder of actors.
 */
export {
  agentOf,
  escapeAddress,
  escapeKey,
  escapePrefix,
  formatAddress,
  hashAddress,
  hashAddressText,
  namespaceOf,
  parseAddress,
  parsePlainAddress,
  partitionOf,
  partitionOfReceiver,
  plainAddress,
  splitAgent,
  textHash,
  unescapeAddress,
} from "./address.ts";
export type { AgentRefusal } from "./agent-refusal.ts";
export { waitsForAsker } from "./ask-chain.ts";
export { BinaryReader, BinaryWriter } from "./binary.ts";
export { contentBytesOf, isPart, isStub } from "./content-parts.ts";
export {
  EFFECT_ASK,
  EFFECT_AT_FLAGS,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_AT_SHORT,
  EFFECT_DESTROY,
  EFFECT_EMIT,
  EFFECT_HANDLER,
  EFFECT_HANDLER_AT_NUMBER,
  EFFECT_HANDLER_END,
  EFFECT_HANDLER_HEADER_BYTES,
  EFFECT_KEYED_HEADER_BYTES,
  EFFECT_REPLY,
  EFFECT_SEND,
  EFFECT_SHORT_REQUEST,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
  EFFECT_TIMER_AT_DELAY,
  EFFECT_TIMER_AT_EVERY,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_CANCEL,
  EFFECT_TIMER_HEADER_BYTES,
  EFFECT_TIMER_SET,
  EFFECT_UNNUMBERED,
  effectOffsets,
  EffectRing,
  HANDLER_DONE,
  HANDLER_REFUSED,
  keyedEffect,
  sentMessageAt,
  sentMessages,
} from "./effects.ts";
export {
  FLAG_CANCEL,
  NOTICE_CORRELATION,
  SHIELD_HEADER,
  FLAG_CLIENT,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
  TAG_CONVERSATION_ID,
  TEXT_FIELDS,
} from "./envelope-codes.ts";
export {
  AT_CONTENT_BYTES,
  AT_CORRELATION,
  AT_TOTAL,
  decodeMessage,
  encodeEnvelope,
  ENVELOPE_HEADER_BYTES,
  envelopeFlags,
  envelopeParts,
  findExtension,
  findHeader,
  idOf,
  isClientAsk,
  MESSAGE_ID_BYTES_MAX,
  receiverHash,
  receiverOf,
} from "./envelope.ts";
export { arrivesHere } from "./frame-messages.ts";
export { BODY_HEADER, BODY_URL, CALL_URL, OWN_HEADERS, REST_HEADER } from "./http-parts.ts";
export {
  APP_FEATURE,
  BODY_AT_HEADER,
  BODY_BYTES_HEADER,
  BODY_ID_HEADER,
  BODY_PART,
  BOTH_FEATURE,
  FEATURE_PREFIX,
  LARGE_BODIES_FEATURE,
  NO_BODY,
  PART_BYTES_DEFAULT,
  PART_BYTES_HEADER,
  WHOLE_BODIES_FEATURE,
} from "./large-bodies.ts";
export { idempotencyKeyOf, messageIdPrefix } from "./message-id.ts";
export type { Message } from "./message.ts";
export { type AfterRestore, doubtUntilMs, OLD_WORK_HEADER, type Resumption } from "./old-work.ts";
export { ASK_AT_DEADLINE, TIMER_AT_DUE, TIMER_AT_PAYLOAD } from "./older-effects.ts";
export {
  HTTP_CONTENT_TYPE,
  httpServerOf,
  RESERVED_NAMESPACE,
  servedByNode,
} from "./served-by-node.ts";
export { TASK_ADDRESS } from "./task-headers.ts";
export { QUEUE_NAME, QUEUE_NAME_RULE } from "./task-rules.ts";
export {
  CLOSE_REASON_BYTES_MAX,
  CLOSE_UNKNOWN,
  isAgentCloseCode,
  SOCKET_CODE_HEADER,
  SOCKET_EVENT_HEADER,
  SOCKET_EXCEPT_HEADER,
  SOCKET_HEADER,
  SOCKET_HOLDER_HEADER,
  SOCKET_KEY_PREFIX,
  SOCKET_NUMBER_HEADER,
  SOCKET_OPENED,
  SOCKET_REASON_HEADER,
  SOCKET_RETRIES_FEATURE,
  SOCKET_UNKNOWN,
  SOCKET_UNLISTED_HEADER,
  type SocketEvent,
} from "./socket-headers.ts";
export {
  CANCELLED_HEADER,
  HTTP_STATUS,
  INTERRUPTED_HEADER,
  isServerError,
  LENGTH_HEADER,
  REQUEST_ID_HEADER,
  RESUME_HEADER,
  SOCKET_PREFIX,
  STATUS_HEADER,
  STOP_HEADER,
  STREAM_MS_HEADER,
  STREAM_PREFIX,
} from "./web-headers.ts";
export { shortenRequests } from "./logged-requests.ts";
export { isCancellationNotice } from "./cancellation.ts";
