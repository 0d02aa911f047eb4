/** The records in which a server stores its timeline and claim. They are not archived. */
import { JsonRecord } from "../../storage/index.ts";
import type { Timeline, TimelineParent } from "./layout.ts";

export const TIMELINE_PARENT_KEY = "backup/parent";

/** Written by a restore from an archive. The restored server moves it into its new timeline. */
export const TIMELINE_PARENT = new JsonRecord<TimelineParent>(TIMELINE_PARENT_KEY);

export interface OwnTimeline {
  readonly timeline: Timeline;
  /** Copied from the node identity. If the two differ, the data was restored and needs a new timeline. */
  readonly restoredAtS: number;
  /** The newest claim, which is confirmed once the archive has it with this token. */
  readonly claim: {
    readonly number: number;
    readonly token: string;
    readonly isConfirmed: boolean;
  };
}

export const OWN_TIMELINE = new JsonRecord<OwnTimeline>("backup/timeline");
