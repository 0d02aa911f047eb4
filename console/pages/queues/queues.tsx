/** The queues of tasks, and the oldest tasks of one queue. */
import type { VNode } from "preact";
import type { ListTasksResponse, OpenTask, Queue } from "../../../src/gen/caxton/v1/task.ts";
import type { Json } from "../../api/json.ts";
import { queues } from "../../api/live.ts";
import { SELDOM_MS, useRead } from "../../api/load.ts";
import { useStore } from "../../api/store.ts";
import { Command } from "../../ui/command.tsx";
import { Text, textOf } from "../../ui/content.tsx";
import { commandText, durationText, NOTHING, wholeNumber } from "../../ui/format.ts";
import { Badge, Card, PageHead, Party } from "../../ui/parts.tsx";
import { href } from "../../ui/route.ts";
import { Guarded, Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";

type QueueName = Readonly<Record<"namespace" | "name", string>>;

const nameOf = ({ namespace, name }: QueueName): string => `${namespace}/${name}`;

const QUEUE_COLUMNS: readonly Column<Json<Queue>>[] = [
  [
    "Queue",
    (queue) => (
      <a class="name" href={href(["queues", queue.namespace, queue.name])}>
        {nameOf(queue)}
      </a>
    ),
  ],
  ["Status", ({ programs }) => <Badge text={programs > 0 ? "served" : "unserved"} />],
  ["Waiting", ({ waiting }) => wholeNumber(waiting), "number"],
  [
    "Oldest waiting",
    ({ waiting, oldestWaitingMs }) => (waiting > 0 ? durationText(oldestWaitingMs) : NOTHING),
    "number",
  ],
  ["Running", ({ running }) => wholeNumber(running), "number"],
  ["Programs", ({ programs }) => wholeNumber(programs), "number"],
  ["Slots", ({ slots, queueSlots }) => wholeNumber(Math.min(slots, queueSlots || slots)), "number"],
];

const TASK_COLUMNS: readonly Column<Json<OpenTask>>[] = [
  ["Idempotency key", ({ idempotencyKey }) => <span class="name mono">{idempotencyKey}</span>],
  ["Actor", ({ sender }) => <Party address={sender} />],
  [
    "Status",
    ({ program, retryInMs }) => (
      <>
        <Badge text={program ? "running" : retryInMs > 0 ? "backoff" : "waits"} />{" "}
        <span class="quiet name">
          {program ?? (retryInMs > 0 && `for ${durationText(retryInMs)}`)}
        </span>
      </>
    ),
  ],
  ["Age", ({ ageMs }) => durationText(ageMs), "number"],
  ["Attempts", ({ attempts }) => wholeNumber(attempts), "number"],
  [
    "Progress",
    ({ progress, progressBase64 }) => (
      <Text text={textOf({ content: progress, contentBase64: progressBase64 }, 0)} />
    ),
  ],
  ["Last error", ({ lastError }) => <Text text={lastError} />],
];

export function QueueTable({
  rows,
  empty,
}: {
  readonly rows: readonly Json<Queue>[];
  readonly empty?: string;
}): VNode {
  return <Table label="Queues" rows={rows} keyOf={nameOf} columns={QUEUE_COLUMNS} empty={empty} />;
}

export function QueuesPage(): VNode {
  const empty =
    "No queue that you may view has tasks or programs. Agents queue tasks with ctx.task, and outside programs run them.";
  return (
    <>
      <PageHead title="Queues" />
      <Card title="Queues of tasks">
        <Loaded load={useStore(queues)}>{(all) => <QueueTable rows={all} empty={empty} />}</Loaded>
        <Command text={commandText("task queues")} />
      </Card>
    </>
  );
}

export function QueuePage(queue: QueueName): VNode {
  const name = nameOf(queue);
  return (
    <>
      <PageHead title={name} above={<a href="#/queues">Queues</a>} />
      <Card title="Now">
        <Loaded load={useStore(queues)}>
          {(all) => (
            <QueueTable
              rows={all.filter((each) => nameOf(each) === name)}
              empty="This queue has no tasks and no programs, or you may not view its namespace."
            />
          )}
        </Loaded>
      </Card>
      <Card title="Oldest tasks">
        <Guarded permission="contents.read" resource={queue.namespace}>
          <Tasks namespace={queue.namespace} name={queue.name} />
          <Command text={commandText("task list", [name])} />
        </Guarded>
      </Card>
    </>
  );
}

function Tasks({ namespace, name }: QueueName): VNode {
  const path = `queues/${encodeURIComponent(namespace)}/${encodeURIComponent(name)}/tasks`;
  // Seldom, because the audit log records reads of contents.
  const found = useRead<ListTasksResponse>(path, {}, SELDOM_MS);
  return (
    <Loaded load={found}>
      {({ tasks }) => (
        <Table
          label="Tasks"
          rows={tasks}
          // Agents may give several tasks the same idempotency key.
          keyOf={(task) => String(tasks.indexOf(task))}
          columns={TASK_COLUMNS}
          empty="No task waits or runs."
        />
      )}
    </Loaded>
  );
}
