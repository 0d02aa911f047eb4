/** Evaluates the initializers of new fields for carried objects. An initializer may read a new field of any object. */
import { PROPERTY_FLAG } from "../heap/quickjs-layout.ts";
import { type Builder, own, UNDEFINED, type Word } from "./builder.ts";
import type { Ref } from "./items.ts";

export interface FieldDefault {
  readonly prototype: Ref;
  /** The name of a public field, or the symbol of a private one. */
  readonly key: string | Word;
  readonly make: Word;
  /** The position among the declarations of the class. */
  readonly rank: number;
}

/** Initializes a public field when it is first read. Returns the function that undoes this. */
const ON_DEMAND = `(prototype, key, make) => {
  const define = (object, value) => (Reflect.defineProperty(object, key, { __proto__: null, value, writable: true, enumerable: true, configurable: true }), value);
  const isAdded = !Object.hasOwn(prototype, key) && Reflect.defineProperty(prototype, key, {
    __proto__: null,
    configurable: true,
    get() { define(this, undefined); return define(this, make.call(this)); },
    set(value) { define(this, value); },
  });
  return () => isAdded && delete prototype[key];
}`;

/** Takes the fields by object, and skips those that have a value. */
export function fillDefaults(
  builder: Builder,
  due: ReadonlyMap<Word, readonly FieldDefault[]>,
): void {
  const undoers = [...new Set(due.values().flatMap((fields) => fields))].flatMap(
    ({ prototype, key, make }) =>
      typeof key === "string"
        ? builder.run(ON_DEMAND, own(prototype), builder.string(key), make)
        : [],
  );
  // Private fields come first, because no getter can stand in for them.
  for (const isPublic of [false, true])
    for (const [object, fields] of due)
      for (const { key, make } of fields.toSorted((a, b) => a.rank - b.rank)) {
        if ((typeof key === "string") !== isPublic) continue;
        if (builder.hasOwn(object, key) && builder.get(object, key) !== UNDEFINED) continue;
        builder.define(object, key, UNDEFINED, PROPERTY_FLAG.all);
        const value = builder.call(make, object, [], "the first value of a new field fails: ");
        builder.define(object, key, value, PROPERTY_FLAG.all);
      }
  for (const undo of undoers) builder.call(undo, UNDEFINED, []);
}
