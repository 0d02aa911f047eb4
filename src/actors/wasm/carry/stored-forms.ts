/** Notes which form of value the author's code stores in each variable, collection and field, as far as its text tells. */
import type { AnyNode, CallExpression } from "acorn";
import { isEmptyLiteral, keyName, nameOf } from "./node-names.ts";

export type Form =
  | `a ${"string" | "number" | "boolean" | "Map" | "Set" | "Date" | "plain object"}`
  | "an array"
  | "an object of a class";

/** An expression whose value is stored. */
export interface Site {
  /** Undefined if it may have any. */
  readonly form: Form | undefined;
  /** The keys of the object literal that it is in. */
  readonly keys?: ReadonlySet<string>;
}

/** By the name of the variable, collection or field. */
export type Sites = Map<string, Site[]>;

const ADDING = /^(push|unshift|add|set)$/;
const TO_STRING = /^(String|stringify|randomUUID|trim|toFixed|to\w*(String|Case))$/;
const TO_NUMBER = /^(Number|parseInt|parseFloat|getTime)$/;

export class StoredForms {
  readonly variables: Sites = new Map();
  readonly items: Sites = new Map();
  readonly fields: Sites = new Map();
  /** For each name that is assigned: whether it only gets longer copies of itself, as in `history = [...history, text]`. */
  readonly onlyGrows = new Map<string, boolean>();

  /** Takes the way to each node of the author's files. */
  add(way: readonly AnyNode[]): void {
    const node = way.at(-1)!;
    const note = (sites: Sites, name: string, value: AnyNode, keys?: Set<string>): void => {
      if (value.type === "SpreadElement" || isEmptyLiteral(value)) return;
      sites
        .getOrInsert(name, [])
        .push({ form: formOf(resolved(value, way)), ...(keys && { keys }) });
    };
    if (node.type === "ObjectExpression") {
      const properties = node.properties.filter((one) => one.type === "Property");
      const values = new Map(properties.map((one) => [keyName(one.key, one.computed), one.value]));
      const keys = new Set(values.keys());
      for (const [name, value] of values) note(this.fields, name, value, keys);
    } else if (node.type === "PropertyDefinition" && node.value) {
      note(this.fields, keyName(node.key, node.computed), node.value);
    } else if (node.type === "CallExpression" && node.callee.type === "MemberExpression") {
      const [method, args] = [nameOf(node.callee), node.arguments];
      for (const value of ADDING.test(method) ? args.slice(Number(method === "set")) : [])
        note(this.items, nameOf(node.callee.object), value);
    } else if (node.type === "AssignmentExpression" && /^(\?\?|\|\|)?=$/.test(node.operator)) {
      const [name, { left, right }] = [nameOf(node.left), node];
      if (left.type !== "MemberExpression") note(this.variables, name, right);
      else if (left.computed) note(this.items, nameOf(left.object), right);
      else note(this.fields, name, right);
      for (const item of right.type === "ArrayExpression" ? right.elements : [])
        if (item !== null) note(this.items, name, item);
      this.onlyGrows.set(
        name,
        nameOf(extended(right)) === name && this.onlyGrows.get(name) !== false,
      );
    }
  }
}

/** Returns `a` for `[...a, b]` and for `a.concat(b)`. */
function extended(node: AnyNode): AnyNode | undefined {
  const first = node.type === "ArrayExpression" ? node.elements[0] : undefined;
  if (first?.type === "SpreadElement") return first.argument;
  const callee = node.type === "CallExpression" ? node.callee : undefined;
  return callee?.type === "MemberExpression" && nameOf(callee) === "concat"
    ? callee.object
    : undefined;
}

/** Returns the first value of a constant of the same function, and any other expression as it is. */
function resolved(value: AnyNode, way: readonly AnyNode[]): AnyNode {
  if (value.type !== "Identifier") return value;
  const blocks = way.slice(way.findLastIndex(({ type }) => type.includes("Function")));
  const constants = blocks
    .flatMap((one) => (one.type === "BlockStatement" ? one.body : []))
    .flatMap((one) =>
      one.type === "VariableDeclaration" && one.kind === "const" ? one.declarations : [],
    );
  return (
    constants.findLast(({ id }) => id.type === "Identifier" && id.name === value.name)?.init ??
    value
  );
}

function formOf(node: AnyNode): Form | undefined {
  if (node.type === "ArrayExpression") return "an array";
  if (node.type === "ObjectExpression") return "a plain object";
  if (node.type === "TemplateLiteral") return "a string";
  if (node.type === "CallExpression") return formOfResult(node);
  if (node.type === "Literal") {
    const type = typeof node.value;
    return type === "string" || type === "number" || type === "boolean" ? `a ${type}` : undefined;
  }
  const name = node.type === "NewExpression" ? nameOf(node.callee) : undefined;
  if (name === "Map" || name === "Set" || name === "Date") return `a ${name}`;
  return name === undefined || /^(Array|Object|Proxy)$/.test(name)
    ? undefined
    : "an object of a class";
}

function formOfResult({ callee }: CallExpression): Form | undefined {
  const [name, owner] = [
    nameOf(callee),
    callee.type === "MemberExpression" ? nameOf(callee.object) : "",
  ];
  if (TO_STRING.test(name)) return "a string";
  if (TO_NUMBER.test(name) || owner === "Date" || owner === "Math") return "a number";
  return name === "split" ? "an array" : undefined;
}
