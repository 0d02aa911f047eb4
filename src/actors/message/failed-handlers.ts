import { uint16At, uint32At } from "../../base/bytes.ts";
import { findTurns } from "../../storage/frame-entries.ts";
import { EFFECT_AT_KIND, EFFECT_AT_SHORT, EFFECT_HANDLER_END, HANDLER_DONE } from "./effects.ts";

/** Returns the ids of the revisions whose turns in this frame have failed a handler. The reason of such a failure is logged with an unmapped stack trace. */
export function revisionsOfFailedHandlers(frame: Buffer): number[] {
  const failsHandler = (from: number, to: number): boolean => {
    // Advances even at a length of 0, so that a damaged frame can't stop the main thread. The worker's recovery reports the damage.
    for (let at = from; at < to; at += uint32At(frame, at) || to) {
      const isEnd = frame[at + EFFECT_AT_KIND] === EFFECT_HANDLER_END;
      if (isEnd && uint16At(frame, at + EFFECT_AT_SHORT) !== HANDLER_DONE) return true;
    }
    return false;
  };
  return findTurns(frame, failsHandler).map(({ revision }) => revision);
}
