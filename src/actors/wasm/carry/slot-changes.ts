/** Changes objects that the new top level has made. What they held stays alive, because it may be put back. */
import { BUFFER, IS_FAST_ARRAY, OBJECT } from "../heap/quickjs-layout.ts";
import { addressOf, type Builder, own, type Word } from "./builder.ts";
import type { NewKey } from "./copier.ts";
import { type Item, LAZY, type Slot } from "./items.ts";

/** Takes a slot of the new memory. */
export function removeSlot(builder: Builder, target: Word, { kind, name, key, value }: Slot): void {
  if (value !== LAZY) builder.hold(own(value));
  const word = key === undefined ? undefined : builder.hold(own(key));
  if (kind === "entry") builder.change(target, "delete", word!);
  else if (kind === "weak") builder.change(word!, "delete", target);
  else if (kind === "field" || kind === "getter") builder.remove(target, word ?? name);
}

/** Returns the key of a slot of the new first state, for the value of the actor's `slot`. */
export function newKeyOf(fresh: Slot, slot: Slot): NewKey {
  const isSameKind = (fresh.key === undefined) === (slot.key === undefined);
  return {
    name: fresh.name,
    key: fresh.key === undefined ? undefined : own(fresh.key),
    flags: isSameKind ? slot.flags : fresh.flags,
  };
}

/** Replaces the items of a list from the index `from` on. Returns false if the list is frozen. */
export function setItems(
  builder: Builder,
  list: Word,
  present: Item,
  from: number,
  items: readonly Word[],
): boolean {
  for (const item of present.items.slice(from)) builder.hold(own(item));
  // The interpreter may leave elements behind when it shortens an array with holes.
  if ((present.bits & IS_FAST_ARRAY) === 0)
    for (let i = from; i < present.items.length; i++) builder.remove(list, String(i));
  const isCut = present.items.length <= from || builder.setLength(list, from);
  return isCut && items.every((item, i) => builder.defineItem(list, from + i, item));
}

/** Takes as many bytes as the buffer has. */
export function writeBytes(builder: Builder, buffer: Word, text: string): void {
  const { bytes } = builder;
  const data = bytes.readUInt32LE(addressOf(buffer) + OBJECT.data);
  bytes.write(text, bytes.readUInt32LE(data + BUFFER.data), bytes.readUInt32LE(data), "latin1");
}
