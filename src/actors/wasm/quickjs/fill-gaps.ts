/**
 * Fills the small gaps that a program's top level has left in the heap of a template. The allocators would use these gaps
 * first, and each object of an actor would then cost it a page of the template. Without gaps, its objects lie together, and
 * an actor with a large package writes to a third fewer pages.
 */
import type { QuickJsExports } from "./quickjs-exports.ts";

/** A smaller template has few gaps. */
const MEMORY_BYTES_MIN = 4 * 1024 * 1024;
/** Share of the memory that may be filled. The program can never use these bytes again. */
const FILLED_SHARE_MAX = 1 / 16;

/** QuickJS keeps blocks up to this size in pages of its own, apart for each size. */
const SMALL_BYTES_MAX = 504;
const SMALL_STEP_BYTES = 8;
/** Most of such a page. After so many adjacent bytes, the blocks come from a new page. */
const SMALL_RUN_BYTES = 3000;
/** Smallest block of `malloc`, and the size of a gap that is left free. */
const MALLOC_BYTES = 12;
const MALLOC_RUN_BYTES = 12 * 1024;
/** Largest distance between adjacent blocks, for the header and for rounding. */
const SPACING_BYTES_MAX = 72;

/** The memory must be able to grow by twice FILLED_SHARE_MAX, because blocks have headers. */
export function fillGaps(calls: QuickJsExports, memoryBytes: number): void {
  if (memoryBytes < MEMORY_BYTES_MIN) return;
  let leftBytes = memoryBytes * FILLED_SHARE_MAX;
  const fill = (bytes: number, runBytes: number, allocate: () => number): void => {
    for (let run = 0, last = 0; run < runBytes && leftBytes > 0; leftBytes -= bytes) {
      const at = allocate();
      run = Math.abs(at - last) <= bytes + SPACING_BYTES_MAX ? run + bytes : 0;
      last = at;
    }
  };
  const context = calls.qjs_get_context_ptr();
  for (let bytes = SMALL_STEP_BYTES; bytes <= SMALL_BYTES_MAX; bytes += SMALL_STEP_BYTES) {
    fill(bytes, SMALL_RUN_BYTES, () => calls.js_malloc(context, bytes));
  }
  fill(MALLOC_BYTES, MALLOC_RUN_BYTES, () => calls.wasm_malloc(MALLOC_BYTES));
}
