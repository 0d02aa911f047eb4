/**
 * How agents read long responses to HTTP requests in parts, and how they send long requests in parts.
 *
 * Responses:
 * 1. The request has the header PARTS_HEADER. If its value is WHOLE, the node replies only when the response has ended or fills a message.
 * 2. The response has the header REST_HEADER if there is more. Its value is a URL that only the node knows.
 * 3. The agent asks the node to GET this URL. The reply has the next part, and again REST_HEADER if there is more. With
 *    PARTS_HEADER the node replies as soon as it has any bytes. Without that header, it waits until they fill a message or the body ends.
 * 4. With the value PIPED of PARTS_HEADER, the node also sends the body to the client that waits for the handler's reply, as
 *    parts of this reply. The agent gets one message when all has been sent.
 * 5. An agent that does not need the rest of the body asks the node to DELETE the URL.
 * 6. The response has the header REPEAT_HEADER if it has no byte of the body yet and the request may be repeated. Its value is
 *    the number of attempts that are left, a space and the Idempotency-Key. If the first read then fails with the fact
 *    "broken", the agent can send the request again with this key.
 *
 * Requests whose body exceeds BODY_BYTES_CONFIG:
 * 1. The agent asks the node to POST the first part of the body to BODY_URL. The reply has a URL in the header BODY_HEADER.
 * 2. The agent can POST more parts to this URL.
 * 3. The agent sends the actual request, with this URL in the header BODY_HEADER and with the rest of the body.
 *
 * An agent that no longer waits for a response or another reply asks the node to DELETE CALL_URL with the number of its ask.
 */

export const PARTS_HEADER = "caxton-parts";
export const PIPED = "piped";
export const WHOLE = "whole";
export const REST_HEADER = "caxton-rest";
export const RESPONSE_URL = "caxton:response";
export const REPEAT_HEADER = "caxton-repeat";
export const BODY_HEADER = "caxton-body";
export const BODY_URL = "caxton:request";
/** Config key with the size of the largest body that one ask can have. It has no value if the agent can't send large contents. */
export const BODY_BYTES_CONFIG = "caxton.bodyBytesMax";
export const CALL_URL = "caxton:call";
/** Request header that tells the node not to follow redirects, so that the agent gets the redirect response itself. */
export const REDIRECT_HEADER = "caxton-redirect";
export const REDIRECT_STATUSES: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
/** Header of responses to redirected requests: the URL that the response came from. */
export const URL_HEADER = "caxton-url";
/** Header in the envelope of a call's failure: a space-separated list of its facts, which may be empty. */
export const FAILURE_HEADER = "caxton-failure";
/**
 * Facts that an SDK uses to decide on a retry. Nodes and logs of earlier releases lack FAILURE_HEADER, and the SDKs then read the error's text.
 * - "broken": the rest of a response is lost. The request may be sent again if its response had REPEAT_HEADER.
 * - "timeout": egress.timeoutMs has passed.
 * - "idempotent": the outcome of a POST or PATCH is unknown, and the egress rule for the request allows retries.
 */
export type FailureFact = "broken" | "timeout" | "idempotent";
/** Prefix of the headers that only the gateway may set in a response. */
export const OWN_HEADERS = "caxton-";
/** The node's response to a DELETE that cancels a call or discards the rest of a response. */
export const NO_CONTENT = "HTTP/1.1 204 No Content\r\n\r\n";

const CANCEL = new RegExp(`^DELETE ${CALL_URL}/(\\d+) `);
const CANCEL_BYTES_MAX = 64;

/** Returns the number of the ask that a request cancels, if it does. */
export function cancelledAskOf(request: Buffer): number | undefined {
  const number = CANCEL.exec(request.toString("latin1", 0, CANCEL_BYTES_MAX))?.[1];
  return number === undefined ? undefined : Number(number);
}

/** Whether a method, or the request that begins with this text, has the same effect when sent twice (RFC 9110, section 9.2.2). */
export function isIdempotent(start: string): boolean {
  return !start.startsWith("POST") && !start.startsWith("PATCH");
}

/** If `part` ends in the middle of a UTF-8 character, returns how many bytes of that character it has. Otherwise returns 0. */
export function openCharacterBytes(part: Uint8Array): number {
  for (let length = 1; length <= Math.min(3, part.byteLength); length++) {
    const byte = part.at(-length)!;
    if (byte < 0x80) return 0;
    const characterBytes = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2;
    if (byte >= 0xc0) return length < characterBytes ? length : 0;
  }
  return 0;
}
