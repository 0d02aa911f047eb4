/**
 * Decides how the bodies of a route with `bodyBytesMax` reach their actor. A body is one message, like any large content, unless it
 * exceeds `messageBytesMax` or the actor has little memory. A message needs up to two more copies there than the SDK's parts do, and
 * authors of earlier releases have chosen `memoryPagesMax` for parts.
 */
import { LARGE_BODIES_FEATURE, WHOLE_BODIES_FEATURE } from "../../actors/message/index.ts";
import { SMALL_CONTENT_BYTES } from "../../base/config/message-limits.ts";
import { MIB, PAGE_BYTES } from "../../base/quantities/units.ts";
import type { ApiContext } from "../request.ts";

/** With these two values, the default memory takes a message of the default limit. */
const PROGRAM_BYTES = 32 * MIB;
const MEMORY_BYTES_PER_BODY_BYTE = 7;

export interface LargeBodySizes {
  /** Size of a part. A larger body waits until the actor has answered the previous one. */
  readonly partBytes: number;
  /** Size of the largest body that is sent as one message. */
  readonly wholeBytesMax: number;
}

/** `bytesMax` is the lower of `bodyBytesMax` and `messageBytesMax`. Returns undefined if the agent's SDK takes no parts. */
export function largeBodySizes(
  { agents }: ApiContext["kernel"],
  agent: string,
  bytesMax: number,
): LargeBodySizes | undefined {
  if (!agents.hasFeature(agent, LARGE_BODIES_FEATURE)) return undefined;
  const { sentBytesMax, memoryPagesMax } = agents.manifestOf(agent)!.limits;
  if (sentBytesMax === undefined) return { partBytes: bytesMax, wholeBytesMax: 0 };
  const fitting = (memoryPagesMax * PAGE_BYTES - PROGRAM_BYTES) / MEMORY_BYTES_PER_BODY_BYTE;
  return {
    partBytes: Math.min(bytesMax, SMALL_CONTENT_BYTES),
    wholeBytesMax: agents.hasFeature(agent, WHOLE_BODIES_FEATURE) ? Math.min(bytesMax, fitting) : 0,
  };
}
