/**
 * Converts a value of JavaScript to a content, which is whole, or refuses the value. docs/contents.md has the rule.
 *
 * The runtime of agents, the client library and the browser client share this file, so it imports nothing.
 */

const TEXT_TYPE = "text/plain";
const JSON_TYPE = "application/json";
const BYTES_TYPE = "application/octet-stream";

/** A Blob or a File. Each platform reads it in its own way. */
export interface BlobLike {
  readonly size: number;
  readonly type: string;
  arrayBuffer(): Promise<ArrayBuffer>;
}

interface Encoded {
  /** Bytes are not copied. */
  readonly body: string | Uint8Array | BlobLike;
  readonly type: string;
}

type Fields = Record<string, unknown>;

/** Depth from which the walk looks for cycles. Looking earlier would slow all ordinary contents. */
const CYCLE_DEPTH = 32;
/** Keys of a path that an error shows. */
const PATH_KEYS_MAX = 8;

const { getPrototypeOf, keys: keysOf, prototype: PLAIN } = Object;
const { isArray } = Array;
// oxlint-disable-next-line typescript/unbound-method -- It is only compared.
const DATE_TO_JSON = Date.prototype.toJSON;

/** Prototype of the last instance that had its data in fields. Saves the checks for the other items of a list. */
let ordinary: unknown = PLAIN;

/** The runtime of agents replaces this test, because its engine keeps no source text. */
export const classes = {
  mayHavePrivateFields: (Class: object): boolean =>
    /\.#[\w$]/.test(Function.prototype.toString.call(Class)),
};

/** Throws a TypeError with the code INVALID_CONTENT if a part of the value would be lost. */
export function encode(value: unknown): Encoded {
  if (typeof value === "string") return { body: value, type: TEXT_TYPE };
  const body = binaryOf(value);
  if (body === undefined) return { body: jsonOf(value), type: JSON_TYPE };
  return { body, type: body instanceof Uint8Array ? BYTES_TYPE : body.type || BYTES_TYPE };
}

/** Returns undefined for a value that is not bytes. */
export function binaryOf(value: unknown): Uint8Array | BlobLike | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  if (getPrototypeOf(value) === PLAIN || isArray(value)) return undefined;
  if (value instanceof Uint8Array) return value;
  if (ArrayBuffer.isView(value))
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (isBuffer(value)) return new Uint8Array(value);
  return isBlob(value) ? value : undefined;
}

/** Like JSON.stringify, but keeps maps, sets and errors, and throws instead of losing data. */
export function jsonOf(value: unknown): string {
  let form: unknown;
  try {
    form = formOf(value, "", 0, undefined);
  } catch (error) {
    throw error instanceof Loss ? refusal(error.what + placeOf(error.path), error.hint) : error;
  }
  const json = JSON.stringify(form) as string | undefined;
  if (json === undefined) throw refusal(nameOf(form), "Send a text, bytes or a value of JSON.");
  return json;
}

export function refusal(what: string, hint: string): TypeError {
  const code = "INVALID_CONTENT";
  return Object.assign(new TypeError(`${what} can't be sent (${code}). ${hint}`), { code });
}

/** Ends the walk, and collects the path to the value on its way up. */
class Loss extends Error {
  readonly path: (string | number)[] = [];
  readonly what: string;
  readonly hint: string;

  constructor(what: string, hint: string) {
    super();
    this.what = what;
    this.hint = hint;
  }
}

/** Returns a value that JSON.stringify writes whole. Copies only the objects in which something needs another form. */
function formOf(
  given: unknown,
  key: string | number,
  depth: number,
  ancestors: Set<unknown> | undefined,
): unknown {
  let value = given;
  const toJSON = (given as Fields | null | undefined)?.["toJSON"];
  if (typeof toJSON === "function") {
    if (toJSON === DATE_TO_JSON) {
      if (Number.isNaN(Number(given))) throw new Loss("an invalid Date", "Use null.");
      return given;
    }
    value = toJSON.call(given, String(key));
  }
  if (typeof value !== "object" || value === null) return primitive(value, key);
  if (depth >= CYCLE_DEPTH) {
    ancestors ??= new Set();
    if (ancestors.has(given)) throw new Loss("a circular reference", "Refer to objects by ids.");
    ancestors.add(given);
  }
  let source = value;
  let keys: string[] | undefined;
  if (!isArray(value)) {
    const prototype: unknown = getPrototypeOf(value);
    if (prototype !== PLAIN && prototype !== ordinary) source = instance(value);
    if (source === value || !isArray(source)) keys = keysOf(source);
    if (keys?.length === 0 && prototype !== PLAIN && source === value && hidesData(value))
      throw new Loss(nameOf(value), "JSON would make it {}. Copy its data, or define toJSON.");
  }
  const { length } = keys ?? (source as unknown[]);
  let form = source;
  let name: string | number = 0;
  try {
    for (let at = 0; at < length; at++) {
      name = keys === undefined ? at : keys[at]!;
      const item = (source as Fields)[name];
      // Saves a call for most values. The difference is NaN for a number that is not finite.
      if (typeof item === "string" || (typeof item === "number" && item - item === 0)) continue;
      if (item === null || typeof item === "boolean") continue;
      const itemForm = formOf(item, name, depth + 1, ancestors);
      if (itemForm === item) continue;
      if (form === source) form = isArray(source) ? [...(source as unknown[])] : { ...source };
      (form as Fields)[name] = itemForm;
    }
  } catch (error) {
    if (error instanceof Loss) error.path.unshift(name);
    throw error;
  }
  ancestors?.delete(given);
  return form;
}

function primitive(value: unknown, key: string | number): unknown {
  if (typeof value === "number" && !Number.isFinite(value))
    throw new Loss(String(value), "JSON has only finite numbers. Use null or a string.");
  // A function in a field is a method, and is left out. In a list it would become null.
  const isLost = typeof value === "function" && typeof key === "number";
  if (isLost || typeof value === "bigint" || typeof value === "symbol")
    throw new Loss(nameOf(value), "Convert it to a value of JSON, such as a string.");
  return value;
}

/** Returns an object or an array that has all data of an instance in its enumerable fields. */
function instance(value: object): object {
  if (value instanceof Map || value instanceof Set) {
    if (Object.values(value).some((field) => typeof field !== "function"))
      throw new Loss(`${nameOf(value)} with entries and fields`, "Give its class a method toJSON.");
    return value instanceof Map ? mapForm(value) : [...value];
  }
  const tag = tagOf(value);
  if (value instanceof Error || tag === "Error") {
    const { name, message, cause, errors } = value as AggregateError;
    return { name, message, cause, errors, ...value };
  }
  if (tag === "Number") primitive(Number(value), "");
  if (isWrittenWhole(value, tag)) return value;
  if (tag === "DataView" || isBuffer(value) || isBlob(value))
    throw new Loss(nameOf(value), "Send bytes as the whole content, or as base64 in a field.");
  if (has(value, "then")) throw new Loss(nameOf(value), "Await it first.");
  // Streams, requests and responses have fields, but their data is not in them.
  if (["getReader", "getWriter", "unpipe", "arrayBuffer"].some((method) => has(value, method)))
    throw new Loss(nameOf(value), "Read it first, and send its text or bytes.");
  if (tag === "Object") ordinary = getPrototypeOf(value);
  return value;
}

/** JSON.stringify unwraps boxed primitives, and writes each element of a typed array. */
function isWrittenWhole(value: object, tag: string): boolean {
  if (ArrayBuffer.isView(value)) return tag !== "DataView";
  return tag === "Number" || tag === "String" || tag === "Boolean";
}

/** A map is an object, like the maps of other languages. If an object can't keep its keys apart, it is a list of pairs. */
function mapForm(map: ReadonlyMap<unknown, unknown>): object {
  for (const key of map.keys()) {
    if (isObject(key) || typeof key === "symbol" || typeof key === "function") return [...map];
  }
  const object = Object.fromEntries(map as ReadonlyMap<string, unknown>);
  return keysOf(object).length === map.size ? object : [...map];
}

/** Tells an instance with built-in slots, getters, private or inherited fields from one that really is empty. */
function hidesData(value: object): boolean {
  const tag = tagOf(value);
  if (tag !== "Object") return !isWrittenWhole(value, tag);
  let prototype = getPrototypeOf(value) as object | null;
  // Stops before Object.prototype, of whichever realm.
  for (; prototype !== null; prototype = getPrototypeOf(prototype) as object | null) {
    if (getPrototypeOf(prototype) === null) break;
    for (const [name, field] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (typeof field.value !== "function") return true;
      if (name === "constructor" && classes.mayHavePrivateFields(field.value as object))
        return true;
    }
  }
  return Symbol.iterator in value;
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** Uses the tag, which also recognises the buffers of another realm, such as a frame or a test runner. */
function isBuffer(value: object): value is ArrayBuffer {
  const tag = tagOf(value);
  return tag === "ArrayBuffer" || tag === "SharedArrayBuffer";
}

function isBlob(value: object): value is BlobLike {
  return has(value, "arrayBuffer") && has(value, "slice") && "type" in value;
}

function has(value: object, method: string): boolean {
  return typeof (value as Fields)[method] === "function";
}

function tagOf(value: object): string {
  return PLAIN.toString.call(value).slice("[object ".length, -1);
}

function nameOf(value: unknown): string {
  if (value === undefined) return "undefined";
  if (!isObject(value)) return `a ${typeof value}`;
  const tag = tagOf(value);
  const name = tag === "Object" ? (value.constructor as { name: string } | undefined)?.name : tag;
  return `an object of the class ${name ?? tag}`;
}

function placeOf(path: readonly (string | number)[]): string {
  const keys = path.slice(0, PATH_KEYS_MAX);
  const shown = keys.map((key) => (typeof key === "number" ? `[${key}]` : `.${key}`)).join("");
  return shown === "" ? "" : ` at content${shown}${path.length > keys.length ? "…" : ""}`;
}
