/**
 * The worker's side of the thread that runs long turns (see ../../partition/turns/long-turns.ts). The thread starts with
 * the first such turn. If it crashes, the worker crashes too, and the server finds the message that caused the crash in
 * the same way as for turns in a batch.
 */
import { Worker } from "node:worker_threads";
import { entryFile } from "../../../base/assets.ts";
import { asBuffer } from "../../../base/bytes.ts";
import { templateKeyOf } from "../../agent/agent-revision.ts";
import type { LongTurn, LongTurnResult } from "../../partition/turns/turn-batch.ts";
import type { LiveInstanceBounds } from "../live-instances.ts";
import type { LoadedModule } from "../loaded-module.ts";
import type { MemoryImage } from "../memory-delta.ts";
import { GUEST_STACK_MEGABYTES } from "../rewrite/bounds.ts";
import { type LongTurnOutcome, jobOf } from "./job.ts";

export interface LongTurnThreadStart {
  readonly effectsBytesMax: number;
  readonly askChainMax: number;
  readonly eventKey: string;
  /** The limits of the worker. They bound the garbage of the thread, which has one live instance at most. */
  readonly liveInstances: LiveInstanceBounds;
}

export class LongTurnThread {
  readonly #start: LongTurnThreadStart;
  /** Key of the module that the thread has. */
  #module: string | undefined;
  #thread: Worker | undefined;
  #further: LongTurnThread | undefined;
  #ended: ((result: LongTurnResult) => void) | undefined;

  constructor(start: LongTurnThreadStart) {
    this.#start = start;
  }

  /** Runs a turn. `memory` is the actor's memory before the turn. If this thread is busy, a further one runs it. */
  run(
    turn: LongTurn,
    module: LoadedModule,
    memory: MemoryImage | undefined,
    ended: (result: LongTurnResult) => void,
  ): void {
    if (this.#ended !== undefined) {
      (this.#further ??= new LongTurnThread(this.#start)).run(turn, module, memory, ended);
      return;
    }
    this.#ended = ended;
    const key = templateKeyOf(turn.revision);
    // The worker maps stack traces to the author's files, so the thread needs no source map.
    const sent = key === this.#module ? undefined : { ...module, sourceMap: undefined };
    this.#module = key;
    const job = jobOf(turn, memory, sent);
    this.#thread ??= this.#startThread();
    this.#thread.postMessage(job, memory === undefined ? [] : [memory.pages.buffer as ArrayBuffer]);
  }

  #startThread(): Worker {
    const thread = new Worker(entryFile("long-turns"), {
      workerData: this.#start,
      name: "caxton-long-turns",
      resourceLimits: { stackSizeMb: GUEST_STACK_MEGABYTES },
    });
    thread.on("message", ({ memory, effects, ...outcome }: LongTurnOutcome) => {
      const ended = this.#ended!;
      this.#ended = undefined;
      const pages = memory && asBuffer(memory.pages);
      ended({ ...outcome, effects: asBuffer(effects), memory: pages && { ...memory, pages } });
    });
    thread.on("error", (error) => {
      throw error;
    });
    return thread;
  }
}
