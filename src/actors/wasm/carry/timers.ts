/** Passes the timers of the old runtime to the new one. */
import { AUTHOR } from "../heap/heap.ts";
import { own, UNDEFINED } from "./builder.ts";
import type { Copier } from "./copier.ts";
import type { Plain, Ref } from "./items.ts";
import { agentModule, runtimeCell, type Sides } from "./sides.ts";

const IMPORT = `(exports, sets) => exports.importTimers(sets.map(({ name, args, everyMs, delayMs, sinceMs }) => ({ name, args, everyMs, dueMs: sinceMs + delayMs })))`;

/** `wanted` has the ids of the timers that the node still has. Undefined stands for all. */
export function carryTimers(
  sides: Sides,
  copier: Copier,
  wanted: readonly bigint[] | undefined,
): void {
  const { actor, next, builder } = sides;
  const valueOf = (name: string) => actor.cellValue(runtimeCell(actor, `handlers.ts:${name}`)!);
  // The message of an old timer may still be in the mailbox. It would fire a new timer with the same id.
  const slot = builder.slotOfCell(own(runtimeCell(next.objects, "handlers.ts:lastTimer")!));
  builder.store(slot, builder.run("Math.max", builder.load(slot), own(valueOf("lastTimer"))));
  const exports = agentModule(sides);
  if (builder.get(exports, "importTimers") === UNDEFINED) return;
  const entriesOf = (name: string) => {
    const map = valueOf(name);
    return typeof map === "number" ? actor.read(map).slots : [];
  };
  const ids = wanted && new Set(wanted.map((id) => `number:${id}`));
  const timers = [
    ...entriesOf("timers").filter(({ key }) => ids?.has(actor.show(key as Plain)) !== false),
    ...entriesOf("waiting"),
  ];
  const sets = timers
    .map(({ value }) => actor.field(value, "set"))
    .filter((one): one is Ref => typeof one === "number");
  const list = builder.take(builder.calls.JS_NewArray(builder.context));
  for (const [i, set] of sets.entries())
    builder.defineItem(
      list,
      i,
      copier.word(set, { root: { key: "a timer", origin: AUTHOR, isWhole: true } }),
    );
  copier.finish();
  builder.run(IMPORT, exports, list);
}
