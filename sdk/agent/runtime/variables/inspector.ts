/** Finds out how the values that handlers have made can be carried. */
import { host } from "../host.ts";
import { classOf, lineageOf } from "./classes.ts";
import * as contents from "./contents.ts";
import { ACCESSOR, type Content, contentOf, kindOf } from "./contents.ts";
import { isRemade } from "./initial.ts";
import { describe, proxies, Uncarried, uncarried } from "./uncarried.ts";

export class Inspector {
  private readonly initial: ReadonlyMap<unknown, number>;
  /** Values for which `isData` is true. */
  private readonly data = new Set<unknown>();

  constructor(initial: ReadonlyMap<unknown, number>) {
    this.initial = initial;
  }

  /** Finds a method of a top-level class, or a function of JavaScript itself. */
  memberOf(method: object): readonly unknown[] | undefined {
    const name = (method as { name?: unknown }).name;
    if (typeof name !== "string" || name === "") return undefined;
    const has = (object: unknown): boolean =>
      contents.hasIdentity(object) && contents.getField(object as object, name) === method;
    if (has(globalThis)) return [null, name, false];
    for (const Class of this.initial.keys()) {
      if (typeof Class !== "function") continue;
      if (has(Class) || has(Class.prototype)) return [Class, name, !has(Class)];
    }
    return undefined;
  }

  /** Returns the class of a prototype as another version can find it: by its name, or as an initial object. */
  prototypeOf(object: object): unknown {
    const prototype = Reflect.getPrototypeOf(object);
    if (prototype === null || this.initial.has(prototype)) return prototype;
    const Class = classOf(prototype);
    const { name, origin } = lineageOf(prototype);
    return origin === "author" && this.initial.has(Class) ? Class : name;
  }

  /** Returns the content of an object that a handler has made, or what takes its place. */
  look(object: object): Uncarried | { kind: number; content: Content; prototype: unknown } {
    try {
      if (object instanceof Uncarried) return object;
      if (proxies.made?.has(object) === true)
        return new Uncarried("a proxy that was made while a message was handled");
      if (object instanceof Promise) return this.lookAtPromise(object);
      const kind = kindOf(object);
      const prototype = this.prototypeOf(object);
      const { origin, isClosed, fields: declared } = contents.lineageOfObject(object);
      if (origin === "author" && prototype === undefined) {
        return new Uncarried(`${describe(object)}, which is not declared at the top level`);
      }
      if (kind === contents.OPAQUE || isClosed || prototype === undefined || isRemade(object))
        return uncarried(object);
      if (origin === "author" && kind > contents.CODE) return uncarried(object);
      if (kind === contents.BUFFER)
        return {
          kind,
          prototype,
          content: { items: [(object as ArrayBuffer).byteLength], fields: [] },
        };
      if (origin === "package" && !this.isData(object)) return uncarried(object);
      const { items, fields } = contentOf(object, kind, false);
      if (fields.includes(ACCESSOR))
        return new Uncarried(
          "an object with a getter or setter that was made while a message was handled",
        );
      // The new class makes these functions again.
      const isMethod = (key: unknown, value: unknown): boolean =>
        typeof value === "function" &&
        declared.get(key as string)?.[2] === true &&
        !this.initial.has(value) &&
        (value.name === "" || value.name === key || value.name.startsWith("bound "));
      const hasMethods = declared.size > 0 && fields.some((one) => typeof one === "function");
      const data = hasMethods
        ? fields.filter((_, at) => !isMethod(fields[at & ~1], fields[at | 1]))
        : fields;
      return { kind, prototype, content: { items, fields: data } };
    } catch (error) {
      if (error instanceof Error && error.name === "InternalError") throw error;
      return new Uncarried("an object that can't be read");
    }
  }

  private lookAtPromise(given: Promise<unknown>) {
    const promise = (Reflect.get(given, Symbol.for("caxton.settles")) ?? given) as Promise<unknown>;
    const state = host.promiseState(promise);
    if (state <= 0) return new Uncarried("a promise that is not settled");
    const result = host.promiseResult(promise);
    const inner =
      contents.isObject(result) && result !== promise && !this.initial.has(result)
        ? this.look(result)
        : undefined;
    if (inner instanceof Uncarried) return inner;
    return {
      kind: contents.PROMISE,
      prototype: "Promise",
      content: { items: [state === 1, result], fields: [] },
    };
  }

  /** True if a value in an object of a package can be carried whole. */
  isData(root: unknown): boolean {
    const due = new Set([root]);
    for (const value of due) {
      if (value === ACCESSOR) return false;
      if (!contents.hasIdentity(value) || this.initial.has(value) || this.data.has(value)) continue;
      if (!contents.isObject(value)) return false;
      const kind = kindOf(value);
      if (kind === contents.BUFFER) continue;
      const { isClosed } = contents.lineageOfObject(value);
      if (
        kind > contents.BUFFER ||
        isClosed ||
        isRemade(value) ||
        this.prototypeOf(value) === undefined
      )
        return false;
      const { items, fields } = contentOf(value, kind, false);
      for (const list of [items, fields])
        for (const one of list) if (typeof one !== "string") due.add(one);
    }
    for (const value of due) this.data.add(value);
    return true;
  }
}
