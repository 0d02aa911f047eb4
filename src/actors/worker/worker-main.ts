/** Entry point of a worker thread. Connects the worker's loop (shard.ts) to the message port of the thread. */
import { parentPort, workerData } from "node:worker_threads";
import { invariant } from "../../base/assert.ts";
import { systemClock } from "../../base/clock.ts";
import { collectWhenIdle } from "../../base/idle-collection.ts";
import { systemScheduler } from "../../base/scheduler.ts";
import { randomInt } from "node:crypto";
import { Shard } from "./shard.ts";
import { LongTurnThread } from "../wasm/long-turns/long-turn-thread.ts";
import { SharedTemplates } from "../wasm/sharing/shared-templates.ts";
import { WasmExecutor } from "../wasm/wasm-executor.ts";
import type { WorkerStart } from "./worker-protocol.ts";
import { failureOf, type FromWorker } from "./from-worker.ts";
import type { ToWorker } from "./to-worker.ts";

invariant(parentPort !== null, "this file runs in a worker thread");
const port = parentPort;
const start = workerData as WorkerStart;
const { eventKey, liveInstances } = start;
const common = { askChainMax: start.limits.askChainMax, eventKey, liveInstances };

const shard = new Shard(start, {
  clock: systemClock,
  scheduler: systemScheduler,
  seed: randomInt(0x100000000),
  post: (message: FromWorker, transfer) => port.postMessage(message, [...transfer]),
  createExecutor: (batch, source) =>
    new WasmExecutor(batch, systemClock, source, {
      ...common,
      fuelPerMessageMax: start.limits.fuelPerMessageMax,
      scheduler: systemScheduler,
      templates: start.sharing && new SharedTemplates(start.sharing, start.worker),
      longTurnThread: new LongTurnThread(common),
    }),
});

port.on("message", (message: ToWorker) => {
  try {
    shard.handle(message);
  } catch (thrown) {
    port.postMessage({ kind: "failed", ...failureOf(thrown) } satisfies FromWorker);
  }
});

collectWhenIdle();
