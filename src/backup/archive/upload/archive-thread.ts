/** Calls ArchiveWriter on the archive thread. A crash fails the pending calls; the next call restarts the thread. */
import { Worker } from "node:worker_threads";
import { entryFile } from "../../../base/assets.ts";
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import { ThreadCalls } from "../../../base/thread-calls.ts";
import type { ArchiveLocation } from "../bucket.ts";
import type { ArchiveWriter } from "./archive-writer.ts";

export class ArchiveThread {
  readonly #location: ArchiveLocation;
  readonly #faultPoint: (name: string) => void;
  #thread: ThreadCalls<ArchiveWriter, Worker> | undefined;
  #isStopped = false;

  constructor(location: ArchiveLocation, faultPoint: (name: string) => void) {
    this.#location = location;
    this.#faultPoint = faultPoint;
  }

  readonly call: ThreadCalls<ArchiveWriter>["call"] = (method, args, transfer) => {
    try {
      if (this.#isStopped) throw new CaxtonError("NOT_READY", "The node is stopping.");
      return (this.#thread ??= this.#start()).call(method, args, transfer);
    } catch (error) {
      return Promise.reject(ensureError(error));
    }
  };

  /** Terminates the thread without waiting, because a request to a folder on a lost file server may never return. */
  stop(): void {
    this.#isStopped = true;
    this.#thread?.port.unref();
    void this.#thread?.port.terminate();
  }

  #start(): ThreadCalls<ArchiveWriter, Worker> {
    const worker = new Worker(entryFile("archive"), {
      workerData: this.#location,
      name: "caxton-archive",
    });
    const calls = new ThreadCalls<ArchiveWriter, Worker>(worker, { faultPoint: this.#faultPoint });
    let why = "it has ended";
    worker.on("error", (error) => (why = ensureError(error).message));
    worker.on("exit", () => {
      this.#thread = undefined;
      calls.fail(new CaxtonError("INTERNAL", `The archive's thread has failed: ${why}`));
    });
    return calls;
  }
}
