/**
 * An excerpt is one namespace's part of a stretch (a partition's history between two kept checkpoints). It outlives a stretch that is deleted
 * because other namespaces have filled the history's size limit. This file handles lists of excerpts, and src/history/excerpts their content.
 */
import { sum } from "../../base/collections/long-lists.ts";

export interface Excerpt {
  readonly namespace: string;
  /** This field and the next two are copied from the `KeptStart` at which the excerpt begins. */
  readonly stateFrameNo: number;
  readonly timeMs: number;
  readonly replacedAtMs: number;
  /** Number and time of the last frame that the excerpt covers. */
  readonly lastFrameNo: number;
  readonly lastMs: number;
  /** The blobs with the excerpt's content, in order. No other excerpt references any of them. */
  readonly blobs: readonly (readonly [sha256: string, bytes: number])[];
  /** Uncompressed sizes of the state with which the excerpt begins, and of the log entries that follow it. */
  readonly stateBytes: number;
  readonly entryBytes: number;
  readonly revisions: readonly number[];
  /** Set if one of the blobs is encrypted with the key of an erasure round (see excerpt-keys.ts). */
  readonly isEncrypted?: true;
}

/** Requests each wanted namespace's part of the frames after `start`, up to `lastFrameNo`. */
export interface ExcerptRequest {
  readonly partition: number;
  readonly start: { readonly stateFrameNo: number; readonly sha256: string | undefined };
  readonly lastFrameNo: number;
  /** By namespace: "entries" continues an excerpt; "state" begins one with the state; "any" does too, unless the namespace has no actors or messages. */
  readonly wanted: ReadonlyMap<string, "entries" | "state" | "any">;
  /** A part that would be larger is left out. */
  readonly partBytesMax: number;
  /** Budget of all parts together. Beyond it, the largest ones are left out. */
  readonly totalBytesMax: number;
}

export interface ExcerptPart extends Pick<Excerpt, "stateBytes" | "entryBytes" | "revisions"> {
  /** Empty if the part has neither a state nor entries. */
  readonly chunk: Uint8Array;
}

export interface ExcerptParts {
  readonly parts: ReadonlyMap<string, ExcerptPart>;
  /** Size of each namespace's log entries in these frames, including namespaces that are not in `parts`. */
  readonly written: ReadonlyMap<string, number>;
  /** Namespaces whose part was left out because replaying it would not give the same state as replaying the log. */
  readonly inexact: readonly string[];
  /** Namespaces whose part was left out because of `totalBytesMax`. */
  readonly overBudget: readonly string[];
  /** Namespaces whose sleeping actors are too many to load, or can't be read. */
  readonly omitted?: readonly string[];
  readonly lastMs: number;
}

/** Returns each namespace's unbroken chain of excerpts that ends at frame `frameNo`. Both `excerpts` and the result are sorted oldest first. */
export function leadingTo(frameNo: number, excerpts: readonly Excerpt[]): Excerpt[] {
  const reached = new Map<string, number>();
  const leads = ({ namespace, stateFrameNo, lastFrameNo }: Excerpt): boolean => {
    if (lastFrameNo !== (reached.get(namespace) ?? frameNo)) return false;
    reached.set(namespace, stateFrameNo);
    return true;
  };
  return excerpts.toReversed().filter(leads).reverse();
}

export function hashesOf(excerpts: readonly Excerpt[]): string[] {
  return excerpts.flatMap(({ blobs }) => blobs.map(([sha256]) => sha256));
}

/** Returns the size of the excerpts' blobs, plus that of the retired agent revisions that they reference, each counted once. */
export function bytesOf(
  excerpts: readonly Excerpt[],
  retiredBytes: (id: number) => number,
): number {
  const ids = new Set(excerpts.flatMap(({ revisions }) => revisions));
  const sizes = excerpts.flatMap(({ blobs }) => blobs.map(([, bytes]) => bytes));
  return sum(sizes) + sum([...ids].map(retiredBytes));
}

/** Estimates the space that excerpts take in the history record. The unit is the space that listing one blob takes. */
export function listedSizeOf(
  excerpts: readonly {
    readonly blobs: readonly unknown[];
    readonly revisions: readonly number[];
  }[],
): number {
  return sum(excerpts.map(({ blobs, revisions }) => 3 + blobs.length + revisions.length / 10));
}

/** Returns the excerpts to drop so that the others fit into `max`. Repeatedly picks the oldest excerpt of the namespace that uses the most space. */
export function excessOf(
  excerpts: readonly Excerpt[],
  sizeOf: (excerpts: readonly Excerpt[]) => number,
  max: number,
): Set<Excerpt> {
  const excess = new Set<Excerpt>();
  if (sizeOf(excerpts) <= max) return excess;
  const byAge = excerpts.toSorted((a, b) => a.timeMs - b.timeMs);
  const groups = Map.groupBy(byAge, ({ namespace }) => namespace).values();
  const uses = Array.from(groups, (own) => ({ own, size: sizeOf(own) }));
  while (sum(uses.map(({ size }) => size)) > max) {
    const most = uses.reduce((a, b) => (b.size > a.size ? b : a));
    excess.add(most.own.shift()!);
    most.size = sizeOf(most.own);
  }
  return excess;
}
