/** Shields the author's `catch` and `finally` code, so that a cancellation lets it compensate. See sdk/agent/runtime/cancellation.ts. */
import type { AnyNode, BlockStatement, CallExpression, CatchClause, Program } from "acorn";
import { ancestor, base, findNodeAt, recursive, simple } from "acorn-walk";
import { RUNTIME_VARIABLE } from "../../base/bundling/bundling.ts";
import { insertedText } from "../../base/bundling/inserted-texts.ts";
import type { Insertions } from "./insertions.ts";
import { bodyOf, filesOf, isFunction } from "./variables/bundle-files.ts";

const SHIELD = `${RUNTIME_VARIABLE}Shield`;
const CAUGHT = `${RUNTIME_VARIABLE}Caught`;
const REJECTED = `${RUNTIME_VARIABLE}Rejected`;
/** Waiting may call too: some packages begin a request only when its promise is awaited. */
const MAY_CALL = /^(Call|New|TaggedTemplate|Await|Yield)Expression$|^ForOfStatement$/;

export interface Cleanups {
  readonly blocks: readonly BlockStatement[];
  /** The clauses of those blocks that are `catch` blocks. */
  readonly clauses: ReadonlyMap<AnyNode, CatchClause>;
  /** The arguments of a promise's `catch` and `finally`, and the second one of its `then`. */
  readonly callbacks: readonly AnyNode[];
  /** The operands of `throw` and `Promise.reject` that are a parameter, such as that of a `catch`. */
  readonly rethrown: readonly AnyNode[];
  /** Their other operands, unless they are new errors. */
  readonly thrown: readonly AnyNode[];
  /** The other `catch` blocks that neither call nor throw. */
  readonly swallowing: readonly AnyNode[];
}

/** Leaves out the code of packages, whose `catch` blocks retry calls. Also leaves out blocks that call nothing, or are inside another one in the same function. */
export function cleanupsIn(program: Program | undefined, code: string): Cleanups {
  const body = program && bodyOf(program);
  const own = body === undefined ? [] : filesOf(body, code).filter(({ isOwn }) => isOwn);
  const around = new Map<AnyNode, readonly AnyNode[]>();
  const clauses = new Map<AnyNode, CatchClause>();
  const callbacks: AnyNode[] = [];
  const thrown: AnyNode[] = [];
  const rethrown: AnyNode[] = [];
  const noteThrow = (operand: AnyNode, way: readonly AnyNode[]): void => {
    if (!/^(NewExpression|SpreadElement)$/.test(operand.type))
      (isParameter(operand, way) ? rethrown : thrown).push(operand);
  };
  for (const statement of own.flatMap(({ statements }) => statements)) {
    ancestor(statement, {
      TryStatement: ({ handler, finalizer }, _, way) => {
        const inFunction = way.slice(way.findLastIndex(isFunction) + 1);
        for (const block of [handler?.body, finalizer]) if (block) around.set(block, inFunction);
        if (handler && !isOfUsing(handler, code)) clauses.set(handler.body, handler);
      },
      ThrowStatement: ({ argument }, _, way) => noteThrow(argument, way),
      CallExpression: (call, _, way) => {
        const [reason] = call.arguments;
        if (reason && code.slice(call.callee.start, call.callee.end) === "Promise.reject")
          noteThrow(reason, way);
        const callback = cleanupCallbackOf(call);
        if (callback && callback.type !== "Literal" && callback.type !== "SpreadElement")
          callbacks.push(callback);
      },
    });
  }
  // The bundler's helper for `using` rethrows the error of the block.
  for (const statement of body?.body ?? [])
    if (code.startsWith("var __callDispose =", statement.start))
      simple(statement, { ThrowStatement: ({ argument }) => void rethrown.push(argument) });
  const isOutermost = (block: AnyNode): boolean =>
    !around.get(block)!.some((one) => around.has(one));
  const blocks = [...around.keys()].filter((block) => hasCall(block) && isOutermost(block));
  const swallowing = [...clauses.keys()].filter(
    (block) =>
      isOutermost(block) &&
      !hasCall(block) &&
      !findNodeAt(block, undefined, undefined, "ThrowStatement"),
  );
  return { blocks: blocks as BlockStatement[], clauses, callbacks, rethrown, thrown, swallowing };
}

function cleanupCallbackOf({ callee, arguments: given }: CallExpression): AnyNode | undefined {
  if (callee.type !== "MemberExpression" || callee.property.type !== "Identifier") return;
  const { name } = callee.property;
  if (name === "then") return given[1];
  return name === "catch" || name === "finally" ? given[0] : undefined;
}

/** Whether this is the `catch` that the bundler makes of a `using`. It only keeps the error for the `finally` block. */
function isOfUsing({ start, end }: AnyNode, code: string): boolean {
  return /^[^{]*\{\s*var _error\d* = _\d*, _hasError\d* = true;\s*\}$/.test(code.slice(start, end));
}

/** A choice between a parameter and a new error counts too. */
function isParameter(operand: AnyNode, way: readonly AnyNode[]): boolean {
  if (operand.type === "ConditionalExpression")
    return [operand.consequent, operand.alternate].every(
      (one) => one.type === "NewExpression" || isParameter(one, way),
    );
  const isSame = (one?: AnyNode | null): boolean =>
    one?.type === "Identifier" && operand.type === "Identifier" && one.name === operand.name;
  return way.some((one) =>
    one.type === "CatchClause" ? isSame(one.param) : "params" in one && one.params.some(isSame),
  );
}

function hasCall(node: AnyNode): boolean {
  return findNodeAt(node, undefined, undefined, (type) => MAY_CALL.test(type)) !== undefined;
}

/** Whether the program may wait in shielded code, even if it makes no HTTP calls. */
export function needsShields(code: string, { blocks, callbacks }: Cleanups): boolean {
  const hasCleanups = blocks.length + callbacks.length > 0;
  return /\bshield\b/.test(code) || (hasCleanups && /\b(ask|event|sleep|task)\b/.test(code));
}

/** Called after `wrapAwaits`, whose wrappers must be inside these. */
export function shieldCleanups(
  { blocks, clauses, callbacks, rethrown, thrown, swallowing }: Cleanups,
  insertions: Insertions,
): void {
  const add = (at: number, text: string): void => insertions.add(at, insertedText(text));
  // The shield comes first, so that the order of the wrappers that end at one position does not matter.
  const wrap = (start: number, name: string, end: number): void => {
    add(start, ` ${RUNTIME_VARIABLE}.${name}(${SHIELD}, `);
    add(end, ")");
  };
  const nameError = (block: AnyNode): string => {
    const parameter = clauses.get(block)?.param;
    if (parameter !== null) return parameter?.type === "Identifier" ? parameter.name : "";
    add(block.start, `(${CAUGHT}) `);
    return CAUGHT;
  };
  for (const block of blocks) {
    const caught = nameError(block);
    add(block.start + 1, `const ${SHIELD} = ${RUNTIME_VARIABLE}.enterShield(${caught}); try {`);
    const failed = `catch (error) { throw ${RUNTIME_VARIABLE}.failShield(${SHIELD}, error); }`;
    add(block.end - 1, `} ${failed} finally { ${RUNTIME_VARIABLE}.endShield(${SHIELD}); }`);
    // The caller of a function that pauses is not shielded. The wrapper of `await` restores the shield afterwards.
    recursive(block, undefined, {
      Function: () => undefined,
      TryStatement: (statement, state, visit) => {
        base.TryStatement!(statement, state, visit);
        const leave = `${RUNTIME_VARIABLE}.leaveInner(${SHIELD}, ${REJECTED});`;
        for (const [inner, exit] of [
          [statement.handler?.body, `catch (error) { ${leave} throw error; }`],
          [statement.finalizer, `finally { ${leave} }`],
        ] as const) {
          if (!inner || isOfUsing(inner, insertions.code)) continue;
          add(
            inner.start + 1,
            `const ${REJECTED} = ${RUNTIME_VARIABLE}.enterInner(${SHIELD}); try {`,
          );
          add(inner.end - 1, `} ${exit}`);
        }
      },
      AwaitExpression: ({ start, end, argument }, state, visit) => {
        visit(argument, state);
        wrap(start + "await".length, "leaveShield", end);
      },
      ForOfStatement: (loop, state, visit) => {
        base.ForOfStatement!(loop, state, visit);
        if (!loop.await) return;
        // The operand may be in parentheses.
        const { code } = insertions;
        const start = code.lastIndexOf(" of ", loop.right.start) + " of".length;
        wrap(start, "shieldSteps", code.lastIndexOf(")", loop.body.start - 1));
      },
      YieldExpression: ({ start, end, argument, delegate }, state, visit) => {
        if (argument) visit(argument, state);
        wrap(start, "resumeShield", end);
        if (delegate) wrap(insertions.code.indexOf("*", start) + 1, "shieldSteps", end);
        else if (argument) wrap(start + "yield".length, "leaveShield", end);
        else {
          // No operand can be added: another wrapper may end at the keyword.
          add(start, `(${RUNTIME_VARIABLE}.leaveShield(${SHIELD}), `);
          add(end, ")");
        }
      },
    });
  }
  for (const block of swallowing)
    add(block.start + 1, `${RUNTIME_VARIABLE}.swallowed(${nameError(block)});`);
  for (const [name, operands] of Object.entries({ shieldCallback: callbacks, rethrown, thrown })) {
    for (const { start, end } of operands) {
      add(start, `${RUNTIME_VARIABLE}.${name}((`);
      add(end, "))");
    }
  }
}
