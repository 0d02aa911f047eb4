/** Makes a span for each attempt at a task whose trace is sampled. The program's own spans are its children. */
import { formatTraceparent, type TraceContext } from "../../../base/tracing/trace.ts";
import type { PartitionProcessor } from "../processor.ts";
import { traceOf, turnSpanId } from "../turns/message-trace.ts";
import type { QueuedTask } from "./task-queue.ts";

/** Returns the context of the turn that began the task, and the id of the running attempt's span, which each owner of the partition can compute. */
function spanOf(
  { ports }: PartitionProcessor,
  { task }: QueuedTask,
): { readonly turn: TraceContext; readonly spanId: string } | undefined {
  const message = { bytes: task.envelope, offset: 0 };
  const turn = ports.span && traceOf(message, undefined);
  if (turn?.isSampled !== true) return undefined;
  return { turn, spanId: turnSpanId(message, task.failures?.count ?? 0) };
}

export function attemptTraceparent(
  host: PartitionProcessor,
  queued: QueuedTask,
): string | undefined {
  const span = spanOf(host, queued);
  return span && formatTraceparent({ ...span.turn, spanId: span.spanId });
}

/** Called while the task still has the attempt. `outcome` is one word, because the program's reason may contain users' text. */
export function recordAttempt(host: PartitionProcessor, queued: QueuedTask, outcome: string): void {
  const span = spanOf(host, queued);
  if (span === undefined) return;
  const { attempt, failures, createdMs } = queued.task;
  const endMs = host.ports.clock.wallMs();
  const error = outcome === "succeeded" ? undefined : outcome;
  host.ports.span!({
    ...{ traceId: span.turn.traceId, spanId: span.spanId, parentId: span.turn.spanId },
    ...{ name: "caxton.task", kind: "client", error },
    ...{ startMs: endMs - (host.clock.servedMs() - attempt!.startedMs), endMs },
    attributes: {
      "caxton.actor": queued.ask.actor.address,
      "caxton.queue": queued.queue.name,
      "caxton.task.program": attempt!.program,
      "caxton.task.attempt": BigInt((failures?.count ?? 0) + 1),
      "caxton.task.age_ms": attempt!.startedMs - createdMs,
      ...(error !== undefined && { "error.type": error }),
    },
  });
}
