/**
 * Turns uploaded source files or a WebAssembly module into checked, metered code. Builds run in child processes, and
 * store nothing.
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
  manifestOf,
  type NewVersion,
  templateKeyOfCode,
  type Trial,
  type TrialCode,
  trialCodeOf,
} from "./trial-code.ts";
