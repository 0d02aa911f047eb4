import {
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_AT_SHORT,
  EFFECT_HANDLER_AT_NUMBER,
  EFFECT_HANDLER_END,
  EFFECT_HANDLER_HEADER_BYTES,
  effectOffsets,
  HANDLER_DONE,
  HANDLER_REFUSED,
} from "../../actors/message/index.ts";
import { codeAfterCancellation } from "../../actors/partition/index.ts";

/** Returns the failure of the first handler that a turn has ended with an exception. */
export function handlerFailure(
  effects: Buffer,
  isCancelled?: (handler: number) => boolean,
): { code: string; reason: string } | undefined {
  for (const at of effectOffsets(effects)) {
    if (effects[at + EFFECT_AT_KIND] !== EFFECT_HANDLER_END) continue;
    const how = effects.readUInt16LE(at + EFFECT_AT_SHORT);
    if (how === HANDLER_DONE) continue;
    const from = at + EFFECT_HANDLER_HEADER_BYTES;
    const to = from + effects.readUInt32LE(at + EFFECT_AT_NUMBER);
    const reason = effects.toString("utf8", from, to);
    const code = how === HANDLER_REFUSED ? "AGENT_REFUSED" : "AGENT_FAILED";
    if (isCancelled?.(effects.readDoubleLE(at + EFFECT_HANDLER_AT_NUMBER)) === true)
      return {
        code: codeAfterCancellation(code),
        reason: `the compensation of a cancelled handler has failed: ${reason}`,
      };
    return { code, reason };
  }
  return undefined;
}
