/** The structures of CPython 3.13 for wasm32. Actors keep the interpreter that they were deployed with, so a new version needs a layout beside this one. */
import { type BoundedMemory, UnreadableMemory } from "./bounded-memory.ts";

export const POINTER_BYTES = 4;
export const OBJECT = { type: 4, body: 8, managedDict: -12 };
export const TYPE = {
  name: 12,
  bytes: 16,
  flags: 84,
  members: 120,
  base: 128,
  dict: 132,
  dictOffset: 144,
  sharedKeys: 440,
  nativeName: 448,
};
export const TYPE_FLAG = { inlineValues: 4, managedDict: 16, heap: 512, exception: 1 << 30 };
export const MEMBER_OF_TYPE = { bytes: 20, type: 4, offset: 8, objectTypes: [6, 16] };
export const FUNCTION = { name: 20, code: 24, defaults: 28, keywords: 32, closure: 36 };
export const CODE = {
  parameters: 28,
  firstLine: 44,
  names: 72,
  file: 80,
  qualifiedName: 88,
  lines: 92,
  instructions: 124,
};
export const BUILT_IN = { method: 8, self: 12 };
export const EXCEPTION = { arguments: 12, cause: 28 };
export const GENERATOR = { state: 35, position: 64, words: 68, locals: 76 };
export const CACHE = { entries: 36, function: 44, result: 24 };
export const THREAD_LOCAL = { dicts: 20 };
export const ITERATOR = { index: 8, sequence: 12 };
export const CYCLE = { source: 8, saved: 12, index: 16, hasSavedAll: 20 };
export const FUTURE = { exception: 24, result: 32, state: 48, pending: 0 };
/** For each class of `datetime`: the byte offsets at which an object's value starts and ends, and the offset of its time zone. */
export const MOMENTS: Readonly<Record<string, readonly [from: number, to: number, zone?: number]>> =
  {
    "datetime.date": [13, 17],
    "datetime.time": [13, 20, 20],
    "datetime.datetime": [13, 24, 24],
    "datetime.timedelta": [12, 24],
  };
export const MOMENT = { hasZone: 12 };

/** `_PyRuntime` begins with this text, its version and a table of offsets. */
const COOKIE = "xdebugpy";
const OFFSETS = { version: 8, interpreters: 40, threads: 72, modules: 88, frame: 184 };
const VERSION = 0x030d;
/** Size of the stack at the start of the memory. The search for COOKIE skips it, because the stack may contain any bytes. */
const STACK_BYTES = 1024 * 1024;

const SIZE = 8;
const STRING = { state: 16, ascii: 20, compact: 28, isCompact: 32, isAscii: 64 };
const DICT = { keys: 24, values: 28, firstNode: 32, nextNode: 8 };
const KEYS = { indexBits: 5, kind: 6, count: 16, index: 20, general: 0 };
const VALUES = { size: 1, isValid: 3, first: 4 };
const SET = { mask: 16, table: 20, deletedHash: -1 };
const DEQUE = { firstBlock: 12, firstIndex: 20, blockItems: 64 };
/** Offsets in an XML element. The lowest bit of the `text` and `tail` pointers is a flag, which says that the text is still a list of parts. */
const ELEMENT = { tag: 8, text: 12, tail: 16, extra: 20 };
const ELEMENT_EXTRA = { attributes: 0, length: 4, children: 12 };
const INT = { digits: 12, countShift: 3, negative: 2 };
const DECIMAL = { flags: 12, exponent: 16, words: 24, data: 32, signAndSpecial: 15 };
const TEXT_FILE = { buffer: 8, position: 12, length: 16, state: 24, writer: 28, accumulating: 2 };
const WRITER = { data: 4, kind: 8 };
const CODE_POINTS_AT_ONCE = 4096;

export type Entry = readonly [key: number, value: number];

/** Decodes the built-in types. All methods take and return addresses of objects. */
export class PythonValues {
  readonly #memory: BoundedMemory;
  readonly #texts = new Map<number, string>();

  constructor(memory: BoundedMemory) {
    this.#memory = memory;
  }

  /** Returns `sys.modules`. */
  modules(): number {
    return this.#follow(OFFSETS.modules);
  }

  /** Returns the innermost frame of the call stack, or 0. */
  runningFrame(): number {
    return this.#follow(OFFSETS.threads, OFFSETS.frame);
  }

  /** Follows pointers from the interpreter's state. `fields` says where the table has their offsets. */
  #follow(...fields: number[]): number {
    const memory = this.#memory;
    const runtime = memory.bytes.indexOf(COOKIE, STACK_BYTES);
    if (runtime < 0 || memory.u32(runtime + OFFSETS.version) >>> 16 !== VERSION)
      throw new UnreadableMemory("it is of an unknown interpreter");
    let address = runtime;
    for (const field of [OFFSETS.interpreters, ...fields])
      address = memory.u32(address + memory.u32(runtime + field));
    return address;
  }

  string(address: number): string {
    const memory = this.#memory;
    const [length, state] = [memory.u32(address + SIZE), memory.u32(address + STRING.state)];
    const isCompact = (state & STRING.isCompact) !== 0;
    const start = address + (isCompact && state & STRING.isAscii ? STRING.ascii : STRING.compact);
    const [at, width] = [isCompact ? start : memory.u32(start), (state >> 2) & 7];
    memory.touch(at, width * length);
    return this.#texts.getOrInsertComputed(address, () => this.#characters(at, length, width));
  }

  #characters(at: number, length: number, width: number): string {
    const memory = this.#memory;
    if (width < 4) return memory.text(at, width * length, width === 1 ? "latin1" : "utf16le");
    memory.text(at, width * length);
    const parts: string[] = [];
    for (let from = 0; from < length; from += CODE_POINTS_AT_ONCE) {
      let part = "";
      for (let i = from; i < Math.min(length, from + CODE_POINTS_AT_ONCE); i++)
        part += String.fromCodePoint(Math.min(memory.bytes.readUInt32LE(at + 4 * i), 0x10ffff));
      parts.push(part);
    }
    return parts.join("");
  }

  /** Returns the value of an `int`. If CPython stores it in more than one 30-bit digit, returns its sign and raw bytes as a string. */
  int(address: number): number | string {
    const memory = this.#memory;
    const tag = memory.u32(address + SIZE);
    const [count, sign] = [tag >>> INT.countShift, (tag & 3) === INT.negative ? -1 : 1];
    if (count > 1) return sign + memory.text(address + INT.digits, 4 * count);
    return count === 0 ? 0 : sign * memory.u32(address + INT.digits);
  }

  bytes(address: number): string {
    return this.#memory.text(address + 16, this.#memory.u32(address + SIZE));
  }

  byteArray(address: number): string {
    return this.#memory.text(this.#memory.u32(address + 20), this.#memory.u32(address + SIZE));
  }

  /** Returns the type code and the bytes of an `array.array`. */
  array(address: number): string {
    const memory = this.#memory;
    const type = memory.u32(address + 20);
    const bytes = memory.u32(address + SIZE) * memory.u32(type + 4);
    return memory.text(type, 1) + memory.text(memory.u32(address + 12), bytes);
  }

  decimal(address: number): string {
    const memory = this.#memory;
    const flags = memory.u8(address + DECIMAL.flags) & DECIMAL.signAndSpecial;
    const digits = memory.text(
      memory.u32(address + DECIMAL.data),
      4 * memory.u32(address + DECIMAL.words),
    );
    return `${flags} ${memory.i32(address + DECIMAL.exponent)} ${digits}`;
  }

  /** Returns the position and the content of an `io.StringIO`. */
  textFile(address: number): string {
    const memory = this.#memory;
    const length = memory.u32(address + TEXT_FILE.length);
    const writer = address + TEXT_FILE.writer;
    const [at, width] =
      memory.u32(address + TEXT_FILE.state) === TEXT_FILE.accumulating
        ? [memory.u32(writer + WRITER.data), memory.u32(writer + WRITER.kind)]
        : [memory.u32(address + TEXT_FILE.buffer), 4];
    return `${memory.u32(address + TEXT_FILE.position)} ${this.#characters(at, length, width)}`;
  }

  /** Returns the position and the content of an `io.BytesIO`. */
  binaryFile(address: number): string {
    const memory = this.#memory;
    const buffer = memory.u32(address + TEXT_FILE.buffer);
    const content =
      buffer === 0 ? "" : memory.text(buffer + 16, memory.u32(address + TEXT_FILE.length));
    return `${memory.u32(address + TEXT_FILE.position)} ${content}`;
  }

  /** Returns the parts of an XML element. `attributes` is the address of a dict, or 0 if the element has none yet. */
  element(address: number): { texts: number[]; attributes: number; children: number[] } {
    const memory = this.#memory;
    const texts = [ELEMENT.tag, ELEMENT.text, ELEMENT.tail].map(
      (offset) => (memory.u32(address + offset) & ~1) >>> 0,
    );
    const extra = memory.u32(address + ELEMENT.extra);
    if (extra === 0) return { texts, attributes: 0, children: [] };
    const children = this.#pointers(
      memory.u32(extra + ELEMENT_EXTRA.children),
      memory.u32(extra + ELEMENT_EXTRA.length),
    );
    return { texts, attributes: memory.u32(extra + ELEMENT_EXTRA.attributes), children };
  }

  tuple(address: number): number[] {
    return this.#pointers(address + 12, this.#memory.u32(address + SIZE));
  }

  list(address: number): number[] {
    return this.#pointers(this.#memory.u32(address + 12), this.#memory.u32(address + SIZE));
  }

  deque(address: number): number[] {
    const memory = this.#memory;
    const items: number[] = [];
    let [block, index] = [
      memory.u32(address + DEQUE.firstBlock),
      memory.u32(address + DEQUE.firstIndex),
    ];
    const count = memory.u32(address + SIZE);
    if (POINTER_BYTES * count > memory.bytes.length)
      throw new UnreadableMemory("it has a deque without an end");
    while (items.length < count) {
      items.push(memory.u32(block + POINTER_BYTES * ++index));
      if (index >= DEQUE.blockItems)
        [block, index] = [memory.u32(block + POINTER_BYTES * (index + 1)), 0];
    }
    return items;
  }

  set(address: number): number[] {
    const memory = this.#memory;
    const words = this.#pointers(
      memory.u32(address + SET.table),
      2 * (memory.u32(address + SET.mask) + 1),
    );
    return words.filter(
      (key, i) => i % 2 === 0 && key !== 0 && (words[i + 1]! | 0) !== SET.deletedHash,
    );
  }

  dict(address: number): Entry[] {
    const memory = this.#memory;
    const [keys, values] = [memory.u32(address + DICT.keys), memory.u32(address + DICT.values)];
    if (values !== 0) return this.#splitDict(keys, values);
    return this.#entries(keys).filter(([, value]) => value !== 0);
  }

  /** Returns the entries of an OrderedDict in its own order, which it keeps in a linked list separate from the dict. */
  orderedDict(address: number): Entry[] {
    const memory = this.#memory;
    const values = new Map(this.dict(address));
    const entries: Entry[] = [];
    for (const node of memory.links(memory.u32(address + DICT.firstNode), DICT.nextNode)) {
      const key = memory.u32(node);
      if (values.has(key)) entries.push([key, values.get(key)!]);
      values.delete(key);
    }
    return [...entries, ...values];
  }

  /** Returns the attributes that are stored inline in the object's own memory block. Undefined if Python has moved them to a dict. */
  inlineAttributes(address: number, type: number): Entry[] | undefined {
    const memory = this.#memory;
    const values = address + OBJECT.body;
    if (memory.u8(values + VALUES.isValid) === 0) return undefined;
    return this.#splitDict(
      memory.constant(() => memory.u32(type + TYPE.sharedKeys)),
      values,
    );
  }

  /** Reads a split dict. Its keys belong to a class, which only appends keys, so they count as constant. The insertion order is stored after the values. */
  #splitDict(keys: number, values: number): Entry[] {
    const memory = this.#memory;
    const order = values + VALUES.first + POINTER_BYTES * memory.u8(values);
    const first = memory.constant(() => this.#firstEntry(keys));
    return Array.from({ length: memory.u8(values + VALUES.size) }, (_, i): Entry => {
      const index = memory.u8(order + i);
      const key = memory.constant(() => memory.u32(first + 2 * POINTER_BYTES * index));
      return [key, memory.u32(values + VALUES.first + POINTER_BYTES * index)];
    }).filter(([, value]) => value !== 0);
  }

  #firstEntry(keys: number): number {
    return keys + KEYS.index + 2 ** this.#memory.u8(keys + KEYS.indexBits);
  }

  /** Returns the entries of a dict's key table. Each entry starts with an extra word for the key's hash, unless all keys are strings. */
  #entries(keys: number): Entry[] {
    const memory = this.#memory;
    const width = memory.u8(keys + KEYS.kind) === KEYS.general ? 3 : 2;
    const length = memory.u32(keys + KEYS.count);
    const words = this.#pointers(this.#firstEntry(keys), width * length);
    return Array.from({ length }, (_, i) => [
      words[width * (i + 1) - 2]!,
      words[width * (i + 1) - 1]!,
    ]);
  }

  #pointers(at: number, count: number): number[] {
    const memory = this.#memory;
    memory.touch(at, POINTER_BYTES * count);
    const pointers: number[] = [];
    for (let i = 0; i < count; i++) pointers.push(memory.peek(at + POINTER_BYTES * i));
    return pointers;
  }
}
