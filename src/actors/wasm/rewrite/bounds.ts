/**
 * Limits that apply to every module, independent of its manifest. They limit the parts of a module that use memory of
 * the node outside of the module's linear memory. The output of compilers stays far below these limits, even for a
 * JavaScript engine of 12 MB. Hostile modules can exceed them.
 */
export const BOUNDS = {
  typesMax: 50_000,
  importsMax: 1_000,
  functionsMax: 100_000,
  tablesMax: 8,
  globalsMax: 5_000,
  exportsMax: 5_000,
  elementsMax: 100_000,
  /**
   * Maximum number of parameters, locals and operands of one function. Each of them counts twice if the function uses
   * v128.
   */
  slotsMax: 5_000,
  /**
   * Maximum product of the number of blocks in a function and the number of its parameters, locals and operands. V8's
   * compiler uses some 25 bytes for each unit of this product. In the largest real functions that were measured, the
   * product is below 100,000.
   */
  blockSlotsMax: 5_000_000,
  /**
   * Size of the largest function that V8 accepts. The limit applies to the rewritten function, which is longer than the
   * original.
   */
  functionBytesMax: 7_654_321,
  /**
   * Maximum size of a module's code after rewriting. Rewriting can make code with many tiny loops several times longer.
   */
  codeBytesMax: 64 * 1024 * 1024,
} as const;

/** Units of call depth that an interpreter's frames may have between two calls that count. See counted-calls.ts. */
export const UNCOUNTED_DEPTH_MAX = 24;

/**
 * Stack size of threads that run agents (`resourceLimits.stackSizeMb`). In all measurements, one unit of call depth
 * used at most 430 bytes of stack, both before and after V8 had optimised the code. So a call depth of 10,000 fits,
 * even with UNCOUNTED_DEPTH_MAX and an interpreter's main loop for each unit. The system allocates only the pages that are used.
 * A build process has only the stack of its main thread, and refuses a top level that overflows it.
 */
export const GUEST_STACK_MEGABYTES = 128;
