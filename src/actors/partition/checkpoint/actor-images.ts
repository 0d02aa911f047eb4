/**
 * Takes images of a partition's actors and stores them in packs. A pack is a blob with the images of several actors.
 * Also reads the images back for replays.
 *
 * Owns the images whose pack is not durable yet.
 * 1. An image includes only turns whose log entries are written. While a log entry of an actor waits for space in a
 *    frame, no image of this actor is taken.
 * 2. A new image of an actor replaces the actor's older image when the pack with the new image is durable. Until then,
 *    the actor's turn index keeps all turns since the older image.
 */
import type { BinaryWriter } from "../../message/binary.ts";
import type { BlobPorts } from "../state/blob-ports.ts";
import type { TurnExecutor } from "../turns/turn-batch.ts";
import type { Actor, ActorImage } from "../state/actor.ts";
import { writeActorImage } from "./actor-image.ts";
import { readImage } from "../state/image-compression.ts";
import { PACK_BYTES_MAX } from "../state/image-packs.ts";
import type { ImagePacks, ImageRef, PackIdentity } from "../state/image-packs.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { ownersOf } from "../state/pack-owners.ts";

type ImageState = Pick<PartitionState, "images" | "actorByAddress" | "clusterVersion">;

interface Taken {
  readonly address: string;
  readonly image: ActorImage;
}

export class ActorImages {
  private readonly state: ImageState;
  private readonly packs: ImagePacks;
  private readonly identity: PackIdentity;
  private readonly executor: TurnExecutor;
  private readonly ports: BlobPorts;
  /** Images in the pack that is being filled, with their actors. */
  private taken: Taken[] = [];

  constructor(state: ImageState, identity: PackIdentity, executor: TurnExecutor, ports: BlobPorts) {
    this.state = state;
    this.packs = state.images;
    this.identity = identity;
    this.executor = executor;
    this.ports = ports;
  }

  /**
   * Takes an image of the actor, and adds it to the pack that is being filled. Returns the size of the actor's memory.
   * Does nothing and returns 0 if the actor had no turn since its newest image, or if only a replay can restore the
   * actor's memory.
   */
  take(actor: Actor): number {
    if (!actor.isDirty || actor.unwritten > 0 || actor.isReplaying) return 0;
    const memory = this.executor.image(actor);
    if (memory === undefined) return 0;
    this.add(actor, actor.turns.newest, (writer) => {
      writeActorImage(writer, actor, memory);
    });
    return memory.length;
  }

  private add(actor: Actor, newestTurn: number, write: (writer: BinaryWriter) => void): void {
    const image = { ref: this.write(actor, actor.revision.id, write), newestTurn };
    actor.newImage = image;
    this.taken.push({ address: actor.address, image });
    if (this.packs.fillingBytes >= PACK_BYTES_MAX) this.flush();
  }

  /** Adds a piece of a sleeper's record to the pack that is being filled. */
  addData(actor: Actor, write: (writer: BinaryWriter) => void): ImageRef {
    const ref = this.write(actor, undefined, write);
    if (this.packs.fillingBytes >= PACK_BYTES_MAX) this.flush();
    return ref;
  }

  private write(
    { address }: Actor,
    revision: number | undefined,
    write: (writer: BinaryWriter) => void,
  ): ImageRef {
    return this.packs.add(write, revision, this.identity, ownersOf(this.state, address));
  }

  /** Stores the pack that is being filled. The next image begins a new pack. */
  flush(): void {
    const sealed = this.packs.seal();
    if (sealed === undefined) return;
    const { taken } = this;
    this.taken = [];
    this.ports.store(sealed.content, (sha256) => {
      const pack = sealed.stored(sha256);
      for (const { address, image } of taken) {
        // An upgrade or a rollback may have moved the image between the actor and its restore point.
        const found = this.state.actorByAddress(address);
        const actor = found?.newImage === image ? found : found?.restorePoint?.saved;
        if (actor?.newImage !== image) continue;
        actor.newImage = undefined;
        actor.image = { ...image, ref: { ...image.ref, pack } };
        actor.baseState = undefined;
        actor.turns.rebase(image.newestTurn);
      }
    });
  }

  /** Copies the actor's durable image into the pack that is being filled, so that the old pack can be deleted. */
  copy(actor: Actor, image: ActorImage, done: () => void): void {
    this.read(image.ref, (bytes) => {
      // Skips an image that can't be read. The next replay of the actor will report the damage.
      const isStill = actor.image === image && actor.newImage === undefined;
      if (bytes !== undefined && isStill) {
        this.add(actor, image.newestTurn, (writer) => {
          writer.raw(bytes);
        });
      }
      done();
    });
  }

  /** Reads an image. `done` gets undefined if the image is damaged or its pack is missing. */
  read(ref: ImageRef, done: (bytes: Buffer | undefined) => void): void {
    readImage(ref, (range, read) => this.readStored({ ...ref, ...range }, read), done);
  }

  private readStored(ref: ImageRef, done: (bytes: Buffer | undefined) => void): void {
    const bytes = this.packs.inMemory(ref);
    const { pack, offset, length } = ref;
    if (bytes !== undefined) done(bytes);
    else this.ports.fetch({ sha256: pack.sha256!, offset, length }, done);
  }
}
