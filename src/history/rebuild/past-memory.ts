/** Rebuilds an actor's memory by replay, in a copy of its partition. When the copy advances, only the new turns are replayed. */
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError } from "../../base/errors.ts";
import {
  type Actor,
  type ActorImage,
  decodeActorImage,
  type LogLine,
  NO_TURN,
  type PackRange,
  readImage,
  type ReplayBase,
  type TurnFailure,
  type TurnIndex,
} from "../../actors/partition/index.ts";
import type { WasmExecutor, WasmInstance } from "../../actors/wasm/index.ts";
import { EntryReplay, nextChunk, revisionOfEntry } from "../../actors/worker/index.ts";
import type { PartitionCursor } from "./partition-cursor.ts";
import { noLongerKept, type PastCode } from "./past-code.ts";
import type { PastSource } from "./source.ts";
import type { LoggedStep } from "./steps.ts";

export interface Rerun {
  /** All effects in the log's format, with HTTP requests untruncated. Empty for a failed turn. */
  readonly effects: Buffer;
  readonly logs: readonly Pick<LogLine, "level" | "text">[];
  readonly fuel: number;
  /** The failure, with its untruncated reason. Undefined if the code did not fail in this replay. */
  readonly failure?: TurnFailure | undefined;
  /** False for a failed turn that an earlier release logged without its clock and random seed. */
  readonly isExact: boolean;
}

export interface PastMemoryPorts {
  readonly executor: WasmExecutor;
  readonly code: PastCode;
  readonly readPack: PastSource["blobs"]["readRange"];
  /** Yields to other work. Rejects if the job was cancelled. */
  pause(): Promise<void>;
  /** Gets the effects of the replayed turns of an actor that has short requests. */
  readonly shortened?: ((effects: Buffer) => void) | undefined;
}

/** The snapshot and the turns from which the executor has built the current memory. */
interface Built {
  readonly actor: Actor;
  readonly turns: TurnIndex;
  readonly image: ActorImage | undefined;
  readonly entries: EntryReplay;
  live: Actor["live"];
  count: number;
  newest: number;
}

export class PastMemory {
  readonly #ports: PastMemoryPorts;
  readonly #cursor: PartitionCursor;
  #built: Built | undefined;
  #newestRun: Rerun | undefined;

  constructor(ports: PastMemoryPorts, cursor: PartitionCursor) {
    this.#ports = ports;
    this.#cursor = cursor;
  }

  /** Returns the actor's instance after all its turns. Rejects with REPLAY_DIVERGED if a replayed turn's effects differ from the logged ones. */
  async load(actor: Actor): Promise<WasmInstance> {
    const { executor, code } = this.#ports;
    await code.load(actor.revision.id);
    const numbers = this.#newTurns(actor) ?? (await this.#restart(actor));
    const built = this.#built!;
    try {
      for (let from = 0; from < numbers.length;) from = await this.#runChunk(built, numbers, from);
    } catch (error) {
      executor.drop(actor);
      this.release();
      throw error;
    }
    return (built.live = executor.memories.instanceOf(actor, actor.revision));
  }

  async rerunNewest(actor: Actor): Promise<Rerun> {
    await this.load(actor);
    return this.#newestRun!;
  }

  /** Replays a failed turn as the node ran it, with all limits, and then rolls it back. */
  async rerunFailed(actor: Actor, step: Extract<LoggedStep, { kind: "failed" }>): Promise<Rerun> {
    const { executor } = this.#ports;
    const { batch } = executor;
    const { state, timeMs } = this.#cursor;
    const { pending, failure } = step;
    const { nowMs = timeMs, seed = 0, sendNo = state.nextSendNo } = failure.inputs ?? {};
    await this.load(actor);
    const counter = { idPrefix: state.idPrefix, nextSendNo: sendNo, freeBytes: Infinity };
    batch.start(nowMs);
    batch.plan(actor, pending, actor.handlers.get(pending.rootSeq), seed, counter);
    actor.guardedTurns = 1;
    executor.runAlone(batch);
    actor.dropDrafts();
    if (executor.rollBack(actor)) this.#built!.live = actor.live;
    return {
      effects: Buffer.alloc(0),
      logs: batch.logs.map(({ level, text }) => ({ level, text })),
      fuel: batch.fuel[0]!,
      failure: batch.failures.get(0),
      isExact: failure.inputs !== undefined,
    };
  }

  release(): void {
    if (this.#built !== undefined) this.#ports.executor.recycle(this.#built.actor);
    this.#built = undefined;
  }

  /** Returns the turns not yet replayed, or undefined if the memory must be rebuilt, as after a reset or an upgrade. */
  #newTurns(actor: Actor): ArrayLike<number> | undefined {
    const built = this.#built;
    const { turns, image, live } = actor;
    if (built?.actor !== actor || built.turns !== turns || built.image !== image) return undefined;
    if (live !== built.live || (built.count === 0 && image === undefined)) return undefined;
    const numbers = turns.numbers(built.newest);
    return built.count + numbers.length === turns.length ? numbers : undefined;
  }

  /** Starts again from the actor's snapshot, if it has one. Returns the numbers of the turns to replay. */
  async #restart(actor: Actor): Promise<ArrayLike<number>> {
    const { executor, code } = this.#ports;
    const { turns, image } = actor;
    this.release();
    const base = image && (await this.#readImage(image));
    if (base !== undefined) await code.load(base.revision);
    const { idPrefix } = this.#cursor.state;
    executor.startReplay(actor, idPrefix, base);
    const entries = new EntryReplay(executor, actor, idPrefix);
    this.#built = { actor, turns, image, entries, live: actor.live, count: 0, newest: NO_TURN };
    return turns.numbers();
  }

  async #readImage({ ref }: ActorImage): Promise<ReplayBase> {
    const read = async ({ offset, length }: PackRange): Promise<Buffer> => {
      const pack = ref.pack.sha256!;
      const bytes =
        this.#cursor.excerpt?.readPack(pack, offset) ??
        (await this.#ports.readPack(pack, offset, length));
      if (bytes === undefined) throw noLongerKept("The image of the actor");
      return asBuffer(bytes);
    };
    const image = await new Promise<Buffer | undefined>((resolve, reject) => {
      readImage(ref, (range, done) => void read(range).then(done).catch(reject), resolve);
    });
    const base = image && decodeActorImage(image);
    if (base !== undefined) return base;
    throw new CaxtonError("SNAPSHOT_DAMAGED", `An image in blob ${ref.pack.sha256} is damaged.`);
  }

  /** Replays a batch of turns, starting at the index `from`. Returns the index of the next turn. */
  async #runChunk(built: Built, numbers: ArrayLike<number>, from: number): Promise<number> {
    const { code, executor } = this.#ports;
    const { ranges, to } = nextChunk(built.turns, numbers, from);
    const pieces = this.#cursor.excerpt?.read(ranges) ?? (await this.#cursor.frames.read(ranges));
    let revision: number | undefined;
    for (let i = 0; i < to - from; i++) {
      const { turn } = built.turns.turn(numbers[from + i]!);
      const entry = pieces[2 * i]!;
      const needed = revisionOfEntry(entry) ?? revision;
      if (needed !== revision) await code.load((revision = needed!));
      executor.batch.logs.length = 0;
      const result = built.entries.run(turn, entry, pieces[2 * i + 1]!);
      if (result.kind === "failed") {
        throw new CaxtonError(result.code, `${built.actor.address}: ${result.reason}.`);
      }
      if (result.kind === "ok" && result.effects !== undefined)
        this.#ports.shortened?.(result.effects);
    }
    built.count += to - from;
    built.newest = numbers[to - 1]!;
    if (to < numbers.length) await this.#ports.pause();
    else if (revision !== undefined) this.#newestRun = this.#replayed(built.actor, revision);
    return to;
  }

  #replayed({ live }: Actor, id: number): Rerun {
    const { executor, code } = this.#ports;
    const { ring, logs } = executor.batch;
    const revision = code.revision(id);
    const left = (live as WasmInstance | undefined)?.fuelLeft() ?? 0;
    return {
      effects: Buffer.from(ring.bytes.subarray(0, ring.cursor)),
      logs: logs.map(({ level, text }) => ({ level, text: executor.mapTrace(revision, text) })),
      fuel: revision.manifest.limits.fuelPerMessage - left + executor.turn.unchargedFuel,
      isExact: true,
    };
  }
}
