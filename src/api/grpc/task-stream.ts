/**
 * Serves a stream of ServeTasks. task.proto has the protocol.
 *
 * Owns the responses that have not left.
 * 1. A program that has not read its tasks gets no further ones.
 * 2. The stream is not read while too many answers are unread, too many bytes of its reports are not durable, or its result waits for
 *    space. In the last two cases the node renews the leases itself.
 * 3. Tasks are written only as fast as the connection takes them, so that answers don't wait behind them.
 */
import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { OfferedTask, ProgramEvents, ProgramSession } from "../../actors/contract/index.ts";
import { asCaxtonError, type CaxtonError, overloaded } from "../../base/errors.ts";
import { MIB } from "../../base/quantities/units.ts";
import {
  type ServeTasksRequest,
  ServeTasksResponse,
  type TaskReport,
  TaskReportKind,
} from "../../gen/caxton/v1/task.ts";
import type { OpenCall } from "../open-calls.ts";
import { type ApiContext, type IncomingCall, nodeIsStopping } from "../request.ts";
import { servingIn } from "../service/access-rules.ts";
import { endOf, offerOf, progressOf } from "../service/task-service.ts";
import { refusal } from "../service/validate.ts";
import { requestOf } from "./decode.ts";
import { RequestStream } from "./request-stream.ts";
import type { ResultHolder, ResultSpace } from "./result-space.ts";
import { ITEM_BYTES, PIECE_BYTES, ResultPieces, UnsentTasks } from "./task-pieces.ts";

/** Size of the unread tasks or answers at which a program is behind. */
const BEHIND_BYTES = MIB;
/** Share of limits.inflightBytesMax for the reports of one stream. */
const REPORT_BYTES_SHARE = 1 / 4;
/** Time that a piece may take while other results wait for its result. This is about 0.5 Mbit/s. */
const PIECE_MS = 4000;
/** Number of heartbeats by which such a result may fall behind that pace. Ten heartbeats last at most a lease. */
const LATE_HEARTBEATS = 10;

export type TaskStreamCall = ServerDuplexStream<
  ServeTasksRequest | CaxtonError,
  ServeTasksResponse
>;

export interface TaskStreamPorts {
  readonly api: ApiContext;
  readonly space: ResultSpace;
  readonly call: IncomingCall;
  /** Sends the status. Only its first call has an effect. */
  end(error: CaxtonError | undefined): void;
}

export class TaskStream implements ProgramEvents, ResultHolder {
  readonly #stream: TaskStreamCall;
  readonly #ports: TaskStreamPorts;
  readonly #requests: RequestStream;
  readonly #refuse = (error: unknown): void => this.#end("refused", asCaxtonError(error));
  readonly #open: OpenCall = { isStream: true, end: this.#refuse };
  #session: ProgramSession | undefined;
  #queue = "";
  #heartbeat: NodeJS.Timeout | undefined;
  #unwatch: (() => void) | undefined;
  /** The next response, if it has anything yet. */
  #response: ServeTasksResponse | undefined;
  readonly #unsent = new UnsentTasks();
  /** Counts the tasks from their write, and the answers from their arrival, until the connection has taken them. */
  readonly #unread = { taskBytes: 0, answers: 0 };
  readonly #resultBytesMax: number;
  readonly #results: ResultPieces;
  /** Time by which the result has fallen behind while others wait for it. */
  #lateMs = 0;
  /** Kinds of the final reports that have no answer, by lease. */
  readonly #finals = new Map<string, string>();
  #isEnded = false;

  constructor(stream: TaskStreamCall, ports: TaskStreamPorts) {
    this.#stream = stream;
    this.#ports = ports;
    this.#requests = new RequestStream(stream, ports.api.receiving, this.#refuse);
    this.#resultBytesMax = ports.api.config.current.limits.messageBytesMax;
    this.#results = new ResultPieces(this.#resultBytesMax, ports.space, this);
  }

  start(): void {
    const [stream, { openCalls }] = [this.#stream, this.#ports.api];
    stream.once("close", () => this.#end("broken", undefined));
    if (openCalls.isDraining) {
      this.#refuse(nodeIsStopping());
      return;
    }
    openCalls.add(this.#open);
    stream.on("data", (decoded: ServeTasksRequest | CaxtonError) => {
      if (this.#isEnded) return;
      try {
        const request = requestOf(decoded);
        this.#requests.taken(request);
        if (this.#session === undefined) this.#begin(request).catch(this.#refuse);
        else this.#take(this.#session, request);
      } catch (error) {
        this.#refuse(error);
      }
    });
    // grpc-js also ends the requests of a call that was cancelled, or whose connection was lost.
    stream.once("end", () => this.#end("broken", undefined));
  }

  async #begin(request: ServeTasksRequest): Promise<void> {
    const { api, call } = this.#ports;
    this.#stream.pause();
    const access = servingIn(request);
    const offer = await api.pipeline.run(access, call, () =>
      Promise.resolve(request).then(offerOf),
    );
    if (this.#isEnded) return;
    this.#unwatch = api.pipeline.watch(access, call, this.#refuse);
    const session = (this.#session = api.kernel.queues.serve(offer, this));
    const { heartbeatMs } = session;
    const sizes = { resultBytesMax: this.#resultBytesMax, pieceBytes: PIECE_BYTES };
    this.#queue = offer.queue;
    this.#unsent.hasPieces = request.takesPieces;
    this.#next().terms = { leaseMs: offer.leaseMs, heartbeatMs, ...sizes };
    this.#heartbeat = setInterval(() => this.#beat(session), heartbeatMs);
    // The partitions would release a lease that `held` lacks before they get its report.
    const held = [...request.held, ...request.reports.map(({ lease }) => lease)];
    this.#take(session, { ...request, held });
  }

  #take(session: ProgramSession, { held, reports, draining, done }: ServeTasksRequest): void {
    session.heard(held, draining);
    let pieces = 0;
    for (const report of reports) {
      if (report.kind === TaskReportKind.PROGRESS)
        session.progress(report.lease, progressOf(report));
      else if (report.kind !== TaskReportKind.PIECE)
        this.#finish(session, this.#results.complete(report));
      // The node can make a result wait only between requests.
      else if (++pieces > 1) throw refusal({ at: "reports", message: "have more than one piece" });
      else if (this.#results.add(report)) {
        this.#lateMs = 0;
        session.resultBegun(report.lease);
      }
    }
    if (pieces > 0) this.#lateMs = Math.max(0, this.#lateMs - PIECE_MS);
    if (done) this.#end("done", undefined);
    else this.#regulate();
  }

  #beat(session: ProgramSession): void {
    if (this.#stream.writableLength === 0) this.#next();
    if (this.#isHeldBack) session.renewAll();
    else if (!this.#ports.space.isAwaited(this)) this.#lateMs = 0;
    else this.#lateMs += session.heartbeatMs;
    if (this.#lateMs > LATE_HEARTBEATS * session.heartbeatMs)
      this.#refuse(overloaded("The result is too slow, and other results need its space."));
  }

  #finish(session: ProgramSession, report: TaskReport): void {
    if (this.#finals.has(report.lease)) return;
    const end = endOf(report, this.#ports.api.config.current.limits.messageBytesMax);
    session.finish(report.lease, end);
    this.#finals.set(report.lease, end.kind);
  }

  get isBehind(): boolean {
    const { taskBytes, answers } = this.#unread;
    return this.#unsent.bytes + taskBytes + answers * ITEM_BYTES >= BEHIND_BYTES;
  }

  get unsent(): Iterable<string> {
    return this.#unsent.leases;
  }

  withdraw(lease: string): boolean {
    return this.#unsent.delete(lease);
  }

  task(task: OfferedTask): void {
    this.#unsent.add(task);
    if (this.#hasWritableTasks) this.#next();
  }

  get #hasWritableTasks(): boolean {
    return !this.#isEnded && this.#unsent.bytes > 0 && this.#unread.taskBytes < PIECE_BYTES;
  }

  answered(lease: string, answer: "renewed" | "stop" | "accepted" | "refused"): void {
    this.#next()[answer].push(lease);
    this.#unread.answers++;
    const final =
      answer === "accepted" || answer === "refused" ? this.#finals.get(lease) : undefined;
    if (final === undefined) return;
    this.#finals.delete(lease);
    this.#ports.api.metrics.queues.attemptEnded(this.#queue, answer === "refused" ? "late" : final);
  }

  /** Returns the next response, which leaves soon. */
  #next(): ServeTasksResponse {
    if (this.#response === undefined) setImmediate(() => this.#flush());
    return (this.#response ??= ServeTasksResponse.create());
  }

  #flush(): void {
    const response = this.#response;
    if (response === undefined || this.#stream.destroyed || this.#stream.writableEnded) return;
    this.#response = undefined;
    const unsentBytes = this.#unsent.bytes;
    if (this.#hasWritableTasks) response.tasks = this.#unsent.take();
    const taskBytes = unsentBytes - this.#unsent.bytes;
    this.#unread.taskBytes += taskBytes;
    const { renewed, stop, accepted, refused } = response;
    this.#stream.write(response, () => {
      const wasBehind = this.isBehind;
      this.#unread.taskBytes -= taskBytes;
      this.#unread.answers -= renewed.length + stop.length + accepted.length + refused.length;
      if (this.#isEnded) return;
      if (this.#hasWritableTasks) this.#next();
      if (wasBehind) this.#session!.caughtUp();
      this.#regulate();
    });
  }

  spaceFreed(): void {
    if (this.#stream.isPaused()) this.#regulate();
  }

  /** True while the node does not read for a reason of its own. */
  get #isHeldBack(): boolean {
    const { api, space } = this.#ports;
    const unsavedBytesMax = api.config.current.limits.inflightBytesMax * REPORT_BYTES_SHARE;
    return this.#session!.unsavedBytes >= unsavedBytesMax || space.mustWait(this);
  }

  #regulate(): void {
    const isFull = this.#isHeldBack || this.#unread.answers * ITEM_BYTES >= BEHIND_BYTES;
    if (isFull) this.#stream.pause();
    else this.#stream.resume();
  }

  #end(how: Parameters<ProgramSession["close"]>[0], error: CaxtonError | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#flush();
    clearInterval(this.#heartbeat);
    this.#unwatch?.();
    this.#session?.close(how);
    this.#requests.end();
    this.#ports.space.free(this);
    this.#ports.api.openCalls.remove(this.#open);
    this.#ports.end(error);
  }
}
