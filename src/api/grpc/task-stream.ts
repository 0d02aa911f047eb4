/**
 * Serves a stream of ServeTasks. task.proto has the protocol.
 *
 * Owns the responses that have not left.
 * 1. A program that has not read its tasks gets no further ones.
 * 2. The stream is not read while too many answers are unread, or too many bytes of its reports are not durable. In the second case the
 *    node renews the leases itself.
 */
import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { OfferedTask, ProgramEvents, ProgramSession } from "../../actors/contract/index.ts";
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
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
import { encodeTask, endOf, offerOf, progressOf } from "../service/task-service.ts";
import { requestOf } from "./decode.ts";
import { RequestStream } from "./request-stream.ts";

/** Size at which a response takes no further task, and of the unread tasks or answers at which a program is behind. */
const RESPONSE_BYTES = MIB;
/** Approximate size of an answer, or of a task without its content. */
const ITEM_BYTES = 64;
/** Share of limits.inflightBytesMax for the reports of one stream. */
const REPORT_BYTES_SHARE = 1 / 4;

export type TaskStreamCall = ServerDuplexStream<
  ServeTasksRequest | CaxtonError,
  ServeTasksResponse
>;

export interface TaskStreamPorts {
  readonly api: ApiContext;
  readonly call: IncomingCall;
  /** Sends the status. Only its first call has an effect. */
  end(error: CaxtonError | undefined): void;
}

export class TaskStream implements ProgramEvents {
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
  #responseBytes = 0;
  readonly #unread = { bytes: 0, answers: 0 };
  /** Kinds of the final reports that have no answer, by lease. */
  readonly #finals = new Map<string, string>();
  #isEnded = false;

  constructor(stream: TaskStreamCall, ports: TaskStreamPorts) {
    this.#stream = stream;
    this.#ports = ports;
    this.#requests = new RequestStream(stream, ports.api.receiving, this.#refuse);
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
    const resultBytesMax = api.config.current.limits.messageBytesMax;
    this.#queue = offer.queue;
    this.#next(0).terms = { leaseMs: offer.leaseMs, heartbeatMs, resultBytesMax };
    this.#heartbeat = setInterval(() => {
      if (this.#stream.writableLength === 0) this.#next(0);
      if (this.#hasUnsaved) session.renewAll();
    }, heartbeatMs);
    // The partitions would release a lease that `held` lacks before they get its report.
    const held = [...request.held, ...request.reports.map(({ lease }) => lease)];
    this.#take(session, { ...request, held });
  }

  #take(session: ProgramSession, { held, reports, draining, done }: ServeTasksRequest): void {
    session.heard(held, draining);
    for (const report of reports) {
      if (report.kind === TaskReportKind.PROGRESS)
        session.progress(report.lease, progressOf(report));
      else if (!this.#finals.has(report.lease)) this.#finish(session, report);
    }
    if (done) this.#end("done", undefined);
    else this.#regulate();
  }

  #finish(session: ProgramSession, report: TaskReport): void {
    const end = endOf(report, this.#ports.api.config.current.limits.messageBytesMax);
    session.finish(report.lease, end);
    this.#finals.set(report.lease, end.kind);
  }

  get isBehind(): boolean {
    return this.#unread.bytes >= RESPONSE_BYTES;
  }

  task(task: OfferedTask): void {
    const bytes = ITEM_BYTES + task.content.length + (task.progress?.content.length ?? 0);
    this.#next(bytes).tasks.push(encodeTask(task));
    if (this.#responseBytes >= RESPONSE_BYTES) this.#flush();
  }

  answered(lease: string, answer: "renewed" | "stop" | "accepted" | "refused"): void {
    this.#next(ITEM_BYTES)[answer].push(lease);
    this.#unread.answers++;
    const final =
      answer === "accepted" || answer === "refused" ? this.#finals.get(lease) : undefined;
    if (final === undefined) return;
    this.#finals.delete(lease);
    this.#ports.api.metrics.queues.attemptEnded(this.#queue, answer === "refused" ? "late" : final);
  }

  /** Returns the next response, to which the caller adds about `bytes`. */
  #next(bytes: number): ServeTasksResponse {
    this.#responseBytes += bytes;
    this.#unread.bytes += bytes;
    if (this.#response === undefined) setImmediate(() => this.#flush());
    return (this.#response ??= ServeTasksResponse.create());
  }

  #flush(): void {
    const [response, bytes] = [this.#response, this.#responseBytes];
    if (response === undefined || this.#stream.destroyed || this.#stream.writableEnded) return;
    this.#response = undefined;
    this.#responseBytes = 0;
    const { renewed, stop, accepted, refused } = response;
    this.#stream.write(response, () => {
      const wasBehind = this.isBehind;
      this.#unread.bytes -= bytes;
      this.#unread.answers -= renewed.length + stop.length + accepted.length + refused.length;
      if (this.#isEnded) return;
      if (wasBehind) this.#session!.caughtUp();
      this.#regulate();
    });
  }

  saved(): void {
    if (this.#stream.isPaused()) this.#regulate();
  }

  get #hasUnsaved(): boolean {
    const { inflightBytesMax } = this.#ports.api.config.current.limits;
    return this.#session!.unsavedBytes >= inflightBytesMax * REPORT_BYTES_SHARE;
  }

  #regulate(): void {
    const isFull = this.#hasUnsaved || this.#unread.answers * ITEM_BYTES >= RESPONSE_BYTES;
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
    this.#ports.api.openCalls.remove(this.#open);
    this.#ports.end(error);
  }
}
