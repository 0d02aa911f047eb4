/**
 * Turns uploaded source files or a WebAssembly module into checked code that counts its fuel. Builds run in child processes, and store
 * nothing.
 *
 * - program, interpreter: a TypeScript or Python agent is a program that runs in an interpreter module, QuickJS or CPython.
 * - bundle, runtime: the bundle is the author's TypeScript files joined into one. The runtime is the SDK code that is put in front of it.
 * - top level: the code that runs when a program loads. The build runs it in a sandbox, without a message, state or effects.
 * - template: the initial memory of every actor, normally the memory after the top level has run.
 * - library: the packages and data files of a Python agent, which are kept outside of actors' memory.
 * - finding: an error or note for the author, with a location and a hint.
 *
 * May use actors.
 */
export { BuildProcesses } from "./pipeline/build-processes.ts";
export {
  type BuildOutcome,
  type BuildRequest,
  type BuiltCode,
  versionOf,
} from "./pipeline/build.ts";
export { buildRefusal, checkSourceBytes, sourceBytes } from "./size-refusals.ts";
export {
  buildAlone,
  earlierManifestOf,
  manifestOf,
  type NewVersion,
  templateKeyOfCode,
  type Trial,
  type TrialCode,
  trialCodeOf,
} from "./trial-code.ts";
