/**
 * Packs many images of a partition's actors into one blob, because each blob costs a file and a sync to disk.
 *
 * Owns these blobs, which are called packs, and the content of each pack until this content is durable.
 * 1. A pack is first filled, then sealed, then durable. A sealed pack never changes, and no two packs have the same
 *    content.
 * 2. An image is read from memory until its pack is durable, and from the pack's blob after that.
 */
import { BinaryWriter } from "../../message/binary.ts";
import { ImageCompressor, type PackRange } from "./image-compression.ts";

const PACK_MAGIC = 0x31505843; // "CXP1"
/** Size at which a pack is sealed and stored. */
export const PACK_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Initial size of a pack's buffer. Most packs are small, and the garbage collector runs more often if much memory is
 * allocated outside its heap.
 */
const PACK_BYTES_MIN = 64 * 1024;

/** A blob with the images of several actors. */
export interface Pack {
  /** Each new pack gets the next number. Packs of earlier processes have the lowest numbers. */
  readonly number: number;
  readonly length: number;
  /** SHA-256 hash of the blob. Undefined until the blob is durable. */
  readonly sha256: string | undefined;
}

export interface ImageRef extends PackRange {
  readonly pack: Pack;
}

/** A pack that is being filled, or that is sealed but not durable yet. */
class FillingPack implements Pack {
  readonly number: number;
  readonly sha256 = undefined;
  /** Uses shared memory, because images are still read from it while the storage thread writes the pack. */
  readonly writer = new BinaryWriter(PACK_BYTES_MIN, sharedBytes);
  readonly compressor = new ImageCompressor();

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

  /** Adds a pack that an earlier process has stored. */
  known(sha256: string, length: number): Pack {
    const pack: Pack = { number: ++this.lastNumber, length, sha256 };
    this.packs.set(pack.number, pack);
    return pack;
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

  /** Adds an image to the pack that is being filled. `revision` is the agent revision of the actor. */
  add(
    write: (writer: BinaryWriter) => void,
    revision: number,
    { partition, incarnation, epoch }: PackIdentity,
  ): ImageRef {
    this.filling ??= this.start([partition, incarnation, epoch]);
    const pack = this.filling;
    const { writer, length: start } = pack;
    write(writer);
    const offset = pack.compressor.compress(writer, start, revision);
    return { pack, offset, length: pack.length - offset };
  }

  private start(identity: readonly number[]): FillingPack {
    const pack = new FillingPack(++this.lastNumber);
    for (const part of [PACK_MAGIC, ...identity, pack.number]) pack.writer.u32(part);
    this.packs.set(pack.number, pack);
    return pack;
  }

  /** Seals the pack that is being filled. The caller then stores its content. */
  seal(): SealedPack | undefined {
    const pack = this.filling;
    if (pack === undefined) return undefined;
    this.filling = undefined;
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
