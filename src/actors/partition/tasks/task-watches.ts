/** The long polls of the nodes that serve queues. An answer is only a hint, so it does not wait for a commit. */
import { type TaskWatch, WATCH_MS } from "./task-protocol.ts";

interface Watch {
  readonly key: string;
  readonly untilMs: number;
  answer(count: number): void;
}

export class TaskWatches {
  /** Ordered by `untilMs`. */
  readonly #all = new Set<Watch>();
  readonly #byKey = new Map<string, Set<Watch>>();

  get nextTickMs(): number {
    return this.#all.size === 0 ? Infinity : this.#all.values().next().value!.untilMs;
  }

  add({ queue, until }: TaskWatch, nowMs: number, answer: (count: number) => void): void {
    const watch = { key: `${until} ${queue}`, untilMs: nowMs + WATCH_MS, answer };
    this.#all.add(watch);
    this.#byKey.getOrInsertComputed(watch.key, () => new Set()).add(watch);
  }

  wake(queue: string, until: TaskWatch["until"], count: number): void {
    for (const watch of this.#byKey.get(`${until} ${queue}`) ?? []) this.#end(watch, count);
  }

  tick(nowMs: number): void {
    for (const watch of this.#all) {
      if (watch.untilMs > nowMs) return;
      this.#end(watch, 0);
    }
  }

  #end(watch: Watch, count: number): void {
    this.#all.delete(watch);
    const same = this.#byKey.get(watch.key)!;
    same.delete(watch);
    if (same.size === 0) this.#byKey.delete(watch.key);
    watch.answer(count);
  }
}
