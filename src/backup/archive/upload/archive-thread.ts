/** Runs the archive's thread, and calls its ArchiveWriter. If the thread crashes, its calls fail, and the next call starts another. */
import { Worker } from "node:worker_threads";
import { entryFile } from "../../../base/assets.ts";
import { CaxtonError, ensureError, type ErrorCode } from "../../../base/errors.ts";
import type { ArchiveLocation } from "../bucket.ts";
import type { ArchiveWriter } from "./archive-writer.ts";

export interface WriterCall {
  readonly no: number;
  readonly method: keyof ArchiveWriter;
  readonly args: readonly unknown[];
}

export interface WriterAnswer {
  readonly no: number;
  readonly result?: unknown;
  /** Set instead of an answer when the thread passes a point at which tests kill the process. */
  readonly faultPoint?: string;
  readonly failure?: { readonly code: ErrorCode; readonly message: string };
}

export class ArchiveThread {
  readonly #location: ArchiveLocation;
  readonly #faultPoint: (name: string) => void;
  readonly #open = new Map<number, PromiseWithResolvers<unknown>>();
  #lastNo = 0;
  #worker: Worker | undefined;
  #isStopped = false;

  constructor(location: ArchiveLocation, faultPoint: (name: string) => void) {
    this.#location = location;
    this.#faultPoint = faultPoint;
  }

  /** Takes over the buffers in `transfer`. */
  async call<M extends keyof ArchiveWriter>(
    method: M,
    args: Parameters<ArchiveWriter[M]>,
    transfer: readonly ArrayBuffer[] = [],
  ): Promise<Awaited<ReturnType<ArchiveWriter[M]>>> {
    if (this.#isStopped) throw new CaxtonError("NOT_READY", "The node is stopping.");
    const no = ++this.#lastNo;
    const answer = Promise.withResolvers<unknown>();
    this.#worker ??= this.#start();
    this.#worker.postMessage({ no, method, args } satisfies WriterCall, [...transfer]);
    this.#open.set(no, answer);
    return (await answer.promise) as Awaited<ReturnType<ArchiveWriter[M]>>;
  }

  /** Does not wait for the thread, because a request to a folder on a lost file server may never return. */
  stop(): void {
    this.#isStopped = true;
    this.#worker?.unref();
    void this.#worker?.terminate();
  }

  #start(): Worker {
    const worker = new Worker(entryFile("archive"), {
      workerData: this.#location,
      name: "caxton-archive",
    });
    let why = "it has ended";
    worker.on("message", ({ no, result, failure, faultPoint }: WriterAnswer) => {
      if (faultPoint !== undefined) this.#faultPoint(faultPoint);
      const answer = this.#open.get(no);
      this.#open.delete(no);
      if (failure === undefined) answer?.resolve(result);
      else answer?.reject(new CaxtonError(failure.code, failure.message));
    });
    worker.on("error", (error) => (why = ensureError(error).message));
    worker.on("exit", () => {
      this.#worker = undefined;
      const error = new CaxtonError("INTERNAL", `The archive's thread has failed: ${why}`);
      for (const { reject } of this.#open.values()) reject(error);
      this.#open.clear();
    });
    return worker;
  }
}
