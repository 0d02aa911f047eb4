/**
 * Copies the stored data of a partition's actors into new packs and indexes of its heirs.
 *
 * The heirs can't share the old packs: each partition deletes its own, and an erasure would leave the actor's bytes in the other heirs.
 */
import { hashAddressText } from "../../message/address.ts";
import { decodeActorImage } from "../checkpoint/actor-image.ts";
import { RunWriter } from "../sleep/run-writer.ts";
import { EXAMPLES_MAX } from "../sleep/sleep-batch.ts";
import {
  decodeHead,
  isSlice,
  type Piece,
  type SleeperHead,
  slicesOf,
  writeHead,
} from "../sleep/sleeper-record.ts";
import { countSleeper } from "../sleep/stored-sleeper.ts";
import { BinaryWriter } from "../../message/binary.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { type PackRange, readImage } from "../state/image-compression.ts";
import {
  PACK_BYTES_MAX,
  type PackIdentity,
  type PackSlice,
  sliceOf,
} from "../state/image-packs.ts";
import { IndexCursor } from "../state/index/index-cursor.ts";
import { addressIn, isByKey, rangeOf } from "../state/index/index-keys.ts";
import type { BlobReading } from "../state/index/reading.ts";
import { ownersOf } from "../state/pack-owners.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { addTotals, uncountSleepers } from "../state/sleepers.ts";

/** Keys of the index that are moved together. Each batch reads each pack that it needs once. */
const BATCH_KEYS = 100_000;

export interface MoverPorts {
  readonly incarnation: number;
  readonly log: { readonly epoch: number };
  /** Returns the index of an address's heir. */
  heirIndexOf(hash: number): number;
  /** Takes a new blob, and returns its hash. */
  store(content: Buffer): string;
  /** Called if an actor's data is missing or damaged. The heirs must not be used then. */
  unreadable(address: string): void;
  moved(actors: number): void;
}

interface Heir {
  readonly state: PartitionState;
  readonly identity: PackIdentity;
  readonly run: RunWriter;
}

interface Move {
  readonly heir: Heir;
  readonly address: string;
  readonly slice: PackSlice;
  readonly isImage: boolean;
}

/** Returns the new location of one of the objects in `Move.slice`. */
type Moved = <T extends PackSlice>(slice: T) => T;

export class ActorMover {
  readonly #parent: PartitionState;
  readonly #ports: MoverPorts;
  readonly #heirs: readonly Heir[];

  constructor(parent: PartitionState, heirs: readonly PartitionState[], ports: MoverPorts) {
    this.#parent = parent;
    this.#ports = ports;
    this.#heirs = heirs.map((state) => {
      const { incarnation, log } = ports;
      const identity = { partition: state.id, incarnation, epoch: log.epoch };
      const run = new RunWriter({
        index: state.sleepers.index,
        packs: state.images,
        identity,
        store: (content, done) => done(ports.store(content)),
      });
      return { state, identity, run };
    });
  }

  *move(): BlobReading<void> {
    for (const { state } of this.#heirs) uncountSleepers(state);
    const byNumber = [...this.#parent.agents.values()]
      .filter(({ sleepers }) => sleepers !== undefined)
      .sort((a, b) => a.sleepers!.number - b.sleepers!.number);
    for (const share of byNumber) yield* this.#moveSleepers(share);
    yield* this.#moveAwake();
    for (const { state, run } of this.#heirs) {
      const [{ index }, parts] = [state.sleepers, run.end()];
      run.release();
      index.runs = parts.length === 0 ? [] : [parts];
      index.deleted.clear();
    }
  }

  *#moveAwake(): BlobReading<void> {
    const awake = this.#heirs.flatMap((heir) =>
      Array.from(heir.state.actors.withSaved(), (actor) => {
        const image = actor.image && sliceOf(actor.image.ref);
        return { heir, actor, image };
      }),
    );
    const moved = yield* this.#copy(
      awake.flatMap(({ heir, actor: { address, inbox }, image }) =>
        [...(image ? [image] : []), ...inbox.pages].map((slice) => ({
          heir,
          address,
          slice,
          isImage: slice === image,
        })),
      ),
    );
    for (const heir of this.#heirs) this.#seal(heir);
    for (const { heir, actor, image } of awake) {
      const { inbox } = actor;
      if (inbox.pages.length > 0) inbox.arrange([...inbox], inbox.pages.map(moved));
      if (image === undefined) continue;
      const slice = moved(image);
      const ref = { ...slice, pack: heir.state.images.byNumber(slice.pack) };
      actor.image = { ...actor.image!, ref };
    }
    for (const { state } of this.#heirs) this.#ports.moved([...state.actors].length);
  }

  *#moveSleepers({ name, sleepers }: AgentShare): BlobReading<void> {
    const { runs, cache, deleted } = this.#parent.sleepers.index;
    const cursor = new IndexCursor(runs, rangeOf(sleepers!.number), cache);
    const scratch = new BinaryWriter();
    for (let taken; (taken = yield* cursor.take(BATCH_KEYS)).length > 0;) {
      const entries = taken.flatMap(({ key, value }) => {
        if (value === undefined || deleted.has(key)) return [];
        const address = addressIn(key, name);
        const heir = this.#heirs[this.#ports.heirIndexOf(hashAddressText(address))]!;
        return { key, value, address, heir, head: isByKey(key) ? decodeHead(value) : undefined };
      });
      const moved = yield* this.#copy(
        entries.flatMap(({ heir, address, head }) =>
          (head ? slicesOf(head) : []).map((slice) => {
            const isImage = slice === head!.image || slice === head!.savedImage;
            return { heir, address, slice, isImage };
          }),
        ),
      );
      for (const { key, value, address, heir, head } of entries) {
        scratch.truncate(0);
        if (head !== undefined)
          writeHead(scratch, this.#count(heir, name, address, movedHead(head, moved)));
        heir.run.add({ key, value: head === undefined ? value : scratch.view(0, scratch.length) });
      }
      this.#ports.moved(entries.filter(({ head }) => head !== undefined).length);
    }
  }

  #count({ state }: Heir, agent: string, address: string, head: SleeperHead): SleeperHead {
    const share = state.agents.get(agent)!;
    addTotals(state, share, head.totals, 1);
    const { examples } = countSleeper(state, share, head, 1);
    if (examples.length < EXAMPLES_MAX) examples.push(address);
    return head;
  }

  *#copy(moves: readonly Move[]): BlobReading<Moved> {
    const copies = new Map<PackSlice, PackSlice>();
    for (const [number, some] of Map.groupBy(moves, ({ slice }) => slice.pack)) {
      const { sha256, length } = this.#parent.images.byNumber(number);
      const pack = yield { sha256: sha256!, offset: 0, length };
      for (const move of some) {
        const copy = pack && this.#add(move, pack);
        if (copy === undefined) this.#ports.unreadable(move.address);
        else copies.set(move.slice, copy);
      }
    }
    return (slice) => ({ ...slice, ...copies.get(slice) });
  }

  /** Returns undefined if a snapshot is damaged. Other pieces have a checksum, which is copied with them. */
  #add({ heir, address, slice, isImage }: Move, pack: Buffer): PackSlice | undefined {
    const bytesAt = ({ offset, length }: PackRange): Buffer =>
      pack.subarray(offset, offset + length);
    let bytes = bytesAt(slice) as Buffer | undefined;
    if (isImage)
      readImage(
        slice,
        (range, done) => done(bytesAt(range)),
        (image) => (bytes = image),
      );
    const revision = isImage ? bytes && decodeActorImage(bytes)?.revision : undefined;
    if (isImage && revision === undefined) return undefined;
    const { state, identity } = heir;
    const owners = ownersOf(state, address);
    const ref = state.images.add((writer) => writer.raw(bytes!), revision, identity, owners);
    if (state.images.fillingBytes >= PACK_BYTES_MAX) this.#seal(heir);
    return sliceOf(ref);
  }

  #seal({ state }: Heir): void {
    const sealed = state.images.seal();
    sealed?.stored(this.#ports.store(sealed.content));
  }
}

function movedHead(head: SleeperHead, moved: Moved): SleeperHead {
  const piece = (each: Piece): Piece => (isSlice(each) ? moved(each) : each);
  const image = head.image && moved(head.image);
  // The snapshot was compressed with another dictionary.
  const dataBytes = head.totals.dataBytes + (image?.length ?? 0) - (head.image?.length ?? 0);
  return {
    ...head,
    totals: { ...head.totals, dataBytes },
    image,
    savedImage: head.savedImage && moved(head.savedImage),
    work: piece(head.work),
    values: piece(head.values),
    pages: head.pages.map(moved),
  };
}
