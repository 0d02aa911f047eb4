/** Parses points in the past of an actor, and says how far back its history reaches. */
import { InvalidArgumentError } from "commander";
import { timeMs } from "../src/base/time-arguments.ts";
import type { HistoryReach } from "../src/gen/caxton/v1/history.ts";
import type { PastPoint } from "../src/gen/caxton/v1/past_point.ts";
import { wholeNumber } from "./arguments.ts";
import { exactTimeText } from "./output.ts";

/** Forms of a point, for the help of options. */
export const POINT_FORMS =
  "a turn's number, a time (2026-12-26T14:00:00Z, or 2h for two hours ago), a message id, or earliest; turn:, time: or message: before it says which";

export function pastPoint(text: string): PastPoint {
  if (text === "now") return { point: undefined };
  if (text === "earliest") return { point: { $case: "earliest", value: true } };
  const [, form = formOf(text), value = text] = /^(turn|time|message):(.*)$/s.exec(text) ?? [];
  if (form === "turn") return { point: { $case: "turn", value: wholeNumber(value) } };
  if (form === "time") return { point: { $case: "timeMs", value: timeMs(value) } };
  // An empty text would stand for the present, which a script with an unset variable does not want.
  if (value === "") throw new InvalidArgumentError(`Write ${POINT_FORMS}.`);
  return { point: { $case: "messageId", value } };
}

/**
 * Texts that are times without `time:` before them. Don't add forms: scripts rely on all other texts, such as 2w or 1d5d,
 * being ids of messages.
 */
const TIME = /^(\d{4}-\d\d-\d\d($|[T ])|[\d.]+(ms|[smhd])( ago)?$)/;

function formOf(text: string): string {
  if (/^-?\d+$/.test(text)) return "turn";
  return TIME.test(text) ? "time" : "message";
}

export { timeMs };

export function reachText(reach: HistoryReach): string {
  return `History reaches back to ${exactTimeText(reach.timeMs)}.`;
}

/** Says how far back the log reaches, for traces and changes of state. */
export function logReachText(reachMs: number): string {
  if (reachMs === 0) return "The log reaches back to the creation of the server.";
  return `The log reaches back to ${exactTimeText(reachMs)}. To keep more, raise retention.logMs or spec.history.keepMs, and retention.logBytesMax.`;
}
