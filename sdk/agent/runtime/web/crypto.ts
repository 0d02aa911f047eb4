/** Defines `crypto`. Random values come from the seed of the turn, so that a replay gets the same values. */
import { blockBytesOf, digest, hmac } from "../digest.ts";
import { host } from "../host.ts";
import { define } from "./define.ts";
import { DOMException } from "./dom-exception.ts";

const RANDOM_BYTES_MAX = 65_536;

function getRandomValues<T extends ArrayBufferView>(view: T): T {
  if (view.byteLength > RANDOM_BYTES_MAX) {
    const text = `getRandomValues fills at most ${RANDOM_BYTES_MAX} bytes, not ${view.byteLength}`;
    throw new DOMException(text, "QuotaExceededError");
  }
  const bytes = bytesOf(view);
  for (let i = 0; i < bytes.length; i++) bytes[i] = host.random() * 256;
  return view;
}

function randomUUID(): string {
  const bytes = getRandomValues(new Uint8Array(16));
  bytes[6] = (bytes[6]! & 0x0f) | 0x40;
  bytes[8] = (bytes[8]! & 0x3f) | 0x80;
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

type Algorithm =
  | string
  | { readonly name: string; readonly hash?: Algorithm; readonly length?: number };

const HASHES: readonly string[] = ["SHA-1", "SHA-256", "SHA-384", "SHA-512"];

class CryptoKey {
  readonly type = "secret";
  readonly algorithm: object;
  readonly extractable: boolean;
  readonly usages: readonly string[];
  readonly #secret: Uint8Array;

  constructor(secret: Uint8Array, hash: string, extractable: boolean, usages: readonly string[]) {
    this.#secret = secret;
    this.algorithm = { name: "HMAC", hash: { name: hash }, length: secret.length * 8 };
    this.extractable = extractable;
    this.usages = usages;
  }

  static secretOf(key: CryptoKey): Uint8Array {
    return key.#secret;
  }
}

const subtle = {
  digest: async (algorithm: Algorithm, data: ArrayBuffer | ArrayBufferView) =>
    digest(hashOf(algorithm), bytesOf(data)).buffer,

  importKey: async (
    format: string,
    data: unknown,
    algorithm: Algorithm,
    extractable: boolean,
    usages: readonly string[],
  ) => {
    const hash = hmacHashOf(algorithm);
    if (format === "raw") {
      const secret = bytesOf(data as ArrayBufferView).slice();
      return new CryptoKey(secret, hash, extractable, usages);
    }
    const { k } = data as { k?: string };
    if (format !== "jwk" || k === undefined) throw unsupported(`keys of format ${format}`);
    const text = atob(k.replaceAll("-", "+").replaceAll("_", "/"));
    const secret = Uint8Array.from(text, (char) => char.charCodeAt(0));
    return new CryptoKey(secret, hash, extractable, usages);
  },

  exportKey: async (format: string, key: CryptoKey) => {
    if (!key.extractable) throw new DOMException("key is not extractable", "InvalidAccessError");
    const secret = CryptoKey.secretOf(key);
    if (format === "raw") return secret.slice().buffer;
    if (format !== "jwk") throw unsupported(`keys of format ${format}`);
    const text = btoa(Array.from(secret, (byte) => String.fromCharCode(byte)).join(""));
    const k = text.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
    const { hash } = key.algorithm as { hash: { name: string } };
    const alg = hash.name.replace("SHA-", "HS");
    return { kty: "oct", k, alg, ext: true, key_ops: [...key.usages] };
  },

  generateKey: async (algorithm: Algorithm, extractable: boolean, usages: readonly string[]) => {
    const hash = hmacHashOf(algorithm);
    const bits = (algorithm as { length?: number }).length ?? blockBytesOf(hash) * 8;
    return new CryptoKey(getRandomValues(new Uint8Array(bits / 8)), hash, extractable, usages);
  },

  sign: async (_algorithm: Algorithm, key: CryptoKey, data: ArrayBuffer | ArrayBufferView) =>
    signatureOf(use(key, "sign"), bytesOf(data)).buffer,

  verify: async (
    _algorithm: Algorithm,
    key: CryptoKey,
    signature: ArrayBuffer | ArrayBufferView,
    data: ArrayBuffer | ArrayBufferView,
  ) => {
    const right = signatureOf(use(key, "verify"), bytesOf(data));
    const given = bytesOf(signature);
    let differing = right.length ^ given.length;
    for (let i = 0; i < right.length; i++) differing |= right[i]! ^ (given[i] ?? 0);
    return differing === 0;
  },
};

for (const name of ["encrypt", "decrypt", "deriveKey", "deriveBits", "wrapKey", "unwrapKey"]) {
  Reflect.set(subtle, name, async () => {
    throw unsupported(`crypto.subtle.${name}`);
  });
}

function use(key: CryptoKey, usage: string): CryptoKey {
  if (key instanceof CryptoKey && key.usages.includes(usage)) return key;
  throw new DOMException(`The key can't be used to ${usage}`, "InvalidAccessError");
}

function signatureOf(key: CryptoKey, data: Uint8Array): Uint8Array<ArrayBuffer> {
  const { name } = (key.algorithm as { hash: { name: string } }).hash;
  return hmac(name, CryptoKey.secretOf(key), data);
}

function hashOf(algorithm: Algorithm): string {
  const name = (typeof algorithm === "string" ? algorithm : algorithm.name).toUpperCase();
  if (HASHES.includes(name)) return name;
  throw unsupported(`the algorithm ${name}`);
}

function hmacHashOf(algorithm: Algorithm): string {
  const { name, hash } = typeof algorithm === "string" ? { name: algorithm } : algorithm;
  if (name.toUpperCase() !== "HMAC") throw unsupported(`the algorithm ${name}`);
  return hashOf(hash ?? "SHA-256");
}

function unsupported(what: string): DOMException {
  const text = `${what} is not there: agents have digests and HMAC; bundle a package such as @noble/ciphers or @noble/curves`;
  return new DOMException(text, "NotSupportedError");
}

function bytesOf(data: ArrayBuffer | ArrayBufferView): Uint8Array {
  if (!ArrayBuffer.isView(data)) return new Uint8Array(data);
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

define({ CryptoKey, crypto: { getRandomValues, randomUUID, subtle } });
