/**
 * Serves a queue of tasks. ServeTasks in task.proto has the rules.
 *
 * Owns the attempts, from their task until a node has answered their final report. They outlast the streams.
 */
import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { type ClientDuplexStream, type ServiceError, status } from "@grpc/grpc-js";
import {
  ServeTasksRequest,
  type ServeTasksResponse,
  type Task as TaskMessage,
  type TaskReport,
  TaskReportKind,
  TaskServiceService,
  type TaskTerms,
} from "../../src/gen/caxton/v1/task.ts";
import { CaxtonError, statusError } from "./caxton-error.ts";
import type { Channel } from "./channel.ts";
import { LAPSED, STOPPING, TaskAttempt, type TaskHandler } from "./task-attempt.ts";
import { Pieces } from "./task-pieces.ts";

const SLOTS_DEFAULT = 10;
const LEASE_DEFAULT_MS = 30_000;
const REPORTS_MAX = 1000;
const REQUEST_BYTES = 1024 * 1024;
/** Size of the reports that may wait for the connection. Heartbeats wait behind them. */
const UNWRITTEN_BYTES = 256 * 1024;
const BACKOFF_FIRST_MS = 50;
/** Time that the default lease lasts after a stream has broken. */
const BROKEN_LEASE_MS = 5000;
/** Below BROKEN_LEASE_MS. */
const BACKOFF_MAX_MS = 1000;
/** Interval of the checks for lapsed leases and for a silent node. */
const CHECK_MS = 100;
/** Time for which a stop waits for answers after its last handler. Without `abort` it waits for a lease, if that is longer. */
const STOP_WAIT_MS = 5000;

export interface ServeOptions {
  /** Tasks that this program runs at once. Default: 10. */
  readonly slots?: number | undefined;
  /** Tasks that all programs of the queue run at once. If programs differ, the lowest limit counts. Default: no limit. */
  readonly queueSlots?: number | undefined;
  /**
   * Time without a renewal after which an attempt counts as lost. Set it if handlers block the event loop for long.
   * Default: 30,000, but only 5,000 once the node has seen the connection break.
   */
  readonly leaseMs?: number | undefined;
  /** Called for problems that don't stop the program: a lost connection, or a result that may be lost. By default they go to standard error. */
  readonly onWarning?: ((text: string) => void) | undefined;
}

export interface TaskServer {
  /** Resolves when a node has first admitted the program. Rejects like `closed`. */
  readonly ready: Promise<void>;
  /**
   * Resolves after `stop`, or when the client is closed. Rejects if a node refuses the program for good, such as for a missing permission.
   * Until `stop`, it waits for any outage.
   */
  readonly closed: Promise<void>;
  /**
   * Takes no further tasks, and resolves when the running ones have ended and their results are durable. `abort` also aborts their signals.
   * If no node confirms a result for a lease, or for 5 s with `abort`, it drops the rest with a warning.
   */
  stop(options?: { readonly abort?: boolean }): Promise<void>;
}

type Stream = ClientDuplexStream<ServeTasksRequest, ServeTasksResponse>;

export class QueueServer implements TaskServer {
  readonly closed: Promise<void>;
  readonly #whenAdmitted: Promise<void>;
  readonly #channel: Channel;
  readonly #handler: TaskHandler;
  readonly #offer: ServeTasksRequest;
  readonly #leaseMs: number;
  readonly #warn: (text: string) => void;
  readonly #attempts = new Map<string, TaskAttempt>();
  /** Attempts with a report that is not written on the present stream. */
  readonly #due = new Set<TaskAttempt>();
  /** Attempts whose final report is written on the present stream. */
  readonly #written = new Set<TaskAttempt>();
  /** Attempts whose handler has not been called, each with the function that calls it. */
  readonly #unstarted = new Map<TaskAttempt, () => void>();
  #admitted!: () => void;
  #resolveClosed!: () => void;
  /** Time at which a stop has found all handlers ended. */
  #idleMs: number | undefined;
  /** Undefined between streams, and when this side is closed. */
  #stream: Stream | undefined;
  /** Set when the present stream's node has sent them. */
  #terms: TaskTerms | undefined;
  #pieces = new Pieces();
  /** Size of the reports that the present stream's connection has not taken. */
  #unwritten = { bytes: 0 };
  /** Ends the present stream. */
  #giveUp = (): void => undefined;
  #heardMs = 0;
  #checkedMs = performance.now();
  /** Time of the check before the last one. What is read now has arrived after it. */
  #readMs = this.#checkedMs;
  #wasBusy = false;
  #heartbeatAtMs = 0;
  #isFlushing = false;
  #isDraining = false;
  #isAborting = false;

  constructor(channel: Channel, queue: string, handler: TaskHandler, options: ServeOptions) {
    const [namespace, name, ...rest] = queue.split("/");
    if (name === undefined || rest.length > 0)
      throw new RangeError(`A queue is named namespace/name, not "${queue}"`);
    const { slots = SLOTS_DEFAULT, queueSlots = 0, leaseMs = 0 } = options;
    for (const [key, value] of Object.entries({ slots, queueSlots, leaseMs }))
      if (value !== value >>> 0)
        throw new RangeError(`${key} must be a whole number, not ${value}`);
    const host = hostname()
      .replaceAll(/[^\w.-]/g, "")
      .slice(0, 64);
    const program = `${host}-${process.pid}-${randomBytes(4).toString("hex")}`;
    const offer = { namespace: namespace!, queue: name, program, slots, queueSlots };
    this.#offer = ServeTasksRequest.create({ ...offer, leaseMs, takesPieces: true });
    this.#leaseMs = leaseMs || LEASE_DEFAULT_MS;
    this.#channel = channel;
    this.#handler = handler;
    this.#warn =
      options.onWarning ?? ((text) => process.stderr.write(`caxton: ${queue}: ${text}\n`));
    const admitted = new Promise<void>((resolve) => (this.#admitted = resolve));
    this.closed = new Promise((resolve, reject) => {
      this.#resolveClosed = resolve;
      this.#serve().then(resolve, reject);
    });
    this.#whenAdmitted = admitted;
  }

  /** Made on request, so that a refusal is an unhandled rejection if the program awaits neither this nor `closed`. */
  get ready(): Promise<void> {
    return Promise.race([this.#whenAdmitted, this.closed]);
  }

  stop({ abort = false } = {}): Promise<void> {
    this.#isDraining = true;
    this.#isAborting ||= abort;
    if (abort) this.#abortAll(STOPPING);
    this.#heartbeat();
    this.#closeIfDone();
    return this.closed;
  }

  #isDone(): boolean {
    return this.#channel.isClosed || this.#isDrained();
  }

  /** An aborting stop holds the unstarted tasks until `done`, which releases them without the cost of an attempt. */
  #isDrained(): boolean {
    const released = this.#isAborting ? this.#unstarted.size : 0;
    return this.#isDraining && this.#attempts.size === released;
  }

  async #serve(): Promise<void> {
    const checks = setInterval(() => this.#check(), CHECK_MS);
    try {
      for (let failures = 0; !this.#isDone();) {
        const error = await this.#serveStream();
        const wasAdmitted = this.#terms !== undefined;
        this.#terms = undefined;
        if (this.#isDone()) return;
        if (!this.#mayPass(error, wasAdmitted)) throw error;
        failures = wasAdmitted ? 1 : failures + 1;
        // The reason may change, so this repeats about once a minute.
        if (failures % 100 === 2) this.#warn(`can't serve, and keeps trying: ${error.message}`);
        const delayMs = Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS * 2 ** (failures - 1));
        await delay(delayMs * (0.5 + Math.random() / 2));
      }
    } finally {
      clearInterval(checks);
      this.#abortAll(STOPPING);
    }
  }

  #mayPass(error: Error, wasAdmitted: boolean): boolean {
    if (!(error instanceof CaxtonError)) return false;
    // A node ends a stream when its token expires. If the next token is refused too, the stream is not admitted.
    if (error.status === "UNAUTHENTICATED") return wasAdmitted && this.#channel.renewsToken;
    return (
      error.retryable || error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED"
    );
  }

  /** Resolves with the reason why the stream has ended. */
  async #serveStream(): Promise<Error> {
    const channel = this.#channel;
    try {
      const route = await channel.route(Date.now() + this.#leaseMs / 2, new Set());
      if (this.#isDone()) return new Error("The program has stopped.");
      const stream = channel.duplex(TaskServiceService.serveTasks, route);
      const ended = await this.#run(stream);
      return channel.failure(ended, route);
    } catch (error) {
      return error as Error;
    }
  }

  #run(stream: Stream): Promise<ServiceError> {
    return new Promise((resolve) => {
      let isEnded = false;
      const end = (error: ServiceError): void => {
        if (isEnded) return;
        isEnded = true;
        this.#stream = undefined;
        stream.cancel();
        resolve(error);
      };
      this.#giveUp = () => end(statusError(status.UNAVAILABLE, "The node does not answer."));
      stream.on("data", (response: ServeTasksResponse) => isEnded || this.#received(response));
      stream.on("drain", () => this.#flushSoon());
      // The status may overtake the last responses.
      stream.on("error", (error) => setImmediate(end, error as ServiceError));
      stream.on("end", () =>
        setImmediate(end, statusError(status.UNAVAILABLE, "The stream has ended.")),
      );
      this.#stream = stream;
      this.#heardMs = performance.now();
      [this.#pieces, this.#unwritten] = [new Pieces(), { bytes: 0 }];
      this.#written.clear();
      for (const attempt of this.#attempts.values()) {
        if (attempt.final?.kind !== TaskReportKind.SUCCEEDED)
          attempt.progress = attempt.newestProgress;
        this.#due.add(attempt);
      }
      this.#offer.stream++;
      stream.write({
        ...this.#offer,
        held: [...this.#attempts.keys()],
        draining: this.#isDraining,
      });
    });
  }

  #received({ terms, tasks, renewed, stop, accepted, refused }: ServeTasksResponse): void {
    const nowMs = (this.#heardMs = performance.now());
    if (terms !== undefined) {
      this.#terms = terms;
      this.#heartbeatAtMs = nowMs + terms.heartbeatMs;
      this.#admitted();
      this.#flushSoon();
    }
    for (const lease of renewed) {
      const attempt = this.#attempts.get(lease);
      if (attempt !== undefined) [attempt.renewedMs, attempt.confirmedMs] = [nowMs, this.#readMs];
      // A stop waits for a large result that is on its way.
      const isLarge = bytesOf(attempt?.final) > (this.#terms!.pieceBytes || Infinity);
      if (isLarge && !this.#isAborting) this.#idleMs = undefined;
    }
    const safeMs = this.#offer.leaseMs || BROKEN_LEASE_MS;
    for (const lease of stop) {
      const attempt = this.#attempts.get(lease);
      attempt?.abort(attempt.ended(safeMs));
    }
    for (const lease of accepted) this.#forget(lease);
    for (const lease of refused) {
      const attempt = this.#forget(lease);
      if (attempt?.final?.kind === TaskReportKind.SUCCEEDED && attempt.ended(safeMs) === LAPSED)
        this.#warn("a result may have come too late: its lease had lapsed");
    }
    for (const item of this.#stream === undefined ? [] : tasks) {
      const task = this.#pieces.join(item);
      if (task !== undefined) this.#take(task);
    }
    this.#startFresh();
    this.#closeIfDone();
  }

  #take(task: TaskMessage): void {
    const [attempt, terms] = [new TaskAttempt(task, this.#readMs), this.#terms!];
    const changed = (): void => {
      this.#due.add(attempt);
      this.#flushSoon();
    };
    this.#attempts.set(task.lease, attempt);
    this.#unstarted.set(
      attempt,
      () => void attempt.run(task, this.#handler, terms, changed).then(changed),
    );
  }

  /** A task that has waited behind other handlers, or while the process was frozen, may have lost its lease. It waits for a renewal. */
  #startFresh(): void {
    for (const [attempt, start] of this.#unstarted) {
      // A handler that this loop has called may have stopped the program.
      if (this.#isAborting) return;
      if (!attempt.isAborted && performance.now() - attempt.confirmedMs > this.#leaseMs / 2)
        continue;
      this.#unstarted.delete(attempt);
      start();
    }
  }

  #forget(lease: string): TaskAttempt | undefined {
    const attempt = this.#attempts.get(lease);
    this.#attempts.delete(lease);
    if (attempt !== undefined) this.#written.delete(attempt);
    // A stop waits for as long as its reports make progress.
    this.#idleMs = undefined;
    return attempt;
  }

  #flushSoon(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    setImmediate(() => {
      this.#isFlushing = false;
      if (this.#terms === undefined) return;
      // While the connection takes no more data, newer progress replaces the progress that waits.
      while (this.#isWritable() && this.#due.size > 0) this.#writeReports(this.#terms);
    });
  }

  #isWritable(): boolean {
    return this.#stream?.writableNeedDrain === false && this.#unwritten.bytes < UNWRITTEN_BYTES;
  }

  #writeReports({ pieceBytes }: TaskTerms): void {
    const reports: TaskReport[] = [];
    let bytes = 0;
    for (const attempt of this.#due) {
      const { progress, final } = attempt;
      const mostBytes = bytesOf(progress) + Math.min(bytesOf(final), pieceBytes || Infinity);
      const isFull = bytes + mostBytes > REQUEST_BYTES || reports.length + 2 > REPORTS_MAX;
      if (isFull && reports.length > 0) break;
      const next = final && this.#pieces.cut(final, pieceBytes, attempt.isEnded);
      for (const report of [progress, next]) if (report !== undefined) reports.push(report);
      bytes += bytesOf(progress) + bytesOf(next);
      attempt.progress = undefined;
      if (next !== undefined && next.kind !== TaskReportKind.PIECE) this.#written.add(attempt);
      if (final === undefined || this.#written.has(attempt)) this.#due.delete(attempt);
    }
    if (reports.length === 0) return;
    const unwritten = this.#unwritten;
    unwritten.bytes += bytes;
    this.#stream!.write({ ...NO_FIELDS, reports }, () => {
      unwritten.bytes -= bytes;
      if (this.#due.size > 0) this.#flushSoon();
    });
  }

  #heartbeat(): void {
    const held = [...this.#attempts.values()].filter((each) => !this.#written.has(each));
    const draining = this.#isDraining;
    this.#stream?.write({ ...NO_FIELDS, held: held.map(({ lease }) => lease), draining });
  }

  #check(): void {
    const nowMs = performance.now();
    const leaseMs = this.#leaseMs;
    // A task may still be arriving from before the freeze, and would pass for a new one.
    if (nowMs - this.#checkedMs > leaseMs) this.#giveUp();
    // A process that was busy reads its sockets first.
    const wasBusy = nowMs - this.#checkedMs > 2 * CHECK_MS && !this.#wasBusy;
    [this.#readMs, this.#checkedMs, this.#wasBusy] = [this.#checkedMs, nowMs, wasBusy];
    if (this.#terms !== undefined && nowMs >= this.#heartbeatAtMs) {
      this.#heartbeatAtMs = nowMs + this.#terms.heartbeatMs;
      this.#heartbeat();
    }
    if (wasBusy) return;
    // An unstarted task waits for the node's answer, because its lease may have outlasted an outage.
    for (const attempt of this.#attempts.values())
      if (nowMs - attempt.renewedMs > leaseMs && !this.#unstarted.has(attempt))
        attempt.abort(LAPSED);
    if (nowMs - this.#heardMs > leaseMs / 2) this.#giveUp();
    this.#startFresh();
    if (this.#isDraining) this.#closeIfOverdue(nowMs);
  }

  #closeIfOverdue(nowMs: number): void {
    const begun = [...this.#attempts.values()].filter((each) => !this.#unstarted.has(each));
    const isRunning = begun.some(({ final }) => final === undefined);
    this.#idleMs = isRunning ? undefined : (this.#idleMs ?? nowMs);
    const waitMs = Math.max(STOP_WAIT_MS, this.#isAborting ? 0 : this.#leaseMs);
    if (nowMs - (this.#idleMs ?? nowMs) <= waitMs) return;
    // Ends the stream without `done`, which would make the node run these tasks again as unstarted.
    this.#giveUp();
    this.#attempts.clear();
    this.#unstarted.clear();
    // The search for a node may take much longer.
    this.#resolveClosed();
    if (begun.length > 0)
      this.#warn(`stopped without a node's answer: ${begun.length} results or errors may be lost`);
  }

  #closeIfDone(): void {
    if (!this.#isDone()) return;
    // After `done`, the node would run the tasks of a closed client again, as if they had not begun.
    this.#stream?.end({ ...NO_FIELDS, done: this.#isDrained() });
    this.#stream = undefined;
  }

  #abortAll(why: string): void {
    for (const attempt of this.#attempts.values()) attempt.abort(why);
  }
}

const NO_FIELDS = ServeTasksRequest.create();

function bytesOf(report: TaskReport | undefined): number {
  return report === undefined ? 0 : report.content.length + report.error.length;
}
