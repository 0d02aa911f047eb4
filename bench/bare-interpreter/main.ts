/** Runs the programs of an agent in QuickJS without Caxton. Reads the name of a program from each line, and prints its result. */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { buildSync } from "esbuild";
import { QuickJS } from "quickjs-wasi";
import { readQuickJs } from "../../src/actors/wasm/index.ts";

const { outputFiles } = buildSync({
  entryPoints: [join(import.meta.dirname, "../agents/programs-ts/index.ts")],
  bundle: true,
  globalName: "agent",
  write: false,
});
const vm = await QuickJS.create({ wasm: readQuickJs() });
vm.evalCode(outputFiles[0]!.text).dispose();
console.log("ready");
for await (const name of createInterface(process.stdin)) {
  const run = `agent.onMessage({ text: ${JSON.stringify(name)} })`;
  vm.evalCode(`${run}.then((value) => globalThis.result = value)`).dispose();
  vm.executePendingJobs();
  console.log(vm.evalCode("result").consume((result) => result.toString()));
}
