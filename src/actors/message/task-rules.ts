/** Reads the queue and the rules of a task from its ask (see task-headers.ts). */
import { plainAddress } from "./address.ts";
import { findHeader, receiverOf } from "./envelope.ts";
import { type AfterRestore, isFromBefore, isMarkedAsOld } from "./old-work.ts";
import { TASK_ADDRESS, TASK_HEADERS } from "./task-headers.ts";

export const QUEUE_NAME = /^[A-Za-z0-9][\w.-]{0,62}$/;
export const QUEUE_NAME_RULE =
  "must be 1 to 63 of A-Z, a-z, 0-9, _, - and dots, with a letter or digit first";

const KEY_LENGTH_MAX = 256;
const RETRY_DELAY_MS_MAX = 60_000;

export interface TaskRules {
  readonly attemptsMax: number;
  readonly attemptTimeoutMs: number;
  /** Delay before the second attempt. */
  readonly retryDelayMs: number;
  /** Set if the agent has chosen the key. */
  readonly idempotencyKey: string | undefined;
}

const DEFAULTS = { attemptsMax: 5, attemptTimeoutMs: 3_600_000, retryDelayMs: 1000 };

export function queueNameOf(envelope: Buffer): string {
  return plainAddress(receiverOf(envelope)).slice(TASK_ADDRESS.length);
}

export function taskRulesOf(envelope: Buffer): TaskRules {
  const numberOf = (name: keyof typeof DEFAULTS): number => {
    const text = findHeader(envelope, 0, TASK_HEADERS[name]);
    return text === undefined ? DEFAULTS[name] : Number(text.trim() || NaN);
  };
  return {
    attemptsMax: numberOf("attemptsMax"),
    attemptTimeoutMs: numberOf("attemptTimeoutMs"),
    retryDelayMs: numberOf("retryDelayMs"),
    idempotencyKey: findHeader(envelope, 0, TASK_HEADERS.idempotencyKey),
  };
}

/** Returns why a task can't be run, or undefined if it can. */
export function taskRefusal(queue: string, options: TaskRules): string | undefined {
  const { attemptsMax, attemptTimeoutMs, retryDelayMs, idempotencyKey: key } = options;
  if (!QUEUE_NAME.test(queue)) return `the queue's name ${QUEUE_NAME_RULE}`;
  if (!(attemptsMax >= 1 && attemptsMax === Math.floor(attemptsMax)))
    return "the most attempts must be a whole number from 1, or infinite";
  if (!(attemptTimeoutMs > 0)) return "the timeout of an attempt must be above 0";
  if (!(retryDelayMs >= 0 && retryDelayMs < Infinity))
    return "the retry delay must be finite and not negative";
  if (key !== undefined && (key === "" || key.length > KEY_LENGTH_MAX))
    return `the idempotency key must be an exact integer, or a well-formed string of 1 to ${KEY_LENGTH_MAX} characters`;
  return undefined;
}

/** Whether the server before a restore may have run the task, and either a retry is forbidden or the program could not detect it. */
export function repeatsOldServer(restore: AfterRestore | undefined, envelope: Buffer): boolean {
  if (restore === undefined || restore.resumed?.repeatsCalls === true) return false;
  const hasSameId = isFromBefore(restore, envelope, 0);
  if (!hasSameId && !isMarkedAsOld(envelope, 0)) return false;
  const { attemptsMax, idempotencyKey } = taskRulesOf(envelope);
  return attemptsMax === 1 || (!hasSameId && idempotencyKey === undefined);
}

/** Returns the delay after a number of failed attempts. It doubles, up to a minute or the first delay. */
export function retryDelayOf({ retryDelayMs }: TaskRules, failures: number): number {
  const grownMs = retryDelayMs * 2 ** Math.min(failures - 1, 32);
  return Math.min(grownMs, Math.max(retryDelayMs, RETRY_DELAY_MS_MAX));
}
