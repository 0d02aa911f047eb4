/** Finds the initial objects that the actor has changed, and those that an import needs. */
import * as contents from "./contents.ts";
import { ACCESSOR, type Content, contentOf, isObject, isSameContent, mapOf } from "./contents.ts";
import { type Initial, initialAt } from "./initial.ts";
import { describe } from "./uncarried.ts";
import type { ValueWriter } from "./value-writer.ts";

/** An unchanged variable up to this size is exported anyway, because a migration may read it. */
export const SMALL_BYTES = 16_384;

export interface Node {
  readonly initial: Initial;
  readonly parent: Node | undefined;
  /** The node of the variable's value. */
  readonly root: Node | undefined;
  /** The nearest object of a package's class that contains it. */
  readonly owner: Node | undefined;
  /** Its content, if the actor has changed it. */
  now: Content | undefined;
  /** Approximate size of all that a root contains. */
  bytes: number;
}

export function nodesOf(ids: ReadonlyMap<unknown, number>): Map<number, Node> {
  const nodes = new Map<number, Node>();
  for (const id of ids.values()) {
    const initial = initialAt(id);
    const { value, isForeign } = initial;
    const parent = nodes.get(initial.parent);
    const root = parent?.root ?? parent;
    const node = {
      initial,
      parent,
      root,
      owner: isForeign ? parent?.owner : undefined,
      now: changeOf(initial),
      bytes: 0,
    };
    if (
      isForeign &&
      isObject(value) &&
      initial.kind !== contents.OPAQUE &&
      contents.lineageOfObject(value).origin === "package"
    )
      node.owner = node;
    const sum = root ?? node;
    for (const list of [initial.items, initial.fields]) {
      if (sum.bytes <= SMALL_BYTES)
        for (const one of list) sum.bytes += typeof one === "string" ? one.length + 8 : 8;
    }
    nodes.set(id, node);
  }
  return nodes;
}

function changeOf(initial: Initial): Content | undefined {
  const { value, kind, isForeign } = initial;
  if (kind > contents.BUFFER) return undefined;
  try {
    const now = contentOf(value, kind, isForeign);
    if (isSameContent(now, initial)) return undefined;
    if (!initial.fields.includes(ACCESSOR)) return now;
    const before = mapOf(initial.fields);
    const fields = now.fields.map((one, at) =>
      at % 2 === 1 && before.get(now.fields[at - 1]) === ACCESSOR ? ACCESSOR : one,
    );
    return { items: now.items, fields };
  } catch (error) {
    // A buffer that was transferred, or a proxy that was revoked, has no content any longer.
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}

export type Noter = (node: Node, text: string) => void;

/** The changes in an object of a package are carried all together or not at all. */
export function leavePackagesWhole(
  nodes: ReadonlyMap<number, Node>,
  writer: ValueWriter,
  note: Noter,
): void {
  const left = new Set<Node>();
  for (const { owner, now } of nodes.values()) {
    if (owner === undefined || now === undefined || left.has(owner)) continue;
    const isData = (one: unknown): boolean => one === ACCESSOR || writer.inspector.isData(one);
    if (!now.items.every(isData) || !now.fields.every(isData)) left.add(owner);
  }
  if (left.size === 0) return;
  for (const node of nodes.values())
    if (node.owner !== undefined && left.has(node.owner)) node.now = undefined;
  for (const owner of left) {
    note(
      owner,
      `holds ${describe(owner.initial.value as object)}, whose changes can't be carried: it starts anew`,
    );
  }
}

/** Notes the initial objects in which a change can't be seen. */
export function noteUnreadable(
  nodes: ReadonlyMap<number, Node>,
  writer: ValueWriter,
  note: Noter,
): void {
  for (const node of nodes.values()) {
    const { value, kind, isForeign } = node.initial;
    if (!isObject(value) || (kind === contents.OPAQUE && isForeign)) continue;
    if (kind !== contents.OPAQUE && !contents.lineageOfObject(value).isClosed) continue;
    let hasData = kind !== contents.OPAQUE;
    try {
      if (value instanceof WeakMap || value instanceof WeakSet) {
        hasData =
          [...writer.written.keys()].some((key) => value.has(key as object)) ||
          [...nodes.values()].some(({ initial }) => value.has(initial.value as object));
      } else
        hasData ||= /Generator|Iterator|Stream|EventTarget|WeakRef/.test(
          contents.lineageOfObject(value).root,
        );
    } catch {
      continue;
    }
    if (hasData)
      note(
        node,
        `holds ${describe(value)}, whose ${kind === contents.OPAQUE ? "content" : "private fields"} can't be carried`,
      );
  }
}

/** Returns the initial objects that an import needs, parents first. */
export function neededOf(
  nodes: ReadonlyMap<number, Node>,
  ids: ReadonlyMap<unknown, number>,
  writer: ValueWriter,
): Node[] {
  const nodeOf = (value: unknown): Node | undefined =>
    typeof value === "string" ? undefined : nodes.get(ids.get(value) ?? -1);
  // Objects that the actor's data references are needed whole, in case the new code lacks it.
  const needed = new Set([...writer.used].map((id) => nodes.get(id)!));
  for (const { initial } of needed) {
    for (const one of [...initial.items, ...initial.fields]) {
      const child = nodeOf(one);
      if (child !== undefined) needed.add(child);
    }
  }
  for (const node of nodes.values()) {
    const { bytes, initial } = node.root ?? node;
    const isSmall =
      bytes <= SMALL_BYTES && initial.kind !== contents.CODE && !node.initial.isForeign;
    // A view changes with its buffer, also if another view is the buffer's parent.
    const changing =
      node.initial.kind === contents.LEAF ? (nodeOf(node.initial.items[1]) ?? node) : node;
    if (isSmall || node.now !== undefined || changing.now !== undefined) needed.add(node);
  }
  for (const { parent, initial } of needed) {
    if (parent !== undefined) needed.add(parent);
    const Class =
      initial.kind < contents.CODE
        ? nodeOf(writer.inspector.prototypeOf(initial.value as object))
        : undefined;
    if (Class !== undefined) needed.add(Class);
  }
  return [...needed].sort((a, b) => a.initial.id - b.initial.id);
}
