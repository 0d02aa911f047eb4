/** The records in which a server stores its timeline and its claim to write to it. These records are not archived. */
import { JsonRecord } from "../../storage/index.ts";
import type { Timeline, TimelineParent } from "./layout.ts";

export const TIMELINE_PARENT_KEY = "backup/parent";

/** Written by a restore from an archive. The restored server moves it into its new timeline. */
export const TIMELINE_PARENT = new JsonRecord<TimelineParent>(TIMELINE_PARENT_KEY);

export interface OwnTimeline {
  readonly timeline: Timeline;
  /** The node identity's `restoredAtS` when the timeline began. If that has changed, a new timeline is needed. */
  readonly restoredAtS: number;
  /** The server's newest claim on the timeline. It is confirmed once the archive stores it with this token. */
  readonly claim: {
    readonly number: number;
    readonly token: string;
    readonly isConfirmed: boolean;
  };
}

export const OWN_TIMELINE = new JsonRecord<OwnTimeline>("backup/timeline");
