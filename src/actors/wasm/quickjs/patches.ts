/**
 * Binary patches to the precompiled QuickJS module. A deployment stores the changed module, so a replay never meets a later patch.
 * But a deployment that changes only limits runs the newly patched code on existing actors' memory. So a patch must accept any memory that earlier code has left,
 * and keep the numbers of the functions.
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
