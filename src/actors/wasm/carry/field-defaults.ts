/**
 * Evaluates the initializers of new fields for carried objects, in the order of their declarations. An initializer throws if it reads
 * a field that another object does not have yet, and is retried when other fields have their values.
 */
import { PROPERTY_FLAG } from "../heap/quickjs-layout.ts";
import { type Builder, failUpgrade, own, UNDEFINED, type Word } from "./builder.ts";
import type { Ref } from "./items.ts";

export interface FieldDefault {
  readonly prototype: Ref;
  readonly name: string;
  /** The name of a public field, or the symbol of a private one. */
  readonly key: string | Word;
  readonly make: Word;
  /** The position among the declarations of the class. */
  readonly rank: number;
}

/** Makes reading a missing public field throw, as reading a private one does. Returns the function that undoes this. */
const TRAP = `(state, prototype, key) => {
  const isAdded = !(key in prototype) && Reflect.defineProperty(prototype, key, {
    __proto__: null,
    configurable: true,
    get() { if (this !== state.object) throw new TypeError(key + " of another object has no value yet"); },
    set(value) { Reflect.defineProperty(this, key, { __proto__: null, value, writable: true, enumerable: true, configurable: true }); },
  });
  return () => isAdded && delete prototype[key];
}`;
/** Returns `state` if the initializer throws. */
const ATTEMPT = `(state, object, make) => {
  try { return make.call(state.object = object); } catch (error) { state.error = error; return state; }
}`;

/** Returns undefined unless a value looks like a sum with `undefined`. */
const FROM_UNDEFINED = `(value) => value !== value || (typeof value === "string" && /^undefined./.test(value)) || undefined`;

/** Initializers run after the migrations, whose results they may read. So a migration's `row.total += 1` would store NaN. */
export function refuseEarlyReads(builder: Builder, due: ReadonlyMap<Word, FieldDefault[]>): void {
  for (const [object, fields] of due)
    for (const { name, key } of fields)
      if (
        builder.hasOwn(object, key) &&
        builder.run(FROM_UNDEFINED, builder.get(object, key)) !== UNDEFINED
      )
        failUpgrade(
          `a migration leaves NaN or "undefined…" in the new field ${name}. New fields get their defaults after the migrations, so assign them before you read them`,
        );
}

/** Takes the fields by object, and skips those that have a value. */
export function fillDefaults(builder: Builder, due: ReadonlyMap<Word, FieldDefault[]>): void {
  if (due.size === 0) return;
  const state = builder.run("() => ({ __proto__: null })");
  const undoers: Word[] = [];
  for (const { prototype, key } of new Set(due.values().flatMap((fields) => fields)))
    if (typeof key === "string")
      undoers.push(builder.run(TRAP, state, own(prototype), builder.string(key)));
  const fill = (object: Word, { key, make }: FieldDefault): boolean => {
    if (builder.hasOwn(object, key) && builder.get(object, key) !== UNDEFINED) return true;
    const value = builder.run(ATTEMPT, state, object, make);
    if (value !== state) builder.define(object, key, value, PROPERTY_FLAG.all);
    return value !== state;
  };
  for (const [object, fields] of due) {
    fields.sort((a, b) => a.rank - b.rank);
    for (const { key } of fields)
      if (
        typeof key !== "string" &&
        builder.hasOwn(object, key) &&
        builder.get(object, key) === UNDEFINED
      )
        builder.remove(object, key);
  }
  for (let waiting = [...due]; waiting.length > 0;) {
    let filled = 0;
    for (const [object, fields] of waiting)
      for (; fields.length > 0 && fill(object, fields[0]!); filled++) fields.shift();
    // With alternating directions, a linked list takes two rounds.
    waiting = waiting.filter(([, fields]) => fields.length > 0).toReversed();
    if (filled === 0 && waiting.length > 0) {
      const rethrow = builder.run("(state) => () => { throw state.error; }", state);
      builder.call(rethrow, UNDEFINED, [], "the first value of a new field fails: ");
    }
  }
  for (const undo of undoers) builder.call(undo, UNDEFINED, []);
}
