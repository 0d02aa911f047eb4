/** Splits a readable stream into two branches. It reads one chunk at a time, whenever either branch wants one. */
import { Readable, type ReadResult, type Source } from "./readable.ts";
import { later, type Lock, type Waiter, withResolvers } from "./scheduling.ts";

/** The source of a branch. */
class Branch implements Source {
  readonly tee: Tee;
  isCancelled = false;
  reason: unknown;

  constructor(tee: Tee) {
    this.tee = tee;
  }

  pull(branch: Readable): void {
    this.tee.pull(branch);
  }

  cancel(reason: unknown): Promise<unknown> {
    this.isCancelled = true;
    this.reason = reason;
    return this.tee.cancel();
  }
}

function give(branch: Readable, chunk: unknown): void {
  if (!branch.isOpen) return;
  branch.mayRenew = true;
  branch.enqueue(chunk);
  branch.mayRenew = false;
}

export class Tee implements Lock, Waiter<ReadResult> {
  readonly readable: Readable;
  readonly sources = [new Branch(this), new Branch(this)] as const;
  readonly branches: readonly [Readable, Readable];
  isReading = false;
  /** A branch that has asked for more during the read. */
  wanting: Readable | undefined;
  /** The first branch that is cancelled waits for the second one, or for the end of the stream. */
  cancelled: PromiseWithResolvers<unknown> | undefined;
  isOver = false;

  constructor(readable: Readable) {
    readable.acquire(this);
    this.readable = readable;
    this.branches = [this.branchOf(this.sources[0]), this.branchOf(this.sources[1])];
    if (readable.state === "errored") this.changed();
    this.branches[0].watcher.watch(undefined);
    this.branches[1].watcher.watch(undefined);
  }

  branchOf(source: Source): Readable {
    return new Readable(source, 1);
  }

  pull(branch: Readable): void {
    if (this.isReading) this.wanting ??= branch;
    else {
      this.isReading = true;
      this.read(branch);
    }
  }

  read(_branch: Readable): void {
    this.readable.read(this);
  }

  resolve({ value, done }: ReadResult): void {
    if (done) {
      this.close(value);
      this.end();
      return;
    }
    // The chunk waits as long as an error does, so that it does not overtake one.
    later(() => {
      this.wanting = undefined;
      this.distribute(value);
      this.readOn();
    });
  }

  readOn(): void {
    this.isReading = false;
    if (this.wanting !== undefined) this.pull(this.wanting);
  }

  reject(): void {
    // `changed` passes the error on.
  }

  distribute(chunk: unknown): void {
    give(this.branches[0], chunk);
    give(this.branches[1], chunk);
  }

  close(_view: unknown): void {
    this.branches[0].close();
    this.branches[1].close();
  }

  changed(): void {
    const { state, error } = this.readable;
    if (state !== "errored") return;
    later(() => {
      this.branches[0].fail(error);
      this.branches[1].fail(error);
      this.end();
    });
  }

  cancel(): Promise<unknown> {
    const [first, second] = this.sources;
    const cancelled = (this.cancelled ??= withResolvers<unknown>());
    if (first.isCancelled && second.isCancelled) {
      this.cancelled = undefined;
      cancelled.resolve(this.readable.cancel([first.reason, second.reason]));
    } else if (this.isOver) this.end();
    return cancelled.promise;
  }

  end(): void {
    this.isOver = true;
    this.cancelled?.resolve(undefined);
    this.cancelled = undefined;
  }
}
