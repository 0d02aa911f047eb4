/** Patches where QuickJS uses memory that it has freed or doesn't own. */
import type { Patch } from "./code-patch.ts";

/** Does for each captured variable of a new generator what get_var_ref ($92) does for those that are captured later. */
const adoptVariables = (state: string, generator: string): string =>
  [
    `${state} 2f0138 2103 0340 2003 0440`, // for (i = var_ref_count; i > 0;)
    `2003 4101 6b 2203 4102 74 ${state} 280230 6a 280200 2204 0440`, // if (ref = var_refs[--i])
    `${generator} a7 4104 6b ${generator} a7 4104 6b 280200 4101 6a 360200`, // generator.ref_count++
    "2004 4101 3a000b 2004 4105 6b 4103 3a0000", // ref.is_coro = true, and add_gc_object(ref):
    "2004 2000 280208 2802d404 360200 2004 2000 280208 41d404 6a 360204",
    "2004 280200 2004 360204 2000 280208 2004 3602d404",
    "0b 0c01 0b 0b",
  ].join(" ");

export const MEMORY_PATCHES: readonly Patch[] = [
  // A closure in a generator's parameters is older than the generator, so it doesn't keep the generator's variables from being collected.
  // The patches are in js_call_generator_function ($545) and js_async_generator_function_call ($684).
  { at: "2006 2007 3e0244", to: adoptVariables("2006", "2007") },
  {
    at: "413c 10d801 2206 428080808070 83 4280808080e000 51 0d01",
    to: adoptVariables("2005", "2006"),
  },

  // js_map_clear ($879) notes the next record before it frees a value, which may be the iterator that keeps that record. Now
  // `record.ref_count++; map_delete_record(record); next = record.next; map_decref_record(record)`.
  {
    at: "2004 410c 6b 2105",
    from: "2004 280204 2104 2000 280208 2002 2005 10f806",
    to: [
      "2005 2005 280200 4101 6a 360200 2000 280208 2002 2005 10f806",
      "2004 280204 2104 2000 280208 2005 10d704",
    ].join(" "),
  },

  // js_map_finalizer ($577) frees a value of a WeakMap, which may be the symbol that is the key of the next record. It now detaches all
  // records from their keys first.
  {
    at: "2001 a7 280218 2203 0440 2003 4104 6a 2105",
    to: "2003 2d0000 0440 2005 2102 0340 2002 280204 2202 2005 47 0440 2000 2002 410c 6b 10ce04 0c01 0b 0b 0b",
  },
  { at: "2003 2d0000 4101 46 0440", from: "2000 2004 10ce04", to: "" },

  // js_finrec_unregister ($706) frees a held value, which may be the target of the next entry. It now detaches the entry from its target,
  // frees that value, and only then notes the next entry.
  {
    at: "2002 290318 2001 10b801 45 0d00",
    to: "2000 280208 2002 10cf05 2000 2002 290310 1027 2002 428080808030 370310 2002 280204 2103",
  },
  { at: "2002 4100 360204", from: "2000 280208 2002 10cf05", to: "" },

  // A long substring points into its parent. If __JS_NewAtom ($371) makes it a property name, the parent is never freed. It now copies it.
  { at: "2001 0440 2001 280204 2202", from: "41ffffffff03 4d", to: "41ffffffff00 4d" },
  // A substring has no terminating zero to copy. Adds `if (!is_wide_char) copy[len] = 0`.
  {
    at: "417f 73 411f 76 6a 2202 0440 2004 2005 2002 fc0a0000",
    to: "2001 280200 4100 4e 0440 2004 2002 6a 4101 6b 4100 3a0000 0b",
  },
];
