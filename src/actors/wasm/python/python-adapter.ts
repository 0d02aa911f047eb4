/** The ABI adapter for Python programs, which run in the CPython module that scripts/python/build.sh makes. */
import { WASI_IMPORT_NAMES } from "../host/abi-imports.ts";
import type { AdapterKind } from "../host/guest-adapter.ts";
import { caxtonImports } from "../host/host-calls.ts";
import { wasiImports } from "../host/wasi.ts";
import { handlerImports } from "./handler-imports.ts";
import { withLibrary } from "./library.ts";
import { PYTHON_EXPORT_NAMES, PythonGuest } from "./python-guest.ts";
import { addSourceLines, locate } from "./traceback.ts";
import { withVectors } from "./vector-calls.ts";

export const pythonAdapter = {
  ownExports: PYTHON_EXPORT_NAMES,
  imports: (turn) => {
    const caxton = caxtonImports(turn);
    return {
      caxton: { ...caxton, config_get: withLibrary(turn, withVectors(turn, caxton)) },
      caxton_handlers: handlerImports(turn, caxton),
      wasi_snapshot_preview1: wasiImports(turn, WASI_IMPORT_NAMES),
    };
  },
  open: (exports, memory) => new PythonGuest(exports, memory),
  mapTrace: addSourceLines,
  locate,
} satisfies AdapterKind;
