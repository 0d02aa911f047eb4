import { compileAssemblyScript } from "../../src/compile/languages/assemblyscript.ts";

/** Compiles an agent that has one file in AssemblyScript. */
export async function compiledModule(source: string): Promise<Uint8Array> {
  const compiled = await compileAssemblyScript(new Map([["index.ts", source]]));
  if (compiled.kind === "failed") throw new Error(JSON.stringify(compiled.findings));
  return compiled.wasm;
}
