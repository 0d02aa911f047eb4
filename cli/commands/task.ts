import { Option } from "commander";
import type { OpenTask, Queue } from "../../src/gen/caxton/v1/task.ts";
import { agentName, delayMs, positiveInteger } from "../arguments.ts";
import { type Column, durationText } from "../output.ts";
import { textOf } from "../plain.ts";
import { Command, withWatch } from "../session.ts";
import { COMMAND_HELP } from "../tasks/command-rules.ts";
import type { ServeFlags } from "../tasks/serve-command.ts";

const QUEUE = ["<queue>", "name, or namespace/name", agentName] as const;
type QueueName = ReturnType<typeof agentName>;

const CELL_LENGTH_MAX = 60;

const QUEUE_COLUMNS: readonly Column<Queue>[] = [
  { title: "NAMESPACE", value: (queue) => queue.namespace, isName: true },
  { title: "NAME", value: (queue) => queue.name, isName: true },
  {
    title: "STATUS",
    value: ({ programs }) => (programs > 0 ? "served" : "unserved"),
    isStatus: true,
  },
  { title: "WAITING", value: (queue) => queue.waiting },
  { title: "RUNNING", value: (queue) => queue.running },
  {
    title: "OLDEST",
    value: (queue) => (queue.waiting > 0 ? durationText(queue.oldestWaitingMs) : ""),
  },
  { title: "PROGRAMS", value: (queue) => queue.programs },
  { title: "SLOTS", value: (queue) => queue.slots },
  { title: "QUEUE-SLOTS", value: (queue) => queue.queueSlots || "", wide: true },
];

function taskColumns(isWide: boolean): Column<OpenTask>[] {
  const cut = (text: string): string =>
    isWide || text.length <= CELL_LENGTH_MAX ? text : `${text.slice(0, CELL_LENGTH_MAX - 1)}…`;
  return [
    { title: "KEY", value: (task) => task.idempotencyKey, isName: true },
    { title: "SENDER", value: (task) => task.sender },
    { title: "STATUS", value: statusOf, isStatus: true },
    { title: "AGE", value: (task) => durationText(task.ageMs) },
    { title: "ATTEMPTS", value: (task) => task.attempts },
    { title: "PROGRAM", value: (task) => task.program, wide: true },
    {
      title: "PROGRESS",
      value: ({ progress }) => cut(textOf(progress) ?? `${progress.length} bytes`),
    },
    { title: "LAST-ERROR", value: (task) => cut(task.lastError) },
  ];
}

function statusOf({ program, retryInMs }: OpenTask): string {
  if (program !== "") return "running";
  return retryInMs > 0 ? `backoff for ${durationText(retryInMs)}` : "waiting";
}

export function taskCommand(): Command {
  const command = new Command("task").description("run the tasks of agents, and list their queues");
  command
    .command("serve")
    .summary("run a command for each task of a queue, until interrupted")
    .description(COMMAND_HELP)
    .usage("[options] <queue> -- <command> [args...]")
    .argument(...QUEUE)
    .argument("<command>", "program to run, without a shell")
    .argument("[args...]", "its arguments")
    .option("--slots <n>", "commands that run at once", positiveInteger, 10)
    .option(
      "--queue-slots <n>",
      "tasks that all programs of the queue run at once",
      positiveInteger,
    )
    .option(
      "--lease <duration>",
      "time without contact after which an attempt counts as lost (default: 30s, or 5s after a broken connection)",
      delayMs,
    )
    .addOption(
      new Option("--grace <duration>", "time between SIGTERM and SIGKILL when a command must stop")
        .argParser(delayMs)
        .default(10_000, "10s"),
    )
    .inSession(
      async ({ client }, queue: QueueName, file: string, args: string[], flags: ServeFlags) => {
        const { serveCommand } = await import("../tasks/serve-command.ts");
        await serveCommand(client, `${queue.namespace}/${queue.name}`, { file, args }, flags);
      },
    );
  withWatch(command.command("queues"))
    .description("list the queues that have tasks or programs")
    .option("--namespace <namespace>", "only this namespace", "")
    .inWatchedSession(async ({ client, printer }, options: { namespace: string }) => {
      printer.rows((await client.tasks.listQueues(options)).queues, QUEUE_COLUMNS);
    });
  withWatch(command.command("list"))
    .description("list the oldest tasks of a queue")
    .argument(...QUEUE)
    .option("--limit <n>", "most tasks to list, up to 1000", positiveInteger, 100)
    .inWatchedSession(
      async ({ client, printer }, { namespace, name }: QueueName, { limit }: { limit: number }) => {
        const { tasks } = await client.tasks.listTasks({ namespace, queue: name, tasksMax: limit });
        printer.rows(tasks, taskColumns(printer.isWide));
      },
    );
  return command;
}
