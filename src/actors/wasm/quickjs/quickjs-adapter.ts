/** The ABI adapter for JavaScript programs, which run in the QuickJS module. */
import { WASI_IMPORT_NAMES } from "../host/abi-imports.ts";
import type { AdapterKind } from "../host/guest-adapter.ts";
import { wasiImports } from "../host/wasi.ts";
import { FirstRuntimeGuest } from "./first-runtime-guest.ts";
import { hostCall } from "./host-functions.ts";
import { QUICKJS_EXPORT_NAMES } from "./quickjs-exports.ts";
import { QuickJsGuest } from "./quickjs-guest.ts";
import { locate, mapTrace } from "./stack-trace.ts";

export const quickJsAdapter = {
  ownExports: QUICKJS_EXPORT_NAMES,
  imports: (turn) => {
    // All instances share the same host functions, which find the running guest by the memory of the current turn.
    const running = (): QuickJsGuest => turn.memory.adapter as QuickJsGuest;
    return {
      env: {
        host_call: hostCall(turn, running),
        host_promise_rejection: (promise: number, reason: number, isHandled: number) => {
          running().noteRejection(promise, reason, isHandled !== 0);
        },
        host_interrupt: () => 0,
        host_module_normalize: () => 0,
        host_module_load: () => 0,
        // Returns 0, because programs run in UTC.
        host_get_timezone_offset: () => 0,
      },
      wasi_snapshot_preview1: wasiImports(turn, WASI_IMPORT_NAMES),
    };
  },
  open: (exports, memory) => new QuickJsGuest(exports, memory),
  mapTrace,
  locate,
} satisfies AdapterKind;

export const firstRuntimeAdapter = {
  ...quickJsAdapter,
  open: (exports, memory) => new FirstRuntimeGuest(exports, memory),
} satisfies AdapterKind;
