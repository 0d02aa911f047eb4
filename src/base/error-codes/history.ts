import { define } from "./definition.ts";

/** Errors of looking into the past of actors, and of changing it. */
export const HISTORY_ERRORS = define({
  HISTORY_UNAVAILABLE: {
    grpc: "FAILED_PRECONDITION",
    http: 410,
    retryable: false,
    text: "The history does not reach back that far.",
    hint: "Choose a later point. To keep more, raise spec.history.keepMs of the agent and retention.logBytesMax, or set backup.url. No history reaches before a split of the partitions.",
  },
  TOO_MANY_DELETIONS: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "Too many deleted actors wait for their erasure.",
    hint: "Repeat the deletion when the bytes of the earlier ones are gone from the storage and the archive. To erase all actors of an agent at once, use caxton agent delete --erase.",
  },
  POINT_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The history of the actor has no such turn or message.",
    hint: "List its turns with 'caxton actor history'. Write a time like 2026-12-26T21:04 (local time), 2026-12-26T21:04Z, 2026-12-26, or 90s, 2h or 1d for that long ago. Other words are read as message ids, unless time: is before them, as in time:1h30m or 'time:2 weeks ago'.",
  },
});
