/**
 * Constants of the protocol by which the node passes an HTTP body to an agent's SDK if it can't be one message. See "Large bodies" in docs/agents/web.md.
 *
 * The node first sends the body in parts, which the SDK collects in the actor's memory, and then the request. So an accepted
 * request is durable with its whole body, and its handler no longer depends on the node that received the request.
 */

/** Performative of the asks that carry the parts of a body. */
export const BODY_PART = "body";
/** Header of the parts and of their request: a random id of the body. */
export const BODY_ID_HEADER = "http-body";
/** Header of a part: the size of the whole body. */
export const BODY_BYTES_HEADER = "http-body-bytes";
/** Header of a part: its offset in the body. In the SDK's reply: the offset of the part that the SDK needs next. */
export const BODY_AT_HEADER = "http-body-at";
/** Special offset. From the node, it tells the SDK to discard the body. From the SDK, it says that there is no memory for the body. */
export const NO_BODY = -1;
/** Size of the request message's content. That content is the SHA-256 hash of the body, which tells a duplicate from a different request. */
export const BODY_DIGEST_BYTES = 32;

/** Header of a request: how many bytes of a response body fit into one reply and one turn. Absent if that is at least PART_BYTES_DEFAULT. */
export const PART_BYTES_HEADER = "http-part-bytes";
/** Half of the default of limits.effectsBytesMax. */
export const PART_BYTES_DEFAULT = 256 * 1024;

/** An SDK declares each of its features as an export of the program. The names of these exports have this prefix. */
export const FEATURE_PREFIX = "caxton:";
export const LARGE_BODIES_FEATURE = "caxton:large-bodies";
/** Declared if the runtime also frees the copies of a large body that has arrived as one message. */
export const WHOLE_BODIES_FEATURE = "caxton:whole-bodies";
/** Declared if the runtime can continue the timers that the host carries over in an upgrade. */
export const TIMERS_FEATURE = "caxton:carried-timers";
/** Declared if the program is a web application. */
export const APP_FEATURE = "caxton:app";
/** Declared if the program has an app and a handler of messages. */
export const BOTH_FEATURE = "caxton:app-and-handler";
/** Config key that tells a program with BOTH_FEATURE where HTTP requests go: "app" or "handler". */
export const REQUESTS_TO_CONFIG = "caxton.requestsTo";
