/** Metrics of the queues of tasks. Agents choose the names of queues, so the number of series is limited. */
import { Counter, Gauge, type Registry } from "prom-client";
import type { QueueInfo } from "../../actors/contract/index.ts";
import { splitAgent } from "../../actors/message/index.ts";

const QUEUES_MAX = 1000;
const LABELS = ["namespace", "queue"];

type QueueLabels = Record<"namespace" | "queue", string>;

const GAUGES: readonly (readonly [name: string, help: string, read: (of: QueueInfo) => number])[] =
  [
    [
      "caxton_tasks_waiting",
      `Tasks in this node's partitions that wait for a program or a retry. Of more than ${QUEUES_MAX} queues, the longest are shown.`,
      ({ waiting }) => waiting,
    ],
    [
      "caxton_tasks_running",
      "Tasks in this node's partitions that a program runs.",
      ({ running }) => running,
    ],
    [
      "caxton_task_oldest_waiting_seconds",
      "Age of the oldest waiting task in this node's partitions.",
      ({ oldestWaitingMs }) => oldestWaitingMs / 1000,
    ],
    [
      "caxton_task_programs",
      "Programs that serve a queue. One node counts them all, and the others report 0.",
      ({ programs }) => programs,
    ],
  ];

export class QueueMetrics {
  readonly #gauges: readonly Gauge[];
  readonly #attempts: Counter;
  /** Attempts since the last scrape, by queue and outcome. Counting them here is much faster than in prom-client. */
  readonly #ended = new Map<string, Map<string, number>>();

  constructor(registry: Registry) {
    const registers = [registry];
    this.#gauges = GAUGES.map(
      ([name, help]) => new Gauge({ name, help, labelNames: LABELS, registers }),
    );
    this.#attempts = new Counter({
      name: "caxton_task_attempts_total",
      help: "Attempts whose end a program has reported to this node. outcome is succeeded, failed, rejected, interrupted, or late if the lease had ended. Covers the first 1000 queues.",
      labelNames: [...LABELS, "outcome"],
      registers,
      collect: () => this.#collect(),
    });
  }

  attemptEnded(queue: string, outcome: string): void {
    if (this.#ended.size >= QUEUES_MAX && !this.#ended.has(queue)) return;
    const counts = this.#ended.getOrInsertComputed(queue, () => new Map());
    counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  }

  #collect(): void {
    for (const [queue, counts] of this.#ended) {
      for (const [outcome, count] of counts)
        this.#attempts.inc({ ...labelsOf(queue), outcome }, count);
      counts.clear();
    }
  }

  set(queues: readonly QueueInfo[]): void {
    const shown = queues.toSorted((a, b) => b.waiting - a.waiting).slice(0, QUEUES_MAX);
    for (const [i, gauge] of this.#gauges.entries()) {
      gauge.reset();
      for (const each of shown) gauge.set(labelsOf(each.queue), GAUGES[i]![2](each));
    }
  }
}

function labelsOf(name: string): QueueLabels {
  const { namespace, name: queue } = splitAgent(name);
  return { namespace, queue };
}
