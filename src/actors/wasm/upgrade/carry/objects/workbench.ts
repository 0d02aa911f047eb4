/** Creates workbenches: instances of an agent's interpreter that export the calls a `Builder` needs. Their memories are like those of ordinary instances. */
import { readQuickJs } from "../../../quickjs/interpreter.ts";
import { WasmInstance } from "../../../instance.ts";
import type { LoadedModule } from "../../../loaded-module.ts";
import { withExports, withMemoryLimit, withStrictGrowth } from "../../../rewrite/memory-limit.ts";
import { FURTHER_CALL_NAMES } from "./engine-calls.ts";

/** Handles a guest's call of a function made by `Builder.callback`. Receives the addresses of the arguments, and returns the address of the result. */
export type Answer = (args: readonly number[]) => number;

type HostCall = (
  name: number,
  nameBytes: number,
  self: number,
  count: number,
  args: number,
) => number;

/** Keyed by the original module, and then by the memory limit. */
const modules = new WeakMap<WebAssembly.Module, Map<number, WebAssembly.Module>>();
const answers = new WeakMap<WasmInstance, Answer>();

export interface PagesMax {
  /** The memory limit, in pages, that the build has written into the module. The workbench replaces it with `wanted`. */
  readonly ofModule: number;
  readonly wanted: number;
}

/** Returns an instance whose memory is a copy of the template. */
export function workbenchOf(
  loaded: LoadedModule,
  imports: WebAssembly.Imports,
  { ofModule, wanted }: PagesMax,
): WasmInstance {
  const module = modules.getOrInsert(loaded.module, new Map()).getOrInsertComputed(wanted, () => {
    const bytes = withExports(
      withMemoryLimit(loaded.bytes!, ofModule, wanted),
      readQuickJs(),
      FURTHER_CALL_NAMES,
    );
    return new WebAssembly.Module(withStrictGrowth(bytes));
  });
  const hostCall = imports["env"]!["host_call"] as HostCall;
  // A call without a function name comes from a `Builder.callback` function. The runtime's own host functions all have names.
  const call: HostCall = (name, nameBytes, self, count, args) => {
    if (nameBytes > 0) return hostCall(name, nameBytes, self, count, args);
    instance.refresh();
    return answers.get(instance)!(
      Array.from({ length: count }, (_, i) => instance.bytes.readUInt32LE(args + 4 * i)),
    );
  };
  const instance = new WasmInstance(
    loaded,
    { ...imports, env: { ...imports["env"], host_call: call } },
    module,
  );
  instance.advance(loaded.template!);
  return instance;
}

export function answerCalls(instance: WasmInstance, answer: Answer): void {
  answers.set(instance, answer);
}
