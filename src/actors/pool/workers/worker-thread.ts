/** Starts worker threads. The simulation replaces `startWorkerThread` with its own `StartThread`, which runs workers without real threads. */
import { type ResourceLimits, Worker } from "node:worker_threads";
import { entryFile } from "../../../base/assets.ts";
import { MIB } from "../../../base/quantities/units.ts";
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import { GUEST_STACK_MEGABYTES } from "../../wasm/rewrite/bounds.ts";
import type { WorkerStart } from "../../worker/worker-protocol.ts";
import type { FromWorker } from "../../worker/from-worker.ts";
import type { ToWorker } from "../../worker/to-worker.ts";

export interface WorkerThread extends Pick<Worker, "cpuUsage" | "terminate"> {
  postMessage(message: ToWorker, transfer: readonly ArrayBuffer[]): void;
}

export interface ThreadListener {
  readonly received: (message: FromWorker) => void;
  readonly failed: (error: unknown) => void;
  /** Called when the thread has ended, whatever the reason. */
  readonly ended: () => void;
}

export type StartThread = (start: WorkerStart, listener: ThreadListener) => WorkerThread;

/**
 * V8 adds up the linear memories of all actors, shared pages included. Once the sum exceeds twice the heap limit, it runs a full garbage
 * collection for each new actor. So the heap limit is set too high to be reached, and limits.memoryBytesMax is the effective limit.
 */
export const WORKER_RESOURCE_LIMITS: ResourceLimits = {
  stackSizeMb: GUEST_STACK_MEGABYTES,
  maxOldGenerationSizeMb: 1024 * 1024,
};

const YOUNG_SHARE = 1 / 16;
/** The size that V8 chooses on a large machine. */
const YOUNG_MEGABYTES_MAX = 96;

export const startWorkerThread: StartThread = (start, listener) => {
  const thread = createThread(start);
  thread.on("message", listener.received);
  thread.on("error", listener.failed);
  thread.on("exit", listener.ended);
  return thread;
};

/** V8 sizes a thread's young generation by the machine. On a small node, that garbage alone would take a sixth of limits.memoryBytesMax. */
function youngLimitOf({ limits }: WorkerStart): ResourceLimits {
  const megabytes = Math.ceil((limits.memoryBytesMax * YOUNG_SHARE) / MIB);
  return megabytes < YOUNG_MEGABYTES_MAX ? { maxYoungGenerationSizeMb: megabytes } : {};
}

function createThread(start: WorkerStart): Worker {
  try {
    return new Worker(entryFile("worker"), {
      workerData: start,
      name: `caxton-worker-${String(start.worker)}`,
      resourceLimits: { ...WORKER_RESOURCE_LIMITS, ...youngLimitOf(start) },
    });
  } catch (thrown) {
    const cause = ensureError(thrown);
    const text =
      `The system refused a thread for worker ${String(start.worker)}: ${cause.message}. ` +
      "The limit is that of processes (ulimit -u, TasksMax, --pids-limit).";
    throw new CaxtonError("PROCESS_LIMIT", text, { cause });
  }
}
