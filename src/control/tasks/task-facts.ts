import { keyOfCall } from "../../actors/log/index.ts";
import type { TaskContent } from "../../actors/contract/index.ts";
import type { TaskFacts } from "../../actors/partition/index.ts";
import type { QueuePorts } from "./queue-ports.ts";

/** Converts what a partition knows of a task for programs and operators. */
export function publicFacts(
  { restoresAtS }: QueuePorts,
  { messageId, ownKey, progress }: TaskFacts,
): { idempotencyKey: string; progress: TaskContent | undefined } {
  return {
    idempotencyKey: ownKey ?? keyOfCall(messageId, restoresAtS),
    progress: progress && {
      contentType: progress.contentType,
      content: Buffer.from(progress.base64, "base64"),
    },
  };
}
