/** Finds the arguments that the author's code passes to a parameter. Calls are matched by name, so it may find too many. */
import type { AnyNode, CallExpression, Function as Code, NewExpression } from "acorn";
import { fullAncestor } from "acorn-walk";
import { isAssigned, keyName, nameOf } from "./node-names.ts";

/** An expression, with the way to it from within the bundle. */
export interface Located {
  readonly node: AnyNode;
  readonly way: readonly AnyNode[];
}

export class CallSites {
  /** The ways to the calls, by callee. The name of a method begins with a dot. */
  readonly #calls = new Map<string, AnyNode[][]>();
  readonly #names = new Map<AnyNode, string>();
  /** The identifiers that each function assigns. */
  readonly #assigned = new Map<AnyNode, Set<string>>();

  constructor(statements: readonly AnyNode[]) {
    for (const statement of statements)
      fullAncestor(statement, (node, _, way) => {
        if (node.type === "CallExpression" || node.type === "NewExpression")
          this.#calls.getOrInsert(calleeName(node.callee, way), []).push([...way]);
        else if ("params" in node) this.#names.set(node, declaredName(way));
        else if (node.type === "Identifier" && isAssigned(way))
          for (const code of way.filter((one) => "params" in one))
            this.#assigned.getOrInsert(code, new Set()).add(node.name);
      });
  }

  /** Takes a use of a parameter. `passed` returns nothing if the parameter may get other values too. */
  parameterAt({ node, way }: Located): { parameter: AnyNode; passed: () => Located[] } {
    const name = node.type === "Identifier" ? node.name : "";
    const isNamed = (one: AnyNode): boolean => one.type === "Identifier" && one.name === name;
    const code = way.findLast((one) => "params" in one && one.params.some(isNamed)) as AnyNode &
      Code;
    const index = code.params.findIndex(isNamed);
    const passed = (): Located[] => {
      const callee = this.#names.get(code);
      if (!callee || this.#assigned.get(code)?.has(name)) return [];
      return (this.#calls.get(callee) ?? []).flatMap((call) => {
        const all = (call.at(-1) as CallExpression | NewExpression).arguments;
        const argument = all.find(({ type }, i) => i === index || type === "SpreadElement");
        return argument ? { node: argument, way: call } : [];
      });
    };
    return { parameter: code.params[index]!, passed };
  }
}

function calleeName(callee: AnyNode, way: readonly AnyNode[]): string {
  if (callee.type === "MemberExpression") return `.${nameOf(callee)}`;
  const named =
    callee.type === "Super"
      ? way.findLast((one) => one.type === "ClassDeclaration" || one.type === "ClassExpression")
          ?.superClass
      : callee;
  // Within a class, the bundler calls it `_Cart`.
  return nameOf(named).replace(/^_/, "");
}

/** Takes the way to a function or a class. Returns the `calleeName` of its calls, or "". */
function declaredName(way: readonly AnyNode[]): string {
  const [node, parent] = [way.at(-1)!, way.at(-2)];
  if (parent?.type === "MethodDefinition" && parent.kind === "constructor")
    return declaredName(way.slice(0, -3));
  if (parent && "key" in parent && "computed" in parent)
    return `.${keyName(parent.key, parent.computed)}`;
  const id = parent?.type === "VariableDeclarator" ? parent.id : "id" in node && node.id;
  return id ? calleeName(id, way) : "";
}
