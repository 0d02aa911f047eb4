/**
 * Serves the workers' requests to the storage: appends, reads of the log, and blobs. Pauses the partitions while the log
 * is full.
 *
 * Until a frame is durable, none of its answers, requests or messages leave the node, and its worker gets no `committed`.
 */
import type { Clock } from "../../../base/clock.ts";
import type { InFlight } from "../../../base/collections/in-flight.ts";
import type { CaxtonError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import type { Scheduler } from "../../../base/scheduler.ts";
import type { FrameRange, Storage } from "../../../storage/index.ts";
import type { KernelWatcher } from "../../contract/kernel-watcher.ts";
import type { LogAppender } from "../../log/log-appender.ts";
import { LogSpace } from "../../log/log-space.ts";
import type {
  AppendGroup,
  FromWorker,
  PartitionRecovered,
  PostedFrame,
  ReadLog,
} from "../../worker/from-worker.ts";
import type { PartitionLife } from "../partition-life.ts";
import type { BlobRequest, WorkerBlobs } from "./worker-blobs.ts";
import type { Worker } from "./worker-slot.ts";
import { Packer } from "../../worker/packed-bytes.ts";
import type { LogRanges } from "../../worker/to-worker.ts";

export interface WorkerStorageOptions {
  /** Storage that retries failed operations, so that workers simply wait while the storage servers are unreachable. */
  readonly storage: Storage;
  readonly appender: LogAppender;
  readonly blobs: WorkerBlobs;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly watcher: KernelWatcher;
  readonly log: Logger;
  /** Called with durable frames, before their worker is notified. */
  committed(frames: readonly PostedFrame[]): void;
  /** Called with each message from a worker that the pool does not handle itself. */
  received(message: FromWorker): void;
  failed(error: CaxtonError): void;
}

export class WorkerStorage {
  readonly space: LogSpace;
  readonly #options: WorkerStorageOptions;
  readonly #lives: readonly PartitionLife[];
  #isStopping = false;
  #isProbing = false;

  constructor(options: WorkerStorageOptions, lives: readonly PartitionLife[]) {
    const { storage, scheduler, log, appender, blobs } = options;
    this.#options = options;
    this.#lives = lives;
    this.space = new LogSpace({
      log: storage.log,
      scheduler,
      logger: log,
      isWaitedFor: () => appender.isFull,
      reclaim: () => {
        blobs.reclaim();
        for (const life of lives) life.post("request-checkpoint");
      },
      changed: () => {
        for (const life of lives) life.post(this.space.isShort ? "pause" : "resume");
      },
    });
    appender.onFull = () => this.space.refused();
    appender.onSpace = () => this.space.check();
  }

  stop(): void {
    this.#isStopping = true;
    this.#options.appender.stop();
    this.#options.blobs.stop();
    this.space.stop();
  }

  append(worker: Worker, { group, frames, results, requests, messages }: AppendGroup): void {
    const options = this.#options;
    const startMs = options.clock.monotonicMs();
    const frameBytes = frames.map(({ frame }) => frame.length);
    const appended = options.appender.appendGroup(frames).then((lost) => {
      // A stopping node no longer closes partitions that another node has taken over. Returns early, because the worker must not get `committed`, and
      // clients must not get answers, for frames that are not in the log.
      if (lost.length > 0 && this.#isStopping) return;
      // The worker must not get `committed` for a frame that is not in the log, so its partition is closed first.
      for (const { partition, error } of lost) this.#lives[partition]!.fenced(worker, error);
      const taken = new Set(lost.map(({ partition }) => partition));
      options.watcher.committed(options.clock.monotonicMs() - startMs, frameBytes);
      options.committed(frames.filter(({ partition }) => !taken.has(partition)));
      for (const each of requests) {
        // Skips the HTTP requests of a partition that was taken over or closed. Its next owner makes them.
        const isOwn = this.#lives[each.partition]!.isOwned && !taken.has(each.partition);
        if (isOwn) options.received(each);
      }
      for (const each of messages) if (!taken.has(each.partition)) options.received(each);
      const report = (): void => worker.post({ kind: "committed", group });
      if (results !== undefined) options.received(results);
      // Notifies the worker only after the answers to clients and the HTTP requests have been sent. Otherwise a worker on the same CPU core would wake
      // up and delay them.
      if (results === undefined && requests.length === 0) report();
      else options.scheduler.soon(report);
    }, this.#failed);
    track(worker.appends, appended);
  }

  async read(worker: Worker, message: ReadLog): Promise<void> {
    try {
      const pieces = await this.#options.storage.log.readRanges(
        message.partition,
        rangesOf(message),
      );
      const answer = pack(message, pieces);
      worker.post(answer, [answer.bytes.buffer]);
    } catch (error) {
      if (this.#isStopping) return;
      // The read may have failed because another node has taken over the partition and trimmed its log. If so, closes the partition instead of failing.
      const isTakenOver = await this.#findTakeover(worker, message.partition).catch(() => false);
      if (isTakenOver) worker.post(emptyRanges(message));
      else this.#failed(error);
    }
  }

  /** Loads the history of a partition and applies the retention policy to it. Called when the partition was opened. */
  keepHistory(recovered: PartitionRecovered): void {
    this.#options.blobs.recovered([recovered]).catch(this.#failed);
  }

  serveBlobs(worker: Worker, message: BlobRequest): void {
    track(worker.blobRequests, this.#serveBlobs(worker, message).catch(this.#failed));
  }

  async #serveBlobs(worker: Worker, message: BlobRequest): Promise<void> {
    const answer = await this.#options.blobs.serve(message);
    if (message.kind === "trim") this.#trimmed();
    if (answer === undefined) return;
    const bytes = answer.kind === "fetched" ? answer.bytes : undefined;
    if (message.kind === "fetch" && bytes === undefined) {
      // Another node may have taken over the partition and deleted the blob. Closes the partition before answering.
      // Otherwise the worker would quarantine an intact actor and refuse its asks.
      const life = this.#lives[message.partition]!;
      await (life.isOpen ? this.#findTakeover(worker, message.partition) : life.missedBlob());
      if (this.#isStopping) return;
    }
    worker.post(answer, bytes === undefined ? [] : [bytes.buffer as ArrayBuffer]);
  }

  /** Closes the open partitions that another node has taken over. Needed for idle partitions, which make no append that would reveal the takeover. */
  async findTakeovers(): Promise<void> {
    if (this.#isProbing) return;
    this.#isProbing = true;
    try {
      for (const { id, isOpen, worker } of this.#lives) {
        if (isOpen) await this.#findTakeover(worker!, id);
      }
    } catch (error) {
      this.#failed(error);
    }
    this.#isProbing = false;
  }

  /** Returns whether another node has taken over the partition, and if so closes it. */
  async #findTakeover(worker: Worker, partition: number): Promise<boolean> {
    const { appender, storage } = this.#options;
    const error = await appender.findTakeover(storage.log, partition);
    if (error !== undefined) this.#lives[partition]!.fenced(worker, error);
    return error !== undefined;
  }

  #trimmed(): void {
    this.space.check();
    // Requests checkpoints from the partitions that keep the log from being trimmed. If partitions share a log, an idle
    // partition keeps all frames that were written after its newest checkpoint.
    const { heldBackBy } = this.#options.storage.log.usage();
    for (const { partition } of heldBackBy) {
      if (this.#options.blobs.retention.hasHistory(partition)) continue;
      this.#lives[partition]?.post("request-checkpoint");
    }
  }

  readonly #failed = (error: unknown): void => {
    if (!this.#isStopping) this.#options.failed(error as CaxtonError);
  };
}

function track(inFlight: InFlight<Promise<void>>, work: Promise<void>): void {
  const id = inFlight.add(work);
  void work.finally(() => void inFlight.take(id));
}

/** Returns an answer with the requested lengths, filled with zeros. Used for a partition that is being closed, which ignores the bytes. */
function emptyRanges(request: ReadLog): LogRanges {
  return pack(
    request,
    rangesOf(request).map(({ length }) => new Uint8Array(length)),
  );
}

function rangesOf({ ranges }: ReadLog): FrameRange[] {
  const wanted: FrameRange[] = [];
  for (let i = 0; i < ranges.length; i += 3) {
    const [sequence, offset, length] = ranges.subarray(i, i + 3) as unknown as number[];
    wanted.push({ sequence: sequence!, offset: offset!, length: length! });
  }
  return wanted;
}

function pack({ requestId }: ReadLog, pieces: readonly Uint8Array[]): LogRanges {
  const packer = new Packer();
  for (const piece of pieces) packer.add(piece, 0, piece.length);
  const lengths = pieces.map(({ length }) => length);
  return { kind: "ranges", requestId, bytes: packer.finish(), lengths };
}
