import type { TaskContent } from "../../actors/contract/index.ts";
import type { TaskFacts } from "../../actors/partition/index.ts";

/** Converts what a partition knows of a task for programs and operators. */
export function publicFacts({ idempotencyKey, progress }: TaskFacts): {
  idempotencyKey: string;
  progress: TaskContent | undefined;
} {
  return {
    idempotencyKey,
    progress: progress && {
      contentType: progress.contentType,
      content: Buffer.from(progress.base64, "base64"),
    },
  };
}
