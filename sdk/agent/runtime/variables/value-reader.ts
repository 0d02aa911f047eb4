/** Reads what value-writer.ts has written. It keeps no table of all objects, but only of those that are shared. */
import { type AnyClass, classNamed, withClass } from "./classes.ts";
import * as contents from "./contents.ts";
import { addItems, emptyOf, type Fields, leafOf, setField } from "./contents.ts";
import * as frames from "./frames.ts";
import { CONSTANTS, FrameReader, LATER, NUMBER_SHIFT, SHARED, TAG_MASK } from "./frames.ts";
import { Uncarried } from "./uncarried.ts";
import { UNUSED_CLASS } from "./unread.ts";

export interface ReaderPorts {
  /** Returns what stands for an initial object of the old version. */
  initial(id: number): unknown;
  /** Returns the prototype for a class of the author, or for an object that served as a prototype. */
  prototype(of: object, kind: number): object;
  /** Called for each new object of a class of the author. */
  made(object: object, Class: object): void;
}

interface Layout {
  readonly of: unknown;
  readonly keys: readonly string[];
  readonly isPlain: boolean;
}

export class ValueReader extends FrameReader {
  /** The placeholders that nothing has replaced yet. */
  readonly uncarried = new Set<Uncarried>();
  /** The results of the promises that were read. */
  readonly results = new Map<unknown, unknown>();
  private ports!: ReaderPorts;
  private readonly shared = new Map<number, unknown>();
  private readonly layouts: Layout[] = [];
  private readonly later: (readonly [object, number])[] = [];
  private readonly locks: (readonly [object, readonly unknown[]])[] = [];
  private readonly classes = new Map<string, AnyClass | undefined>();

  /** Begins to read what another writer has written. */
  section(ports: ReaderPorts): void {
    this.ports = ports;
    this.shared.clear();
    this.nextFrame();
    this.tokensBefore = 0;
  }

  list(): unknown[] {
    const values = this.values();
    this.readLater();
    return values;
  }

  /** Adds the items and fields that follow to an empty object. */
  content(object: object, kind: number): void {
    this.fill(object, kind);
    this.readLater();
  }

  bytes(buffer: ArrayBuffer): void {
    this.count();
    this.take(new Uint8Array(buffer));
  }

  /** Freezes the objects that were frozen, and so on. Nothing can change them afterwards. */
  lock(): void {
    for (const [object, [level]] of this.locks) {
      if (level === 3) Object.freeze(object);
      else if (level === 2) Object.seal(object);
      else Object.preventExtensions(object);
    }
  }

  placeholder(what: string, fate?: number): Uncarried {
    const placeholder = new Uncarried(what, fate);
    this.uncarried.add(placeholder);
    return placeholder;
  }

  /** Makes an object without content. `of` is what `ValueWriter.prototypeOf` has returned. */
  shell(empty: object | undefined, kind: number, of: unknown): object {
    if (contents.hasIdentity(of) && empty !== undefined) {
      const object = withClass(empty, this.ports.prototype(of as object, kind));
      this.ports.made(object, of as object);
      return object;
    }
    if (typeof of === "string" && !this.classes.has(of)) this.classes.set(of, classNamed(of));
    const prototype = of === null ? null : this.classes.get(of as string)?.prototype;
    if (prototype !== undefined && empty !== undefined) return withClass(empty, prototype);
    return this.placeholder(`an object of the class ${String(of)}, ${UNUSED_CLASS}`);
  }

  private count(): number {
    while (this.tokenAt === this.tokens.length) this.nextFrame();
    return this.tokens[this.tokenAt++]! >> NUMBER_SHIFT;
  }

  private values(): unknown[] {
    const values: unknown[] = [];
    for (let left = this.count(); left > 0; left--) values.push(this.value());
    return values;
  }

  private readLater(): void {
    for (const [object, kind] of this.later) this.body(object, kind);
    this.later.length = 0;
  }

  private readonly value = (): unknown => {
    while (this.tokenAt === this.tokens.length) this.nextFrame();
    const token = this.tokens[this.tokenAt++]!;
    const number = token >> NUMBER_SHIFT;
    const tag = token & (TAG_MASK | SHARED);
    if (tag === frames.REFERENCE) return this.shared.get(number);
    if (tag === frames.TEXT && number <= this.sliceMax)
      return this.text.slice(this.textAt, (this.textAt += number));
    if (tag === frames.RECORD) return this.record(number, -1);
    if (tag === frames.INTEGER) return number;
    if (tag === frames.FLOAT) return this.floats[this.floatAt++];
    return this.other(
      token & TAG_MASK,
      number,
      (token & SHARED) === 0 ? -1 : this.tokensBefore + this.tokenAt - 1,
    );
  };

  private record(number: number, at: number): unknown {
    const { of, keys, isPlain } = this.layouts[number] ?? this.layout();
    const { value } = this;
    const object = isPlain ? {} : this.shell({}, contents.OBJECT, of);
    if (at >= 0) this.shared.set(at, object);
    const length = keys.length;
    if (isPlain) for (let i = 0; i < length; i++) (object as Fields)[keys[i]!] = value();
    else for (let i = 0; i < length; i++) setField(object, keys[i], value());
    return object;
  }

  private layout(): Layout {
    const [of, ...keys] = this.values() as [unknown, ...string[]];
    const layout = { of, keys, isPlain: of === "Object" && !keys.includes("__proto__") };
    this.layouts.push(layout);
    return layout;
  }

  private keep<T>(at: number, value: T): T {
    if (at >= 0) this.shared.set(at, value);
    return value;
  }

  private other(tag: number, number: number, at: number): unknown {
    switch (tag) {
      case frames.TEXT:
        return this.keep(at, this.nextText(number));
      case frames.RECORD:
        return this.record(number, at);
      case frames.CONSTANT:
        return CONSTANTS[number];
      case frames.PLAIN_ARRAY: {
        const array = this.keep(at, []);
        addItems(array, contents.ARRAY, this.count(), this.value);
        return array;
      }
      case frames.ANY_OBJECT:
        return this.object(number % LATER, number >= LATER, at);
      case frames.INITIAL:
        return this.ports.initial(number);
      case frames.LONG_TEXT:
        return this.keep(at, this.longText(number));
      case frames.BIG_INTEGER:
        return BigInt(this.value() as string);
      case frames.SYMBOL: {
        const name = this.value() as string;
        return name.startsWith(":") ? Symbol.for(name.slice(1)) : Reflect.get(Symbol, name);
      }
      case frames.MEMBER: {
        const [Class, name, isOfObjects] = this.values() as [AnyClass | null, string, boolean];
        const method: unknown = Reflect.get(
          (isOfObjects ? Class?.prototype : Class) ?? globalThis,
          name,
        );
        return method ?? this.placeholder(`the function ${name}, which the new code lacks`);
      }
      case frames.LOST:
        return this.placeholder(this.value() as string, number);
      default:
        throw new Error(`the exported variables have a token with the tag ${tag}`);
    }
  }

  /** Adds the pieces up as a balanced tree, which QuickJS keeps without copying them. */
  private longText(pieces: number): string {
    if (pieces === 1) return this.value() as string;
    return this.longText(pieces >> 1) + this.longText(pieces - (pieces >> 1));
  }

  private object(kind: number, isLater: boolean, at: number): unknown {
    const of = this.value();
    if (kind === contents.PROMISE) return this.promise(at);
    if (kind === contents.LEAF) return this.keep(at, this.leaf(this.values(), of));
    if (kind === contents.BUFFER) {
      const buffer = this.keep(at, new ArrayBuffer(this.values()[0] as number));
      this.bytes(buffer);
      return buffer;
    }
    const shell = this.keep(at, this.shell(emptyOf(kind), kind, of));
    const object = shell instanceof Uncarried ? emptyOf(kind) : shell;
    if (isLater) this.later.push([object, kind]);
    else this.body(object, kind);
    return shell;
  }

  leaf(items: readonly unknown[], of: unknown): object {
    const [, buffer, offset, length] = items;
    const lost = items.find((item) => item instanceof Uncarried);
    if (lost !== undefined) return lost;
    try {
      return this.shell(leafOf(items), contents.LEAF, of);
    } catch (error) {
      if (!(error instanceof RangeError && buffer instanceof ArrayBuffer)) throw error;
      return this.placeholder(
        `a view of ${String(length)} elements at ${String(offset)} of a buffer that is now shorter`,
      );
    }
  }

  private promise(at: number): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers();
    void this.keep(at, promise);
    const [isFulfilled, result] = this.values();
    this.results.set(promise, result);
    promise.catch(() => undefined);
    (isFulfilled === true ? resolve : reject)(result);
    return promise;
  }

  private fill(object: object, kind: number): void {
    addItems(object, kind, this.count(), this.value);
    for (let left = this.count(); left > 0; left -= 2) {
      const key = this.value();
      const value = this.value();
      // A symbol that was lost can't be a key. Its placeholder is found as a value.
      if (key instanceof Uncarried) setField(object, "[a key]", key);
      else setField(object, key, value);
    }
  }

  private body(object: object, kind: number): void {
    this.fill(object, kind);
    const locks = this.values();
    for (let i = 1; i < locks.length; i++) {
      if (!(locks[i] instanceof Uncarried))
        Reflect.defineProperty(object, locks[i] as PropertyKey, { enumerable: false });
    }
    if (locks[0] !== 0) this.locks.push([object, locks]);
  }
}
