/**
 * Converts a value of JavaScript to a content, which is whole, or refuses the value. docs/reference/contents.md has the rule.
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
/** Ends the walk where getters or `toJSON` make new objects without end. */
const DEPTH_MAX = 100_000;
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

/** Returns undefined for a value that is not bytes. Other typed arrays than Uint8Array hold numbers, and are JSON. */
export function binaryOf(value: unknown): Uint8Array | BlobLike | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  if (getPrototypeOf(value) === PLAIN || isArray(value)) return undefined;
  if (value instanceof Uint8Array) return value;
  if (ArrayBuffer.isView(value))
    return ["Uint8Array", "DataView"].includes(tagOf(value)) ? viewedBytes(value) : undefined;
  if (isBuffer(value)) return new Uint8Array(value);
  return isBlob(value) ? value : undefined;
}

export function viewedBytes({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

/** Like JSON.stringify, but keeps maps, sets and errors, and throws instead of losing data. */
export function jsonOf(value: unknown): string {
  const json = JSON.stringify(isFlat(value) ? value : formOf(value)) as string | undefined;
  if (json === undefined) throw refusal(nameOf(value), "Send a text, bytes or a value of JSON.");
  return json;
}

/** Whether the value is a scalar, or a plain object of scalars. In an interpreter, the walk would take longer for them than JSON.stringify. */
function isFlat(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return isScalar(value);
  if (getPrototypeOf(value) !== PLAIN) return false;
  for (const key in value) if (!isScalar((value as Fields)[key])) return false;
  return !("toJSON" in value);
}

/** The difference is NaN for a number that is not finite. */
function isScalar(value: unknown): boolean {
  if (typeof value === "number") return value - value === 0;
  return typeof value === "string" || typeof value === "boolean" || value === null;
}

export function refusal(what: string, hint: string): TypeError {
  const code = "INVALID_CONTENT";
  return Object.assign(new TypeError(`${what} can't be sent (${code}). ${hint}`), { code });
}

/** Ends the walk, which adds the path of the value to the error. */
class Loss extends Error {
  readonly hint: string;

  constructor(what: string, hint: string) {
    super(what);
    this.hint = hint;
  }
}

/** An object or an array on the path of the walk. */
interface Level {
  readonly parent: Level | undefined;
  /** The value as its parent has it, before `toJSON` or a conversion. */
  readonly given: unknown;
  readonly source: Fields;
  /** Undefined for an array. */
  readonly keys: readonly string[] | undefined;
  readonly length: number;
  /** Position of the item that the walk has reached. */
  at: number;
  /** The source, or a copy if one of its items needs another form. */
  form: Fields;
}

/** Returns a value that JSON.stringify writes whole. Does not recurse, so it takes any depth that JSON.stringify takes. */
function formOf(content: unknown): unknown {
  let level = levelOf(undefined, undefined, { "": content });
  let depth = 0;
  let ancestors: Set<unknown> | undefined;
  try {
    for (;;) {
      const { source, keys, length } = level;
      let { at } = level;
      let item: unknown;
      for (; at < length; at++) {
        item = source[keys === undefined ? at : keys[at]!];
        // `isScalar`, without the cost of a call for each value.
        if (typeof item === "string" || (typeof item === "number" && item - item === 0)) continue;
        if (item !== null && typeof item !== "boolean") break;
      }
      level.at = at;
      let form = item;
      if (at < length) {
        const toJSON = (item as Fields | undefined)?.["toJSON"];
        if (toJSON !== DATE_TO_JSON) {
          if (typeof toJSON === "function") form = toJSON.call(item, String(keyOf(level)));
          if (isObject(form)) {
            if (++depth >= CYCLE_DEPTH) addAncestor((ancestors ??= new Set()), item, depth);
            level = levelOf(level, item, form);
            continue;
          }
          checkPrimitive(form);
        }
      } else {
        if (level.parent === undefined) return level.form[""];
        item = level.given;
        form = level.form;
        level = level.parent;
        if (depth-- >= CYCLE_DEPTH) ancestors!.delete(item);
        if (form !== item && has(form as object, "toJSON")) form = final(form);
      }
      if (!Object.is(form, item)) replaceItem(level, form);
      level.at++;
    }
  } catch (error) {
    throw error instanceof Loss ? refusal(error.message + placeOf(level), error.hint) : error;
  }
}

function levelOf(parent: Level | undefined, given: unknown, value: object): Level {
  let source = value as Fields;
  let keys: string[] | undefined;
  if (!isArray(value)) {
    const prototype: unknown = getPrototypeOf(value);
    if (prototype !== PLAIN && prototype !== ordinary) source = instance(value) as Fields;
    if (source === value || !isArray(source)) keys = keysOf(source);
    if (keys?.length === 0 && prototype !== PLAIN && source === value && hidesData(value))
      throw new Loss(nameOf(value), "JSON would make it {}. Copy its data, or define toJSON.");
  }
  const length = keys === undefined ? (source["length"] as number) : keys.length;
  return { parent, given, source, keys, length, at: 0, form: source };
}

function keyOf({ keys, at }: Level): string | number {
  return keys === undefined ? at : keys[at]!;
}

function replaceItem(level: Level, form: unknown): void {
  const { source } = level;
  if (level.form === source) {
    const copy: object = isArray(source) ? [...(source as unknown[])] : { ...source };
    level.form = copy as Fields;
  }
  level.form[keyOf(level)] = form;
}

/** Keeps JSON.stringify from calling `toJSON` of a value that is the result of such a call already. */
function final(form: unknown): object {
  return { toJSON: () => form };
}

function addAncestor(ancestors: Set<unknown>, item: unknown, depth: number): void {
  if (ancestors.has(item)) throw new Loss("a circular reference", "Refer to objects by ids.");
  if (depth > DEPTH_MAX)
    throw new Loss(`a value more than ${DEPTH_MAX} levels deep`, "Refer to objects by ids.");
  ancestors.add(item);
}

/** NaN, undefined and functions hold no data, so JSON loses nothing when it writes null or leaves them out. */
function checkPrimitive(value: unknown): void {
  if (value === Infinity || value === -Infinity)
    throw new Loss(String(value), "JSON has only finite numbers. Use null or a string.");
  if (typeof value === "bigint" || typeof value === "symbol")
    throw new Loss(nameOf(value), "Convert it to a value of JSON, such as a string.");
}

/** Returns an object or an array that has all data of an instance in its enumerable fields. */
function instance(value: object): object {
  if (value instanceof Map || value instanceof Set) {
    if (Object.values(value).every((field) => typeof field === "function"))
      return value instanceof Map ? mapForm([...value]) : [...value];
    if (value.size === 0) return value;
    throw new Loss(`${nameOf(value)} with entries and fields`, "Give its class a method toJSON.");
  }
  const tag = tagOf(value);
  if (value instanceof Error || tag === "Error") {
    const { name, message, cause, errors } = value as AggregateError;
    return { name, message, cause, errors, ...value };
  }
  // The errors of API clients have the Headers of their response in a field.
  if (tag === "Headers") return mapForm([...(value as Iterable<[string, string]>)]);
  if (tag === "Number") checkPrimitive(Number(value));
  if (isWrittenWhole(value, tag)) return value;
  if (tag === "DataView" || isBuffer(value) || isBlob(value))
    throw new Loss(nameOf(value), "Send bytes as the whole content, or as base64 in a field.");
  if (has(value, "then")) throw new Loss(nameOf(value), "Await it first.");
  // Streams, requests and responses have fields, but their data is not in them.
  if ("bodyUsed" in value || ["getReader", "getWriter", "unpipe"].some((name) => has(value, name)))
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
function mapForm(pairs: [unknown, unknown][]): object {
  for (const [key] of pairs) {
    if (isObject(key) || typeof key === "symbol" || typeof key === "function") return pairs;
  }
  const object = Object.fromEntries(pairs as [string, unknown][]);
  return keysOf(object).length === pairs.length ? object : pairs;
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

function placeOf(last: Level): string {
  const path: (string | number)[] = [];
  for (let level = last; level.parent !== undefined; level = level.parent) path.push(keyOf(level));
  const keys = path.slice(-PATH_KEYS_MAX).reverse();
  const shown = keys.map((key) => (typeof key === "number" ? `[${key}]` : `.${key}`)).join("");
  return shown === "" ? "" : ` at content${shown}${path.length > keys.length ? "…" : ""}`;
}
