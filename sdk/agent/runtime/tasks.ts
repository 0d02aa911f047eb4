/** Runs tasks in outside programs (see src/actors/message/task-headers.ts). */
import type { Content, Message, MessageOptions, TaskOptions } from "caxton";
import { REQUEST } from "../../../src/actors/message/envelope-codes.ts";
import {
  PROGRESS_ADDRESS,
  PROGRESS_HEADER,
  TASK_ADDRESS,
  TASK_HEADERS,
} from "../../../src/actors/message/task-headers.ts";
import { isShielded } from "./cancellation.ts";
import { draftOf } from "./draft.ts";
import { ask, endAsk, type Handler, SHIELDED } from "./handlers.ts";

const RULES = Object.keys(TASK_HEADERS) as (keyof typeof TASK_HEADERS)[];

/** Other values share their text with unrelated work: `null`, objects, rounded numbers and lone surrogates. The node refuses an empty key. */
function isKey(value: unknown): boolean {
  if (typeof value === "string") return value.isWellFormed();
  return typeof value === "bigint" || Number.isSafeInteger(value);
}

/** Returns undefined for most tasks, because even empty options are costly to encode in the interpreter. */
function messageOptionsOf(
  options: TaskOptions,
  given: Record<string, string> | undefined,
): MessageOptions | undefined {
  let headers = given;
  for (let i = 0; i < RULES.length; i++) {
    const value = options[RULES[i]!];
    if (value === undefined) continue;
    const text = RULES[i] === "idempotencyKey" && !isKey(value) ? "" : String(value);
    headers = { ...headers, [TASK_HEADERS[RULES[i]!]]: text };
  }
  const { contentType } = options;
  return (headers ?? contentType) === undefined ? undefined : { contentType, headers };
}

export function runTask(
  handler: Handler,
  queue: string,
  input: Content,
  options: TaskOptions,
): Promise<Message> {
  const { timeoutMs, signal, onProgress } = options;
  const shield = isShielded() ? SHIELDED : undefined;
  const draft = draftOf(input, REQUEST, messageOptionsOf(options, shield?.headers));
  // A timeout that is not a number counts as 0, as in setTimeout.
  const given: unknown = timeoutMs ?? Infinity;
  const task = ask(handler, TASK_ADDRESS + queue, draft, Number(given) || 0, signal);
  if (onProgress === undefined) return task.reply;

  let watcher: number | undefined;
  let isOver = false;
  let callback: unknown;
  const watch = async (): Promise<void> => {
    for (let seen = "0"; !isOver;) {
      const to = `${PROGRESS_ADDRESS}${task.number}-${seen}`;
      const { number, reply } = ask(handler, to, draftOf("", REQUEST, shield), Infinity);
      watcher = number;
      // Whatever fails this ask also fails the task's.
      const progress = await reply.catch(() => undefined);
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- the task may have ended during the wait
      if (progress === undefined || isOver) return;
      seen = progress.headers[PROGRESS_HEADER]!;
      await (callback = onProgress(progress));
    }
  };
  return new Promise<Message>((resolve, reject) => {
    // Otherwise a slow callback could overwrite what the handler does with the result, and its error would be lost.
    const settle = (): void => {
      isOver = true;
      void Promise.resolve(signal?.aborted === true ? undefined : callback).then(
        () => resolve(task.reply),
        reject,
      );
    };
    task.reply.then(settle, settle);
    watch().catch(reject);
  }).finally(() => {
    for (const number of [task.number, watcher]) if (number !== undefined) endAsk(handler, number);
  });
}
