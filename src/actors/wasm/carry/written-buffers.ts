/** A write that leaves the first bytes of a buffer as they were clears no mark. So each buffer that the author's functions write to counts as assigned. */
import { AUTHOR } from "../heap/heap.ts";
import { CLASS } from "../heap/quickjs-layout.ts";
import type { FirstState } from "./first-states.ts";
import { BYTES, innerOf, type Ref } from "./items.ts";
import { placeName } from "./places.ts";
import type { Sides } from "./sides.ts";
import { sourcesOf } from "./sources.ts";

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
    if (!sourcesOf(first.program).withElementWrites.has(placeName(place))) continue;
    const [was, fresh] = [first.index.refs[number]!, pairs.of(number)];
    if (fresh === 0 || bytesOf(first, was) !== bytesOf(next, fresh)) writes.force(number, BYTES);
  }
}

function bytesOf({ objects }: FirstState, buffer: Ref): string | undefined {
  return objects.text(innerOf(objects.read(buffer), "bytes"));
}
