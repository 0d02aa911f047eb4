import type { PastMoment } from "../../actors/contract/index.ts";
import { CaxtonError } from "../../base/errors.ts";
import { DATE_MS_MAX } from "../../base/timer-delay.ts";
import type { PastPoint } from "../../gen/caxton/v1/past_point.ts";
import { ID_PATTERN, refuse } from "./validate.ts";

/** Time by which the clock of a client may be ahead. */
const CLOCK_SKEW_MS = 5000;

/** Validates a point in the past. No point is the present. `field` names it in errors. */
export function decodePoint(given: PastPoint | undefined, field = "point"): PastMoment {
  const check = (isGood: boolean, message: string): void =>
    refuse(isGood ? [] : [{ at: field, message }]);
  const { point } = given ?? {};
  switch (point?.$case) {
    case undefined:
      return { kind: "now" };
    case "earliest":
      return { kind: point.value ? "earliest" : "now" };
    case "turn":
      check(point.value >= 0, "must not be a negative turn");
      return { kind: "turn", turn: point.value };
    case "messageId":
      check(ID_PATTERN.test(point.value), "must be an id of 1 to 128 printable ASCII characters");
      return { kind: "message", id: point.value };
    case "timeMs":
      check(point.value > 0 && point.value <= DATE_MS_MAX, "must be milliseconds since 1970");
      if (point.value > Date.now() + CLOCK_SKEW_MS) throw inFuture(point.value);
      return { kind: "time", timeMs: point.value };
  }
}

function inFuture(timeMs: number): CaxtonError {
  const [wanted, now] = [new Date(timeMs).toISOString(), new Date().toISOString()];
  return new CaxtonError("POINT_NOT_FOUND", `${wanted} is in the future. It is ${now} now.`);
}
