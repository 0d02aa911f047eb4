/** Constants of the protocol for streamed responses between the node and the SDKs. See "Streams in other languages" in docs/agents/web.md. */

/** Start of a stream's id. A request that may be answered with a stream has this id as its `replyWith`. */
export const STREAM_PREFIX = "stream.";
/** Start of the address of a WebSocket. */
export const SOCKET_PREFIX = "socket:";

/** Header with the HTTP status, in a reply or in the first part of a stream. */
export const STATUS_HEADER = "http-status";
export const HTTP_STATUS = /^[2-5]\d\d$/;
export const isServerError = (status: string | undefined): boolean => /^5\d\d$/.test(status ?? "");
/** Header of a reply to HEAD: the length of the body that GET would have. */
export const LENGTH_HEADER = "http-length";
/** Header of a request: the time limit for its stream. The reply has this header too if the limit ended the stream early. */
export const STREAM_MS_HEADER = "http-stream-ms";
/**
 * Header of a request whose stream must end when the caller disconnects. The agent sets the same header on its first part, with the path of an
 * event (`ctx.event`) as the value. The node settles that event when the caller has disconnected.
 */
export const STOP_HEADER = "http-stream-stop";
/** Header of a reply: the id of the stream to send as the response. If that is the stream of the same request, the reply also ends the stream. */
export const RESUME_HEADER = "http-resume";
/** If a stream's HTTP status is 400 or more, the reply that ends the stream repeats the status in this header. */
export const STREAM_STATUS_HEADER = "http-stream-status";
/** Header of an empty part that the node writes when it ends the handler of a stream, such as for a deployment. */
export const INTERRUPTED_HEADER = "http-stream-interrupted";
/** Header of the empty part with which an SDK ends the stream of a cancelled handler. */
export const CANCELLED_HEADER = "http-stream-cancelled";
/** Header of a request: an id of the caller's choice, by which it can cancel the request before it has a response. */
export const REQUEST_ID_HEADER = "caxton-request-id";
