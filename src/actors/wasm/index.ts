/**
 * Runs guest code: instances, metering, host calls, the interpreters, and the upgrade of an actor's memory to new code.
 *
 * May use partition and the folders below it.
 */
export { COMPONENT_ABI } from "./component/component-abi.ts";
export { unwrapComponent } from "./component/unwrap-component.ts";
export { OPTIONAL_FUNCTIONS } from "./component/world.ts";
export { explainFailure, isStackOverflow, requireGuestFailure } from "./explain-failure.ts";
export { GUEST_ADAPTERS, mapTrace } from "./guest-adapters.ts";
export { withoutNumber } from "./heap/program-outline.ts";
export { CORE_ABI, MEMORY_EXPORT, type ModuleAbi, OPTIONAL_EXPORTS } from "./host/abi-exports.ts";
export { START_FUEL } from "./host/guest-adapter.ts";
export { type GuestMemory, HostTrap, trap, TurnContext } from "./host/turn-context.ts";
export { VECTORS_FEATURE } from "./host/vector-form.ts";
export { WasmInstance } from "./instance.ts";
export { largerModule, type LoadedModule } from "./loaded-module.ts";
export {
  decodeDelta,
  deltaOf,
  encodeDelta,
  type MemoryDelta,
  type MemoryImage,
} from "./memory-delta.ts";
export { ModuleCache } from "./module-cache.ts";
export { Library } from "./python/library.ts";
export { pythonAdapter } from "./python/python-adapter.ts";
export { PythonGuest } from "./python/python-guest.ts";
export { HOST_FUNCTION_NAMES, HOST_OBJECT, indexOf } from "./quickjs/host-function-names.ts";
export { readQuickJs } from "./quickjs/interpreter.ts";
export { patchQuickJs, QUICKJS_PATCHES_TEXT } from "./quickjs/patches.ts";
export { quickJsAdapter } from "./quickjs/quickjs-adapter.ts";
export { QUICKJS_EXPORT_NAMES, STRIP_SOURCE } from "./quickjs/quickjs-exports.ts";
export { PROGRAM_FILE, QuickJsGuest } from "./quickjs/quickjs-guest.ts";
export { GUEST_STACK_MEGABYTES } from "./rewrite/bounds.ts";
export { HOST_EXPORT } from "./rewrite/host-exports.ts";
export { withMemoryLimit, withStrictGrowth } from "./rewrite/memory-limit.ts";
export type { ModuleInfo } from "./rewrite/module-info.ts";
export {
  formatFunctionType,
  type FunctionType,
  type ImportEntry,
  type ModuleModel,
} from "./rewrite/module-model.ts";
export { type RewrittenModule, tryRewriteModule } from "./rewrite/rewriter.ts";
export type { RewriteLimits } from "./rewrite/structure.ts";
export { standIn } from "./stand-in.ts";
export {
  DESCRIBE,
  describeLoss,
  EXPORT_VARIABLES,
  parseDescription,
  refuseLosses,
  splitInstructions,
  withInstructions,
} from "./upgrade/upgrade-form.ts";
export { WasmExecutor } from "./wasm-executor.ts";
export { DESTROY_FEATURE } from "./host/abi-imports.ts";
