/**
 * A stream of the top level starts in a job, which the check's initial state does not include. The new version's stream has started
 * too, but under other field names if only one version has the streams of web-streams-polyfill.
 */
import { type Content, RUNTIME } from "../../heap/heap.ts";
import { isEqualScalar } from "./contents.ts";

/** The fields that a start sets, and a first pull that yields nothing, in the polyfill and in sdk/agent/runtime/web/streams. */
const START_KEYS: ReadonlySet<string> = new Set([
  ...["._started", "._pullFulfillCallback", "._pullRejectCallback"],
  ...[".isBusy", ".pullsAgain", ".inFlight"],
]);

/** Whether an initial object is part of a stream in which nothing has happened but its start. */
export function hasOnlyStarted(was: Content, now: Content): boolean {
  const isKept = (key: string, i: number): boolean => {
    const [before, after] = [was.values[i]!, now.values[i]!];
    if (key !== was.keys[i]) return false;
    if (before === after || START_KEYS.has(key)) return true;
    return typeof before === "object" && typeof after === "object" && isEqualScalar(before, after);
  };
  return (
    now.origin === RUNTIME &&
    now.kind === "record" &&
    now.keys.length === was.keys.length &&
    now.keys.every(isKept)
  );
}
