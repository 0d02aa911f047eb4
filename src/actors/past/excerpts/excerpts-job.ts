/** The job that reads a stretch of a partition's history once, and divides it among the namespaces. */
import { asBuffer } from "../../../base/bytes.ts";
import { readFrameHeader } from "../../../storage/frame-codec.ts";
import { EntryCursor, namesRevision } from "../../../storage/frame-entries.ts";
import type { ExcerptPart, ExcerptParts, ExcerptRequest } from "../../log/excerpts.ts";
import type { PendingMessage } from "../../partition/state/pending-message.ts";
import { offsetOf, sequenceOf } from "../../partition/state/turn-index.ts";
import { type CursorPorts, recoveryAt, revisionsIn } from "../partition-cursor.ts";
import { noLongerKept } from "../past-code.ts";
import type { ExcerptEntry, ExcerptFrame } from "./excerpt-format.ts";
import { actorsOf } from "./namespace-state.ts";
import { PartBuilder } from "./part-builder.ts";
import { ALL, type SortedEntry, SortingRecovery } from "./sorting-recovery.ts";

const NONE = Buffer.alloc(0);

export async function* excerpts(
  { ports }: { readonly ports: CursorPorts },
  request: ExcerptRequest,
): AsyncGenerator<ExcerptParts> {
  const { partition, start, lastFrameNo } = request;
  const { source, code } = ports;
  const recovery = await recoveryAt(SortingRecovery, ports, partition, start.sha256);
  const division = new Division(ports, recovery, request);
  let next = start.stateFrameNo + 1;
  for await (const record of source.log.scan(partition, next)) {
    if (record.sequence !== next) break;
    const frame = asBuffer(record.frame);
    if (namesRevision(frame)) for (const id of revisionsIn(frame)) await code.fetch(id);
    division.apply(next, frame);
    if (++next > lastFrameNo) break;
  }
  if (next <= lastFrameNo) throw noLongerKept(`A frame of partition ${partition}`);
  yield await division.finish();
}

class Division {
  readonly #recovery: SortingRecovery;
  readonly #request: ExcerptRequest;
  readonly #builders = new Map<string, PartBuilder>();
  /** Namespaces that get no part, unless they receive a message. */
  readonly #absent = new Set<string>();
  readonly #written = new Map<string, number>();
  #lastMs = 0;

  constructor(ports: CursorPorts, recovery: SortingRecovery, request: ExcerptRequest) {
    [this.#recovery, this.#request] = [recovery, request];
    for (const [namespace, needs] of request.wanted) {
      const builder = new PartBuilder(ports, recovery.state, namespace, needs !== "entries");
      if (builder.bytes <= request.partBytesMax) this.#builders.set(namespace, builder);
      if (needs === "any" && actorsOf(recovery.state, namespace).length === 0)
        this.#absent.add(namespace);
    }
  }

  apply(frameNo: number, bytes: Buffer): void {
    const recovery = this.#recovery;
    const { state } = recovery;
    const header = readFrameHeader(bytes);
    if (!recovery.beginFrame(frameNo, bytes, header)) return;
    this.#lastMs = header.timeMs;
    const frame: ExcerptFrame = { ...state.time, frameNo, timeMs: header.timeMs };
    for (const entries = new EntryCursor(bytes, header); ;) {
      const [from, { lastSeq }, { lastNowMs }] = [entries.offset, state, state.time];
      const sorted = recovery.sortNext(entries);
      if (sorted === undefined) break;
      this.#divide(sorted, { frame, from, to: entries.offset, lastSeq, lastNowMs }, bytes);
    }
    recovery.endFrame();
  }

  async finish(): Promise<ExcerptParts> {
    const [parts, inexact] = [new Map<string, ExcerptPart>(), [] as string[]];
    for (const [namespace, builder] of this.#builders) {
      // A fork creates an actor without a message.
      if (this.#absent.has(namespace) && actorsOf(this.#recovery.state, namespace).length === 0)
        continue;
      const part = await builder.finish();
      if (part === undefined) inexact.push(namespace);
      else parts.set(namespace, part);
    }
    return { parts, inexact, written: this.#written, lastMs: this.#lastMs };
  }

  #divide(
    { owner, handled, deliveries }: SortedEntry,
    place: Omit<ExcerptEntry, "bytes" | "deliveries">,
    frame: Buffer,
  ): void {
    const owners = owner === ALL ? [...this.#builders.keys()] : owner === undefined ? [] : [owner];
    for (const namespace of owners) {
      const builder = this.#count(namespace, place.to - place.from);
      builder?.entries.entry({
        ...place,
        bytes: frame.subarray(place.from, place.to),
        deliveries: deliveries.map((each) => {
          return { ...each, seq: each.receiver === namespace ? each.seq : 0, envelope: NONE };
        }),
      });
      if (builder !== undefined && handled !== undefined) this.#noteOlder(builder, handled);
    }
    if (deliveries.length === 0) return;
    for (const [receiver, own] of Map.groupBy(deliveries, (each) => each.receiver)) {
      if (receiver === undefined) continue;
      this.#absent.delete(receiver);
      if (receiver === owner) continue;
      const bytes = own.reduce((total, { envelope }) => total + envelope.length, 0);
      this.#count(receiver, bytes)?.entries.entry({ ...place, bytes: NONE, deliveries: own });
    }
  }

  /** Returns the builder of the namespace, unless its part would become too large. */
  #count(namespace: string, bytes: number): PartBuilder | undefined {
    this.#written.set(namespace, (this.#written.get(namespace) ?? 0) + bytes);
    const builder = this.#builders.get(namespace);
    if (builder === undefined || builder.bytes + bytes <= this.#request.partBytesMax)
      return builder;
    this.#builders.delete(namespace);
    return undefined;
  }

  /** A replay reads a message from the log, also one that the checkpoint has. Below the log floor, it reads a moved copy. */
  #noteOlder({ olderRanges }: PartBuilder, { logPosition, length }: PendingMessage): void {
    const sequence = sequenceOf(logPosition);
    if (sequence > this.#request.start.stateFrameNo || sequence < this.#recovery.state.logFloor)
      return;
    olderRanges.push({ sequence, offset: offsetOf(logPosition), length });
  }
}
