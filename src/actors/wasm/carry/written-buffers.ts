/** A write that leaves the first bytes of a buffer as they were clears no mark. So each buffer that the author's functions write to counts as assigned. */
import { AUTHOR } from "../heap/heap.ts";
import { CLASS } from "../heap/quickjs-layout.ts";
import { elementWritesOf } from "./element-writes.ts";
import type { FirstState } from "./first-states.ts";
import { BYTES, innerOf, type Ref } from "./items.ts";
import { type Place, upFrom } from "./places.ts";
import type { Sides } from "./sides.ts";

const known = new WeakMap<FirstState, number[]>();

/** Lets the bytes of such a buffer count as written if the edit changes them. */
export function takeWrittenBuffers({ first, next, writes, pairs }: Sides): void {
  const ids: readonly number[] = CLASS.buffers;
  const buffers = known.getOrInsertComputed(first, ({ index, objects }) =>
    [...index.refs.keys()].filter((number) => ids.includes(objects.classId(index.refs[number]!))),
  );
  for (const number of buffers.filter((one) => writes.refOf(one) !== 0)) {
    const place = writes.placeOf(number);
    const { origin, variable } = place.root;
    if (origin !== AUTHOR || (variable && !pairs.successors.has(variable.id))) continue;
    const [was, fresh] = [first.index.refs[number]!, pairs.of(number)];
    if (fresh !== 0 && bytesOf(first, was) === bytesOf(next, fresh)) continue;
    const views = first.index.holdersOf(number).filter((one) => writes.refOf(one) !== 0);
    const names = [number, ...views].flatMap((one) => namesOf(writes.placeOf(one)));
    if (names.some((name) => elementWritesOf(first.program).has(name))) writes.force(number, BYTES);
  }
}

/** Returns the fields and the variable on the way to a place, as `elementWritesOf` names them. */
function namesOf(place: Place): string[] {
  const names: string[] = [];
  for (const { step } of upFrom(place)) {
    if (typeof step !== "object" || step.name === "") continue;
    if (step.kind === "cell") return [...names, step.name];
    if (step.kind === "field") names.push(`.${step.name}`);
  }
  // A property of the global object is also used without its dot.
  return [...names, place.root.variable?.identifier ?? names.at(-1)?.slice(1) ?? ""];
}

function bytesOf({ objects }: FirstState, buffer: Ref): string | undefined {
  return objects.text(innerOf(objects.read(buffer), "bytes"));
}
