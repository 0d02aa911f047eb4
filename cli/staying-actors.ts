/** Describes the actors that don't leave a version when it is taken back. */
import type { StayingActors } from "../src/gen/caxton/v1/release.ts";
import { durationText, many } from "./output.ts";

const WHY_STAYING: Readonly<Record<string, string>> = {
  pinned: "pinned until 'caxton actor unpin'",
  "open-handler": "until their open handlers have ended",
  timers: "until their timers and other waits have ended",
  "upgrade-failed": "their upgrade has failed; see 'caxton actor inspect'",
  quarantined: "quarantined until 'caxton actor release'",
  suspended: "until the agent is resumed",
};

export function actorsText(count: number, examples: readonly string[]): string {
  return `${many(count, "actor")} (${examples.join(", ")}${count > examples.length ? ", …" : ""})`;
}

export function stayingLine(group: StayingActors): string {
  const { version, reason, actors, examples, detail, waitMsMax } = group;
  const why = detail || (WHY_STAYING[reason] ?? reason);
  const limit =
    waitMsMax === undefined ? "" : `; after ${durationText(waitMsMax)}, that work is ended`;
  return `  staying on ${version.slice(0, 12)}: ${actorsText(actors, examples)}, ${why}${limit}`;
}
