/** Shields the author's `catch` and `finally` code, so that a cancellation lets it compensate. See sdk/agent/runtime/cancellation.ts. */
import type { AnyNode, CallExpression, Program } from "acorn";
import { ancestor, findNodeAt, recursive } from "acorn-walk";
import { RUNTIME_VARIABLE } from "../../base/bundling/bundling.ts";
import { insertedText } from "../../base/bundling/inserted-texts.ts";
import type { Insertions } from "./insertions.ts";
import { bodyOf, filesOf, isFunction, startOf } from "./variables/bundle-files.ts";

const ENTER = `${RUNTIME_VARIABLE}.enterShield()`;
const LEAVE = `${RUNTIME_VARIABLE}.leaveShield`;
const RESUME = `${RUNTIME_VARIABLE}.resumeShield`;
const SHIELD = `${RUNTIME_VARIABLE}Shield`;

/**
 * Returns the `catch` and `finally` blocks, and the bodies of the functions that are written as such callbacks of a promise. Leaves out the code of
 * packages, whose `catch` blocks retry calls. Also leaves out blocks that call nothing, or are inside another one in the same function.
 */
export function cleanupsIn(program: Program, code: string): AnyNode[] {
  const body = bodyOf(program);
  const own = body === undefined ? [] : filesOf(body, code).filter(({ isOwn }) => isOwn);
  const around = new Map<AnyNode, readonly AnyNode[]>();
  for (const statement of own.flatMap(({ statements }) => statements)) {
    ancestor(statement, {
      TryStatement: ({ handler, finalizer }, _, way) => {
        const inFunction = way.slice(way.findLastIndex(isFunction) + 1);
        for (const block of [handler?.body, finalizer]) if (block) around.set(block, inFunction);
      },
      CallExpression: (call) => {
        const callback = cleanupCallbackOf(call);
        if (callback?.type === "ArrowFunctionExpression" || callback?.type === "FunctionExpression")
          around.set(callback.body, []);
      },
    });
  }
  return [...around.keys()].filter(
    (node) => hasCall(node) && !around.get(node)!.some((outer) => around.has(outer)),
  );
}

function cleanupCallbackOf({ callee, arguments: given }: CallExpression): AnyNode | undefined {
  if (callee.type !== "MemberExpression" || callee.property.type !== "Identifier") return;
  const { name } = callee.property;
  if (name === "then") return given[1];
  return name === "catch" || name === "finally" ? given[0] : undefined;
}

function hasCall(node: AnyNode): boolean {
  return findNodeAt(node, undefined, undefined, "CallExpression") !== undefined;
}

/** Whether the program may wait in shielded code, even if it makes no HTTP calls. */
export function needsShields(code: string, cleanups: readonly AnyNode[]): boolean {
  return /\bshield\b/.test(code) || (cleanups.length > 0 && /\b(ask|event|sleep)\b/.test(code));
}

export function shieldCleanups(cleanups: readonly AnyNode[], insertions: Insertions): void {
  const wrap = (start: number, before: string, end: number, after: string): void => {
    insertions.add(start, insertedText(before));
    insertions.add(end, insertedText(after));
  };
  for (const node of cleanups) {
    if (node.type !== "BlockStatement") {
      wrap(node.start, `${LEAVE}(${ENTER}, (`, node.end, "))");
      continue;
    }
    const last = `} finally { ${LEAVE}(${SHIELD}); }`;
    wrap(startOf(node), `const ${SHIELD} = ${ENTER}; try {`, node.end - 1, last);
    // The caller of a function that pauses is not shielded. The wrapper of `await` restores the shield afterwards.
    recursive(node, undefined, {
      Function: () => undefined,
      AwaitExpression: ({ start, end, argument }, state, visit) => {
        wrap(start + "await".length, ` ${LEAVE}(${SHIELD}, `, end, ")");
        visit(argument, state);
      },
      YieldExpression: ({ start, end, argument, delegate }, state, visit) => {
        if (!argument || delegate) return;
        wrap(start, `${RESUME}(${SHIELD}, `, end, ")");
        wrap(start + "yield".length, ` ${LEAVE}(${SHIELD}, `, end, ")");
        visit(argument, state);
      },
    });
  }
}
