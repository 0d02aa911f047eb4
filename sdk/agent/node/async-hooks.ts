/**
 * The module "async_hooks": values that follow a program through its promises and timers. It replaces the method `then`,
 * which `await` of the engine does not call. So the bundler converts the async functions of programs with this module.
 */
import { absent } from "./absent.ts";

/** The agent runtime. It has `chain` if the program has calls that belong to a handler (runtime/owners.ts). */
declare const __caxton: { readonly chain?: { owner: unknown } };

type Callback = (...args: unknown[]) => unknown;
type Scope = <R>(code: () => R) => R;
type Stores = ReadonlyMap<object, unknown>;

const NONE: Stores = new Map();
let current = NONE;

function runIn<T>(stores: Stores, code: () => T): T {
  const before = current;
  current = stores;
  try {
    return code();
  } finally {
    current = before;
  }
}

/**
 * Remembers the AsyncLocalStorage values and the handler that are current now. The returned function runs code with them,
 * for any later caller.
 */
function captured(): Scope {
  const stores = current;
  const { chain = { owner: undefined } } = __caxton;
  const { owner } = chain;
  return (code) => {
    const before = chain.owner;
    chain.owner = owner;
    try {
      return runIn(stores, code);
    } finally {
      chain.owner = before;
    }
  };
}

/** Returns a function that runs in a scope. It has the same name, which `importTimers` reads. */
function bound<T>(callback: T, runCaptured: Scope = captured()): T {
  if (typeof callback !== "function") return callback;
  const code = callback as unknown as Callback;
  const run = function (this: unknown, ...args: unknown[]): unknown {
    return runCaptured(() => Reflect.apply(code, this, args));
  };
  return Object.defineProperty(run, "name", { value: code.name }) as T;
}

/** Keeps only the values, because the runtime itself knows the handlers of promises and timers. */
function withValues<T>(callback: T): T {
  const stores = current;
  return stores === NONE ? callback : bound(callback, (code) => runIn(stores, code));
}

type Then = (this: object, done?: Callback | null, failed?: Callback | null) => unknown;
const attach = Reflect.get(Promise.prototype, "then") as Then;
const then: Then = function (done, failed) {
  return attach.call(this, withValues(done), withValues(failed));
};
Reflect.defineProperty(Promise.prototype, "then", {
  value: then,
  writable: true,
  configurable: true,
});

for (const name of ["setTimeout", "setInterval", "setImmediate"] as const) {
  const set = globalThis[name] as Callback;
  const setBound = (callback: unknown, ...rest: unknown[]): unknown =>
    set(withValues(callback), ...rest);
  Object.defineProperty(setBound, "name", { value: name });
  Object.defineProperty(globalThis, name, { value: setBound, writable: true, configurable: true });
}

class AsyncLocalStorage<T> {
  static bind<F>(code: F): F {
    return bound(code);
  }

  static snapshot(): <R>(code: (...args: unknown[]) => R, ...args: unknown[]) => R {
    const run = captured();
    return (code, ...args) => run(() => code(...args));
  }

  getStore(): T | undefined {
    return current.get(this) as T | undefined;
  }

  run<R>(store: T, code: (...args: unknown[]) => R, ...args: unknown[]): R {
    return runIn(new Map(current).set(this, store), () => code(...args));
  }

  exit<R>(code: (...args: unknown[]) => R, ...args: unknown[]): R {
    return this.run(undefined as T, code, ...args);
  }

  /** Keeps the value for the rest of the running code and for all that it starts. */
  enterWith(store: T): void {
    const before = current;
    current = new Map(current).set(this, store);
    // Does not use the replaced method, which would restore the value.
    if (before === NONE) attach.call(Promise.resolve(), () => (current = NONE));
  }

  disable(): void {
    this.enterWith(undefined as T);
  }
}

class AsyncResource {
  static bind<F>(code: F): F {
    return bound(code);
  }

  readonly #run = captured();

  runInAsyncScope<R>(code: (...args: unknown[]) => R, self?: unknown, ...args: unknown[]): R {
    return this.#run(() => Reflect.apply(code, self, args));
  }

  bind<F extends Callback>(code: F): Callback {
    return (...args) => this.runInAsyncScope(code, undefined, ...args);
  }

  emitDestroy(): this {
    return this;
  }
}

export { AsyncLocalStorage, AsyncResource };

/** Has the other functions of the module too. They say what to use instead. */
export default Object.assign(Object.create(absent("async_hooks")) as object, {
  ...{ AsyncLocalStorage, AsyncResource },
});
