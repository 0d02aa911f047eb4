/** The records in which a server notes which timeline of the archive it writes to. These records are not archived. */
import { JsonRecord } from "../../storage/index.ts";
import type { Timeline, TimelineParent } from "./layout.ts";

export const TIMELINE_PARENT_KEY = "backup/parent";

/** The timeline and time that a restore used. The restored server copies this into its new timeline, and deletes the record. */
export const TIMELINE_PARENT = new JsonRecord<TimelineParent>(TIMELINE_PARENT_KEY);

export interface OwnTimeline {
  readonly timeline: Timeline;
  /** The node identity's `restoredAtS` when the timeline began. If it differs now, the data was restored, and needs a new timeline. */
  readonly restoredAtS: number;
  /** The server's newest write lock on the timeline (see upload/timeline-claim.ts). `isConfirmed` is set once the archive has the lock too. */
  readonly claim: {
    readonly number: number;
    readonly token: string;
    readonly isConfirmed: boolean;
  };
}

export const OWN_TIMELINE_KEY = "backup/timeline";
export const OWN_TIMELINE = new JsonRecord<OwnTimeline>(OWN_TIMELINE_KEY);
