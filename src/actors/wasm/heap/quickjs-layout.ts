/**
 * The structures of quickjs.wasm: QuickJS-NG 0.17 for wasm32, with values of 8 bytes. They are private to the interpreter, and
 * actors keep the interpreter that they were deployed with. So another quickjs.wasm needs a further layout beside this one.
 */
import { type BoundedMemory, requireTextLength, UnreadableMemory } from "./bounded-memory.ts";
import { EMPTY_TYPE, plain, type Scalar, type Value } from "./heap.ts";

/** Addresses of the static variables that point to the JSRuntime and the JSContext. */
const AT_ENGINE = 1_165_720;
const AT_CONTEXT = 1_165_724;
const ENGINE = { atoms: 568, collected: 596, frame: 660 };
const CONTEXT = { prototypes: 48, global: 256 };
/** The allocator's header, before each collected block. */
const BLOCK = { type: -5, typeMask: 0x7f };
/** Offset of the reference count, which lies just before each reference-counted block. */
export const REFERENCE_COUNT = -4;
const COLLECTED = { object: 0, bytecode: 1 };
export const STRING = { flags: 4, atom: 8, characters: 24 };
const ROPE = { left: 8, right: 16, depthMax: 256 };
const NEXT_LINK = 4;

export const VALUE_BYTES = 8;
export const OBJECT = { flags: 8, class: 10, shape: 12, slots: 16, weak: 20, data: 24 };
export const IS_EXTENSIBLE = 2;
export const IS_FAST_ARRAY = 16;
export const IS_CONSTRUCTOR = 32;
/** These follow `OBJECT.data` in arrays and functions. */
export const ARRAY = { values: 28, count: 32 };
export const FUNCTION = { cells: 28, home: 32 };
export const SHAPE = { hashMask: 16, count: 24, prototype: 36, hashes: 40 };
export const PROPERTY = { bytes: 8, atom: 4, flagsShift: 26, typeShift: 30 };
export const PROPERTY_FLAG = { configurable: 1, writable: 2, enumerable: 4, all: 7 };
export const PROPERTY_TYPE = { plain: 0, accessor: 1, cell: 2 };
export const BYTECODE = {
  flags: 8,
  kindShift: 5,
  code: 12,
  cells: 28,
  cellCount: 42,
  constantCount: 44,
  constants: 52,
  tag: -2,
  file: 56,
  line: 60,
  column: 64,
  positionBytes: 72,
  positions: 76,
};
const CAPTURED = { bytes: 8, name: 4 };
export const CELL = { value: 12 };
export const MAP = { records: 4 };
export const RECORD = { isDeleted: 4, map: 8, link: 12, key: 32, value: 40 };
export const WEAK = { kind: 0, next: 4, record: 8, ofMap: 0 };
export const BOUND = { this: 8, count: 16, arguments: 24 };
export const BUFFER = { bytesMax: 4, data: 12 };
export const VIEW = { buffer: 12, offset: 16, bytes: 20, followsBuffer: 24 };
export const PROXY = { isRevoked: 17 };
export const PROMISE = { reactions: 4, isHandled: 20, result: 24 };
const GENERATOR = { locals: 40, position: 52, stackEnd: 64 };
/** The states of a generator at `yield` and `yield*`. */
export const AT_YIELD = [1, 2];
const ITERATOR_BYTES = 16;
const MATCH_ITERATOR_BYTES = 20;

/** The private field in which an upgrade notes the keys that handlers have deleted. */
export const TOMBSTONES = "<deleted>";

export const CLASS = {
  object: 1,
  array: 2,
  error: 3,
  date: 10,
  boxes: [4, 5, 6, 7, 10, 35],
  arguments: 8,
  natives: [12, 15, 16, 53, 54, 56, 57],
  functions: [13, 17, 55, 59],
  bound: 14,
  nativeClosure: 15,
  regExp: 19,
  buffers: [20, 21],
  firstView: 22,
  lastView: 34,
  map: 36,
  set: 37,
  weakMap: 38,
  weakSet: 39,
  wrappingIterators: [42, 43],
  iterators: [44, 45, 46, 47],
  matchIterator: 48,
  generators: [49, 60],
  proxy: 51,
  promise: 52,
  resolvesPromise: 53,
  asyncFunction: 55,
  resumesCall: 56,
  finalizationRegistry: 63,
  count: 67,
} as const;

export const hasClass = (classes: readonly number[], id: number): boolean => classes.includes(id);

export const TAG = {
  bigInt: -9,
  symbol: -8,
  string: -7,
  rope: -6,
  object: -1,
  int: 0,
  bool: 1,
  null: 2,
  undefined: 3,
  unset: 4,
  exception: 6,
  shortBigInt: 7,
};
/** Added to the tag, this gives the upper half of a float. */
const FLOAT_BIAS = 0x7ff8000a;
const STRING_KIND = { plain: 0, slice: 1 };
const ATOM_TYPE = { string: 1, registeredSymbol: 2 };
const PRIVATE_HASH = 1;
export const IS_INDEX = 0x80000000;
/** The atoms below this one, such as `Symbol.iterator`, have the same address in every memory. */
const FIRST_OWN_ATOM = 242;
/** Shorter strings are decoded again, which is faster than a cache. */
const CACHED_LENGTH_MIN = 32;

/** The fields that distinguish a function's bytecode from other bytecode that was later allocated at the same address. */
const IDENTIFYING = [
  BYTECODE.line,
  BYTECODE.column,
  BYTECODE.file,
  BYTECODE.cells,
  BYTECODE.cellCount,
];

const NULL = plain(EMPTY_TYPE, "null");
const UNDEFINED = plain(EMPTY_TYPE, undefined);
const float = new DataView(new ArrayBuffer(8));

/** Decodes everything except objects: values, strings, atoms (interned names) and the interpreter's linked lists. */
export class QuickJsValues {
  readonly #memory: BoundedMemory;
  readonly #atomTable: number;
  readonly #atoms = new Map<number, string>();
  readonly #texts = new Map<number, string>();

  constructor(memory: BoundedMemory) {
    this.#memory = memory;
    this.#atomTable = memory.u32(memory.u32(AT_ENGINE) + ENGINE.atoms);
    if (this.atom(1) !== "null") throw new UnreadableMemory("it is of an unknown interpreter");
  }

  get globalObject(): number {
    return this.#memory.u32(this.#memory.u32(AT_CONTEXT) + CONTEXT.global);
  }

  /** The innermost frame of the call stack, or 0. */
  get runningFrame(): number {
    return this.#memory.u32(this.#memory.u32(AT_ENGINE) + ENGINE.frame);
  }

  /** Maps each bytecode that has a live function object to the address of that function's cells (captured variables). Uses the first function found. */
  cellLists(): Map<number, number> {
    const memory = this.#memory;
    const lists = new Map<number, number>();
    for (const object of this.#collected(COLLECTED.object))
      if (hasClass(CLASS.functions, memory.u16(object + OBJECT.class)))
        lists.getOrInsert(memory.u32(object + OBJECT.data), memory.u32(object + FUNCTION.cells));
    return lists;
  }

  bytecodes(): number[] {
    return this.#collected(COLLECTED.bytecode);
  }

  #collected(type: number): number[] {
    const memory = this.#memory;
    const found: number[] = [];
    for (const address of this.links(memory.u32(AT_ENGINE) + ENGINE.collected))
      if ((memory.u8(address + BLOCK.type) & BLOCK.typeMask) === type) found.push(address);
    return found;
  }

  /** Returns the address of the slot that holds the prototype of the interpreter's built-in class `id`. */
  prototypeSlot(id: number): number {
    const memory = this.#memory;
    return memory.u32(memory.u32(AT_CONTEXT) + CONTEXT.prototypes) + VALUE_BYTES * id;
  }

  /**
   * Returns bytes that change when an iterator or generator advances, a buffer gets another size, or a proxy is revoked. They
   * contain addresses. Returns "" for other objects.
   */
  progressOf(start: number): string {
    const memory = this.#memory;
    let object = start;
    while (hasClass(CLASS.wrappingIterators, memory.u16(object + OBJECT.class))) {
      memory.spend(1);
      object = memory.u32(memory.u32(object + OBJECT.data));
    }
    const id = memory.u16(object + OBJECT.class);
    if (id < CLASS.buffers[0]) return "";
    const data = memory.u32(object + OBJECT.data);
    if (hasClass(CLASS.buffers, id)) return String(memory.u32(data));
    if (id === CLASS.proxy) return String(memory.u8(data + PROXY.isRevoked));
    if (hasClass(CLASS.iterators, id)) return memory.text(data, ITERATOR_BYTES);
    if (id === CLASS.matchIterator) {
      const lastIndex = memory.u32(memory.u32(memory.u32(data) + OBJECT.slots));
      return memory.text(data, MATCH_ITERATOR_BYTES) + lastIndex;
    }
    if (!hasClass(CLASS.generators, id)) return "";
    const head = memory.text(data, VALUE_BYTES) + memory.u32(data + GENERATOR.position);
    const [from, to] = [memory.u32(data + GENERATOR.locals), memory.u32(data + GENERATOR.stackEnd)];
    return head + (from < to ? memory.text(from, to - from) : "");
  }

  atomAddress(atom: number): number {
    return this.#memory.u32(this.#atomTable + 4 * atom);
  }

  /** Classifies the string or symbol at `address`. `literal` is a string that appears in the program's text or is the name of a property. */
  kindOfText(
    address: number,
  ): "string" | "literal" | "builtIn" | "registered" | "private" | "symbol" {
    const flags = this.#memory.u32(address + STRING.flags);
    const type = flags >>> 30;
    if (type <= ATOM_TYPE.string) return type === ATOM_TYPE.string ? "literal" : "string";
    if (type === ATOM_TYPE.registeredSymbol) return "registered";
    if (this.#memory.u32(address + STRING.atom) < FIRST_OWN_ATOM) return "builtIn";
    return (flags & 0xfffffff) === PRIVATE_HASH ? "private" : "symbol";
  }

  /** Returns the nodes of one of the interpreter's circular, doubly linked lists, without its head. */
  links(head: number): number[] {
    return this.#memory.links(this.#memory.u32(head + NEXT_LINK), NEXT_LINK, head);
  }

  value(at: number): Value {
    const memory = this.#memory;
    const address = memory.u32(at);
    const tag = memory.i32(at + 4);
    switch (tag) {
      case TAG.object:
        return address;
      case TAG.string:
        return { type: "string", value: this.string(address), address };
      case TAG.rope:
        return { type: "string", value: this.#rope(at), address };
      case TAG.int:
        return plain("number", address | 0);
      case TAG.bool:
        return plain("boolean", address !== 0);
      case TAG.null:
        return NULL;
      case TAG.undefined:
      case TAG.unset:
        return UNDEFINED;
      case TAG.symbol:
        return plain("symbol", this.string(address));
      case TAG.shortBigInt:
        return plain("bigint", BigInt(address | 0));
      case TAG.bigInt:
        return this.#bigInt(address);
      default:
        float.setInt32(0, (tag + FLOAT_BIAS) | 0);
        float.setUint32(4, address);
        return plain("number", float.getFloat64(0));
    }
  }

  string(address: number): string {
    const memory = this.#memory;
    const head = memory.u32(address);
    const isWide = head >= IS_INDEX;
    const bytes = isWide ? 2 * (head - IS_INDEX) : head;
    const at = this.#characters(address);
    const decode = (): string => memory.text(at, bytes, isWide ? "utf16le" : "latin1");
    if (bytes < CACHED_LENGTH_MIN) return decode();
    memory.touch(at, bytes);
    return this.#texts.getOrInsertComputed(address, decode);
  }

  /** Returns an index as its digits, a private name with "#", and a symbol in brackets. */
  atom(atom: number): string {
    if (atom >= IS_INDEX) return String(atom - IS_INDEX);
    let name = this.#atoms.get(atom);
    if (name === undefined) {
      name = this.#memory.constant(() => this.#atomName(atom));
      this.#atoms.set(atom, name);
    }
    return name;
  }

  /** Returns a function's line. The initialiser of a class's fields has none, so the line of its first inner function is used instead. */
  lineOf(bytecode: number): number {
    const line = this.#memory.u32(bytecode + BYTECODE.line);
    const inner = line === 0 ? this.innerBytecodes(bytecode)[0] : undefined;
    return inner === undefined ? line : this.#memory.u32(inner + BYTECODE.line);
  }

  innerBytecodes(bytecode: number): number[] {
    const memory = this.#memory;
    const first = memory.u32(bytecode + BYTECODE.constants);
    const found: number[] = [];
    for (let i = 0; i < memory.u32(bytecode + BYTECODE.constantCount); i++) {
      const constant = first + VALUE_BYTES * i;
      if (memory.i32(constant + 4) === BYTECODE.tag) found.push(memory.u32(constant));
    }
    return found;
  }

  /** Whether another memory of the same program has this bytecode at the same address, rather than other bytecode that has reused the address. */
  isAlsoIn(other: QuickJsValues, bytecode: number): boolean {
    const [mine, others] = [this.#memory, other.#memory];
    if (bytecode + BYTECODE.column + 4 > others.bytes.length) return false;
    mine.touch(bytecode, BYTECODE.column + 4);
    for (const offset of IDENTIFYING)
      if (mine.peek(bytecode + offset) !== others.peek(bytecode + offset)) return false;
    return true;
  }

  /** False for code that the program has compiled while it ran. */
  isOfProgram(bytecode: number): boolean {
    return !this.atom(this.#memory.u32(bytecode + BYTECODE.file)).startsWith("<");
  }

  /** Returns the names of the outer variables that a function uses, in the order of its cells. */
  capturedBy(bytecode: number): string[] {
    const memory = this.#memory;
    const list = memory.u32(bytecode + BYTECODE.cells);
    return Array.from({ length: memory.u16(bytecode + BYTECODE.cellCount) }, (_, i) =>
      this.atom(memory.u32(list + CAPTURED.bytes * i + CAPTURED.name)),
    );
  }

  #atomName(atom: number): string {
    if (atom === 0) return "";
    const address = this.atomAddress(atom);
    const [kind, text] = [this.kindOfText(address), this.string(address)];
    return kind === "literal" || kind === "private" ? text : `[${text}]`;
  }

  #characters(address: number): number {
    const memory = this.#memory;
    const kind = (memory.u32(address + STRING.flags) >>> 28) & 3;
    const at = address + STRING.characters;
    if (kind === STRING_KIND.plain) return at;
    if (kind !== STRING_KIND.slice) return memory.u32(at);
    return memory.u32(at) + STRING.characters + memory.u32(at + 4);
  }

  #rope(at: number): string {
    const memory = this.#memory;
    let text = "";
    for (const due = [at]; due.length > 0;) {
      if (due.length > ROPE.depthMax)
        throw new UnreadableMemory("it has a string that contains itself");
      const next = due.pop()!;
      const address = memory.u32(next);
      if (memory.i32(next + 4) === TAG.rope) {
        due.push(address + ROPE.right, address + ROPE.left);
        continue;
      }
      const part = this.string(address);
      memory.spend(part.length);
      requireTextLength(text.length + part.length);
      text += part;
    }
    return text;
  }

  /** The interpreter uses no more digits than it needs, so equal numbers have equal bytes. */
  #bigInt(address: number): Scalar {
    return plain("bigint", this.#memory.text(address + 4, 4 * this.#memory.u32(address)));
  }
}
