/**
 * A simulated worker thread: a real shard, with queues to and from the main thread.
 *
 * 1. Messages from and to the main thread keep their order, whatever their delays are.
 */
import type { ThreadListener, WorkerThread } from "../../src/actors/pool/workers/worker-thread.ts";
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import { Shard } from "../../src/actors/worker/shard.ts";
import type { WorkerStart } from "../../src/actors/worker/worker-protocol.ts";
import type { FromWorker } from "../../src/actors/worker/from-worker.ts";
import type { ToWorker } from "../../src/actors/worker/to-worker.ts";
import type { Clock } from "../../src/base/clock.ts";
import { CaxtonError, ensureError } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import type { Coverage } from "./coverage.ts";
import { EXIT_CRASH, SimFailure } from "./failure.ts";
import { ProcessCrash } from "./script.ts";
import { ScriptedExecutor } from "./scripted-executor.ts";

/**
 * Possible amounts of memory for frames that are kept until their actors are replayed: enough for one frame, for a few
 * frames, or for all frames.
 */
const TAIL_BYTES_MAX = [0, 8192, 128 * 1024 * 1024];

/** Longest time that a turn takes on the thread for long turns. */
const LONG_TURN_MS_MAX = 50;

export interface SimWorkerPorts {
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  /** Called when a replay had other effects than the logged turn. */
  diverged(actor: string): void;
  /** Called when a partition is recovered. */
  recovered(processor: PartitionProcessor): void;
  /** Called when a frame of the partition was committed. */
  committed(processor: PartitionProcessor): void;
}

/** The process that the thread belongs to. */
export interface ThreadOwner {
  readonly clock: Clock;
  /** Runs the action later, unless the process ends first. */
  after(delayMs: number, action: () => void): () => void;
  /** Called when a message has crashed the process. */
  crashed(): void;
}

export class SimWorker implements WorkerThread {
  private readonly index: number;
  private readonly ports: SimWorkerPorts;
  private readonly owner: ThreadOwner;
  private readonly listener: ThreadListener;
  private readonly shard: Shard;
  private readonly toWorker: ToWorker[] = [];
  private readonly toMain: FromWorker[] = [];
  private ended = false;

  constructor(
    start: WorkerStart,
    listener: ThreadListener,
    owner: ThreadOwner,
    ports: SimWorkerPorts,
  ) {
    this.index = start.worker;
    this.listener = listener;
    this.owner = owner;
    this.ports = ports;
    const { random } = ports;
    const seed = random.nextUint32();
    this.shard = new Shard(
      { ...start, replayBytesMax: TAIL_BYTES_MAX[seed % TAIL_BYTES_MAX.length]! },
      {
        clock: owner.clock,
        scheduler: {
          soon: (run) => {
            this.after(random.nextFloat() * 0.1, run);
          },
          after: (delayMs, run) => this.after(delayMs, run),
        },
        seed,
        post: (message) => {
          this.postToMain(message);
        },
        createExecutor: (batch, shard) =>
          new ScriptedExecutor(batch, {
            random,
            coverage: ports.coverage,
            askChainMax: start.limits.askChainMax,
            revision: (id) => shard.revision(id),
            diverged: (actor) => {
              ports.diverged(actor);
            },
            leaving: (actor) => {
              shard.leaving(actor);
            },
            later: (run) => {
              this.after(random.nextFloat() * LONG_TURN_MS_MAX, () => {
                run();
                shard.schedulePump();
              });
            },
          }),
      },
    );
  }

  /** Ends the thread. Messages from and to it are lost. */
  terminate(): Promise<number> {
    this.ended = true;
    this.listener.ended();
    return Promise.resolve(0);
  }

  cpuUsage(): Promise<never> {
    return Promise.reject(new Error("The thread uses no processor time."));
  }

  get isQuiet(): boolean {
    return this.toWorker.length === 0 && this.toMain.length === 0;
  }

  /** Returns the current state of a partition, for the checks. */
  processor(partition: number): PartitionProcessor | undefined {
    return this.partitions.get(partition)?.processor;
  }

  private get partitions(): ReadonlyMap<number, { readonly processor: PartitionProcessor }> {
    const inside = this.shard as unknown as { partitions: SimWorker["partitions"] };
    return inside.partitions;
  }

  postMessage(message: ToWorker): void {
    if (this.ended) return;
    this.toWorker.push(message);
    this.after(this.hopMs(), () => {
      const first = this.toWorker.shift()!;
      this.shard.handle(first);
      if (first.kind !== "committed") return;
      for (const { processor } of this.partitions.values()) this.ports.committed(processor);
    });
  }

  private postToMain(message: FromWorker): void {
    if (message.kind === "refetch") this.ports.coverage.hit("relay refetched");
    if (message.kind === "outgrown") this.ports.coverage.hit("standby outgrown");
    this.toMain.push(message);
    this.owner.after(this.hopMs(), () => {
      const first = this.toMain.shift()!;
      if (this.ended) return;
      const recovered = first.kind === "recovered" ? this.processor(first.partition) : undefined;
      // The partition may have been closed meanwhile.
      if (recovered !== undefined) this.ports.recovered(recovered);
      this.listener.received(first);
    });
  }

  private hopMs(): number {
    return this.ports.random.nextFloat() ** 3 * 0.5;
  }

  private after(delayMs: number, action: () => void): () => void {
    return this.owner.after(delayMs, () => {
      if (!this.ended) this.guarded(action);
    });
  }

  private guarded(action: () => void): void {
    try {
      action();
    } catch (thrown) {
      if (thrown instanceof ProcessCrash) {
        this.owner.crashed();
        return;
      }
      if (thrown instanceof SimFailure) throw thrown;
      if (thrown instanceof CaxtonError && thrown.code === "STORAGE_CORRUPT") throw thrown;
      const { stack } = ensureError(thrown);
      throw new SimFailure(EXIT_CRASH, `worker ${this.index}: ${stack ?? ""}`);
    }
  }
}
