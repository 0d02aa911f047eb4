/** Entry point of the thread that runs long turns. It runs each turn in a batch of its own. */
import { setPriority } from "node:os";
import { platform } from "node:process";
import { parentPort, workerData } from "node:worker_threads";
import { invariant } from "../../../base/assert.ts";
import { systemClock } from "../../../base/clock.ts";
import { systemScheduler } from "../../../base/scheduler.ts";
import { EffectRing } from "../../message/effects.ts";
import { TurnBatch } from "../../partition/turns/turn-batch.ts";
import type { WasmInstance } from "../instance.ts";
import { largestWithin } from "../instance-pool.ts";
import type { LoadedModule } from "../loaded-module.ts";
import { WasmExecutor } from "../wasm-executor.ts";
import { type LongTurnOutcome, type LongTurnRequest, outcomeOf, planAlone } from "./job.ts";
import type { LongTurnThreadStart } from "./long-turn-thread.ts";
import { PAGE_BYTES } from "../../../base/quantities/units.ts";

/** Maximum number of instances per module that wait for a turn with a suitable memory size. Their pages went back to the worker, so they cost little. */
const EMPTY_INSTANCES_MAX = 16;
const IDLE_MS = 10_000;

interface KeptModule {
  readonly loaded: LoadedModule;
  empty: WasmInstance[];
}

invariant(parentPort !== null, "this file runs in a worker thread");
const port = parentPort;
// Lowers the priority, so that requests, other turns and disk writes run first. On Linux, the call affects only this thread.
if (platform === "linux") setPriority(10);
const { askChainMax, eventKey, liveInstances } = workerData as LongTurnThreadStart;
const modules: KeptModule[] = [];
let module: KeptModule;
/** Holds the last instance whose memory was copied rather than moved, for reuse. Unlike the `empty` instances, it still has its pages. */
let filled: WasmInstance[] = [];
let isUsed = false;
const batch = new TurnBatch(new EffectRing());
const executor = new WasmExecutor(
  batch,
  systemClock,
  {
    module: () => module.loaded,
    // Only replays and evictions call the other functions.
    revision: unused,
    leaving: unused,
    schedulePump: unused,
  },
  { askChainMax, eventKey, liveInstances },
);

/** Frees the instances if no turn has used one for a while. */
function freeUnused(): void {
  if (!isUsed && filled.length + modules.flatMap(({ empty }) => empty).length > 0) {
    filled = [];
    for (const each of modules) each.empty = [];
    globalThis.gc?.();
  }
  isUsed = false;
  systemScheduler.after(IDLE_MS, freeUnused);
}

freeUnused();

port.on("message", (request: LongTurnRequest) => {
  const outcome = run(request);
  const copied = outcome.memory?.rest.content.buffer;
  const moved = [outcome.effects.buffer, ...(copied === undefined ? [] : [copied])];
  port.postMessage(outcome, moved as ArrayBuffer[]);
  isUsed = true;
});

function unused(): never {
  throw new Error("This thread runs only single turns.");
}

function run(request: LongTurnRequest): LongTurnOutcome {
  const { job, moduleSlot } = request;
  if (request.module !== undefined) modules[moduleSlot] = { loaded: request.module, empty: [] };
  module = modules[moduleSlot]!;
  const instance = instanceFor(request);
  instance.receive(request.memory);
  const actor = planAlone(batch, job);
  actor.live = instance;
  // A failure of the host ends the thread, and the worker starts another one.
  executor.runAlone(batch, false);
  executor.drop(actor);
  const outcome = outcomeOf(batch);
  if (outcome.failure !== undefined) {
    return { ...outcome, memory: instance.sendBack() };
  }
  const memory = instance.send();
  if (instance.module !== module.loaded.module) return { ...outcome, memory };
  if (memory.moved === undefined) filled = [instance];
  else module.empty = [...module.empty, instance].slice(-EMPTY_INSTANCES_MAX);
  return { ...outcome, memory };
}

function instanceFor({ job: { revision }, memory }: LongTurnRequest): WasmInstance {
  const { memoryBytes } = memory.rest;
  const pages = memoryBytes / PAGE_BYTES;
  const kept = memory.moved === undefined ? filled : module.empty;
  const index = largestWithin(kept, memoryBytes);
  const fits = pages <= revision.manifest.limits.memoryPagesMax;
  if (fits && kept[index]?.loaded === module.loaded) return kept.splice(index, 1)[0]!;
  return executor.memories.instantiate(revision, pages);
}
