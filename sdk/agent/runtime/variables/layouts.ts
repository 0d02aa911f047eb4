/** Recognises records: objects with ordinary fields only. Records with the same class and keys share a layout, which is written once. */
import { type Lineage, lineageOf } from "./classes.ts";
import type { Inspector } from "./inspector.ts";
import { proxies } from "./uncarried.ts";

export interface Layout {
  /** Layouts are numbered in the order of their first use. */
  readonly number: number;
  readonly prototype: object | null;
  readonly keys: readonly string[];
  readonly privates: Lineage["privates"];
}

/** The reader keeps all layouts. Dictionaries, whose keys are data, must not fill its memory with them. */
const LAYOUTS_MAX = 1000;
const KEYS_MAX = 64;

const { getPrototypeOf, isExtensible, ownKeys } = Reflect;
const getterOf = Reflect.get(Object.prototype, "__lookupGetter__") as (
  this: object,
  key: string,
) => unknown;

export class Layouts {
  private readonly inspector: Inspector;
  /** The layouts by their keys, for each prototype; undefined for a prototype whose objects are no records. */
  private readonly known = new Map<object | null, Map<string, Layout> | undefined>();
  /** The layout of the latest record at each depth. The next one usually has the same. */
  private readonly latest: (Layout | undefined)[] = [];
  private count = 0;

  constructor(inspector: Inspector) {
    this.inspector = inspector;
  }

  /** Returns undefined if the object is no record. */
  of(object: object, depth: number): Layout | undefined {
    if (proxies.made?.has(object) === true) return undefined;
    try {
      const prototype = getPrototypeOf(object);
      const latest = this.latest[depth];
      let isSame = latest !== undefined && latest.prototype === prototype;
      if (!isSame && this.layoutsOf(prototype, object) === undefined) return undefined;
      const keys = ownKeys(object) as string[];
      const length = keys.length;
      if (length > KEYS_MAX || !isExtensible(object)) return undefined;
      const before = isSame ? latest!.keys : keys;
      for (let i = 0; i < length; i++) {
        const key = keys[i]!;
        if (getterOf.call(object, key) !== undefined) return undefined;
        if (key !== before[i]) isSame = false;
      }
      if (isSame && before.length === length) return latest;
      // Some keys are symbols, or not enumerable.
      if (Object.keys(object).length !== length) return undefined;
      return (this.latest[depth] = this.find(prototype, keys));
    } catch (error) {
      // A proxy of a package has refused.
      if (error instanceof TypeError) return undefined;
      throw error;
    }
  }

  private layoutsOf(prototype: object | null, object: object): Map<string, Layout> | undefined {
    if (this.known.has(prototype)) return this.known.get(prototype);
    const { origin, root, isClosed, fields } = lineageOf(prototype);
    const isPlain =
      root === "Object" &&
      origin !== "package" &&
      !isClosed &&
      ![...fields.values()].some(([, , isMethod]) => isMethod);
    const layouts =
      isPlain && this.inspector.prototypeOf(object) !== undefined
        ? new Map<string, Layout>()
        : undefined;
    this.known.set(prototype, layouts);
    return layouts;
  }

  private find(prototype: object | null, keys: readonly string[]): Layout | undefined {
    const layouts = this.known.get(prototype)!;
    const name = keys.map((key) => `${key.length}:${key}`).join("");
    if (!layouts.has(name) && this.count < LAYOUTS_MAX) {
      layouts.set(name, {
        number: this.count++,
        prototype,
        keys,
        privates: lineageOf(prototype).privates,
      });
    }
    return layouts.get(name);
  }
}
