/**
 * The worker's side of the thread that runs long turns (see ../../partition/turns/long-turns.ts). The thread starts with
 * the first such turn. If it crashes, its turn ends as a failure of the host, and the next turn starts another thread.
 */
import { setImmediate } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { entryFile } from "../../../base/assets.ts";
import { asBuffer } from "../../../base/bytes.ts";
import { templateKeyOf } from "../../agent/agent-revision.ts";
import { GradualContent } from "../../partition/checkpoint/gradual-writer.ts";
import type { LongTurn } from "../../partition/turns/turn-batch.ts";
import type { TravellingMemory } from "../instance.ts";
import type { LiveInstanceBounds } from "../live-instances.ts";
import type { LoadedModule } from "../loaded-module.ts";
import { GUEST_STACK_MEGABYTES } from "../rewrite/bounds.ts";
import { type LongTurnOutcome, type LongTurnRequest, jobOf, withoutResult } from "./job.ts";

/** Number of modules that a thread caches, so that a module need not be sent again when the turns of several agents alternate. */
const MODULES_MAX = 8;
/** Bytes of a message that are copied at once. This takes about half a millisecond. */
const COPIED_BYTES = 1024 * 1024;

export interface LongTurnThreadStart {
  readonly askChainMax: number;
  readonly eventKey: string;
  /** The worker's limits. The thread has at most one live instance, so it uses them only to decide when to collect garbage. */
  readonly liveInstances: LiveInstanceBounds;
}

export class LongTurnThread {
  readonly #start: LongTurnThreadStart;
  /** Keys of the modules that the thread has cached, by slot. `#modulesSent` counts all modules ever sent, and selects the next slot to overwrite. */
  readonly #modules: string[] = [];
  #modulesSent = 0;
  #thread: Worker | undefined;
  #further: LongTurnThread | undefined;
  #ended: ((outcome: LongTurnOutcome) => void) | undefined;

  constructor(start: LongTurnThreadStart) {
    this.#start = start;
  }

  get isBusy(): boolean {
    return this.#ended !== undefined;
  }

  /** Runs a turn. `memory` is the actor's memory before the turn. If this thread is busy, a further one runs it. */
  run(
    turn: LongTurn,
    module: LoadedModule,
    memory: TravellingMemory,
    ended: (outcome: LongTurnOutcome) => void,
  ): void {
    if (this.isBusy) {
      (this.#further ??= new LongTurnThread(this.#start)).run(turn, module, memory, ended);
      return;
    }
    const thread = (this.#thread ??= this.#startThread());
    const key = templateKeyOf(turn.revision);
    const known = this.#modules.indexOf(key);
    const moduleSlot = known < 0 ? this.#modulesSent++ % MODULES_MAX : known;
    // The worker maps stack traces to the author's files, so the thread needs no source map.
    const sent = known < 0 ? { ...module, sourceMap: undefined } : undefined;
    const request: LongTurnRequest = { job: jobOf(turn), memory, moduleSlot, module: sent };
    if (request.job.message.bytes.length <= COPIED_BYTES) thread.postMessage(request);
    else void this.#postGradually(thread, request);
    this.#modules[moduleSlot] = key;
    this.#ended = ended;
  }

  /** Copies the message in steps and transfers the copy, because `postMessage` would copy it at once while other actors wait. */
  async #postGradually(thread: Worker, { job, ...request }: LongTurnRequest): Promise<void> {
    // The turn must not end before `run` has returned.
    await setImmediate();
    try {
      const content = new GradualContent([job.message.bytes]);
      let bytes: Buffer<ArrayBuffer> | undefined;
      while ((bytes = content.copy(COPIED_BYTES)) === undefined) await setImmediate();
      const message = { ...job.message, bytes };
      thread.postMessage({ ...request, job: { ...job, message } }, [bytes.buffer]);
    } catch (error) {
      if (thread !== this.#thread) return;
      this.#modules[request.moduleSlot] = "";
      this.#end(withoutResult(error));
    }
  }

  #startThread(): Worker {
    const thread = new Worker(entryFile("long-turns"), {
      workerData: this.#start,
      name: "caxton-long-turns",
      resourceLimits: { stackSizeMb: GUEST_STACK_MEGABYTES },
    });
    thread.on("message", (outcome: LongTurnOutcome) => {
      if (thread === this.#thread) this.#end({ ...outcome, effects: asBuffer(outcome.effects) });
    });
    thread.on("error", (error) => {
      this.#thread = undefined;
      this.#modules.length = 0;
      this.#end(withoutResult(error));
    });
    return thread;
  }

  #end(outcome: LongTurnOutcome): void {
    const ended = this.#ended;
    this.#ended = undefined;
    ended?.(outcome);
  }
}
