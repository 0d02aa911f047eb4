/** The long polls of the nodes that serve queues. An answer is only a hint, so it does not wait for a commit. */
import { type TaskPoll, POLL_MS } from "./task-protocol.ts";

interface Poll {
  readonly key: string;
  readonly untilMs: number;
  answer(count: number): void;
}

export class TaskPolls {
  /** Ordered by `untilMs`. */
  readonly #all = new Set<Poll>();
  readonly #byKey = new Map<string, Set<Poll>>();

  get nextTickMs(): number {
    return this.#all.size === 0 ? Infinity : this.#all.values().next().value!.untilMs;
  }

  add({ queue, until }: TaskPoll, nowMs: number, answer: (count: number) => void): void {
    const poll = { key: `${until} ${queue}`, untilMs: nowMs + POLL_MS, answer };
    this.#all.add(poll);
    this.#byKey.getOrInsertComputed(poll.key, () => new Set()).add(poll);
  }

  wake(queue: string, until: TaskPoll["until"], count: number): void {
    for (const poll of this.#byKey.get(`${until} ${queue}`) ?? []) this.#end(poll, count);
  }

  tick(nowMs: number): void {
    for (const poll of this.#all) {
      if (poll.untilMs > nowMs) return;
      this.#end(poll, 0);
    }
  }

  #end(poll: Poll, count: number): void {
    this.#all.delete(poll);
    const same = this.#byKey.get(poll.key)!;
    same.delete(poll);
    if (same.size === 0) this.#byKey.delete(poll.key);
    poll.answer(count);
  }
}
