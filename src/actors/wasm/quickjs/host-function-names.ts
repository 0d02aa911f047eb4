/**
 * Names of the host functions for JavaScript programs, as declared in sdk/agent/runtime/host.ts. Add new names only at
 * the end, and never move or remove a name. A program stores each function as one byte, which is the function's index
 * in this list. This byte is saved in the agent's template and in the image of every actor. If a name moved, deployed
 * programs would call the wrong function.
 */
export const HOST_FUNCTION_NAMES = [
  "send",
  "ask",
  "reply",
  "stateGet",
  "statePut",
  "stateDelete",
  "stateList",
  "emit",
  "timerSet",
  "timerCancel",
  "log",
  "now",
  "random",
  "config",
  "flag",
  "self",
  "encode",
  "decode",
  "fail",
  "serve",
  "parseUrl",
  "changeUrl",
  "digest",
  "compare",
  "ownHandler",
  "actFor",
  "endHandler",
  "eventPath",
  "write",
  "carried",
  "promiseState",
  "promiseResult",
  "evaluate",
  "collectGarbage",
  "nearest",
  "destroy",
] as const;

export type HostFunctionName = (typeof HOST_FUNCTION_NAMES)[number];

/**
 * Name of the global object that contains the host functions. The program's runtime reads the functions and then
 * deletes the object.
 */
export const HOST_OBJECT = "__caxtonHost";

const FIRST = 0x41;

/** Returns the name with which QuickJS calls a host function. The name is one byte, so the host need not decode it. */
export function nameOf(index: number): Uint8Array {
  return Uint8Array.of(FIRST + index);
}

export function indexOf(name: number): number {
  return name - FIRST;
}
