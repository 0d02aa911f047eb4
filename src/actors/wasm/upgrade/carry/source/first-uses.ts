/**
 * Finds lazy initialization in the author's code: code that runs on first use, and whose result is kept. There are two kinds: code that runs only while a
 * variable or field is empty, as in `bot ??= new Bot()` and `if (!ready) init()`, and the formula of a reactive value, as in `total = computed(…)`.
 */
import type { AnyNode, AssignmentExpression, CallExpression } from "acorn";
import { recursive, type RecursiveVisitors, simple } from "acorn-walk";
import { dottedName } from "./expression-forms.ts";
import { isEmptyLiteral, nameOf, RUNTIME_WRAPPER } from "./node-names.ts";

/** The usual name of a handler's context. Unlike other parameters, the context does not count as an input (see `inputsOf`). */
export const CONTEXT = /^ctx\d*$/;
/** Matches `env.secret`, `context.config` and the like: reads from a context that is not named `ctx`. They don't count as inputs either. */
const OF_CONTEXT = /^(context|env)\.(secret|config)$/;
const FUNCTION_TYPE = /^(ArrowFunctionExpression|Function(Expression|Declaration))$/;

/** A suffix for a list's name: `history[0]` stands for the item that the code pushes while `history` is empty. */
export const FIRST_ITEM = "[0]";

export class FirstUses {
  /**
   * The variables and fields that lazy initialization would recreate if they were emptied, such as `bot` in `bot ??= new Bot()`.
   * A name is left out if other code assigns it or its fields, or if its value depends on a function's arguments other than `ctx` (see `inputsOf`).
   */
  readonly remade = new Set<string>();
  /** For each lazily initialized name: a fingerprint of the code that initializes it. */
  readonly code = new Map<string, string>();
  /** Fingerprints of formulas, keyed by identifier. A formula is a top-level variable initialized by a call with a function argument, as in `computed(…)`. */
  readonly formulas = new Map<string, { readonly callee: string; readonly code: string }>();
  readonly #guarded: (readonly [name: string, node: AnyNode])[] = [];
  /** The declarations of the top level, by their identifiers. */
  readonly #declared = new Map<string, AnyNode>();
  readonly #assignments: { name: string; node: AssignmentExpression; functions: AnyNode[] }[] = [];

  /** Called for each node of the author's files. `way` has the node's ancestors within the bundle, then the node. */
  add(way: readonly AnyNode[]): void {
    const [node, functions] = [
      way.at(-1)!,
      way.slice(0, -1).filter(({ type }) => FUNCTION_TYPE.test(type)),
    ];
    const isTop = functions.length === 0;
    for (const one of [...guardedBy(node), ...firstItemsIn(node)]) this.#guarded.push(one);
    const isDeclaration = /^(VariableDeclarator|(Function|Class)Declaration)$/.test(node.type);
    const id = isDeclaration && "id" in node ? node.id : undefined;
    if (isTop && id?.type === "Identifier") this.#declared.set(id.name, node);
    if (isTop || node.type !== "AssignmentExpression" || isEmptyLiteral(node.right)) return;
    for (const target of node.left.type === "MemberExpression"
      ? [node.left, node.left.object]
      : [node.left])
      this.#assignments.push({ name: nameOf(target), node, functions });
  }

  /** Computes `remade`, `code` and `formulas`. Call it after `add` has seen the last node. */
  finish(): void {
    const assignments = Map.groupBy(this.#assignments.splice(0), ({ name }) => name);
    const inputs = new Map<AnyNode, ReadonlySet<string>>();
    for (const [name, guarded] of Map.groupBy(this.#guarded.splice(0), ([one]) => one)) {
      if (name.endsWith(FIRST_ITEM))
        this.code.set(
          name,
          this.#follow(guarded.map(([, node]) => node))
            .words.filter(Boolean)
            .join(" "),
        );
      const all = assignments.get(name);
      if (all === undefined) continue;
      const { words, reached } = this.#follow(guarded.map(([, node]) => node));
      const inside = all.filter(
        ({ node, functions }) =>
          reached.has(node) &&
          identifiersIn(node.right).isDisjointFrom(
            inputs.getOrInsertComputed(functions.at(-1)!, () => inputsOf(functions)),
          ),
      );
      if (inside.length > 0) this.code.set(name, words.filter(Boolean).join(" "));
      if (inside.length > 0 && inside.length === all.length) this.remade.add(name);
    }
    for (const [identifier, node] of this.#declared) {
      const call = node.type === "VariableDeclarator" ? node.init : undefined;
      if (call?.type !== "CallExpression" || !hasFunction(call)) continue;
      const code = this.#follow(call.arguments, true).words.filter(Boolean).join(" ");
      this.formulas.set(identifier, { callee: nameOf(call.callee), code });
    }
    this.#declared.clear();
  }

  /**
   * Collects the tokens of `starts` and of the top-level declarations that they use, for a fingerprint. `reached` has the assignments in that code.
   * Without `isDeep`, a function that is only referenced and not called is skipped: a stored function gets its new code in the upgrade anyway.
   */
  #follow(starts: readonly AnyNode[], isDeep = false): { words: string[]; reached: Set<AnyNode> } {
    const [words, reached, due] = [[] as string[], new Set<AnyNode>(), new Set(starts)];
    const follow = (identifier: string, isCalled: boolean): void => {
      const node = this.#declared.get(identifier);
      const value = node?.type === "VariableDeclarator" ? node.init : node;
      if (value && FUNCTION_TYPE.test(value.type)) {
        if (isCalled && "body" in value) due.add(value.body as AnyNode);
        return;
      }
      // The identifier is part of the fingerprint, because `a = signal(0)` and `b = signal(0)` would look the same without it.
      if (isDeep && value?.type === "CallExpression") words.push(identifier);
      if (value) due.add(value);
    };
    const record = (node: AnyNode): void => {
      if (!isLogging(node))
        words.push("operator" in node ? node.operator : node.type.replace(/.*Statement$/, ""));
    };
    const visitors: RecursiveVisitors<undefined> = {
      Expression: (given, _, walk) => {
        const isWrapper =
          given.type === "CallExpression" && RUNTIME_WRAPPER.test(nameOf(given.callee));
        const node = isWrapper ? given.arguments[0]! : given;
        record(node);
        walk(node, _);
      },
      Function: ({ body }) => {
        if (isDeep) due.add(body);
      },
      MemberExpression: (member, _, walk) => {
        words.push(nameOf(member));
        for (const one of member.computed ? [member.object, member.property] : [member.object])
          walk(one, _);
      },
      Literal: ({ raw }) => void words.push(raw!),
      TemplateElement: ({ value }) => void words.push(value.raw),
      Identifier: ({ name }) => follow(name, isDeep),
      MethodDefinition: ({ kind, value }, _, walk) => {
        if (kind === "constructor") for (const one of [...value.params, value.body]) walk(one, _);
      },
      AssignmentExpression: (node) => {
        reached.add(node);
        due.add(node.right);
      },
      CallExpression: (node) => {
        const { callee, arguments: args } = node;
        if (isLogging(node)) return;
        if (callee.type === "Identifier" && this.#declared.has(callee.name))
          follow(callee.name, true);
        else words.push(nameOf(callee));
        for (const one of [callee, ...args]) due.add(one);
      },
    };
    for (const node of due) {
      record(node);
      recursive(node, undefined, visitors);
    }
    return { words, reached };
  }
}

function hasFunction(call: CallExpression): boolean {
  return call.arguments.some(({ type }) => FUNCTION_TYPE.test(type));
}

function isLogging(node: AnyNode): boolean {
  const callee = node.type === "CallExpression" ? node.callee : undefined;
  return callee?.type === "MemberExpression" && nameOf(callee.object) === "console";
}

/** Finds code that runs only while a variable or field is empty. For `if (!ready) init()`, returns the name `ready` paired with the node `init()`. */
function guardedBy(node: AnyNode): (readonly [name: string, node: AnyNode])[] {
  if (node.type === "AssignmentExpression") {
    const [name, { right }] = [nameOf(node.left), node];
    const keepsValue = right.type === "LogicalExpression" && guardedBy(right)[0]?.[0] === name;
    return keepsValue || /^(\?\?|\|\|)=$/.test(node.operator) ? [[name, node]] : [];
  }
  if (node.type === "LogicalExpression") {
    const { name, isSet } = testOf(node.left);
    return name !== "" && isSet === (node.operator !== "&&") ? [[name, node.right]] : [];
  }
  if (node.type === "IfStatement" || node.type === "ConditionalExpression") {
    const { name, isSet } = testOf(node.test);
    const branch = isSet ? node.alternate : node.consequent;
    return name !== "" && branch ? [[name, branch]] : [];
  }
  if (node.type !== "BlockStatement") return [];
  // The statements after an early return, such as `if (client) return client;`, run only while `client` is empty.
  return node.body.flatMap((one, i) => {
    if (one.type !== "IfStatement" || one.consequent.type !== "ReturnStatement") return [];
    const { name, isSet } = testOf(one.test);
    return name !== "" && isSet ? node.body.slice(i + 1).map((rest) => [name, rest] as const) : [];
  });
}

/** Finds the items that are pushed only to an empty list, such as `prompt` in `if (history.length === 0) history.push(prompt)`. */
function firstItemsIn(node: AnyNode): (readonly [name: string, node: AnyNode])[] {
  if (node.type !== "IfStatement") return [];
  const { test, consequent } = node;
  const isEquation =
    test.type === "BinaryExpression" &&
    test.operator.startsWith("==") &&
    test.right.type === "Literal" &&
    test.right.value === 0;
  const size = isEquation ? test.left : test.type === "UnaryExpression" ? test.argument : undefined;
  if (size?.type !== "MemberExpression" || nameOf(size) !== "length") return [];
  const [name, items] = [nameOf(size.object), [] as AnyNode[]];
  simple(consequent, {
    CallExpression: (call) => {
      if (dottedName(call.callee) === `${name}.push`)
        for (const one of call.arguments) items.push(one);
    },
  });
  return items.map((item) => [name + FIRST_ITEM, item]);
}

/** Returns the name that a condition tests for emptiness. `isSet` is true for `client` and `client !== undefined`, and false for `!client`. */
function testOf(test: AnyNode): { name: string; isSet: boolean } {
  if (test.type === "UnaryExpression" && test.operator === "!") {
    const { name, isSet } = testOf(test.argument);
    return { name, isSet: !isSet };
  }
  if (
    test.type === "BinaryExpression" &&
    /^[=!]=/.test(test.operator) &&
    isEmptyLiteral(test.right)
  )
    return { name: testOf(test.left).name, isSet: test.operator.startsWith("!") };
  return { name: test.type === "Literal" ? "" : nameOf(test), isSet: true };
}

/** Returns the inputs of a function and its enclosing functions: their parameters except `ctx`, and the variables computed from those parameters. */
function inputsOf(functions: readonly AnyNode[]): Set<string> {
  const params = functions.flatMap((one) => ("params" in one ? one.params : []));
  const inputs = new Set(
    params.flatMap((one) => [...identifiersIn(one)]).filter((name) => !CONTEXT.test(name)),
  );
  const assign = (target: AnyNode, value: AnyNode | null | undefined): void => {
    if (value && !identifiersIn(value).isDisjointFrom(inputs))
      for (const name of identifiersIn(target)) inputs.add(name);
  };
  simple(functions[0]!, {
    VariableDeclarator: ({ id, init }) => assign(id, init),
    AssignmentExpression: ({ left, right }) => assign(left, right),
    ForOfStatement: ({ left, right }) => assign(left, right),
  });
  return inputs;
}

/** Returns the identifiers in a node, except those that are only used to read a secret or the config. */
function identifiersIn(node: AnyNode): Set<string> {
  const names = new Set<string>();
  const add = ({ name }: { name: string }): void => void names.add(name);
  const visitors: RecursiveVisitors<undefined> & { VariablePattern: typeof add } = {
    Identifier: add,
    VariablePattern: add,
    MemberExpression: (member, _, walk) => {
      if (!OF_CONTEXT.test(`${nameOf(member.object)}.${nameOf(member)}`)) walk(member.object, _);
      if (member.computed) walk(member.property, _);
    },
  };
  recursive(node, undefined, visitors);
  return names;
}
