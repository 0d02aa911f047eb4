/** Copies one namespace's entries out of a range of the log, and verifies that they lead to the same state as the full log. */
import { InvariantError } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { pushAll, sum } from "../../base/collections/long-lists.ts";
import type { FrameRange } from "../../storage/index.ts";
import type { ExcerptPart } from "../../actors/log/index.ts";
import {
  type Actor,
  dictionariesOf,
  logPosition,
  type PackRange,
  type PartitionState,
} from "../../actors/partition/index.ts";
import { nextChunk } from "../../actors/worker/index.ts";
import type { CursorPorts } from "../rebuild/partition-cursor.ts";
import { chunkOf, ExcerptWriter, packKey, readExcerpt } from "./excerpt-format.ts";
import { ExcerptRecovery } from "./excerpt-recovery.ts";
import { actorsOf, checkpointOf } from "./namespace-state.ts";

const RANGES_PER_READ = 256;

export class PartBuilder {
  readonly entries = new ExcerptWriter();
  /** Byte ranges that replays read from frames older than this part. */
  readonly olderRanges: FrameRange[] = [];
  readonly #ports: CursorPorts;
  readonly #namespace: string;
  /** The state of the whole partition. The caller advances it through the log range. */
  readonly #whole: PartitionState;
  readonly #first: Buffer;
  readonly #hasState: boolean;
  readonly #images: (PackRange & { readonly sha256: string })[] = [];
  readonly #firstBytes: number;

  /** Called at the start of the log range. `hasState` is false if the part continues an existing excerpt, and so stores no starting state. */
  constructor(ports: CursorPorts, whole: PartitionState, namespace: string, hasState: boolean) {
    this.#ports = ports;
    this.#whole = whole;
    this.#namespace = namespace;
    this.#first = checkpointOf(whole, namespace, whole.time, true);
    this.#hasState = hasState;
    for (const actor of hasState ? actorsOf(whole, namespace) : []) {
      this.#noteMemory(actor);
      if (actor.restorePoint !== undefined) this.#noteMemory(actor.restorePoint.saved);
    }
    const lengths = [...this.#images, ...this.olderRanges].map(({ length }) => length);
    this.#firstBytes = this.#first.length + sum(lengths);
  }

  get bytes(): number {
    return this.#firstBytes + this.entries.length;
  }

  /** Called at the end of the log range. Returns undefined if the part replays to a different state than the log. */
  async finish(): Promise<ExcerptPart | undefined> {
    const revisions = this.#verify();
    if (revisions === undefined) return undefined;
    const first = new ExcerptWriter();
    if (this.#hasState) first.state(this.#first);
    await this.#copyImages(first);
    await this.#copyOlderRanges(first);
    const chunk = chunkOf(Buffer.concat([first.items, this.entries.items]));
    const stateBytes = this.#hasState ? first.length : 0;
    const entryBytes = first.length + this.entries.length - stateBytes;
    return { chunk, stateBytes, entryBytes, revisions };
  }

  #noteMemory({ image, turns }: Actor): void {
    if (image !== undefined) this.#images.push({ ...image.ref, sha256: image.ref.pack.sha256! });
    const numbers = turns.numbers();
    for (let from = 0; from < numbers.length;) {
      const { ranges, to } = nextChunk(turns, numbers, from);
      pushAll(this.olderRanges, ranges);
      from = to;
    }
  }

  /** Replays the part. Returns the revisions that it needs, or undefined if it does not reproduce the state. */
  #verify(): number[] | undefined {
    const { code, partitions, incarnation } = this.#ports;
    const [whole, needed] = [this.#whole, new Set<number>()];
    const recovery = new ExcerptRecovery({ id: whole.id, partitions, incarnation }, (id) => {
      needed.add(id);
      return code.revision(id);
    });
    try {
      recovery.beginWith(this.#first);
      for (const entry of readExcerpt([this.entries.items]).entries) recovery.applyEntry(entry);
    } catch (error) {
      if (error instanceof InvariantError) return undefined;
      throw error;
    }
    const last = (state: PartitionState): Buffer =>
      checkpointOf(state, this.#namespace, whole.time);
    return last(recovery.state).equals(last(whole)) ? [...needed] : undefined;
  }

  /** Copies the actors' snapshots. Skips an unreadable one, so that only that actor's history is lost. */
  async #copyImages(writer: ExcerptWriter): Promise<void> {
    const copied = new Set<string>();
    const copy = async (sha256: string, { offset, length }: PackRange): Promise<void> => {
      const key = packKey(sha256, offset);
      if (copied.has(key)) return;
      copied.add(key);
      const bytes = await this.#ports.source.blobs.readRange(sha256, offset, length);
      if (bytes === undefined) return;
      writer.packPiece(key, bytes);
      const [dictionary] = dictionariesOf(asBuffer(bytes)) ?? [];
      if (dictionary !== undefined) await copy(sha256, dictionary);
    };
    for (const image of this.#images) await copy(image.sha256, image);
  }

  async #copyOlderRanges(writer: ExcerptWriter): Promise<void> {
    for (let from = 0; from < this.olderRanges.length; from += RANGES_PER_READ) {
      const ranges = this.olderRanges.slice(from, from + RANGES_PER_READ);
      const pieces = await this.#ports.source.log.readRanges(this.#whole.id, ranges);
      for (const [i, { sequence, offset }] of ranges.entries())
        writer.logPiece(logPosition(sequence, offset), pieces[i]!);
    }
  }
}
