/** Converts the state that a program exports for its next version to JSON, in a form that keeps the types of its values. */

type Form = (value: never) => unknown;
type Forms = readonly (readonly [object, Form])[];

const isObject = (value: unknown): boolean => typeof value === "object" && value !== null;

/** Gives the prototypes a function `toJSON` while the code runs. */
function inForms(forms: Forms, code: () => string): string {
  const before = forms.map(([prototype]) => Object.getOwnPropertyDescriptor(prototype, "toJSON"));
  for (const [prototype, form] of forms) {
    const toJSON = function (this: never): unknown {
      return form(this);
    };
    Object.defineProperty(prototype, "toJSON", { value: toJSON, configurable: true });
  }
  try {
    return code();
  } finally {
    for (const [at, [prototype]] of forms.entries()) {
      Reflect.deleteProperty(prototype, "toJSON");
      if (before[at] !== undefined) Object.defineProperty(prototype, "toJSON", before[at]);
    }
  }
}

const TypedArray = Object.getPrototypeOf(Uint8Array) as { readonly prototype: object };
type Numbers = Uint8Array & { readonly [Symbol.toStringTag]: "Uint8Array" };

/** Types that an exported state keeps: the prototype, the form in JSON, and the way back. */
const KEPT: Readonly<Record<string, readonly [object, Form, Form]>> = {
  Map: [Map.prototype, (map: Map<unknown, unknown>) => [...map], (pairs: []) => new Map(pairs)],
  Set: [Set.prototype, (set: Set<unknown>) => [...set], (values: []) => new Set(values)],
  Date: [
    Date.prototype,
    (date: Date) => date.getTime(),
    (ms: number | null) => new Date(ms ?? NaN),
  ],
  BigInt: [BigInt.prototype, String, BigInt],
  TypedArray: [
    TypedArray.prototype,
    (array: Numbers) => [array[Symbol.toStringTag], [...array]],
    ([name, numbers]: ["Uint8Array", number[]]) => globalThis[name].from(numbers),
  ],
};

/**
 * Returns an exported state as text. It is JSON, in which values of the types in KEPT are objects with one key: a mark and
 * the name of the type. The text then begins with the mark. The mark occurs nowhere else, whatever messages have put into
 * the state.
 */
export function stateText(state: unknown): string {
  for (let attempt = 0; ; attempt++) {
    const mark = `#${attempt}:`;
    let marks = 0;
    const forms = Object.entries(KEPT).map(([type, [prototype, form]]) => {
      const marked = (value: never): unknown => {
        marks++;
        return { [mark + type]: form(value) };
      };
      return [prototype, marked] as const;
    });
    const json = inForms(forms, () => JSON.stringify(state ?? null));
    if (marks === 0) return json;
    if (json.split(mark).length === marks + 1) return mark + json;
  }
}

/** Returns the state that `stateText` has converted. */
export function stateFrom(text: string): unknown {
  const [mark] = /^#\d+:/.exec(text) ?? [];
  if (mark === undefined) return JSON.parse(text);
  return JSON.parse(text.slice(mark.length), (_, value: unknown) => {
    if (!isObject(value)) return value;
    const [key = ""] = Object.keys(value as object);
    if (!key.startsWith(mark)) return value;
    const [, , from] = KEPT[key.slice(mark.length)]!;
    return from((value as Record<string, never>)[key]!);
  });
}
