/**
 * Actor addresses: `namespace/agent/key`, in two forms. People, programs and the API use the plain form, with the key
 * as it is. Storage, NATS subjects, the address hash and the ABI of modules use the escaped form, whose key has no `/`,
 * `.`, `*`, `>` or space. A text does not show which form it has, so each form has its own parser.
 */
import { CaxtonError, shorten } from "../../base/errors.ts";

export const SLOTS = 4096;
export const KEY_BYTES_MAX = 256;
const DEFAULT_KEY = "default";
const SHOWN_LENGTH_MAX = 120;

/**
 * Maximum length of an escaped address in bytes: two names of 63 bytes, two slashes, and a key in which every byte is
 * escaped.
 */
export const ADDRESS_BYTES_MAX = 63 + 1 + 63 + 1 + KEY_BYTES_MAX * 3;

export const FNV_OFFSET = 0x811c9dc5;
export const FNV_PRIME = 0x01000193;
const SLASH = 0x2f;
const TILDE = 0x7e;

const NAME = 1;
const KEY = 2;
/** For each byte value, the parts of an escaped address in which it may occur, as a bit mask of NAME and KEY. */
const BYTE_CLASS = new Uint8Array(256);
for (const c of "abcdefghijklmnopqrstuvwxyz0123456789-") BYTE_CLASS[c.charCodeAt(0)] = NAME | KEY;
for (const c of "ABCDEFGHIJKLMNOPQRSTUVWXYZ_~") BYTE_CLASS[c.charCodeAt(0)] = KEY;

const NAME_PATTERN = /^[a-z0-9-]{1,63}$/;
/** Matches a key that needs no escapes. */
const PLAIN_KEY = /^[\w-]*$/;

const utf8 = new TextEncoder();
const utf8Strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export interface Address {
  readonly namespace: string;
  readonly agent: string;
  /** Key of the actor, in its plain form without escapes. */
  readonly key: string;
}

function isName(text: string): boolean {
  return NAME_PATTERN.test(text);
}

export function escapeKey(key: string): string {
  if (PLAIN_KEY.test(key)) return key;
  let escaped = "";
  for (const byte of utf8.encode(key)) {
    const plain = byte !== TILDE && ((BYTE_CLASS[byte] ?? 0) & KEY) !== 0;
    escaped += plain
      ? String.fromCharCode(byte)
      : `~${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return escaped;
}

export function formatAddress(address: Address): string {
  return `${address.namespace}/${address.agent}/${escapeKey(address.key)}`;
}

/** Returns the agent in an actor's address, in the form `namespace/name`. */
export function agentOf(address: string): string {
  return address.slice(0, address.lastIndexOf("/"));
}

/** Returns the namespace in an actor's address, or in the name of an agent in the form `namespace/name`. */
export function namespaceOf(address: string): string {
  return address.slice(0, address.indexOf("/"));
}

/** Splits the name of an agent in the form `namespace/name`. */
export function splitAgent(agent: string): { readonly namespace: string; readonly name: string } {
  const namespace = namespaceOf(agent);
  return { namespace, name: agent.slice(namespace.length + 1) };
}

/** Parses an actor address in its escaped form. Throws INVALID_ADDRESS if the address is not valid. */
export function parseAddress(escaped: string): Address {
  return parsed(escaped, (key) => unescapeKey(key, escaped));
}

/**
 * Parses an actor address in its plain form. If the key is missing, it is `default`. Throws INVALID_ADDRESS if the
 * address is not valid.
 */
export function parsePlainAddress(text: string): Address {
  return parsed(text, (key) => key);
}

/** Converts a plain address to the escaped form. Throws INVALID_ADDRESS if the address is not valid. */
export function escapeAddress(text: string): string {
  return formatAddress(parsePlainAddress(text));
}

/** Converts an escaped address to the plain form. A client's name, which has no slash, is returned unchanged. */
export function plainAddress(escaped: string): string {
  if (!escaped.includes("~") || !escaped.includes("/")) return escaped;
  const { namespace, agent, key } = parseAddress(escaped);
  return `${namespace}/${agent}/${key}`;
}

/**
 * Converts an escaped address from a client to the plain form. Throws INVALID_ADDRESS if the address is not valid, or is not escaped in the
 * canonical way. If other spellings were accepted, one actor could have several NATS subjects, with different permissions.
 */
export function unescapeAddress(escaped: string): string {
  const address = plainAddress(escaped);
  const valid = escapeAddress(address);
  if (valid !== escaped) throw bad(escaped, `its escaped form is "${shown(valid)}"`);
  return address;
}

/** Returns the partition of an actor from its plain address. Throws INVALID_ADDRESS if the address is not valid. */
export function partitionOfReceiver(text: string, partitions: number): number {
  return partitionOf(hashAddressText(escapeAddress(text)), partitions);
}

/** Escapes an address prefix that a user has typed, for searches by prefix. */
export function escapePrefix(text: string): string {
  const [namespace = "", agent, ...key] = text.split("/");
  if (agent === undefined || key.length === 0) return text;
  return `${namespace}/${agent}/${escapeKey(key.join("/"))}`;
}

function parsed(text: string, keyOf: (given: string) => string): Address {
  const [namespace = "", agent = "", ...rest] = text.split("/");
  if (!isName(namespace)) throw bad(text, `the namespace "${shown(namespace)}" is not valid`);
  if (!isName(agent)) throw bad(text, `the agent name "${shown(agent)}" is not valid`);
  const key = keyOf(rest.length === 0 ? DEFAULT_KEY : rest.join("/"));
  if (key.length === 0) throw bad(text, "the key is empty");
  const bytes = Buffer.byteLength(key);
  if (bytes > KEY_BYTES_MAX) {
    throw bad(text, `the key has ${String(bytes)} bytes, the maximum is ${String(KEY_BYTES_MAX)}`);
  }
  return { namespace, agent, key };
}

function unescapeKey(escaped: string, text: string): string {
  if (!escaped.includes("~")) return escaped;
  const bytes: number[] = [];
  for (let i = 0; i < escaped.length; i++) {
    if (escaped[i] !== "~") {
      bytes.push(escaped.charCodeAt(i));
      continue;
    }
    const hex = escaped.slice(i + 1, i + 3);
    if (!/^[0-9A-F]{2}$/.test(hex)) {
      throw bad(text, `"~" in a key is followed by two upper-case hex digits, found "${hex}"`);
    }
    bytes.push(parseInt(hex, 16));
    i += 2;
  }
  try {
    return utf8Strict.decode(Uint8Array.from(bytes));
  } catch {
    throw bad(text, "the escaped key is not UTF-8");
  }
}

function bad(text: string, why: string): CaxtonError {
  return new CaxtonError("INVALID_ADDRESS", `"${shown(text)}" is not an address: ${why}.`);
}

function shown(text: string): string {
  return shorten(text, SHOWN_LENGTH_MAX);
}

/** Returns the FNV-1a hash of the text's code units. Digests and Bloom filters are stored, so it must never change. */
export function textHash(text: string): number {
  let hash = FNV_OFFSET;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), FNV_PRIME);
  return hash;
}

/**
 * Returns the 32-bit FNV-1a hash of an escaped address without its slashes, or -1 if the bytes are not a valid escaped
 * address. The NATS subject mapping `partition(P,1,2,3)` computes the same hash.
 */
export function hashAddress(bytes: Uint8Array, offset: number, length: number): number {
  if (length > ADDRESS_BYTES_MAX) return -1;
  let hash = FNV_OFFSET;
  let slashes = 0;
  let part = 0;
  let isEscaped = false;
  for (let i = offset; i < offset + length; i++) {
    const byte = bytes[i]!;
    if (byte === SLASH) {
      if (part === 0 || part > 63) return -1;
      slashes++;
      part = 0;
      if (slashes > 2) return -1;
      continue;
    }
    if ((BYTE_CLASS[byte]! & (slashes < 2 ? NAME : KEY)) === 0) return -1;
    if (byte === TILDE) isEscaped = true;
    hash = Math.imul(hash ^ byte, FNV_PRIME);
    part++;
  }
  if (slashes < 2 || part === 0) return -1;
  if (isEscaped ? !isWellEscaped(bytes, offset, length) : part > KEY_BYTES_MAX) return -1;
  return hash >>> 0;
}

/**
 * Whether the key in an address is escaped in the only valid way. If there were several valid ways, one actor could
 * have several addresses.
 */
function isWellEscaped(bytes: Uint8Array, offset: number, length: number): boolean {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset + offset, length).toString("latin1");
  try {
    return formatAddress(parseAddress(text)) === text;
  } catch {
    return false;
  }
}

/**
 * Buffer for the bytes of an address. It is one byte longer than the longest address, so that an address that is too
 * long is recognised.
 */
const scratch = new Uint8Array(ADDRESS_BYTES_MAX + 1);

export function hashAddressText(address: string): number {
  const { read, written } = utf8.encodeInto(address, scratch);
  return read < address.length ? -1 : hashAddress(scratch, 0, written);
}

export function slotOf(hash: number): number {
  return hash % SLOTS;
}

/**
 * Returns the partition of an address hash. `partitions` is a power of two, so a bit mask gives the remainder of the
 * division by `partitions`.
 */
export function partitionOf(hash: number, partitions: number): number {
  return hash & (SLOTS - 1) & (partitions - 1);
}
