/** Indexes a program's text: its functions and classes, with the labels that identify them across versions, and the names that the author's code uses. */
import type { AnyNode, Class, MemberExpression } from "acorn";
import { fullAncestor } from "acorn-walk";
import { partitionPoint } from "../../../../../base/collections/binary-search.ts";
import { AUTHOR } from "../../../heap/heap.ts";
import {
  bundleOf,
  outlineOf,
  parseBundle,
  parseRuntime,
  type ProgramOutline,
  runtimeOutlineOf,
} from "../../../heap/program-outline.ts";
import { type NumberedObject, numberedObjectIn } from "./enum-objects.ts";
import { FirstUses } from "./first-uses.ts";
import { RUNTIME_WRAPPER, isAssigned, keyName, nameOf } from "./node-names.ts";
import { StoredForms } from "./stored-forms.ts";
import { WrittenText } from "./written-text.ts";

/** A function, a class or a static block. */
export interface Source {
  readonly start: number;
  readonly end: number;
  /** For a method, the position at which its name ends. For any other function, the same as `start`. */
  readonly nameEnd: number;
  /** Identifies the function within its parent by the names around it, not by its position: `on "order"` for the callback in `bus.on("order", …)`. */
  readonly label: string;
  /** The text ranges of the conditions of the `if` statements that enclose the function within its parent. */
  readonly conditions: readonly { readonly start: number; readonly end: number }[];
  /** Whether a declaration names the function or class, as in `function f() {}` and `const f = () => {}`. */
  readonly isDeclared: boolean;
  readonly file: string;
  readonly origin: string;
  /** The enclosing function or class. Undefined at the top level. */
  parent: Source | undefined;
  readonly children: Source[];
  /** The names of a function's parameters. "" for a destructuring pattern. */
  readonly parameters: readonly string[];
  /** The fields that a class declares, or that its constructor always assigns. */
  readonly fields: readonly string[] | undefined;
}

const SOURCE_TYPE =
  /^(ArrowFunctionExpression|(Function|Class)(Expression|Declaration)|StaticBlock)$/;
/** The types of the syntax nodes that the constructor of `Sources` analyses in the author's files. */
const READ_TYPE =
  /^(Object|Member|Call|Assignment|Logical|Conditional|If|Block)|Declarat|Definition/;
/** The fields that identify an object in a list. A string in the first such field becomes part of the labels of the object's functions. */
const NAMING_FIELD = /^(id|key|name|type)$/;
/** The depth in the syntax tree of the two wrapper functions: one encloses the runtime, the other the bundle. */
const WRAPPER_DEPTH = 5;

const FIELDS_MAX = 50;

const known = new WeakMap<Uint8Array, Sources>();
/** The functions of each runtime. Programs with that runtime share these objects, so a cache of facts about one program must not use them alone as keys. */
const runtimeSources = new WeakMap<ProgramOutline, readonly Source[]>();

/** Returns the index of a program's text. It is built once per program and thread. */
export function sourcesOf(program: Uint8Array): Sources {
  return known.getOrInsertComputed(program, () => new Sources(program));
}

export class Sources {
  /** All functions, classes and static blocks, sorted by start position. An outer one comes before those inside it. */
  readonly all: readonly Source[];
  readonly top: readonly Source[];
  /** The keys of each object literal in the author's files, joined by commas. */
  readonly literals = new Set<string>();
  /** `schemas` has the comma-joined keys of each schema such as `z.object({ … })`. `defaults` has the names of the schema fields with `.default(…)`. */
  readonly schemas = new Set<string>();
  readonly defaults = new Set<string>();
  /** Each field with a nested literal, and the keys that the outer literal would have if it were flat: `size` and `id, w, h` for `{ id, size: { w, h } }`. */
  readonly flattened: (readonly [field: string, keys: ReadonlySet<string>])[] = [];
  /** The member names that follow a dot in the author's files. */
  readonly members = new Set<string>();
  /** The keys in destructuring patterns. */
  readonly destructured = new Set<string>();
  /** The names whose `.name` the code reads: `Cart` for `Cart.name`, and `constructor` for `this.name` in a static member. */
  readonly namesRead = new Set<string>();
  /** The members that are on the left of an assignment operator. */
  readonly assignedMembers = new Set<string>();
  /** The members in `assignedMembers`, each prefixed with the name of its object, such as `prefs.sms`. */
  readonly assignedPaths = new Set<string>();
  /** The members that are assigned or incremented, except through `this` in a constructor. */
  readonly changedMembers = new Set<string>();
  /** All field names that the author's code sets: by assigning a member, in an object literal, or as a field of a class. */
  readonly setFields = new Set<string>();
  readonly storedForms: StoredForms;
  readonly numberedObjects: NumberedObject[] = [];
  readonly firstUses = new FirstUses();
  readonly fileAt: (position: number) => { path: string; origin: string };
  readonly #text: string;
  readonly #written: WrittenText;
  readonly #lineStarts = [0];

  constructor(program: Uint8Array) {
    const text = (this.#text = Buffer.from(program).toString());
    this.#written = new WrittenText(text);
    for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n", end + 1))
      this.#lineStarts.push(end + 1);
    const [runtime, bundle] = [runtimeOutlineOf(program), outlineOf(program)];
    this.fileAt = (position) => {
      const line = partitionPoint(this.#lineStarts.length, (i) => this.#lineStarts[i]! <= position);
      return (line < bundle.firstLine ? runtime : bundle).fileAt(line);
    };
    const tree = parseBundle(program);
    this.storedForms = new StoredForms(
      bundleOf(tree),
      ({ start }) => this.fileAt(start).origin === AUTHOR,
    );
    const ofRuntime = runtimeSources.getOrInsertComputed(runtime, () =>
      sourcesIn(parseRuntime(program), this.fileAt),
    );
    this.all = [...ofRuntime, ...sourcesIn(tree, this.fileAt)];
    this.top = this.all.filter(({ parent }) => parent === undefined);
    fullAncestor(tree, (node, _, way) => {
      this.#written.add(node);
      if (!READ_TYPE.test(node.type) || this.fileAt(node.start).origin !== AUTHOR) return;
      const keys = keysOf(node);
      if (keys !== undefined) this.literals.add(keys);
      if (keys !== undefined && calleeOf(way.at(-2)) === "object") this.schemas.add(keys);
      for (const one of node.type === "ObjectExpression" ? node.properties : [])
        if (one.type === "Property" && calleeOf(one.value) === "default")
          this.defaults.add(nameOf(one.key));
      for (const one of node.type === "ObjectPattern" ? node.properties : [])
        if (one.type === "Property") this.destructured.add(keyName(one.key, one.computed));
      for (const one of flattenedIn(node)) this.flattened.push(one);
      const numbered = numberedObjectIn(node, this.fileAt(node.start).path);
      if (numbered !== undefined) this.numberedObjects.push(numbered);
      const inBundle = way.slice(WRAPPER_DEPTH);
      this.storedForms.add(inBundle);
      if (node.type === "AssignmentExpression" && isNamedMember(node.left)) {
        this.assignedMembers.add(nameOf(node.left));
        this.assignedPaths.add(
          `${nameOf((node.left as MemberExpression).object)}.${nameOf(node.left)}`,
        );
      }
      if (node.type === "MemberExpression" && nameOf(node) === "name")
        this.namesRead.add(
          node.object.type === "ThisExpression" && way.some((one) => "static" in one && one.static)
            ? "constructor"
            : nameOf(node.object),
        );
      if (isNamedMember(node) && isChangedAt(way)) this.changedMembers.add(nameOf(node));
      if (isNamedMember(node)) this.members.add(nameOf(node));
      else if (inBundle.length > 0) this.firstUses.add(inBundle);
    });
    this.firstUses.finish();
    for (const name of [
      ...this.assignedMembers,
      ...[...this.literals].flatMap((keys) => keys.split(",")),
      ...this.all.flatMap(({ fields = [], origin }) => (origin === AUTHOR ? fields : [])),
    ])
      this.setFields.add(name);
  }

  /**
   * Returns the source of a function from the line and column (in bytes) that its bytecode records. QuickJS records another position in two cases:
   * for the arrow function in `f(() => …)`, the position of `f`; and for an implicit constructor, the position of the last member of its class.
   */
  at(line: number, column: number, isConstructor: boolean): Source | undefined {
    const { all } = this;
    const lineStart = this.#lineStarts[line - 1] ?? Infinity;
    const before = Buffer.from(this.#text.slice(lineStart, lineStart + column)).subarray(
      0,
      column - 1,
    );
    const position = lineStart + before.toString().length;
    const count = partitionPoint(all.length, (i) => all[i]!.start <= position);
    let around = all[count - 1];
    const fits = ({ end, nameEnd, fields }: Source): boolean =>
      isConstructor ? position < end && fields !== undefined : position <= nameEnd;
    while (around !== undefined && !fits(around)) around = around.parent;
    return around ?? (isConstructor ? undefined : all[count]);
  }

  /** Returns the text without its indentation. */
  textOf({ start, end }: Pick<Source, "start" | "end">): string {
    return this.#written.slice(start, end).replaceAll(/\n */g, "\n");
  }

  conditionsOf({ conditions }: Source): string {
    return conditions.map((one) => this.textOf(one)).join("\n");
  }

  /** Returns the text without the numbers that the bundler may have appended to names. */
  stemsOf(source: Source): string {
    return this.textOf(source).replaceAll(/(?<=[A-Za-z_$])\d+\b/g, "");
  }
}

/** Returns the sources in a syntax tree, sorted as in `Sources.all`, with their parents and children. */
function sourcesIn(tree: AnyNode, fileAt: Sources["fileAt"]): Source[] {
  const all: Source[] = [];
  fullAncestor(tree, (node, _, way) => {
    if (SOURCE_TYPE.test(node.type) && way.length > WRAPPER_DEPTH)
      all.push(newSource(way, fileAt(node.start)));
  });
  all.sort((a, b) => a.start - b.start || b.end - a.end);
  let open: Source | undefined;
  for (const source of all) {
    while (open !== undefined && open.end <= source.start) open = open.parent;
    source.parent = open;
    open?.children.push(source);
    open = source;
  }
  return all;
}

function newSource(
  way: readonly AnyNode[],
  { path, origin }: ReturnType<Sources["fileAt"]>,
): Source {
  const [node, parent] = [way.at(-1)!, way.at(-2)!];
  const isMethod =
    parent.type === "MethodDefinition" ||
    (parent.type === "Property" && (parent.method || parent.kind !== "init"));
  const { start, end } = isMethod && parent.value === node ? parent : node;
  const labels = [node.type.endsWith("Declaration") ? nameOf((node as Class).id) : ""];
  const conditions = [];
  for (let i = way.length - 2; i > 0 && !SOURCE_TYPE.test(way[i]!.type); i--) {
    const [outer, inner] = [way[i]!, way[i + 1]!];
    labels.push(labelIn(outer, inner));
    if (outer.type === "IfStatement" && inner === outer.consequent)
      conditions.push({ start: outer.test.start, end: outer.test.end });
  }
  const label = labels.filter(Boolean).toReversed().join(" ");
  const fields = node.type.startsWith("Class") ? fieldsOf(node as Class) : undefined;
  const nameEnd = node.type === "StaticBlock" ? start + "static {".length : node.start;
  return {
    start,
    end,
    nameEnd,
    label,
    conditions,
    isDeclared: node.type.endsWith("Declaration") || parent.type === "VariableDeclarator",
    file: path,
    origin,
    parent: undefined,
    children: [],
    parameters: ("params" in node ? node.params : []).map((one) =>
      nameOf(one.type === "AssignmentPattern" ? one.left : one),
    ),
    fields,
  };
}

/** Returns the text that `node` adds to the label of a function located in `child`, such as `save` for the declarator `save = () => …`. */
function labelIn(node: AnyNode, child: AnyNode): string {
  if (node.type === "VariableDeclarator") return nameOf(node.id);
  if (node.type === "AssignmentExpression" || node.type === "AssignmentPattern")
    return nameOf(node.left);
  if (node.type === "SwitchCase") return nameOf(node.test);
  if (
    node.type === "Property" ||
    node.type === "MethodDefinition" ||
    node.type === "PropertyDefinition"
  ) {
    const marks = [
      "static" in node && node.static ? "static" : "",
      "kind" in node ? node.kind : "",
    ];
    return [
      ...marks.filter((one) => /^(static|[gs]et)$/.test(one)),
      keyName(node.key, node.computed),
    ].join(" ");
  }
  if (node.type === "ObjectExpression") {
    const naming = node.properties.find(
      (one) => one.type === "Property" && NAMING_FIELD.test(nameOf(one.key)),
    );
    return naming?.type === "Property" && naming.value.type === "Literal"
      ? nameOf(naming.value)
      : "";
  }
  if ((node.type !== "CallExpression" && node.type !== "NewExpression") || child === node.callee)
    return "";
  // The runtime's wrapper of `await` is left out of the label, because only some versions have it.
  const callee = nameOf(node.callee).replace(RUNTIME_WRAPPER, "");
  const first = node.arguments[0];
  return first?.type === "Literal" ? `${callee} ${nameOf(first)}`.trim() : callee;
}

function fieldsOf({ body }: Class): string[] {
  const fields = body.body.flatMap((member) => {
    if (member.type === "PropertyDefinition")
      return member.static ? [] : keyName(member.key, member.computed);
    if (member.type !== "MethodDefinition" || member.kind !== "constructor") return [];
    return member.value.body.body.flatMap((statement) => {
      const first = statement.type === "ExpressionStatement" ? statement.expression : undefined;
      const parts = first?.type === "SequenceExpression" ? first.expressions : [first];
      return parts.flatMap((part) => {
        const target = part?.type === "AssignmentExpression" ? part.left : undefined;
        return target?.type === "MemberExpression" && target.object.type === "ThisExpression"
          ? nameOf(target)
          : [];
      });
    });
  });
  return [...new Set(fields)].filter((name) => !name.startsWith("["));
}

/** Whether the node accesses a member by a fixed name, as `user.name` does. False for `rows[i]` and `rows[0]`. */
function isNamedMember(node: AnyNode): boolean {
  return node.type === "MemberExpression" && !/^(\[|\d+$)/.test(nameOf(node));
}

function keysOf(node: AnyNode): string | undefined {
  if (node.type !== "ObjectExpression") return undefined;
  return node.properties
    .map((one) => (one.type === "Property" ? keyName(one.key, one.computed) : "…"))
    .join();
}

function flattenedIn(node: AnyNode): Sources["flattened"] {
  const properties = node.type === "ObjectExpression" ? node.properties : [];
  // A literal with more than `FIELDS_MAX` fields is skipped, because it is a lookup table rather than a record.
  return (properties.length > FIELDS_MAX ? [] : properties).flatMap((one) => {
    const inner = one.type === "Property" ? keysOf(one.value) : undefined;
    if (one.type !== "Property" || inner === undefined) return [];
    const field = keyName(one.key, one.computed);
    return [
      [
        field,
        new Set(`${keysOf(node)!},${inner}`.split(",").filter((key) => key !== field)),
      ] as const,
    ];
  });
}

/** Whether the member at the end of `way` is assigned or incremented, other than through `this` in a constructor. */
export function isChangedAt(way: readonly AnyNode[]): boolean {
  if (!isAssigned(way)) return false;
  if ((way.at(-1) as MemberExpression).object.type !== "ThisExpression") return true;
  const isLoop = (node: AnyNode | undefined): boolean =>
    node?.type === "CallExpression" && nameOf(node.callee) === "forEach";
  const method =
    way[way.findLastIndex(({ type }, i) => SOURCE_TYPE.test(type) && !isLoop(way[i - 1])) - 1];
  return method?.type !== "MethodDefinition" || method.kind !== "constructor";
}

function calleeOf(node: AnyNode | undefined): string {
  return node?.type === "CallExpression" ? nameOf(node.callee) : "";
}
