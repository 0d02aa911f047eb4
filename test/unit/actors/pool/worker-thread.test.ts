import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { WORKER_RESOURCE_LIMITS } from "../../../../src/actors/pool/workers/worker-thread.ts";

/** 64 GB of untouched memory, eight times what V8 expects by default on a large machine. About 10 collections are needed. */
const WORKER = `globalThis.actors = Array.from({ length: 4000 }, () => [
  new WebAssembly.Memory({ initial: 256, maximum: 256 }).buffer,
  Array.from({ length: 200 }, () => ({})),
]);`;

test("a worker does not collect its garbage again and again when its actors have much linear memory", () => {
  const options = JSON.stringify({ eval: true, resourceLimits: WORKER_RESOURCE_LIMITS });
  const start = `new worker_threads.Worker(${JSON.stringify(WORKER)}, ${options})`;
  const flags = ["--disable-wasm-trap-handler", "--external-memory-accounted-in-global-limit"];
  const trace = execFileSync(process.execPath, [...flags, "--trace-gc", "-e", start]);
  expect(trace.toString().match(/Mark-Compact/g)!.length).toBeLessThan(30);
});
