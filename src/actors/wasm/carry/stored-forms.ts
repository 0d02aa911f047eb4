/** Notes which form of value the author's code stores in each variable, collection and field, as far as its text tells. */
import type { AnyNode, CallExpression } from "acorn";
import { isEmptyLiteral, keyName, nameOf } from "./node-names.ts";

export type Form =
  | `a ${"string" | "number" | "bigint" | "boolean" | "Map" | "Set" | "Date" | "plain object"}`
  | "an array"
  | "an object of a class";

/** An expression whose value is stored. */
export interface Site {
  /** Undefined if it may have any. */
  readonly form: Form | undefined;
  /** The length of an array literal that may be a tuple. */
  readonly length?: number | undefined;
  /** True if it is stored in a variable of a function, or in the collection of one. */
  readonly isLocal?: boolean;
  /** The keys of the object literal that it is in. */
  readonly keys?: ReadonlySet<string>;
  /** The field that tells the kind of that literal, with its string. */
  readonly tag?: readonly [name: string, text: string] | undefined;
}

/** By the name of the variable, collection or field. */
export type Sites = Map<string, Site[]>;

/** Fields that tell the kind of an object. */
export const TAGS = ["role", "type", "kind"];

const ADDING = /^(push|unshift|add|set)$/;
const REARRANGING = /^(pop|shift|unshift|splice|sort|reverse|fill|copyWithin)$/;
/** These match the `dottedName` of a callee. */
const TO_STRING =
  /^(String|JSON\.stringify|randomUUID)$|\.(randomUUID|trim|toFixed|to\w*String|to(Lower|Upper)Case)$/;
const TO_NUMBER = /^(Number|(Number\.)?parse(Int|Float)|(Date|Math)\.\w+)$|\.getTime$/;
const TO_ARRAY = /^(Array\.from|Object\.(keys|values|entries))$|\.(split|toSorted|toReversed)$/;
/** The operators whose result is a boolean. */
const TO_BOOLEAN = /^(!|[=!]==?|[<>]=?)$/;

/** Stands for the value of `rest` in `const [first, ...rest] = words`. */
const ANY_ARRAY: AnyNode = { type: "ArrayExpression", elements: [], start: 0, end: 0 };

export class StoredForms {
  readonly variables: Sites = new Map();
  readonly items: Sites = new Map();
  readonly fields: Sites = new Map();
  /** For each name that is assigned: whether it only gets longer copies of itself, as in `history = [...history, text]`. */
  readonly onlyGrows = new Map<string, boolean>();

  /** Takes the way to each node of the author's files. It begins within the bundle. */
  add(way: readonly AnyNode[]): void {
    const node = way.at(-1);
    const note = (
      sites: Sites,
      name: string,
      value: AnyNode,
      facts: Omit<Site, "form"> = {},
    ): void => {
      if (value.type === "SpreadElement" || isEmptyLiteral(value)) return;
      const local = declarationOf(value, way);
      const made = local?.kind === "const" ? (local.init ?? value) : value;
      const length = sites === this.items ? tupleLength(made) : undefined;
      sites.getOrInsert(name, []).push({ form: formOfNode(made), length, ...facts });
    };
    const noteIn = (sites: Sites, target: AnyNode, value: AnyNode): void =>
      note(sites, nameOf(target), value, { isLocal: declarationOf(target, way) !== undefined });
    if (node?.type === "ObjectExpression") {
      const properties = node.properties.filter((one) => one.type === "Property");
      const values = new Map(properties.map((one) => [keyName(one.key, one.computed), one.value]));
      const [tag] = TAGS.flatMap((name) => {
        const value = values.get(name);
        return value?.type === "Literal" && typeof value.value === "string"
          ? [[name, value.value] as const]
          : [];
      });
      const keys = new Set(values.keys());
      for (const [name, value] of values) note(this.fields, name, value, { keys, tag });
    } else if (node?.type === "PropertyDefinition" && node.value) {
      note(this.fields, keyName(node.key, node.computed), node.value);
    } else if (node?.type === "CallExpression" && node.callee.type === "MemberExpression") {
      const [method, { object }] = [nameOf(node.callee), node.callee];
      for (const value of ADDING.test(method) ? node.arguments.slice(Number(method === "set")) : [])
        noteIn(this.items, object, value);
      if (REARRANGING.test(method)) this.onlyGrows.set(nameOf(object), false);
    } else if (node?.type === "AssignmentExpression" && /^(\?\?|\|\|)?=$/.test(node.operator)) {
      const [name, { left, right }] = [nameOf(node.left), node];
      if (left.type !== "MemberExpression") noteIn(this.variables, left, right);
      else if (left.computed) noteIn(this.items, left.object, right);
      else note(this.fields, name, right);
      if (left.type === "MemberExpression") this.onlyGrows.set(nameOf(left.object), false);
      for (const item of right.type === "ArrayExpression" ? right.elements : [])
        if (item !== null) noteIn(this.items, left, item);
      const grows = dottedName(extended(right)) === dottedName(left);
      this.onlyGrows.set(name, grows && this.onlyGrows.get(name) !== false);
    }
  }
}

function tupleLength(node: AnyNode): number | undefined {
  const elements = node.type === "ArrayExpression" ? node.elements : [];
  const isFixed = elements.length > 1 && elements.every((one) => one?.type !== "SpreadElement");
  return isFixed ? elements.length : undefined;
}

function dottedName(node: AnyNode | undefined): string {
  return node?.type === "MemberExpression"
    ? `${nameOf(node.object)}.${nameOf(node)}`
    : nameOf(node);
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

/** Finds the declaration of an identifier in the functions around it. */
function declarationOf(
  node: AnyNode,
  way: readonly AnyNode[],
): { kind: string; init: AnyNode | undefined } | undefined {
  const isNamed = (id: AnyNode): boolean =>
    id.type === "Identifier" && node.type === "Identifier" && id.name === node.name;
  const start = node.type === "Identifier" ? way.findIndex((one) => "params" in one) : -1;
  for (const outer of start < 0 ? [] : way.slice(start).toReversed()) {
    if ("params" in outer && outer.params.some(isNamed))
      return { kind: "parameter", init: undefined };
    for (const statement of outer.type === "BlockStatement" ? outer.body : []) {
      if (statement.type !== "VariableDeclaration") continue;
      const found = statement.declarations.find(({ id }) => isNamed(id));
      if (found !== undefined) return { kind: statement.kind, init: found.init ?? undefined };
      const isRest = statement.declarations.some(({ id }) => {
        const last = id.type === "ArrayPattern" ? id.elements.at(-1) : undefined;
        return last?.type === "RestElement" && isNamed(last.argument);
      });
      if (isRest) return { kind: statement.kind, init: ANY_ARRAY };
    }
  }
  return undefined;
}

export function plainForm(type: string): Form | undefined {
  return type === "string" || type === "number" || type === "bigint" || type === "boolean"
    ? `a ${type}`
    : undefined;
}

function formOfNode(node: AnyNode): Form | undefined {
  if (node.type === "ArrayExpression") return "an array";
  if (node.type === "ObjectExpression") return "a plain object";
  if (node.type === "TemplateLiteral") return "a string";
  if (node.type === "CallExpression") return formOfResult(node);
  if (node.type === "Literal") return plainForm(typeof node.value);
  if (node.type === "BinaryExpression" || node.type === "UnaryExpression")
    return TO_BOOLEAN.test(node.operator) ? "a boolean" : undefined;
  const name = node.type === "NewExpression" ? nameOf(node.callee) : undefined;
  if (name === "Map" || name === "Set" || name === "Date") return `a ${name}`;
  return name === undefined || /^(Array|Object|Proxy)$/.test(name)
    ? undefined
    : "an object of a class";
}

function formOfResult({ callee }: CallExpression): Form | undefined {
  const name = dottedName(callee);
  if (TO_STRING.test(name)) return "a string";
  if (name === "BigInt") return "a bigint";
  if (TO_NUMBER.test(name)) return "a number";
  return TO_ARRAY.test(name) ? "an array" : undefined;
}
