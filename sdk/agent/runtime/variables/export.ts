/**
 * Exports the variables of the actor in two sections. The first describes the variables and the initial objects as the top level
 * has left them. The second has what the actor has changed. Large initial objects that are unchanged are left out.
 */
import { lineageOf, shapes } from "./classes.ts";
import * as contents from "./contents.ts";
import {
  ACCESSOR,
  type Content,
  contentOf,
  isObject,
  isSameContent,
  mapOf,
  NONE,
} from "./contents.ts";
import { FORMAT, joined } from "./frames.ts";
import { type Initial, initialAt, initialIds } from "./initial.ts";
import { type Chance, loadedFiles, naming, parked, program, type Variable } from "./program.ts";
import { describe } from "./uncarried.ts";
import { ValueWriter } from "./value-writer.ts";

/** An unchanged variable up to this size is exported anyway, because a migration may read it. */
const SMALL_BYTES = 16_384;

export interface Note {
  readonly name: string;
  readonly text: string;
}

export interface ExportedVariable {
  /** The name that the author uses for it, with the file if necessary. */
  readonly key: string;
  readonly file: string;
  readonly name: string;
  readonly chance: readonly Chance[];
  readonly isParked: boolean;
  /** True if it has its first value, which is a text that is too long to be exported. */
  readonly isLeftOut: boolean;
}

/** What the runtime exports besides the variables. */
export interface Surroundings {
  readonly migrations: readonly string[];
  readonly timers: string;
  readonly lastTimer: number;
}

export interface Header extends Surroundings {
  readonly variables: readonly ExportedVariable[];
  readonly notes: readonly Note[];
  /** Ids of the initial objects that the actor has changed, in the order of the second section. */
  readonly changed: readonly number[];
  readonly objects: number;
}

interface Node {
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

export function exportVariables(surroundings: Surroundings): Uint8Array {
  const ids = initialIds();
  const nodes = nodesOf(ids);
  const values = new Map<Variable, unknown>();
  for (const { variables, read } of loadedFiles.values()) {
    for (const [i, value] of read().entries()) values.set(variables[i]!, value);
  }
  for (const [variable, value] of parked) values.set(variable, value);
  const keyOf = naming();
  const notes = new Map<string, string>();
  const note = (node: Node, text: string): void => {
    const { value } = (node.root ?? node).initial;
    const variable = [...values.keys()].find(({ initial }) => initial === value);
    if (variable !== undefined) notes.set(keyOf(variable.file, variable.name), text);
  };
  const second = new ValueWriter(ids);
  leavePackagesWhole(nodes, second, note);
  // Leaves come first, because they can't be referred to before they are made.
  const rank = ({ initial }: Node): number => Math.max(initial.kind, contents.CODE);
  const changed = [...nodes.values()]
    .filter(({ now }) => now !== undefined)
    .sort((a, b) => rank(b) - rank(a));
  for (const { initial, now } of changed) {
    if (initial.kind <= contents.CODE) second.content(now!);
    else second.list(now!.items);
    if (initial.kind === contents.BUFFER) second.bytes(initial.value as ArrayBuffer);
  }
  const isSame = (variable: Variable): boolean => Object.is(variable.initial, values.get(variable));
  second.list([...values].map(([variable, value]) => (isSame(variable) ? NONE : value)));
  noteUnreadable(nodes, second, note);
  const variables = [...values.keys()].map((variable): ExportedVariable => {
    const { file, name, initial } = variable;
    const chance =
      program.files.find(({ path }) => path === file)?.chance.filter(([of]) => of === name) ?? [];
    const isLeftOut =
      typeof initial === "string" &&
      initial.length > SMALL_BYTES &&
      isSame(variable) &&
      chance.length === 0;
    return {
      key: keyOf(file, name),
      file,
      name,
      chance,
      isParked: parked.has(variable),
      isLeftOut,
    };
  });
  const random = [...values.keys()].filter((_, i) => variables[i]!.chance.length > 0);
  for (const { initial } of random) if (ids.has(initial)) second.used.add(ids.get(initial)!);
  const needed = neededOf(nodes, ids, changed, second);
  const header: Header = {
    ...surroundings,
    variables,
    notes: [...[...notes].map(([name, text]) => ({ name, text })), ...notesOfFiles(keyOf)],
    changed: changed.map(({ initial }) => initial.id),
    objects: needed.length,
  };
  const first = new ValueWriter(ids);
  first.list([JSON.stringify(header)]);
  first.list([...values.keys()].map(({ initial }, i) => (variables[i]!.isLeftOut ? "" : initial)));
  for (const { initial } of needed) writeInitial(first, initial);
  return joined([Uint8Array.of(FORMAT), ...first.parts(), ...second.parts()]);
}

function nodesOf(ids: ReadonlyMap<unknown, number>): Map<number, Node> {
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

type Noter = (node: Node, text: string) => void;

/** The changes in an object of a package are carried all together or not at all. */
function leavePackagesWhole(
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
function noteUnreadable(nodes: ReadonlyMap<number, Node>, writer: ValueWriter, note: Noter): void {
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
        hasData ||= /Generator|Iterator|Stream|EventTarget|FormData|WeakRef/.test(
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

function notesOfFiles(keyOf: (file: string, name: string) => string): Note[] {
  return [...loadedFiles].flatMap(([index, { variables, read }]) => {
    const { path, hidden } = program.files[index]!;
    const closures = hidden.map(([name, locals]) => ({
      name: name === "" ? path : keyOf(path, name),
      text: `keeps state in a closure (${locals}), which starts anew: to keep it, use top-level variables or a class`,
    }));
    const values = read();
    const large = variables.filter(({ initial }, i) => initial === NONE && isObject(values[i]));
    const text =
      "has a first value that is too large to compare, so it is kept whole: to take the new code's value, drop it";
    return [...closures, ...large.map(({ name }) => ({ name: keyOf(path, name), text }))];
  });
}

/** Returns the initial objects that an import needs, parents first. */
function neededOf(
  nodes: ReadonlyMap<number, Node>,
  ids: ReadonlyMap<unknown, number>,
  changed: readonly Node[],
  writer: ValueWriter,
): Node[] {
  const whole = new Set([...writer.used].map((id) => nodes.get(id)!));
  for (const node of nodes.values()) {
    const isSmall = node.root === undefined && node.bytes <= SMALL_BYTES && !node.initial.isForeign;
    if (isSmall || (node.root === undefined && node.initial.kind === contents.CODE))
      whole.add(node);
  }
  for (const { initial } of whole) {
    if (initial.isForeign && initial.kind === contents.OBJECT && !writer.used.has(initial.id))
      continue;
    for (const one of [...initial.items, ...initial.fields]) {
      const id = typeof one === "string" ? undefined : ids.get(one);
      if (id !== undefined) whole.add(nodes.get(id)!);
    }
  }
  const needed = new Set([...whole, ...changed]);
  for (const { parent } of needed) if (parent !== undefined) needed.add(parent);
  // A view is made of its buffer, also if another view is the buffer's parent.
  for (const node of nodes.values()) {
    if (
      node.initial.kind === contents.LEAF &&
      changed.some(({ initial }) => initial.value === node.initial.items[1])
    ) {
      for (let one: Node | undefined = node; one !== undefined; one = one.parent) needed.add(one);
    }
  }
  return [...needed].sort((a, b) => a.initial.id - b.initial.id);
}

function writeInitial(
  writer: ValueWriter,
  { id, value, kind, isForeign, items, fields }: Initial,
): void {
  const Class = value as { name: unknown; prototype: object };
  const isClass = typeof value === "function" && shapes.has(value);
  const declared = isClass
    ? [...lineageOf(Class.prototype).fields]
        .filter(([, one]) => one[2] !== true)
        .map(([key]) => key)
    : [];
  const of =
    kind === contents.CODE
      ? typeof value
      : kind === contents.OPAQUE
        ? undefined
        : writer.inspector.prototypeOf(value as object);
  writer.list([id, kind, isForeign, of, ...declared]);
  writer.list(items);
  writer.list(fields);
}
