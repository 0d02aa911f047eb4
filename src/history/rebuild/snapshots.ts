/** Replays actors in a copy of their partition, and takes their snapshots. Owns the packs with these snapshots, which exist only in memory. */
import { type CaxtonError, hasCode } from "../../base/errors.ts";
import { type Actor, ActorImages } from "../../actors/partition/index.ts";
import type { PartitionCursor } from "./partition-cursor.ts";
import { PastMemory, type PastMemoryPorts } from "./past-memory.ts";
import type { Past } from "./past.ts";

export class Snapshots {
  readonly #past: Past;
  readonly #cursor: PartitionCursor;
  readonly #packs = new Map<string, Uint8Array>();

  constructor(past: Past, cursor: PartitionCursor) {
    this.#past = past;
    this.#cursor = cursor;
  }

  /** Reads from the packs in memory, or from the source. */
  readonly readPack: PastMemoryPorts["readPack"] = async (sha256, offset, length) =>
    this.#packs.get(sha256)?.subarray(offset, offset + length) ??
    this.#past.ports.source.blobs.readRange(sha256, offset, length);

  /** Yields the actors whose replay fails. */
  async *take(
    actors: readonly Actor[],
    shortened?: PastMemoryPorts["shortened"],
  ): AsyncGenerator<{ readonly actor: Actor; readonly error: CaxtonError }> {
    const { executor, code } = this.#past;
    const pause = (): Promise<void> => this.#past.pause();
    const ports = { executor, code, readPack: this.readPack, pause, shortened };
    const memory = new PastMemory(ports, this.#cursor);
    const images = this.#images();
    for (const actor of actors) {
      try {
        await memory.load(actor);
        images.take(actor);
      } catch (error) {
        if (!hasCode(error, "REPLAY_DIVERGED") && !hasCode(error, "SNAPSHOT_DAMAGED")) throw error;
        yield { actor, error };
      }
    }
    memory.release();
    images.flush();
  }

  /** Frees the packs that are not in `used`. */
  keepOnly(used: ReadonlySet<string | undefined>): void {
    for (const name of this.#packs.keys()) if (!used.has(name)) this.#packs.delete(name);
  }

  #images(): ActorImages {
    const { state, partition } = this.#cursor;
    return new ActorImages(state, { partition, incarnation: 0, epoch: 0 }, this.#past.executor, {
      store: (content, stored) => {
        const name = `taken ${state.images.newest}`;
        this.#packs.set(name, Uint8Array.from(content));
        stored(name);
      },
      canStore: () => true,
      fetch: () => undefined,
    });
  }
}
