/**
 * Binary patches to the precompiled QuickJS module. A deployment stores the changed module, so a replay never meets a later patch.
 * A patch must keep the numbers of the functions, because an upgrade copies exports from the unpatched module to a stored one.
 */
import { ByteWriter } from "../rewrite/byte-writer.ts";
import { withSections } from "../rewrite/memory-limit.ts";
import { SECTION } from "../rewrite/module-model.ts";
import { applied, type Patch } from "./code-patch.ts";
import { MEMORY_PATCHES } from "./memory-patches.ts";
import { PARSER_PATCHES } from "./parser-patches.ts";

/** `js_async_generator_resume_next(ctx, s)` */
const RESUME_NEXT = "2000 2002 10e905";

/** `^ hash32(string->len)` */
const mixLength = (string: string): string => `${string} 280200 41ffffffff07 71 41c78ca28e06 6c 73`;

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

  // A Map or Set doesn't find a rope under the equal string, because the hash includes the tag and the length of each part.
  // hash_string_rope ($498) now takes a part's length out again.
  { at: "047f 2002 2001 108003", to: mixLength("2002") },
  // map_hash_key ($494) uses the tag of a string, and adds the whole length.
  {
    at: "",
    from: "417a 2102 2001 4100 10fe03",
    to: `4179 2102 2001 4100 10fe03 ${mixLength("2001 a7")}`,
  },

  // JS_ConcatString2 ($274) appends in place to a string with one reference. If that is a property name, the table of names no longer
  // finds it, and objects get the same key twice. Adds `&& atom_type == 0`.
  { at: "2003 4104 6b 280200 4101 46 2004 2006 73 4100 4e 71", to: "2003 280204 411e 76 45 71" },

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

  // js_async_from_sync_iterator_next ($740) must close a synchronous iterator whose value rejects, because `for await` doesn't. Adds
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

  // JS_GetUint8Array ($1446) gives the host the array's first length, also if its buffer has been resized. Reads the present count.
  { at: "2003 280218 2200 28020c 280218 2001", from: "2000 280214", to: "2003 280220" },

  // set_date_field ($1094) leaves the date unchanged if an argument is not finite. Sets `argc = 0` instead, which makes it invalid.
  {
    at: "220b 9d 390300",
    from: "2007 4100 200b bd 42ffffffffffffffffff00 83 4280808080808080f8ff00 54 1b 2107",
    to: "2002 4100 200b bd 42ffffffffffffffffff00 83 4280808080808080f8ff00 54 1b 2102",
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
  // It refuses the no-break spaces of formatted dates. Adds `if (c == 0xa0 || c == 0x202f) c = ' '`.
  {
    at: "412d 41f800 2006 2003 1048",
    to: "2102 4120 2002 2002 41a001 46 2002 41afc000 46 72 1b",
  },

  ...PARSER_PATCHES,
  ...MEMORY_PATCHES,
];

/** Distinguishes interpreters with different patches. One of them must not replay the turns of another. */
export const QUICKJS_PATCHES_TEXT: string = JSON.stringify(PATCHES);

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
