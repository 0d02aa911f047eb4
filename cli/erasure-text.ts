import type { DeleteAgentResponse } from "../src/gen/caxton/v1/agent.ts";
import { timeText } from "./output.ts";

/** Says when the bytes of something deleted are gone. */
export function erasureText(
  { erasedByMs, archiveErasedByMs }: DeleteAgentResponse,
  whose = "Its",
): string {
  const archive =
    archiveErasedByMs === 0 ? "" : `, and from the archive by ${timeText(archiveErasedByMs)}`;
  return `${whose} bytes are gone from the storage by ${timeText(erasedByMs)}${archive}`;
}
