/**
 * Finds the variables and fields whose elements the author's functions may write, as `bytes[i]++` and `bytes.fill(0)` do. The analysis follows aliases,
 * views, arguments and results by name only, so it may find too many. It uses this notation for names: `.rows` is any field called `rows`,
 * `rows[]` is anything that `rows` contains, and `rows{}` is a shallow copy of `rows`.
 */
import type {
  AnyNode,
  CallExpression,
  Function as Code,
  MemberExpression,
  NewExpression,
} from "acorn";
import { fullAncestor } from "acorn-walk";
import { AUTHOR } from "../../../heap/heap.ts";
import { bundleOf, parseBundle, withoutNumber } from "../../../heap/program-outline.ts";
import { declarationOf, dottedName, returnsIn } from "./expression-forms.ts";
import { RUNTIME_WRAPPER, isAssigned, keyName, nameOf } from "./node-names.ts";
import { type Place, stepText, upFrom } from "../places.ts";
import { sourcesOf } from "./sources.ts";

const WRITING_METHOD = /^(set(\w+\d)?|fill|copyWithin|sort|reverse)$/;
/** Functions that write to their first argument. */
export const WRITING_FUNCTION =
  /^((Reflect|Object)\.(set|assign|definePropert\w+)|Atomics\.(?!load$)\w+)$/;
const STORING_METHOD = /^(push|unshift|splice|add)$/;
const TIMER_FUNCTION = /^set(Timeout|Interval)$/;
const COPYING_METHOD = /^(slice|filter|concat|flat|to[A-Z]\w+)$/;

/** A data flow: `name` may reference the same object as one of `origins`. For example, `const a = b` gives `["a", ["b"]]`. */
type Flow = readonly [name: string, origins: readonly string[]];

const known = new WeakMap<Uint8Array, ReadonlySet<string>>();

/** Returns the names whose elements the program may write. Parses the program again, which is slow, so call it only for a buffer that an edit has changed. */
export function elementWritesOf(program: Uint8Array): ReadonlySet<string> {
  return known.getOrInsertComputed(program, () => writesIn(ownStatementsOf(program), writtenBy));
}

/** Returns the top-level statements of the author's files. */
export function ownStatementsOf(program: Uint8Array): AnyNode[] {
  return bundleOf(parseBundle(program)).filter(
    ({ start }) => sourcesOf(program).fileAt(start).origin === AUTHOR,
  );
}

/**
 * Returns the names that the statements write, as found by `targetsOf`, plus their origins: after `const a = b`, a write to `a` also counts for `b`.
 * With `followsNested` off, stores into a nested collection, such as `carts[user].push(row)`, are not followed. The inner list and its rows share
 * the name `carts[]`, so following that store would make every write to the list count as a write to `row`.
 */
export function writesIn(
  statements: readonly AnyNode[],
  targetsOf: typeof writtenBy,
  followsNested = true,
): ReadonlySet<string> {
  const [flows, written] = [new Map<string, (readonly string[])[]>(), new Set<string>()];
  for (const statement of statements) {
    fullAncestor(statement, (node, _, way) => {
      for (const [name, origins] of flowsIn(node, way, followsNested))
        flows.getOrInsert(name, []).push(origins);
      if (node.type === "MemberExpression")
        for (const name of targetsOf(node, way)) written.add(name);
    });
  }
  // The loop also visits the names that it adds.
  for (const name of written) {
    const ofWhole = name.endsWith("[]") ? flows.get(name.slice(0, -2))?.flat().map(partOf) : [];
    for (const one of [...(flows.get(name)?.flat() ?? []), ...(ofWhole ?? [])]) written.add(one);
  }
  return written;
}

/** Whether the object at `place` may be written: `written` (a result of `writesIn`) has its name, or has `rows[]` for a `rows` that contains it. */
export function isAmong(place: Place, written: ReadonlySet<string>): boolean {
  let isInside = false;
  const has = (name: string): boolean =>
    written.has(`${name}[]`) || (!isInside && written.has(name));
  for (const { step, parent } of upFrom(place)) {
    if (typeof step === "object" && step.kind === "cell") {
      // Compares without trailing numbers, because a cell's name lacks the number that the bundler has appended to the identifier.
      const stems = written.values().map((one) => one.replace(/\[]$/, ""));
      return stems.some((one) => withoutNumber(one) === withoutNumber(step.name) && has(one));
    }
    if (typeof step === "object" && step.kind === "field") {
      // Code can also use `globalThis.rows` as plain `rows`, so the name without the dot counts too.
      const isGlobal = parent?.parent === undefined && place.root.variable === undefined;
      if (has(`.${step.name}`) || (isGlobal && has(step.name))) return true;
    }
    isInside ||= stepText(step) !== "";
  }
  return has(place.root.variable?.identifier ?? "");
}

function writtenBy(member: MemberExpression, way: readonly AnyNode[]): string[] {
  const parent = way.at(-2);
  const isCall = parent?.type === "CallExpression" && WRITING_FUNCTION.test(dottedName(member));
  const isWrite = member.computed ? isAssigned(way) : WRITING_METHOD.test(nameOf(member));
  const target = isCall ? parent.arguments[0] : isWrite ? member.object : undefined;
  const start = way.findLastIndex((one) => "params" in one);
  if (target === undefined || start < 0) return [];
  // A write to a local `const` counts as a write to its initializer. `const table = []` has no origins, so filling that new array is not a write.
  const local = declarationOf(target, way.slice(start));
  return originsOf((local?.kind === "const" && local.init) || target);
}

/** Returns the data flows that a node causes. For a function `f`, the name `f` stands for its result, and the name `f 0` for its first argument. */
function flowsIn(node: AnyNode, way: readonly AnyNode[], followsNested: boolean): Flow[] {
  if ("params" in node) return flowsOfFunction(node, way.at(-2));
  switch (node.type) {
    case "VariableDeclarator": {
      const loop = way.at(-3);
      const isOfLoop = loop?.type === "ForOfStatement";
      return bind(node.id, isOfLoop ? originsOf(loop.right).map(partOf) : originsOf(node.init));
    }
    case "AssignmentExpression":
    case "AssignmentPattern":
      return bind(node.left, originsOf(node.right));
    case "Property":
    case "PropertyDefinition":
      return [[fieldOf(node), originsOf(node.value)]];
    case "ReturnStatement": {
      const at = way.findLastIndex((one) => "params" in one);
      return [[functionName(way[at] as Code, way[at - 1]), originsOf(node.argument)]];
    }
    case "CallExpression":
    case "NewExpression": {
      const callee = node.type === "NewExpression" ? ".constructor" : originsOf(node.callee)[0];
      const isTimer = TIMER_FUNCTION.test(callee ?? "");
      return node.arguments.flatMap((one, i): Flow[] => [
        [
          isTimer ? `${originsOf(node.arguments[0])[0]} ${i - 2}` : `${callee} ${i}`,
          originsOf(one),
        ],
        ...collectionsStoring(node, i)
          .filter((name) => followsNested || !name.endsWith("[]"))
          .map((name): Flow => [partOf(name), originsOf(one)]),
        // The argument may be a callback, as in `rows.forEach(update)`. Its first parameter then gets the elements of `rows`.
        ...originsOf(one).map((name): Flow => [`${name} 0`, callbackOrigins(node)]),
      ]);
    }
    default:
      return [];
  }
}

/** If the call stores its argument number `index` in a collection, returns the origins of that collection, such as `rows` for `rows.push(row)`. */
function collectionsStoring({ callee }: CallExpression | NewExpression, index: number): string[] {
  if (callee.type !== "MemberExpression") return [];
  // For `set`, only the second argument counts, as in `map.set(key, value)`. A typed array's `set` copies its first argument instead of storing it.
  const isStored = STORING_METHOD.test(nameOf(callee)) || (nameOf(callee) === "set" && index === 1);
  return isStored ? originsOf(callee.object) : [];
}

function flowsOfFunction(code: Code, parent: AnyNode | undefined): Flow[] {
  const name = functionName(code, parent);
  const received = (i: number): string[] => {
    if (parent?.type !== "CallExpression") return [];
    const isTimer = TIMER_FUNCTION.test(nameOf(parent.callee));
    return isTimer ? originsOf(parent.arguments[i + 2]) : callbackOrigins(parent);
  };
  return [
    [name, originsOf(code.body)],
    ...code.params.flatMap((one, i) => bind(one, [`${name} ${i}`, ...received(i)])),
  ];
}

/** Returns the origins of the values that a call passes to its callback. For `rows.forEach(callback)`, these include `rows[]`. */
function callbackOrigins({ callee, arguments: [first] }: CallExpression | NewExpression): string[] {
  return dottedName(callee) === "Array.from"
    ? originsOf(first).map(partOf)
    : originsOf(callee, true);
}

function functionName({ id }: Code, parent: AnyNode | undefined): string {
  if (parent?.type === "VariableDeclarator") return originsOf(parent.id)[0] ?? "";
  if (parent?.type === "AssignmentExpression") return originsOf(parent.left)[0] ?? "";
  return parent && "key" in parent && "computed" in parent ? fieldOf(parent) : (id?.name ?? "");
}

function fieldOf({ key, computed }: { key: AnyNode; computed: boolean }): string {
  return `.${keyName(key, computed)}`;
}

function bind(target: AnyNode | null, origins: readonly string[]): Flow[] {
  if (target?.type === "ArrayPattern")
    return target.elements.flatMap((one) => bind(one, origins.map(partOf)));
  if (target?.type === "AssignmentPattern") return bind(target.left, origins);
  if (target?.type !== "ObjectPattern") return originsOf(target).map((name) => [name, origins]);
  return target.properties.flatMap((one) =>
    one.type === "Property" ? bind(one.value, [fieldOf(one)]) : [],
  );
}

/** Turns `rows[]` into `rows{}`. Leaves other names unchanged. */
function copyOf(name: string): string {
  return name.replace(/\[]$/, "{}");
}

function partOf(name: string): string {
  return `${name.replace(/\[]$|{}$/, "")}[]`;
}

/** Returns the names whose object an expression may evaluate to (its origins): `a` and `b` for `a ?? b`. A write to a view also counts for its buffer. */
export function originsOf(node: AnyNode | null | undefined, withReceiver = false): string[] {
  switch (node?.type) {
    case "Identifier":
      return [node.name];
    case "MemberExpression": {
      if (node.computed) return originsOf(node.object).map(partOf);
      const isPart = withReceiver || nameOf(node) === "buffer";
      return [`.${nameOf(node)}`, ...(isPart ? originsOf(node.object).map(partOf) : [])];
    }
    case "CallExpression":
      return originsOfResult(node);
    case "NewExpression":
      return /(Array|View)$/.test(nameOf(node.callee)) ? originsOf(node.arguments[0]) : [];
    case "ArrayExpression":
      return node.elements.flatMap((one) => originsOf(one));
    case "SpreadElement":
      return originsOf(node.argument).map(partOf).map(copyOf);
    case "ConditionalExpression":
      return [...originsOf(node.consequent), ...originsOf(node.alternate)];
    case "LogicalExpression":
    case "AssignmentExpression":
      return [...originsOf(node.left), ...originsOf(node.right)];
    case "ChainExpression":
      return originsOf(node.expression);
    case "AwaitExpression":
      return originsOf(node.argument);
    default:
      return [];
  }
}

function originsOfResult({ callee, arguments: given }: CallExpression): string[] {
  const [first, second] = given;
  if (RUNTIME_WRAPPER.test(nameOf(callee))) return originsOf(first);
  if (/^Object\.(values|entries)$/.test(dottedName(callee))) return originsOf(first);
  const isFrom = dottedName(callee) === "Array.from";
  if (isFrom && second === undefined) return originsOf(first).map(partOf).map(copyOf);
  const method = callee.type === "MemberExpression" ? nameOf(callee) : "";
  // `map` and `Array.from` return a new array whose elements are the results of the callback.
  const callback = isFrom ? second : first;
  if (method === "map" || isFrom)
    return (callback && "params" in callback ? resultsOf(callback) : [callback])
      .flatMap((one) => originsOf(one))
      .filter((one) => !one.endsWith("{}"))
      .map(partOf)
      .map(copyOf);
  if (/^(sort|reverse|fill)$/.test(method)) return originsOf((callee as MemberExpression).object);
  const origins = originsOf(callee, true);
  return COPYING_METHOD.test(method) ? origins.map(copyOf) : origins;
}

/** Returns the expressions that a function, or one inside it, may return. */
function resultsOf({ body }: Code): AnyNode[] {
  return [body, ...returnsIn(body).flatMap(({ argument }) => argument ?? [])];
}
