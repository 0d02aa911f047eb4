/**
 * Binary patches to the precompiled QuickJS module. A deployment stores the changed module, so a replay never meets a later patch.
 * A patch must keep the numbers of the functions, because an upgrade copies exports from the unpatched module to a stored one.
 *
 * Code is hexadecimal, with a space between instructions. `wasm-dis` shows each function under the number in its comment.
 */
import { invariant } from "../../../base/assert.ts";
import { ByteWriter } from "../rewrite/byte-writer.ts";
import { withSections } from "../rewrite/memory-limit.ts";
import { SECTION } from "../rewrite/module-model.ts";

/** The code after `at` is `from`, and becomes `to`. It occurs once, or `count` times. */
interface Patch {
  readonly at: string;
  readonly from?: string;
  readonly to: string;
  readonly count?: number;
}

/** `js_async_generator_resume_next(ctx, s)` */
const RESUME_NEXT = "2000 2002 10e905";

/** Opcodes of QuickJS's bytecode, as operands of `i32.const`. */
const OP = {
  undefined: "06",
  true: "0a",
  drop: "0e",
  dup1: "12",
  dup3: "14",
  perm4: "19",
  rot3r: "1e",
  rot4l: "1f",
  rot5l: "20",
  throw: "30",
  ifTrue: "e900",
  goto: "ea00",
  catch: "eb00",
  leaveScope: "ba01",
} as const;

/** Calls `emit_op` in the parser of statements. */
const emit = (...ops: (keyof typeof OP)[]): string =>
  ops.map((op) => `2000 280260 41${OP[op]} 10a705`).join(" ");
/** Emits a jump to a new label. `LABEL` places that label. */
const forward = (op: keyof typeof OP): string => `2000 41${OP[op]} 417f 10f007 2102`;
const LABEL = "2000 2002 10ab05";
/** `for (scope = first; scope < scope_count; scope++) emit leave_scope(scope)`. It closes only variables that a closure captures. */
const LEAVE_TRY = [
  "2008 2109 0340 2009 2000 280260 28028801 48 0440",
  `${emit("leaveScope")} 2000 280260 41f001 6a 2009 10a805`,
  "2009 4101 6a 2109 0c01 0b 0b",
].join(" ");

const PATCHES: readonly Patch[] = [
  // JS_CallInternal ($80) tests a debugging flag before each instruction of a program. The host never sets it, so the test becomes 0.
  { at: "", from: "280200 2d00f105 418001 71", to: "1a 4100", count: 220 },

  // js_eq_slow ($109) compares as `===` does if the tags are equal. But a long concatenation is a rope (-6), and other strings have the
  // tag -7. Adds `|| tag1 + tag2 == -13`.
  {
    at: "2001 2007 46",
    from: "0440 2004 2003 4100 10e201",
    to: "2001 2007 6a 4173 46 72 0440 2004 2003 4100 10e201",
  },

  // js_bigint_float64_cmp ($357) counts the number with the smaller exponent as smaller, also if both are negative. Adds `^ sign`.
  { at: "417f 4101 2000 2002 48", to: "2003 73" },

  // A finished async generator answers only the first call in its queue, so the others never settle.
  // js_async_generator_resume_next ($733): `if (call is next) { resolve(undefined, done); continue; }`
  {
    at: "2000 2001 10ea05 0c06 0b",
    to: "2002 280208 45 0440 2000 2001 428080808030 4101 10ed05 0c06 0b",
  },
  // `continue` after a call of `throw` too, instead of `goto done`.
  { at: "2000 2002 2002 290310 10ec05", from: "0c07", to: "0c05" },
  // js_async_generator_resolve_function ($739) must go on with the queue when an awaited `return` has failed, and when it has succeeded.
  { at: "41cc00 6a 280200 2001 10ec05", to: RESUME_NEXT },
  { at: "2000 2002 2001 4101 10ed05", to: RESUME_NEXT },

  // If the body of a `for await` throws, the interpreter calls the iterator's `return` while it unwinds the stack, so it can't wait.
  // js_parse_for_in_of (in $987) now gives the loop a real `catch`. The comments show the program's stack after each line.
  {
    at: "41ff00 41fe00 2006 1b 2102 0b 2005 280200 2002 10a705",
    to: [
      "2006 0440", // if (is_async): iterator next mark
      `${emit("drop")} ${forward("catch")}`, // iterator next catch
      `2000 41${OP.goto} 2007 10f007 1a`, // Jumps into the loop.
      `${LABEL} ${emit("rot3r")}`, // error iterator next
      `${forward("catch")} ${emit("dup3")}`, // error iterator next catch iterator next catch
      "2000 4101 4100 10ef07", // emit_iterator_close awaits, as for `break`: error iterator next catch
      `${emit("drop", "undefined")} ${LABEL}`, // error iterator next ignored_error
      `${emit("drop", "drop", "drop", "throw")} 0b`,
    ].join(" "),
  },

  // The loop must not close an iterator whose `next` has failed: after a timeout, `return` may wait for the same stalled source.
  // So the iterator leaves its slot during the call: undefined next catch iterator iterator next
  {
    at: "",
    from: "2004 4114 10a705 2002 280200 410e 10a705",
    to: emit("undefined", "rot4l", "perm4", "dup3", "drop", "drop", "dup1"),
  },
  // It returns only if the result has a value.
  {
    at: "418a01 10a705 2002 280200 418201 10a705",
    to: [
      forward("ifTrue"), // undefined next catch iterator value
      emit("rot5l", "drop", "perm4"), // iterator next catch value
      `2000 41${OP.goto} 2014 10f007 1a`, // Jumps to the body.
      `${LABEL} ${emit("drop", "true")}`, // undefined next catch iterator done
    ].join(" "),
  },
  // A synchronous iterator whose value rejects must still be closed, which is the job of js_async_from_sync_iterator_next ($740). Adds
  // `if (!done && magic != RETURN && JS_PromiseState(value) != FULFILLED) resolve_reject[1] = JS_NewCFunctionData(unwrap, magic 1, sync_iter)`,
  // and frees that function after `perform_promise_then`.
  {
    at: "2005 428080808030 370308",
    from: "2000 2001 2005 2005 4120 6a 10b603",
    to: [
      "2005 280214 45 2004 4101 47 71 2000 2001 10ae03 4101 47 71 0440",
      "2005 2000 41d200 4101 4101 4101 2006 10a401 370308 0b",
      "2000 2001 2005 2005 4120 6a 10b603 2000 2005 290308 1027",
    ].join(" "),
  },
  // js_async_from_sync_iterator_unwrap ($741): `if (magic) { JS_Throw(error); JS_IteratorClose(sync_iter, true); return JS_EXCEPTION; }`
  {
    at: "",
    from: "2000 2001 2000 2005 290300 10b903",
    to: "2004 0440 2000 2001 1024 2000 2005 290300 4101 108901 1a 0f 0b 2000 2001 2000 2005 290300 10b903",
  },

  // Closures of different iterations share a block's variable unless it is closed when the block is left. A throw doesn't close it.
  // The parser of `try` (in $987) now notes the number of the first scope in the statement: `first = scope_count`.
  { at: "109208 2104 2000 109208 2106", to: "2000 280260 28028801 2108" },
  // It closes these scopes where `catch` begins.
  { at: "10a105 1a 2000 2002 10ab05", to: LEAVE_TRY },
  // It does the same for `finally`, which can continue a loop after a throw or a `return`.
  { at: "2000 280218 4144 47 0440 2001 280200 2104 0c01 0b", to: LEAVE_TRY },
  // `continue` doesn't close the variables of a `for (let …; …; …)`. Adds `break_entry.scope_level = block_scope_level`.
  { at: "2204 28027c 360230", to: "2003 200a 360230" },

  // JS_CopyDataProperties ($117) ignores all primitives, so the spread of a string gives an empty object. For a string or rope, adds
  // `source = JS_ToObject(source); result = JS_CopyDataProperties(…) - JS_IsException(source); JS_FreeValue(source); return result`.
  {
    at: "2207 2400 0240",
    from: "2002 428080808070 54 0d00 4113",
    to: [
      "2002 4220 88 a7 4107 6a 4102 49 0440",
      "2000 2001 2000 2002 1065 2202 2003 2004 108101 2002 4220 88 4206 51 6b 2106",
      "2000 2002 1027 0c01 0b",
      "2002 428080808070 54 0d00 4113",
    ].join(" "),
  },

  // js_typed_array_set ($804) converts elements one by one, and so may overwrite those that it has not read yet. If the arrays have
  // different types and the same buffer, replaces the source by a copy from js_typed_array_constructor_ta.
  {
    at: "2004 2005 2002 350220 2205 7d 55 0d01",
    to: [
      "2002 2f010a 2003 2f010a 47 200b 200d 46 71 0440",
      "2000 2006 2000 428080808030 2006 2002 2f010a 2005 a7 10f103 2106 1027",
      "2006 4220 88 4206 51 0d06 0b",
    ].join(" "),
  },

  // js_Date_parse ($1081) skips a "-" after the seconds as a separator, and mistakes the offset for another time or the year. Adds
  // `if (c == '-') continue`, because the top of the loop reads offsets.
  { at: "2004 2007 2010 10d908", to: "2004 2004 2802f801 6a 2d0000 412d 46 0d08" },
  // It refuses an offset after the minutes. Adds `if (c == '+' || c == '-') continue`.
  { at: "2202 45 2002 4120 46 72 0d07", to: "2002 412b 6b 417d 71 45 0d08" },
  // After a date without a time, it mistakes an offset for the year. Changes `if (has_time)` to `if (has_time || has_year)`.
  {
    at: "2006",
    from: "047f 2004 2004 41f801 6a 2013",
    to: "200a 72 047f 2004 2004 41f801 6a 2013",
  },
  // It mistakes an impossible day for a year, which the real year then replaces. Adds `if (has_year) return NAN` for long and short years.
  { at: "2005 2003 6b 4103 4e 0440", to: "200a 0d0a" },
  { at: "2002 4120 6b 4160 4d 0440", to: "200a 0d0a" },
];

/** Distinguishes interpreters with different patches. One of them must not replay the turns of another. */
export const QUICKJS_PATCHES_TEXT: string = JSON.stringify(PATCHES);

const bytesOf = (code: string): Buffer => Buffer.from(code.replaceAll(" ", ""), "hex");

/** Throws if the module is not the one for which the patches were written. */
export function patchQuickJs(quickJs: Uint8Array): Uint8Array {
  return withSections(quickJs, (id, section) => {
    if (id !== SECTION.code) return undefined;
    const bodies = Array.from({ length: section.u32() }, () => {
      const { offset, end } = section.part(section.u32());
      return Buffer.from(quickJs.subarray(offset, end));
    });
    const out = new ByteWriter(quickJs.length);
    out.u32(bodies.length);
    for (const body of PATCHES.reduce(applied, bodies)) {
      out.u32(body.length);
      out.copy(body);
    }
    return out.written;
  });
}

function applied(bodies: readonly Buffer[], { at, from = "", to, count = 1 }: Patch): Buffer[] {
  const [before, after] = [bytesOf(at + from), bytesOf(at + to)];
  let found = 0;
  const patched = bodies.map((body) => {
    const parts = [];
    let rest = body;
    for (let index; (index = rest.indexOf(before)) >= 0; found++) {
      parts.push(rest.subarray(0, index), after);
      rest = rest.subarray(index + before.length);
    }
    return parts.length === 0 ? body : Buffer.concat([...parts, rest]);
  });
  invariant(found === count, `QuickJS has the code ${at} ${from} ${count} times, not ${found}`);
  return patched;
}
