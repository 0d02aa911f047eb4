/**
 * How agents run tasks in outside programs.
 *
 * 1. A task is an ask to TASK_ADDRESS followed by the queue's name. Its content is the input, and its reply is the result. The headers
 *    in TASK_HEADERS have its options.
 * 2. An ask to PROGRESS_ADDRESS followed by "N-SEEN" waits for progress of the task whose ask has the number N. The reply has the newest
 *    progress, and in PROGRESS_HEADER the value for the next SEEN, which is 0 at first. No reply comes after the task has ended.
 */

export const TASK_ADDRESS = "caxton/task/";
export const PROGRESS_ADDRESS = "caxton/progress/";
export const PROGRESS_HEADER = "caxton-progress";

export const TASK_HEADERS = {
  attemptsMax: "caxton-attempts-max",
  attemptTimeoutMs: "caxton-attempt-timeout-ms",
  retryDelayMs: "caxton-retry-delay-ms",
  idempotencyKey: "caxton-idempotency-key",
} as const;
