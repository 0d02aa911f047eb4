/** The job that reads a range of a partition's log before it is trimmed, and copies out each namespace's entries (an excerpt part). */
import { sum } from "../../base/collections/long-lists.ts";
import { hasCode } from "../../base/errors.ts";
import { EntryCursor, namesRevision } from "../../storage/frame-entries.ts";
import {
  type ExcerptPart,
  type ExcerptParts,
  type ExcerptRequest,
  type FoundFrame,
  readLog,
} from "../../actors/log/index.ts";
import {
  type AgentShare,
  dropSleepers,
  type PartitionState,
  type PendingMessage,
  type RangeSource,
  rangeAt,
  sequenceOf,
} from "../../actors/partition/index.ts";
import { type CursorPorts, recoveryAt, revisionsIn } from "../rebuild/partition-cursor.ts";
import { noLongerKept } from "../rebuild/past-code.ts";
import { loadActors, readWakes, sleepersOf } from "../rebuild/past-sleepers.ts";
import type { ExcerptEntry, ExcerptFrame } from "./excerpt-format.ts";
import { actorsOf, rulesEntryOf } from "./namespace-state.ts";
import { PartBuilder } from "./part-builder.ts";
import { ALL, type SortedEntry, SortingRecovery } from "./sorting-recovery.ts";

const NONE = Buffer.alloc(0);

type EntryPosition = Omit<ExcerptEntry, "bytes" | "deliveries">;

export async function* excerpts(
  { ports }: { readonly ports: CursorPorts },
  request: ExcerptRequest,
): AsyncGenerator<ExcerptParts> {
  const { partition, start, lastFrameNo } = request;
  const { source, code } = ports;
  const recovery = await recoveryAt(SortingRecovery, ports, partition, start.sha256);
  const wanted = await withSleepers(source.blobs, recovery, request);
  const splitter = new NamespaceSplitter(ports, recovery, { ...request, wanted });
  const range = { partition, from: start.stateFrameNo + 1, to: lastFrameNo };
  for await (const read of readLog(source.log, range)) {
    if (read.isGap) throw noLongerKept(`A frame of partition ${partition}`);
    if (namesRevision(read.frame)) for (const id of revisionsIn(read.frame)) await code.fetch(id);
    await readWakes(source.blobs, recovery, read.frame);
    splitter.apply(read);
  }
  const parts = await splitter.finish();
  const omitted = [...request.wanted.keys()].filter((namespace) => !wanted.has(namespace));
  yield { ...parts, omitted };
}

/**
 * Loads the sleepers and the pages of mail of the wanted namespaces, because an excerpt outlasts the index. Returns the namespaces for which this has worked. Leaves
 * out those with so many sleepers that they would take more memory than a part may have, and those with a sleeper that can't be read.
 */
async function withSleepers(
  blobs: RangeSource,
  recovery: SortingRecovery,
  { wanted, partBytesMax, totalBytesMax }: ExcerptRequest,
): Promise<ExcerptRequest["wanted"]> {
  const { state } = recovery;
  const shares = Map.groupBy(state.agents.values(), ({ namespace }) => namespace);
  const bytesOf = (namespace: string): number =>
    sum((shares.get(namespace) ?? []).map(unloadedBytesOf));
  const loaded = new Set<string>();
  let bytes = 0;
  for (const namespace of [...wanted.keys()].sort((a, b) => bytesOf(a) - bytesOf(b))) {
    if (bytesOf(namespace) > Math.min(partBytesMax, totalBytesMax - bytes)) break;
    bytes += bytesOf(namespace);
    try {
      for (const share of shares.get(namespace) ?? []) {
        for await (const addresses of sleepersOf(blobs, state, share))
          await loadActors(blobs, recovery, addresses);
        dropSleepers(state, share);
        const paged = [...share.actors].filter(({ inbox }) => inbox.pages.length > 0);
        await loadActors(
          blobs,
          recovery,
          paged.map(({ address }) => address),
          Infinity,
        );
      }
      loaded.add(namespace);
    } catch (error) {
      if (!hasCode(error, "HISTORY_UNAVAILABLE")) throw error;
    }
  }
  return new Map([...wanted].filter(([namespace]) => loaded.has(namespace)));
}

function unloadedBytesOf({ sleepers, actors }: AgentShare): number {
  const pages = [...actors].flatMap(({ inbox }) => inbox.pages);
  return (sleepers?.loadedBytes ?? 0) + sum(pages.map(({ bytes }) => bytes));
}

class NamespaceSplitter {
  readonly #recovery: SortingRecovery;
  readonly #request: ExcerptRequest;
  readonly #builders = new Map<string, PartBuilder>();
  /** Namespaces without actors in the partition. Nothing is kept for them unless they receive a message. */
  readonly #absent = new Set<string>();
  readonly #written = new Map<string, number>();
  readonly #overBudget: string[] = [];
  #bytes = 0;
  #lastMs = 0;

  constructor(ports: CursorPorts, recovery: SortingRecovery, request: ExcerptRequest) {
    this.#recovery = recovery;
    this.#request = request;
    for (const [namespace, needs] of request.wanted) {
      const builder = new PartBuilder(ports, recovery.state, namespace, needs !== "entries");
      this.#builders.set(namespace, builder);
      this.#grown(namespace, builder.bytes);
      if (needs === "any" && actorsOf(recovery.state, namespace).length === 0)
        this.#absent.add(namespace);
    }
  }

  apply({ sequence: frameNo, frame: bytes, header }: FoundFrame): void {
    const recovery = this.#recovery;
    const { state } = recovery;
    if (!recovery.beginFrame(frameNo, bytes, header)) return;
    this.#lastMs = header.timeMs;
    const frame: ExcerptFrame = { ...state.time, frameNo, timeMs: header.timeMs };
    for (const entries = new EntryCursor(bytes, header); ;) {
      const [from, { lastSeq, namespaces }, { lastNowMs }] = [entries.offset, state, state.time];
      const sorted = recovery.sortNext(entries);
      if (sorted === undefined) break;
      const position = { frame, from, to: entries.offset, lastSeq, lastNowMs };
      if (state.namespaces === namespaces) this.#divide(sorted, position, bytes);
      else this.#divideRules(namespaces, position);
    }
    recovery.endFrame();
  }

  async finish(): Promise<ExcerptParts> {
    const [parts, inexact] = [new Map<string, ExcerptPart>(), [] as string[]];
    for (const [namespace, builder] of this.#builders) {
      if (this.#isAbsent(namespace)) continue;
      const part = await builder.finish();
      if (part === undefined) inexact.push(namespace);
      else parts.set(namespace, part);
    }
    const overBudget = this.#overBudget.filter((namespace) => !this.#isAbsent(namespace));
    return { parts, inexact, overBudget, written: this.#written, lastMs: this.#lastMs };
  }

  /** Whether the namespace still has no actors. `#absent` alone can't tell: only messages remove a namespace from it, but a fork also creates an actor. */
  #isAbsent(namespace: string): boolean {
    return this.#absent.has(namespace) && actorsOf(this.#recovery.state, namespace).length === 0;
  }

  #divide(
    { owner, handled, deliveries }: SortedEntry,
    position: EntryPosition,
    frame: Buffer,
  ): void {
    const bytes = frame.subarray(position.from, position.to);
    if (owner === ALL) {
      for (const namespace of this.#builders.keys())
        this.#add(namespace, { ...position, bytes, deliveries: [] });
    } else if (owner !== undefined) {
      this.#count(owner, bytes.length);
      const builder = this.#builders.get(owner);
      if (builder !== undefined) {
        if (handled !== undefined) this.#noteOlder(builder, handled);
        const numbered = deliveries.map((each) => {
          return { ...each, seq: each.receiver === owner ? each.seq : 0, envelope: NONE };
        });
        this.#add(owner, { ...position, bytes, deliveries: numbered });
      }
    }
    if (deliveries.length === 0) return;
    for (const [receiver, own] of Map.groupBy(deliveries, (each) => each.receiver)) {
      if (receiver === undefined) continue;
      this.#absent.delete(receiver);
      if (receiver === owner) continue;
      this.#count(receiver, sum(own.map(({ envelope }) => envelope.length)));
      this.#add(receiver, { ...position, bytes: NONE, deliveries: own });
    }
  }

  /** Gives each namespace only its own changed rules. Copying the entry with all rules to every namespace would take quadratic space. */
  #divideRules(before: PartitionState["namespaces"], position: EntryPosition): void {
    const { state } = this.#recovery;
    for (const namespace of this.#builders.keys()) {
      const [old, now] = [before.get(namespace), state.namespaces.get(namespace)];
      if (JSON.stringify(old) === JSON.stringify(now)) continue;
      this.#add(namespace, { ...position, bytes: rulesEntryOf(state, namespace), deliveries: [] });
    }
  }

  #count(namespace: string, bytes: number): void {
    this.#written.set(namespace, (this.#written.get(namespace) ?? 0) + bytes);
  }

  #add(namespace: string, entry: ExcerptEntry): void {
    const builder = this.#builders.get(namespace);
    if (builder === undefined) return;
    const before = builder.bytes;
    builder.entries.entry(entry);
    this.#grown(namespace, builder.bytes - before);
  }

  /** Counts a namespace's new bytes, and drops its part if that is over the limit. Then drops the largest parts until the total fits. */
  #grown(namespace: string, bytes: number): void {
    const { partBytesMax, totalBytesMax } = this.#request;
    this.#bytes += bytes;
    if (this.#builders.get(namespace)!.bytes > partBytesMax) this.#drop(namespace);
    while (this.#bytes > totalBytesMax) {
      const [largest] = this.#builders
        .entries()
        .reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a));
      this.#overBudget.push(largest);
      this.#drop(largest);
    }
  }

  #drop(namespace: string): void {
    this.#bytes -= this.#builders.get(namespace)!.bytes;
    this.#builders.delete(namespace);
  }

  /** Notes a handled message for copying if it is older than the checkpoint. A message below `logFloor` needs no copy, because it was logged again. */
  #noteOlder({ olderRanges }: PartBuilder, message: PendingMessage): void {
    const own = { position: message.logPosition, length: message.loggedLength };
    for (const { position, length } of [...message.parts, own]) {
      const sequence = sequenceOf(position);
      if (sequence <= this.#request.start.stateFrameNo && sequence >= this.#recovery.state.logFloor)
        olderRanges.push(rangeAt(position, length));
    }
  }
}
