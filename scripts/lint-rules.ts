// Our own rules for oxlint.

interface SyntaxNode {
  readonly type: string;
  readonly range: [number, number];
  readonly parent?: SyntaxNode | null;
  readonly name?: string;
  readonly argument?: SyntaxNode;
  readonly object?: SyntaxNode;
  readonly property?: SyntaxNode;
  readonly params?: readonly SyntaxNode[];
}

interface Call extends SyntaxNode {
  readonly callee: SyntaxNode;
  readonly arguments: readonly SyntaxNode[];
}

interface RuleContext {
  report(problem: { node: SyntaxNode; message: string }): void;
}

/** A rest parameter has been on the stack before, so it fits there. */
function isRestParameter(name: string | undefined, scope: SyntaxNode | null | undefined): boolean {
  if (name === undefined || scope === null || scope === undefined) return false;
  const last = scope.params?.at(-1);
  if (last?.type === "RestElement" && last.argument?.name === name) return true;
  return isRestParameter(name, scope.parent);
}

/** The nodes by which a call turns a list into arguments. */
function listsOf(call: Call): readonly SyntaxNode[] {
  const method = call.callee.property?.name;
  // Commander's method takes a name and a description.
  if (method === "argument") return [];
  // Methods of ours have this name too. The one of functions is recognised by its usual first argument.
  const [self, list] = call.arguments;
  if (method === "apply" && list !== undefined && call.arguments.length === 2) {
    const isReceiver =
      ["Literal", "ThisExpression"].includes(self!.type) ||
      /^(undefined|[A-Z].*)$/.test(self!.name ?? "") ||
      call.callee.object?.property?.name === "push";
    if (isReceiver && !isRestParameter(list.name, call)) return [list];
  }
  return call.arguments.filter(
    ({ type, argument }) => type === "SpreadElement" && !isRestParameter(argument!.name, call),
  );
}

const MESSAGE =
  "A long list overflows the stack as arguments. Pass the list, or use src/base/collections/long-lists.ts. " +
  "If its length is fixed, disable this rule for the line and say so.";

interface Comparison extends SyntaxNode {
  readonly left: SyntaxNode;
  readonly right: SyntaxNode;
  readonly operator: string;
}

function isClusterVersion(node: SyntaxNode): boolean {
  if (node.type === "CallExpression") return isClusterVersion((node as Call).callee);
  return /^clusterVersion(Of)?$/.test(node.property?.name ?? node.name ?? "");
}

function comparesClusterVersion({ left, right, operator }: Comparison): boolean {
  const sides = [left, right];
  const hasNumber = sides.some(({ type }) => type === "Literal");
  return /^[<>]=?$/.test(operator) && hasNumber && sides.some(isClusterVersion);
}

export default {
  meta: { name: "caxton" },
  rules: {
    "no-list-as-arguments": {
      create(context: RuleContext) {
        const check = (call: Call): void => {
          for (const node of listsOf(call)) context.report({ node, message: MESSAGE });
        };
        return { CallExpression: check, NewExpression: check };
      },
    },
    "no-bare-cluster-version": {
      create: (context: RuleContext) => ({
        BinaryExpression(node: Comparison): void {
          const message = "Name the feature: use `supports` of src/base/cluster-version.ts.";
          if (comparesClusterVersion(node)) context.report({ node, message });
        },
      }),
    },
  },
};
