/**
 * Identifies the messages of clients. A message id is unique only together with the client that chose the id and the
 * receiver of the message. The id of an HTTP request is also scoped to its method and path, because a service may send the same event,
 * with the same id, to several routes.
 */
import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { uint16At } from "../../../base/bytes.ts";
import { supports } from "../../../base/cluster-version.ts";
import { namespaceOf } from "../../message/address.ts";
import { FLAG_WANTS_REPLY } from "../../message/envelope-codes.ts";
import {
  AT_CONTENT_TYPE,
  AT_PERFORMATIVE,
  envelopeFlags,
  envelopeParts,
  findHeader,
} from "../../message/envelope.ts";
import { isSeriesOfReceiver, type SeriesPlace, seriesPlaceOf } from "./id-series.ts";

export interface ClientMessage {
  /** Key that consists of the receiver, the client, the message id and, for an HTTP request, its route. */
  readonly key: string;
  /** Checksum that distinguishes a duplicate from a different message with the same key. */
  readonly digest: number;
  readonly wantsReply: boolean;
  /** Position of the id in its series (see id-series.ts). Set only if the id belongs to a series and the cluster version supports series. */
  readonly place?: SeriesPlace | undefined;
}

const SEPARATOR = "\0";
/** Length of a route's hash in a key. The route is hashed because its path can be long, and comes from anonymous callers. */
const ROUTE_LENGTH = 16;
/** Length of the hash that replaces the actor's key and the message id after the actor is deleted (see `erasedKeyOf`). */
const ERASED_LENGTH = 22;
/** Cache of the checksums of a performative and a content type, by their two bytes. */
const KIND_DIGESTS = new Uint32Array(0x10000);
/** Scratch buffer for building a key. The length of each of the key's three parts fits in 16 bits. */
const KEY = Buffer.allocUnsafeSlow(3 * 0x10000);

/** Part of the partition's state that decides the form of a key. */
interface KeyContext {
  readonly clusterVersion: number;
  readonly clients: { get(key: string): ClientMessage | undefined };
}

/** Returns the key of a client's message. Without `state`, returns the key in the form of cluster version 1, which has no route. */
export function clientKeyOf(bytes: Buffer, offset: number, state?: KeyContext): string {
  const key = keyWithoutRoute(bytes, offset);
  if (state === undefined || !supports(state.clusterVersion, "routeScopedIds")) return key;
  const path = findHeader(bytes, offset, "http-path");
  if (path === undefined) return key;
  const route = `${findHeader(bytes, offset, "http-method") ?? ""} ${path}`;
  const routed = key + SEPARATOR + hash("sha256", route, "base64").slice(0, ROUTE_LENGTH);
  // An id that was stored before cluster version 2 has no route in its key, so it matches every route until it expires.
  const isEarlier = state.clients.get(key) !== undefined && state.clients.get(routed) === undefined;
  return isEarlier ? key : routed;
}

/** Joins the receiver, the client and the id. The key is unambiguous, because addresses and client names never contain the separator. */
function keyWithoutRoute(bytes: Buffer, offset: number): string {
  const { id, sender, receiver, extensions } = envelopeParts(bytes, offset);
  // Copies the bytes into one buffer and decodes them once, which takes a third of the time of decoding and joining three strings.
  let length = 0;
  for (let at = receiver; at < extensions; at++) KEY[length++] = bytes[at]!;
  KEY[length++] = 0;
  for (let at = sender; at < receiver; at++) KEY[length++] = bytes[at]!;
  KEY[length++] = 0;
  for (let at = id; at < sender; at++) KEY[length++] = bytes[at]!;
  return KEY.toString("latin1", 0, length);
}

/**
 * The release 4974169 stored only the id of a message. If the migration no longer finds the message in the log, the id's entry gets
 * `UNKNOWN_DIGEST`, which matches any digest, and a key that starts with `UNSCOPED` instead of a receiver and a client.
 */
export const UNKNOWN_DIGEST = 0;
export const UNSCOPED = SEPARATOR + SEPARATOR;

export function isUnscoped(key: string): boolean {
  return key.startsWith(UNSCOPED);
}

export function unscopedKeyOf(key: string): string {
  return UNSCOPED + key.slice(key.indexOf(SEPARATOR, key.indexOf(SEPARATOR) + 1) + 1);
}

/** Whether the receiver in the key is an actor of the agent, which is given as `namespace/name`. */
export function isKeyOfAgent(key: string, agent: string): boolean {
  return key.startsWith(agent) && key.charAt(agent.length) === "/";
}

export function isKeyOfActor(key: string, address: string): boolean {
  return key.startsWith(address) && key.charAt(address.length) === SEPARATOR;
}

/** Returns the key that a message has after its receiver was deleted. It shows only the agent and the client. */
export function erasedKeyOf(key: string): string {
  const agent = key.slice(0, key.indexOf("/", key.indexOf("/") + 1) + 1);
  return [agent, clientIn(key), hash("sha256", key, "base64").slice(0, ERASED_LENGTH)].join(
    SEPARATOR,
  );
}

/** Returns 16 bytes that are the same for a key and for its erased form. */
export function hashOfKey(key: string): Buffer {
  return Buffer.from((isErased(key) ? key : erasedKeyOf(key)).slice(-ERASED_LENGTH), "base64");
}

export function isErased(key: string): boolean {
  return key.charAt(key.indexOf(SEPARATOR) - 1) === "/";
}

/** Returns the id's position in its series, if any. Needs `idSeries`: older nodes keep every id, so their recovery would lack space for replaced ids. */
export function placeIn(
  { clusterVersion }: Pick<KeyContext, "clusterVersion">,
  key: string,
): SeriesPlace | undefined {
  const place = supports(clusterVersion, "idSeries") ? seriesPlaceOf(key) : undefined;
  return place && (isSeriesOfReceiver(key, place) || key === withoutReceiver(key))
    ? place
    : undefined;
}

/** Returns the key that keeps a series' newest number after its receiver is deleted. The receiver becomes `namespace/-`, which is no actor's address. */
export function withoutReceiver(key: string): string {
  return `${namespaceOf(key)}/-${key.slice(key.indexOf(SEPARATOR))}`;
}

export function receiverIn(key: string): string {
  return key.slice(0, key.indexOf(SEPARATOR));
}

/** Returns the receiver, or undefined if the key is unscoped or its receiver was deleted. */
export function actorIn(key: string): string | undefined {
  const hasNone = isUnscoped(key) || isErased(key) || key === withoutReceiver(key);
  return hasNone ? undefined : receiverIn(key);
}

export function idIn(key: string): string {
  return key.split(SEPARATOR, 3)[2] ?? "";
}

/** Returns the name of the client in the key. */
export function clientIn(key: string): string {
  return key.split(SEPARATOR, 2)[1] ?? "";
}

/**
 * Returns the identity of a client's message. The digest leaves out headers and conversation fields, because clients
 * may change them at each attempt. For example, each attempt may have another trace id.
 */
export function clientMessageOf(bytes: Buffer, offset: number, state?: KeyContext): ClientMessage {
  const { content, end } = envelopeParts(bytes, offset);
  const key = clientKeyOf(bytes, offset, state);
  const kindDigest = (KIND_DIGESTS[uint16At(bytes, offset + AT_PERFORMATIVE)] ||= crc32(
    bytes.subarray(offset + AT_PERFORMATIVE, offset + AT_CONTENT_TYPE + 1),
  ));
  return {
    key,
    place: state && placeIn(state, key),
    digest: crc32(bytes.subarray(content, end), kindDigest),
    wantsReply: (envelopeFlags(bytes, offset) & FLAG_WANTS_REPLY) !== 0,
  };
}
