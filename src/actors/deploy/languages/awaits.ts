/** Wraps the operands of `await`, so that the runtime knows for which handler code continues (sdk/agent/runtime/owners.ts). */
import { parse, type Program } from "acorn";
import { simple } from "acorn-walk";
import { RUNTIME_VARIABLE } from "../../../base/bundling/bundling.ts";

/** Letters that programs don't use as names. Longer names would shift the columns in stack traces further. */
const AWAITED = "\u01c1";
const ITERATED = "\u01c2";

/** Declares the functions that wrapped programs call. */
export const WRAPPERS = `var { awaited: ${AWAITED}, iterated: ${ITERATED} } = ${RUNTIME_VARIABLE};\n`;

/** Keeps all lines where they are. Async functions stay async functions, which some packages check. */
export function wrapAwaits(code: string): string {
  let program: Program;
  try {
    program = parse(code, { ecmaVersion: "latest" });
  } catch {
    // QuickJS reports the error when it compiles the program.
    return code;
  }
  const inserts: [at: number, text: string][] = [];
  simple(program, {
    AwaitExpression: ({ start, end }) => {
      const at = start + "await".length;
      inserts.push(code[at] === " " ? [at + 1, `${AWAITED}(`] : [at, ` ${AWAITED}(`], [end, ")"]);
    },
    ForOfStatement: ({ await: isAsync, right }) => {
      if (isAsync) inserts.push([right.start, ` ${ITERATED}((`], [right.end, "))"]);
    },
  });
  inserts.sort(([a], [b]) => a - b);
  const pieces = inserts.map(([at, text], i) => code.slice(inserts[i - 1]?.[0] ?? 0, at) + text);
  return pieces.join("") + code.slice(inserts.at(-1)?.[0] ?? 0);
}
