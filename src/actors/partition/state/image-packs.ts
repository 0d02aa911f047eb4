/**
 * Packs many images of a partition's actors into one blob, because each blob costs a file and a sync to disk.
 *
 * Owns these blobs, which are called packs, and the content of each pack until this content is durable.
 * 1. A pack is first filled, then sealed, then durable. A sealed pack never changes, and no two packs have the same
 *    content.
 * 2. An image is read from memory until its pack is durable, and from the pack's blob after that.
 */
import { invariant } from "../../../base/assert.ts";
import { BinaryWriter } from "../../message/binary.ts";
import { ImageCompressor, type PackRange } from "./image-compression.ts";
import { writeOwners } from "./pack-owners.ts";

export const PACK_MAGIC = 0x31505843; // "CXP1"
/** Size at which a pack is sealed and stored. */
export const PACK_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Initial size of a pack's buffer. Most packs are small, and the garbage collector runs more often if much memory is
 * allocated outside its heap.
 */
const PACK_BYTES_MIN = 64 * 1024;

/** A blob with the images of several actors, or with records of sleeping ones. */
export interface Pack {
  /** Each new pack gets the next number. From checkpoint 12 on it is stored, because the records of sleepers reference it. */
  readonly number: number;
  readonly length: number;
  /** SHA-256 hash of the blob. Undefined until the blob is durable. */
  readonly sha256: string | undefined;
}

export interface ImageRef extends PackRange {
  readonly pack: Pack;
}

/** Bytes in the pack with this number. */
export interface PackSlice extends PackRange {
  readonly pack: number;
}

export function sliceOf({ pack, offset, length }: ImageRef): PackSlice {
  return { pack: pack.number, offset, length };
}

/** A pack that is being filled, or that is sealed but not durable yet. */
class FillingPack implements Pack {
  readonly number: number;
  readonly sha256 = undefined;
  /** Uses shared memory, because images are still read from it while the storage thread writes the pack. */
  readonly writer = new BinaryWriter(PACK_BYTES_MIN, sharedBytes);
  readonly compressor = new ImageCompressor();
  /** Hashes for the list at the pack's end (see pack-owners.ts). Undefined if the pack gets no list. */
  owners: Set<number> | undefined;

  constructor(number: number) {
    this.number = number;
  }

  get length(): number {
    return this.writer.length;
  }
}

export interface PackIdentity {
  readonly partition: number;
  readonly incarnation: number;
  readonly epoch: number;
}

export interface SealedPack {
  readonly content: Buffer;
  /**
   * Replaces the sealed pack by a durable pack, and returns the durable pack. The caller must call this function when
   * the content is durable.
   */
  readonly stored: (sha256: string) => Pack;
}

export class ImagePacks {
  /** All packs by number, whether they are durable or not. */
  private readonly packs = new Map<number, Pack>();
  private filling: FillingPack | undefined;
  private lastNumber = 0;

  /** Adds a durable blob: a pack that an earlier process has stored, or a part of the index of sleepers. */
  known(sha256: string, length: number, number = this.lastNumber + 1): Pack {
    const pack: Pack = { number, length, sha256 };
    this.lastNumber = Math.max(this.lastNumber, number);
    this.packs.set(number, pack);
    return pack;
  }

  has(number: number): boolean {
    return this.packs.has(number);
  }

  byNumber(number: number): Pack {
    const pack = this.packs.get(number);
    invariant(pack !== undefined, "a pack that is referenced is known");
    return pack;
  }

  /** Returns numbers with which no other blob begins. */
  uniqueHead({ partition, incarnation, epoch }: PackIdentity): number[] {
    return [partition, incarnation, epoch, ++this.lastNumber];
  }

  get fillingBytes(): number {
    return this.filling?.length ?? 0;
  }

  get newest(): number {
    return this.lastNumber;
  }

  /** Whether all packs up to the number `upTo` are durable. */
  isDurable(upTo: number): boolean {
    for (const { number, sha256 } of this.packs.values()) {
      if (number <= upTo && sha256 === undefined) return false;
    }
    return true;
  }

  /**
   * Adds bytes to the pack that is being filled. `revision` is that of the actor if the bytes are an image, which is then compressed. `owners`
   * has the hashes of the actor's address and of its agent's name, and is undefined below cluster version 9.
   */
  add(
    write: (writer: BinaryWriter) => void,
    revision: number | undefined,
    identity: PackIdentity,
    owners?: readonly number[],
  ): ImageRef {
    const pack = (this.filling ??= this.start(identity, owners !== undefined));
    const { writer, length: start } = pack;
    for (const hash of owners ?? []) pack.owners?.add(hash);
    write(writer);
    const offset =
      revision === undefined ? start : pack.compressor.compress(writer, start, revision);
    return { pack, offset, length: pack.length - offset };
  }

  private start(identity: PackIdentity, listsOwners: boolean): FillingPack {
    const head = this.uniqueHead(identity);
    const pack = new FillingPack(this.lastNumber);
    for (const part of [PACK_MAGIC, ...head]) pack.writer.u32(part);
    if (listsOwners) pack.owners = new Set();
    this.packs.set(pack.number, pack);
    return pack;
  }

  /** Seals the pack that is being filled. The caller then stores its content. */
  seal(): SealedPack | undefined {
    const pack = this.filling;
    if (pack === undefined) return undefined;
    this.filling = undefined;
    if (pack.owners !== undefined) writeOwners(pack.writer, pack.owners);
    const stored = (sha256: string): Pack => {
      const durable: Pack = { number: pack.number, length: pack.length, sha256 };
      this.packs.set(pack.number, durable);
      return durable;
    };
    return { content: pack.writer.view(0, pack.length), stored };
  }

  /** Returns the bytes of an image from memory, or undefined if its pack is durable already. */
  inMemory({ pack, offset, length }: ImageRef): Buffer | undefined {
    return pack instanceof FillingPack ? pack.writer.view(offset, offset + length) : undefined;
  }

  get durable(): Pack[] {
    return this.unused(new Map());
  }

  /** Returns the durable packs that are not in `used`. */
  unused(used: ReadonlyMap<Pack, unknown>): Pack[] {
    return [...this.packs.values()].filter((p) => p.sha256 !== undefined && !used.has(p));
  }

  drop(pack: Pack): void {
    this.packs.delete(pack.number);
  }
}

function sharedBytes(bytes: number): Buffer {
  return Buffer.from(new SharedArrayBuffer(bytes));
}
