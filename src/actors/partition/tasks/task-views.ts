/** Describes a partition's tasks and queues, for programs and operators. */
import type { QueueInfo } from "../../contract/queues.ts";
import { idOf } from "../../message/envelope.ts";
import { idempotencyKeyOf } from "../../message/message-id.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { ClaimedTask, ListedTask, ProgramAttempts, TaskFacts } from "./task-protocol.ts";
import type { QueuedTask } from "./task-queue.ts";
import { attemptTraceparent } from "./task-spans.ts";

function factsOf({ task, rules }: QueuedTask): TaskFacts {
  const { envelope, turnNowMs, failures, progress } = task;
  const { idempotencyKey = idempotencyKeyOf(idOf(envelope), turnNowMs) } = rules;
  return { idempotencyKey, failures: failures?.count ?? 0, progress };
}

export function claimedOf(host: PartitionProcessor, queued: QueuedTask): ClaimedTask {
  const { ask, task, rules } = queued;
  const endMs = Math.min(ask.deadlineMs, task.attempt!.startedMs + rules.attemptTimeoutMs);
  const [timeoutMs, traceparent] = [
    endMs - host.clock.servedMs(),
    attemptTraceparent(host, queued),
  ];
  return { ...factsOf(queued), ask: ask.number, envelope: task.envelope, timeoutMs, traceparent };
}

export function queuesOf({ tasks, clock }: PartitionProcessor): QueueInfo[] {
  const nowMs = clock.servedMs();
  const served = tasks.programs.served(nowMs);
  return Array.from(new Set([...tasks.queues.keys(), ...served.keys()]), (name) => {
    const queue = tasks.queues.get(name);
    const running = queue?.running.size ?? 0;
    const oldest = queue?.all.values().find(({ task }) => task.attempt === undefined);
    return {
      queue: name,
      waiting: (queue?.all.size ?? 0) - running,
      running,
      oldestWaitingMs: oldest === undefined ? 0 : Math.max(1, nowMs - oldest.task.createdMs),
      ...(served.get(name) ?? { programs: 0, slots: 0, queueSlots: 0 }),
    };
  });
}

export function oldestTasks(
  { tasks, clock }: PartitionProcessor,
  { queue, max }: { readonly queue: string; readonly max: number },
): ListedTask[] {
  const nowMs = clock.servedMs();
  return Array.from(tasks.queues.get(queue)?.all.values().take(max) ?? [], (queued) => {
    const { createdMs, attempt, failures } = queued.task;
    return {
      ...factsOf(queued),
      sender: queued.ask.actor.address,
      ageMs: nowMs - createdMs,
      program: attempt?.program,
      retryInMs: Math.max(0, (failures?.retryAtMs ?? 0) - nowMs),
      lastError: failures?.lastError ?? "",
    };
  });
}

export function censusOf(
  { tasks, clock }: PartitionProcessor,
  { queue }: { readonly queue: string },
): ProgramAttempts[] {
  const nowMs = clock.servedMs();
  return Array.from(tasks.queues.get(queue)?.running ?? [], ({ task, leaseUntilMs }) => ({
    program: task.attempt!.program,
    leftMs: leaseUntilMs - nowMs,
  }));
}
