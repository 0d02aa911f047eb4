/** Loads sdk/python/script into CPython instances. */
import { readFileSync } from "node:fs";
import { asset } from "../../base/assets.ts";
import { EXPORT_VARIABLES, type LoadedModule, type WasmInstance } from "../../actors/wasm/index.ts";

/** The paths of the files in an instance. The runtime imports the first one when it is asked for an export. */
const FILES = {
  "connect.py": "caxton/upgrade/export.py",
  "value_text.py": "_caxton_value_text.py",
};

/** Each interpreter has its own code, because a revision keeps the version that it was deployed with. */
const compiled = new WeakMap<LoadedModule, Uint8Array>();

/** Makes the instance answer requests. Returns false if its runtime is too old to import the file. */
export function connectPython({ adapter, loaded }: WasmInstance): boolean {
  let code = compiled.get(loaded);
  if (code === undefined) {
    const parts = Object.entries(FILES).flatMap(([file, path]) => {
      const source = readFileSync(asset(`sdk/python/script/${file}`));
      return [Buffer.from(`${path} ${source.length}\n`), source];
    });
    code = adapter.compile!(Buffer.concat(parts));
    compiled.set(loaded, code);
  }
  adapter.prepare!(code);
  return adapter.exportState(EXPORT_VARIABLES)?.toString() === "connected";
}
