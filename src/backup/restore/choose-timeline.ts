/**
 * Chooses the timeline (the archived history of one server) to restore from. Pure functions.
 *
 * Every restored server that uploads begins a new timeline, and the archive can't tell a restore drill from the real successor. So a
 * timeline is chosen automatically only if no other one existed at the requested time.
 */
import { CaxtonError } from "../../base/errors.ts";
import type { ListedTimeline } from "../archive/archive.ts";
import type { Timeline } from "../archive/layout.ts";
import type { ArchiveSpan } from "../archive/timeline-index.ts";

export interface SpannedTimeline extends ListedTimeline {
  /** The restorable time range. Undefined if there is none. */
  readonly span: ArchiveSpan | undefined;
  /** Set if a corrupt object may have shortened `span`, or has made it unreadable. */
  readonly endDamage?: CaxtonError | undefined;
}

export interface ChosenMoment {
  readonly timeline: Timeline;
  readonly span: ArchiveSpan;
  readonly toMs: number;
  /** Set if corruption makes the requested time unreachable. `toMs` is then the last restorable time. */
  readonly endDamage?: CaxtonError;
}

export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

/** Returns the timeline that covers the requested time, and that time. `timelines` is sorted oldest first. */
export function chooseTimeline(
  timelines: readonly SpannedTimeline[],
  wanted: { readonly timeline: string | undefined; readonly toMs: number | undefined },
): ChosenMoment {
  const { toMs } = wanted;
  let timeline =
    wanted.timeline === undefined ? only(timelines, toMs) : named(timelines, wanted.timeline);
  // A restored server's timeline begins at its restore. Earlier times are in the timeline that it was restored from.
  while (toMs !== undefined && timeline.parent !== undefined && toMs <= timeline.parent.atMs) {
    const parent = timelines.find(({ id }) => id === timeline.parent!.timeline);
    if (parent === undefined) break;
    timeline = parent;
  }
  const { id, span, endDamage, damage } = timeline;
  // A time before this timeline's span belongs to its parent, but the object that identifies the parent is corrupt. The oldest timeline has no parent.
  const isEarlier = toMs !== undefined && toMs < (span?.fromMs ?? Infinity);
  if (damage !== undefined && isEarlier && timeline !== timelines[0]) {
    const text = `${damage.message} It named the timeline that has the past of ${id}. Choose that one with --timeline.`;
    throw new CaxtonError("ARCHIVE_DAMAGED", text, { findings: findingsOf(timelines) });
  }
  if (span === undefined) {
    const text = `Timeline ${id} has no complete base yet.`;
    throw endDamage ?? new CaxtonError("RESTORE_TIME_UNAVAILABLE", text);
  }
  if (endDamage !== undefined && (toMs ?? Infinity) > span.toMs) {
    return { timeline, span, toMs: span.toMs, endDamage };
  }
  const why = toMs === undefined ? undefined : refusalOf(span, toMs);
  if (why === undefined) return { timeline, span, toMs: toMs ?? span.toMs };
  const text = `${isoTime(toMs!)} is ${why}. Timeline ${id} ${spanText(timeline)}.`;
  throw new CaxtonError("RESTORE_TIME_UNAVAILABLE", text);
}

function only(timelines: readonly SpannedTimeline[], toMs = Infinity): SpannedTimeline {
  const begun = timelines.filter(({ createdAtMs }, i) => i === 0 || createdAtMs <= toMs);
  // A timeline that goes on after its end belongs to another server, of which the repartitioned one is a copy.
  const hasEnded = ({ id, span }: SpannedTimeline): boolean =>
    begun.some(
      ({ parent, span: own }) =>
        own && parent?.isEnd && parent.timeline === id && (span?.toMs ?? 0) <= parent.atMs,
    );
  const existing = begun.filter((timeline) => !hasEnded(timeline));
  if (existing.length === 1) return existing[0]!;
  const text = `The archive has ${existing.length} timelines that could be meant.`;
  throw new CaxtonError("RESTORE_TIMELINE_NEEDED", text, { findings: findingsOf(existing) });
}

function named(timelines: readonly SpannedTimeline[], id: string): SpannedTimeline {
  const found = timelines.find((timeline) => timeline.id === id);
  if (found !== undefined) return found;
  const text = `The archive has no timeline ${id}.`;
  throw new CaxtonError("ARCHIVE_NOT_FOUND", text, { findings: findingsOf(timelines) });
}

function findingsOf(timelines: readonly SpannedTimeline[]) {
  return timelines.map((timeline) => ({ at: timeline.id, message: spanText(timeline) }));
}

function spanText({ span, parent, damage }: SpannedTimeline): string {
  const reach = span
    ? `reaches from ${isoTime(span.fromMs)} to ${isoTime(span.toMs)}`
    : "has no complete base";
  if (damage !== undefined) return `${reach}, and its origin is unknown: its object is damaged`;
  const origin = parent?.isEnd ? "has more partitions than" : "was restored from";
  return parent
    ? `${reach}, and ${origin} ${parent.timeline} as of ${isoTime(parent.atMs)}`
    : reach;
}

export function refusalOf(
  { fromMs, toMs: endMs, gaps }: ArchiveSpan,
  toMs: number,
): string | undefined {
  if (toMs < fromMs) return "before the start of the timeline";
  if (toMs > endMs) return "after the end of the timeline";
  const gap = gaps.find((each) => each.fromMs < toMs && toMs < each.toMs);
  return (
    gap && `in a gap: nothing was archived between ${isoTime(gap.fromMs)} and ${isoTime(gap.toMs)}`
  );
}
