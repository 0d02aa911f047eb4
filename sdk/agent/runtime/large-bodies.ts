/**
 * Collects the bodies that the node sends in parts, ahead of their requests (see src/actors/message/large-bodies.ts), and frees
 * the copies of all large bodies.
 *
 * Owns these bodies until their requests come. An upgrade drops them. The node ends each body, unless the node crashes. So the
 * start of a body drops those that have been idle for long.
 */
import { INFORM } from "../../../src/actors/message/envelope-codes.ts";
import {
  BODY_AT_HEADER,
  BODY_BYTES_HEADER,
  BODY_ID_HEADER,
  BODY_PART,
  NO_BODY,
} from "../../../src/actors/message/large-bodies.ts";
import { draftOf } from "./draft.ts";
import { atEnd, type Handler, reply } from "./handlers.ts";
import { host } from "./host.ts";
import { log } from "./log.ts";
import { type IncomingMessage, ENVELOPE_BYTES_MAX } from "./message.ts";
import { nodeHeader } from "./requests.ts";

interface Upload {
  /** Has free space for the request's envelope before the body, so that the body is never copied. */
  readonly buffer: Uint8Array;
  received: number;
  seenMs: number;
}

type Code = (handler: Handler) => unknown;

/** Longer than a request waits for its actor, because its parts may be complete while it is still in the mailbox. */
const IDLE_MS_MAX = 600_000;
/** Applies if a new body finds no memory. */
const CROWDED_IDLE_MS_MAX = 60_000;
/** Size above which a request leaves garbage that is worth a collection. */
const LARGE_REQUEST_BYTES = 256 * 1024;
const LOST =
  "The actor no longer has the body of this request, for example because of a deployment. Send the request again.";

const uploads = new Map<string, Upload>();
/**
 * True after the handler of a large body. Frameworks keep their copies of it in cycles. The engine would collect these only
 * when its heap has grown by half, which may be more than the actor's memory.
 */
let hasGarbage = false;

/** Returns the code for a message: `handle`, unless the message is for the kit. Puts a complete body into its request. */
export function withBody(message: IncomingMessage, handle: Code): Code {
  if (hasGarbage) {
    host.collectGarbage();
    hasGarbage = false;
  }
  const id = message.mayBelongToBody ? nodeHeader(message, BODY_ID_HEADER) : undefined;
  if (id === undefined) {
    const isLarge = message.envelopeBytes > LARGE_REQUEST_BYTES;
    return isLarge && nodeHeader(message, "http-method") !== undefined
      ? leavingGarbage(handle)
      : handle;
  }
  if (message.performative === BODY_PART) {
    return (handler) => {
      const headers = { [BODY_AT_HEADER]: String(addPart(id, message)) };
      reply(handler, draftOf("", INFORM, { headers }));
    };
  }
  const upload = uploads.get(id);
  uploads.delete(id);
  if (upload === undefined || upload.received + ENVELOPE_BYTES_MAX < upload.buffer.length) {
    return refuse;
  }
  message.replaceContent(upload.buffer);
  return leavingGarbage(handle);
}

function leavingGarbage(handle: Code): Code {
  return (handler) => {
    atEnd(handler).add(() => void (hasGarbage = true));
    return handle(handler);
  };
}

function refuse(handler: Handler): void {
  log.warn(LOST);
  reply(handler, draftOf(LOST, INFORM, { headers: { "http-status": "503", "retry-after": "1" } }));
}

/** Returns the offset of the next part. */
function addPart(id: string, part: IncomingMessage): number {
  const at = Number(part.header(BODY_AT_HEADER));
  if (at === NO_BODY) {
    uploads.delete(id);
    return NO_BODY;
  }
  if (at === 0 && !uploads.has(id)) {
    host.collectGarbage();
    const bytes = ENVELOPE_BYTES_MAX + Number(part.header(BODY_BYTES_HEADER));
    const buffer = allocate(bytes, IDLE_MS_MAX) ?? allocate(bytes, CROWDED_IDLE_MS_MAX);
    if (buffer === undefined) return NO_BODY;
    uploads.set(id, { buffer, received: 0, seenMs: 0 });
  }
  const upload = uploads.get(id);
  if (upload === undefined) return 0;
  upload.seenMs = host.now();
  if (at === upload.received) {
    upload.buffer.set(part.content, ENVELOPE_BYTES_MAX + at);
    upload.received += part.content.length;
  }
  return upload.received;
}

function allocate(bytes: number, idleMsMax: number): Uint8Array | undefined {
  for (const [id, { seenMs }] of uploads) if (host.now() - seenMs > idleMsMax) uploads.delete(id);
  try {
    return new Uint8Array(bytes);
  } catch {
    return undefined;
  }
}
