/** The methods that list queues and tasks, and the requests of ServeTasks, whose stream ../grpc/task-stream.ts serves. */
import type {
  AttemptEnd,
  OfferedTask,
  ProgramOffer,
  TaskContent,
} from "../../actors/contract/index.ts";
import { QUEUE_NAME, QUEUE_NAME_RULE, splitAgent } from "../../actors/message/index.ts";
import { asCaxtonError, type Finding, shortenMiddle } from "../../base/errors.ts";
import { KIB } from "../../base/quantities/units.ts";
import {
  type ServeTasksRequest,
  type Task,
  type TaskReport,
  TaskReportKind,
  type TaskServiceService,
} from "../../gen/caxton/v1/task.ts";
import type { ApiContext } from "../request.ts";
import type { Methods } from "./method.ts";
import {
  agentFilter,
  checkTypedContent,
  idFindings,
  nameFindings,
  pageRequest,
  refusal,
  refuse,
} from "./validate.ts";

const SLOTS_MAX = 10_000;
const LEASE_MS = { min: 1000, default: 30_000, max: 86_400_000 };
const PROGRESS_BYTES_MAX = 16 * KIB;
const ERROR_CHARACTERS_MAX = 2000;
const NO_BYTES = new Uint8Array();

export function taskService({ kernel }: ApiContext): Methods<TaskServiceService> {
  return {
    listQueues: async (request) => {
      const { namespace: wanted } = agentFilter({ ...request, agent: "" });
      const queues = (await kernel.queues.list()).map(({ queue, ...counts }) => ({
        ...splitAgent(queue),
        ...counts,
      }));
      return { queues: queues.filter(({ namespace }) => (wanted ?? namespace) === namespace) };
    },
    listTasks: async (request) => {
      refuse(queueFindings(request));
      const { pageSize } = pageRequest({ pageSize: request.tasksMax, pageToken: "" }, "tasks_max");
      const tasks = await kernel.queues.tasks(`${request.namespace}/${request.queue}`, pageSize);
      return {
        tasks: tasks.map(({ program = "", progress, ...task }) => ({
          ...task,
          program,
          ...encodeProgress(progress),
        })),
      };
    },
  };
}

function queueFindings({ namespace, queue }: Record<"namespace" | "queue", string>): Finding[] {
  const findings = nameFindings("namespace", namespace);
  return QUEUE_NAME.test(queue)
    ? findings
    : [...findings, { at: "queue", message: QUEUE_NAME_RULE }];
}

/** Throws INVALID_ARGUMENT. */
export function offerOf(request: ServeTasksRequest): ProgramOffer {
  const { namespace, queue, program, stream, slots, queueSlots } = request;
  const leaseMs = request.leaseMs || LEASE_MS.default;
  const within = (at: string, value: number, min: number, max: number): Finding[] =>
    value >= min && value <= max ? [] : [{ at, message: `must be from ${min} to ${max}` }];
  refuse([
    ...queueFindings(request),
    ...idFindings("program", program),
    ...(stream > 0 ? [] : [{ at: "stream", message: "is required" }]),
    ...within("slots", slots, 1, SLOTS_MAX),
    ...within("lease_ms", leaseMs, LEASE_MS.min, LEASE_MS.max),
  ]);
  const lease = { leaseMs, hasDefaultLease: request.leaseMs === 0 };
  return { queue: `${namespace}/${queue}`, program, stream, slots, queueSlots, ...lease };
}

/** Throws MESSAGE_TOO_LARGE. A content that does not fit its type loses the type, because a refusal would end all tasks of the program. */
export function progressOf(report: TaskReport): TaskContent {
  const typed = (contentType: string): TaskContent =>
    contentOf({ ...report, contentType }, PROGRESS_BYTES_MAX, "the limit for progress");
  try {
    return typed(report.contentType);
  } catch {
    return typed("");
  }
}

/** Returns the end that a final report states. A result that no agent could get fails its task, because the program would send it again. */
export function endOf(report: TaskReport, messageBytesMax: number): AttemptEnd {
  // Copies the text, because a slice would keep all of it in memory.
  const error =
    report.error && Buffer.from(shortenMiddle(report.error, ERROR_CHARACTERS_MAX)).toString();
  switch (report.kind) {
    case TaskReportKind.FAILED:
      return { kind: "failed", error };
    case TaskReportKind.REJECTED:
      return { kind: "rejected", error };
    case TaskReportKind.INTERRUPTED:
      return { kind: "interrupted", error };
    case TaskReportKind.SUCCEEDED:
      try {
        return {
          kind: "succeeded",
          ...contentOf(report, messageBytesMax, "limits.messageBytesMax"),
        };
      } catch (thrown) {
        const { message, findings } = asCaxtonError(thrown);
        const why = findings.map((each) => `${each.at} ${each.message}`).join() || message;
        return { kind: "rejected", error: `it has run, but its result is refused: ${why}` };
      }
    default:
      throw refusal({ at: "reports.kind", message: "is unknown" });
  }
}

function contentOf(report: TaskReport, bytesMax: number, limit: string): TaskContent {
  checkTypedContent(report, bytesMax, limit);
  const { content } = report;
  // A view would take the whole request with it to the partition's thread.
  const isSmallPart = 2 * content.length < content.buffer.byteLength;
  const contentType = report.contentType || "application/octet-stream";
  return { contentType, content: isSmallPart ? new Uint8Array(content) : content };
}

export function encodeTask({ progress, timeoutMs, traceparent = "", ...task }: OfferedTask): Task {
  // An ask without a timeout has the highest safe integer as its deadline.
  const isLimited = timeoutMs < Number.MAX_SAFE_INTEGER / 2;
  const limitMs = isLimited ? Math.max(1, Math.floor(timeoutMs)) : 0;
  return { ...task, ...encodeProgress(progress), timeoutMs: limitMs, traceparent, isPiece: false };
}

function encodeProgress(
  progress: TaskContent | undefined,
): Pick<Task, "progress" | "progressContentType"> {
  return {
    progressContentType: progress?.contentType ?? "",
    progress: progress?.content ?? NO_BYTES,
  };
}
