/** Stores sorted entries as the parts of a new run. */
import type { BlobPorts } from "../state/blob-ports.ts";
import type { ImagePacks, PackIdentity } from "../state/image-packs.ts";
import type { Steps } from "./job.ts";
import type { IndexRun } from "../state/index/index-cursor.ts";
import { type IndexEntry, type IndexPart, PartBuilder } from "../state/index/index-part.ts";
import type { SleeperIndex } from "../state/index/sleeper-index.ts";

/** Entries that one step of a job handles, which takes about a millisecond. */
export const STEP_ENTRIES = 512;

export interface RunPorts {
  readonly index: SleeperIndex;
  readonly packs: ImagePacks;
  readonly identity: PackIdentity;
  readonly store: BlobPorts["store"];
}

export class RunWriter {
  readonly #ports: RunPorts;
  readonly #parts: IndexPart[] = [];
  #builder: PartBuilder | undefined;
  #partsBegun = 0;
  #storing = 0;

  constructor(ports: RunPorts) {
    this.#ports = ports;
  }

  get isStoring(): boolean {
    return this.#storing > 0;
  }

  add(entry: IndexEntry): void {
    const { packs, identity } = this.#ports;
    this.#builder ??= new PartBuilder(packs.uniqueHead(identity));
    this.#builder.add(entry);
    if (this.#builder.isFull) this.#flush();
  }

  /** Adds the last entries, and returns the run when it is durable. */
  *write(entries: readonly IndexEntry[]): Steps<IndexRun> {
    const isStored = (): boolean => !this.isStoring;
    for (const [i, entry] of entries.entries()) {
      this.add(entry);
      if ((i + 1) % STEP_ENTRIES === 0) yield isStored;
    }
    const run = this.end();
    yield isStored;
    return run;
  }

  /** Stores the last part. The run is complete once `isStoring` is false. */
  end(): IndexRun {
    this.#flush();
    return this.#parts;
  }

  #flush(): void {
    if (this.#builder === undefined) return;
    const { index, packs, store } = this.#ports;
    const { content, ...part } = this.#builder.finish();
    const [{ length }, position] = [content, this.#partsBegun++];
    this.#builder = undefined;
    this.#storing++;
    store(content, (sha256) => {
      const pack = packs.known(sha256, length);
      index.unfinished.add(pack);
      this.#parts[position] = { ...part, pack };
      this.#storing--;
    });
  }

  /** Ends the protection of the parts: the next checkpoint deletes those that are not in the index. Returns whether there are any. */
  release(): boolean {
    for (const { pack } of this.#parts) this.#ports.index.unfinished.delete(pack);
    return this.#parts.length > 0;
  }
}
