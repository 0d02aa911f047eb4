/**
 * Writes values as tokens. It never throws for a value that can't be carried, but writes what the value was.
 *
 * 1. An object or a text is written once. Later tokens refer to the position of its first token.
 * 2. The stack stays small: the content of an object that lies too deep is written after the outermost value.
 */
import * as contents from "./contents.ts";
import type { Content, Fields } from "./contents.ts";
import * as frames from "./frames.ts";
import { CONSTANTS, FrameWriter, LATER, NUMBER_SHIFT, PIECE, SHARED } from "./frames.ts";
import { Inspector } from "./inspector.ts";
import { Layouts } from "./layouts.ts";
import { Uncarried } from "./uncarried.ts";

const DEPTH_MAX = 40;
const INTEGER_MAX = 2 ** 26;

export class ValueWriter extends FrameWriter {
  /** Ids of the initial objects that were referred to. */
  readonly used = new Set<number>();
  /** The first token of each object and text that was written. */
  readonly written = new Map() as Map<unknown, number> & {
    getOrInsert(key: unknown, at: number): number;
  };
  private readonly initial: ReadonlyMap<unknown, number>;
  private readonly later: (readonly [object, Content])[] = [];
  readonly inspector: Inspector;
  private readonly layouts: Layouts;
  private layoutsWritten = 0;
  private depth = 0;

  constructor(initial: ReadonlyMap<unknown, number>) {
    super();
    this.initial = initial;
    this.inspector = new Inspector(initial);
    this.layouts = new Layouts(this.inspector);
  }

  /** Writes values that no other value contains. */
  list(values: readonly unknown[]): void {
    this.values(values);
    this.writeLater();
  }

  content({ items, fields }: Content): void {
    this.values(items);
    this.list(fields);
  }

  bytes(buffer: ArrayBuffer): void {
    this.token(frames.INTEGER, 0);
    this.endFrame(new Uint8Array(buffer));
  }

  private values(values: readonly unknown[]): void {
    const { length } = values;
    this.token(frames.INTEGER, length);
    for (let i = 0; i < length; i++) {
      if (this.tokens.length > this.tokensMax) this.endFrame();
      this.value(values[i]);
    }
  }

  private writeLater(): void {
    for (const [object, content] of this.later) this.body(object, content);
    this.later.length = 0;
  }

  private token(tag: number, number: number): void {
    this.tokens.push((number << NUMBER_SHIFT) | tag);
  }

  private value(value: unknown): void {
    if (typeof value === "string") {
      const tokens = this.tokens;
      const length = value.length;
      const at = this.written.getOrInsert(value, tokens.length);
      if (at !== tokens.length) {
        tokens[at]! |= SHARED;
        tokens.push((at << NUMBER_SHIFT) | frames.REFERENCE);
      } else if (length > PIECE) this.longText(value);
      else {
        tokens.push((length << NUMBER_SHIFT) | frames.TEXT);
        this.texts.push(value);
        if ((this.size += length) > PIECE) this.endFrame();
      }
      return;
    }
    if (typeof value === "object" && value !== null) this.object(value);
    else if (typeof value !== "number") this.other(value);
    else if (
      value < INTEGER_MAX &&
      value > -INTEGER_MAX &&
      (value | 0) === value &&
      1 / value !== -Infinity
    ) {
      this.tokens.push(value << NUMBER_SHIFT);
    } else {
      this.tokens.push(frames.FLOAT);
      this.floats.push(value);
    }
  }

  private longText(text: string): void {
    this.token(frames.LONG_TEXT, Math.ceil(text.length / PIECE));
    for (let at = 0; at < text.length; at += PIECE) {
      const piece = text.slice(at, at + PIECE);
      this.token(frames.TEXT, piece.length);
      this.texts.push(piece);
      this.endFrame();
    }
  }

  private other(value: unknown): void {
    const constant = CONSTANTS.indexOf(value);
    if (constant >= 0) {
      this.token(frames.CONSTANT, constant);
      return;
    }
    const name = typeof value === "symbol" ? contents.symbolName(value) : undefined;
    if (typeof value === "bigint" || name !== undefined) {
      this.token(name === undefined ? frames.BIG_INTEGER : frames.SYMBOL, 0);
      this.value(name ?? String(value));
      return;
    }
    if (this.isInitial(value)) return;
    const member = typeof value === "function" ? this.inspector.memberOf(value) : undefined;
    if (member === undefined) {
      this.lost(new Uncarried(`a ${typeof value} that was made while a message was handled`));
      return;
    }
    this.token(frames.MEMBER, 0);
    this.values(member);
  }

  private isInitial(value: unknown): boolean {
    const id = this.initial.get(value);
    if (id === undefined) return false;
    this.used.add(id);
    this.token(frames.INITIAL, id);
    return true;
  }

  private lost({ what, fate }: Uncarried): void {
    this.token(frames.LOST, fate);
    this.value(what);
  }

  /** Most objects are records, so this path is short. */
  private object(object: object): void {
    const tokens = this.tokens;
    const depth = this.depth;
    if (tokens.length > this.tokensMax) this.endFrame();
    const at = this.written.get(object);
    if (at !== undefined) {
      tokens[at]! |= SHARED;
      tokens.push((at << NUMBER_SHIFT) | frames.REFERENCE);
      return;
    }
    if (this.initial.has(object)) return void this.isInitial(object);
    const layout = depth < DEPTH_MAX ? this.layouts.of(object, depth) : undefined;
    if (layout === undefined) {
      this.anyObject(object);
      return;
    }
    this.written.set(object, tokens.length);
    tokens.push((layout.number << NUMBER_SHIFT) | frames.RECORD);
    const keys = layout.keys;
    const privates = layout.privates;
    if (layout.number === this.layoutsWritten) {
      this.layoutsWritten++;
      this.values([this.inspector.prototypeOf(object), ...keys, ...privates.keys()]);
    }
    this.depth = depth + 1;
    for (let i = 0, length = keys.length; i < length; i++) this.value((object as Fields)[keys[i]!]);
    if (privates.size > 0) for (const one of privates.values()) this.value(one[1](object));
    this.depth = depth;
  }

  private anyObject(object: object): void {
    const found = this.inspector.look(object);
    if (found instanceof Uncarried) {
      this.lost(found);
      return;
    }
    const { kind, content, prototype } = found;
    const isLater = this.depth++ >= DEPTH_MAX && kind <= contents.CODE;
    this.written.set(object, this.tokens.length);
    if (
      kind === contents.ARRAY &&
      prototype === "Array" &&
      !isLater &&
      content.fields.length === 0 &&
      Object.isExtensible(object)
    ) {
      this.token(frames.PLAIN_ARRAY, 0);
      this.values(content.items);
    } else {
      this.token(frames.ANY_OBJECT, isLater ? kind + LATER : kind);
      this.value(prototype);
      if (isLater) this.later.push([object, content]);
      else if (kind <= contents.CODE) this.body(object, content);
      else this.values(content.items);
      if (kind === contents.BUFFER) this.bytes(object as ArrayBuffer);
    }
    this.depth--;
  }

  private body(object: object, { items, fields }: Content): void {
    this.values(items);
    this.values(fields);
    this.values(locksOf(object, fields));
  }
}

/** Returns how far an object is locked (0 to 3, for frozen), followed by the keys that are not enumerable. */
function locksOf(object: object, fields: readonly unknown[]): unknown[] {
  const level = Object.isExtensible(object)
    ? 0
    : Object.isFrozen(object)
      ? 3
      : Object.isSealed(object)
        ? 2
        : 1;
  const locks: unknown[] = [level];
  for (let at = 0; at < fields.length; at += 2) {
    const key = fields[at] as PropertyKey;
    const isStack = key === "stack" && object instanceof Error;
    if (Object.prototype.propertyIsEnumerable.call(object, key)) continue;
    if (isStack || Object.hasOwn(object, key)) locks.push(key);
  }
  return locks;
}
