/** Keeps a migration from taking the placeholder of a value that was not carried for that value, which would look empty. */
import type { Fields } from "./contents.ts";
import { IS_REMADE, Uncarried } from "./uncarried.ts";
import { pathOf, walk } from "./walk.ts";

/** Ends `what` for an object whose class is not in this program. The bundler adds a class only to programs that name it. */
export const UNUSED_CLASS = "which the new code does not use";

/** Runs `code`, and throws if it has read from a placeholder among `values`, even if it has caught the error. */
export function withoutReading<T>(values: Iterable<unknown>, variables: Fields, code: () => T): T {
  let failure: TypeError | undefined;
  const placeholders = [...new Set(values)].filter(
    (one): one is Uncarried => one instanceof Uncarried && one.fate !== IS_REMADE,
  );
  const undoes = placeholders.map((placeholder) => {
    const { what } = placeholder;
    return trap(placeholder, () => {
      throw (failure ??= refusal(placeholder, what, variables));
    });
  });
  try {
    const result = code();
    if (failure !== undefined) throw failure;
    return result;
  } finally {
    for (const undo of undoes) undo();
  }
}

/** Returns the function that removes the trap. The fields that were carried for an object of a missing class stay readable. */
function trap(placeholder: Uncarried, refuse: () => never): () => void {
  const { what, fate } = placeholder;
  const hide = (): void => {
    for (const key of ["what", "fate"]) Reflect.deleteProperty(placeholder, key);
  };
  hide();
  // A copy, such as `{ ...value }`, reads only own fields.
  if (Object.keys(placeholder).length === 0)
    Reflect.defineProperty(placeholder, "what", {
      get: refuse,
      enumerable: true,
      configurable: true,
    });
  const parent = Object.create(Uncarried.prototype) as object;
  Reflect.setPrototypeOf(placeholder, new Proxy(parent, { get: refuse, has: refuse }));
  return () => {
    hide();
    Reflect.setPrototypeOf(placeholder, Uncarried.prototype);
    Object.assign(placeholder, { what, fate });
  };
}

function refusal(placeholder: Uncarried, what: string, variables: Fields): TypeError {
  let path: string | undefined;
  walk(Object.entries(variables), new Map(), (place) => {
    if (place.value === placeholder) path ??= pathOf(place).path;
    return true;
  });
  const fix = what.endsWith(UNUSED_CLASS)
    ? "Use the class in the migration, for example with instanceof"
    : "It can't be carried: delete or replace it without reading it";
  return new TypeError(`it reads ${path ?? "a value"}, but that is ${what}. ${fix}`);
}
