/**
 * Passes the messages of one socket to its actor.
 *
 * Owns the messages that are not durable yet.
 * 1. One message is in flight, and it is repeated until it is accepted. So none overtakes another. Its number lets the partition drop a repeat.
 * 2. The connection is not read while messages wait. So a client that floods only fills its own buffers.
 */
import { setTimeout as delay } from "node:timers/promises";
import { backoff } from "../../../base/backoff.ts";
import { asCaxtonError, type CaxtonError, ERRORS } from "../../../base/errors.ts";
import type { NumberedFrame } from "./wire.ts";

const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1000;

export interface IntakePorts {
  readonly messagesPerSecond: number;
  /** Resolves when the message is durable. */
  forward(frame: NumberedFrame): Promise<void>;
  pause(): void;
  /** Called when no message is left. */
  drained(): void;
  /** Called when a message can never be accepted. The later ones are dropped. */
  refused(error: CaxtonError): void;
}

export class SocketIntake {
  readonly #ports: IntakePorts;
  #queue: NumberedFrame[] = [];
  #isRunning = false;
  /** The time until which the messages so far have used up the rate. It lags by at most a second, which allows a burst. */
  #usedUntilMs = -Infinity;

  constructor(ports: IntakePorts) {
    this.#ports = ports;
  }

  get isBusy(): boolean {
    return this.#queue.length > 0;
  }

  add(frame: NumberedFrame): void {
    this.#queue.push(frame);
    if (this.#isRunning) this.#ports.pause();
    else void this.#run();
  }

  /** Drops the waiting messages. One that is in flight may still be accepted. */
  clear(): void {
    this.#queue = [];
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let retries = 0; this.isBusy;) {
      const nowMs = performance.now();
      if (this.#usedUntilMs > nowMs) {
        await delay(this.#usedUntilMs - nowMs);
        continue;
      }
      this.#usedUntilMs =
        Math.max(this.#usedUntilMs, nowMs - 1000) + 1000 / this.#ports.messagesPerSecond;
      const queue = this.#queue;
      try {
        await this.#ports.forward(queue[0]!);
        queue.shift();
        retries = 0;
      } catch (thrown) {
        const error = asCaxtonError(thrown);
        if (ERRORS[error.code].retryable) {
          await delay(backoff(retries++, RETRY_MS_MIN, RETRY_MS_MAX), undefined, { ref: false });
        } else {
          this.clear();
          this.#ports.refused(error);
        }
      }
    }
    this.#isRunning = false;
    this.#ports.drained();
  }
}
