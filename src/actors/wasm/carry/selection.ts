/** Evaluates the `select` of a migration in a copy of the old memory, where all of the old code still works. */
import { PROMISE, OBJECT } from "../heap/quickjs-layout.ts";
import type { WasmInstance } from "../instance.ts";
import { addressOf, Builder, failUpgrade, own, UNDEFINED } from "./builder.ts";
import type { Held } from "./items.ts";
import { Objects } from "./objects.ts";

const FULFILLED = 1;
const EVALUATE = `(names, expression, values) =>
  new (async () => {}).constructor(names, '"use strict"; return (\\n' + expression + "\\n);")(...values)`;

export interface Selection {
  /** The copy of the old memory. */
  readonly objects: Objects;
  readonly value: Held;
}

/** `variables` has the values of the old variables by the names that the expression uses. */
export function select(
  instance: WasmInstance,
  program: Uint8Array,
  expression: string,
  variables: ReadonlyMap<string, Held>,
): Selection {
  const builder = new Builder(instance);
  const named = [...variables].filter(([name]) =>
    /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(name),
  );
  const values = builder.list(named.map(([, held]) => own(held)));
  builder.allowCollection();
  const promise = builder.run(
    EVALUATE,
    builder.string(named.map(([name]) => name).join()),
    builder.string(expression),
    values,
  );
  builder.runJobs();
  const data = builder.bytes.readUInt32LE(addressOf(promise) + OBJECT.data);
  const state = builder.bytes.readUInt32LE(data);
  if (state === 0) failUpgrade("its select waits for something that is outside of the actor");
  if (state !== FULFILLED)
    builder.call(
      builder.run("() => (error) => { throw error; }"),
      UNDEFINED,
      [builder.load(data + PROMISE.result)],
      "its select fails: ",
    );
  const objects = new Objects(builder.bytes, program);
  return { objects, value: objects.held(data + PROMISE.result) };
}
