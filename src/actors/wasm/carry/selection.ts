/** Evaluates the `select` of a migration in a copy of the old memory, where all of the old code still works. */
import { OBJECT, PROMISE, PROPERTY_FLAG, TAG } from "../heap/quickjs-layout.ts";
import type { WasmInstance } from "../instance.ts";
import { addressOf, Builder, failUpgrade, own, UNDEFINED, type Word } from "./builder.ts";
import type { Held, Ref } from "./items.ts";
import { Objects } from "./objects.ts";
import { answerCalls } from "./workbench.ts";

const FULFILLED = 1;
/** A variable of the author hides the function `internals`. */
const EVALUATE = `(names, expression, values, internals) =>
  new Function("internals", '"use strict"; return async (' + names + ") => (\\n" + expression + "\\n);")(internals)(...values)`;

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
  let live: Objects | undefined;
  answerCalls(instance, ([argument]) => {
    if (live?.memory.bytes.buffer !== builder.bytes.buffer)
      live = new Objects(builder.bytes, program);
    return builder.boxed(internalsOf(live, builder, argument && live.held(argument)));
  });
  builder.allowCollection();
  const promise = builder.run(
    EVALUATE,
    builder.string(named.map(([name]) => name).join()),
    builder.string(expression),
    values,
    builder.callback(),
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

/** Returns an object with what no code can read: the variables that a function has captured, and private fields. */
function internalsOf(objects: Objects, builder: Builder, value: Held | undefined): Word {
  objects.memory.beginWalk();
  const slots = typeof value === "number" && value !== 0 ? objects.read(value).slots : [];
  const hidden = slots
    .filter(
      ({ kind, name, key }) =>
        kind === "cell" ||
        kind === "weak" ||
        (kind === "field" && key !== undefined && name.startsWith("#")),
    )
    .map(
      (slot) =>
        [
          slot.name,
          slot.kind === "cell" ? objects.cellValue(slot.value as Ref) : slot.value,
        ] as const,
    );
  const result = builder.take(builder.calls.JS_NewObject(builder.context));
  for (const [name, held] of hidden)
    if (!name.startsWith("<") && (typeof held === "number" || held.tag !== TAG.unset))
      builder.define(result, name, own(held), PROPERTY_FLAG.all);
  return result;
}
