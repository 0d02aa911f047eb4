/**
 * Knows the programs of the queues whose home is this partition, and shares each queue's limit among them.
 *
 * Nothing here is logged: programs repeat their status. A new owner may not have heard from all of them, so it grants no slot before it has
 * a **census**, which lists the running attempts in all partitions.
 */
import type { QueueInfo } from "../../contract/queues.ts";
import { maxOf, minOf, sum } from "../../../base/collections/long-lists.ts";
import type { ProgramAnswer, ProgramAttempts, ProgramStatus } from "./task-protocol.ts";

/** Time without a status after which a program no longer counts as serving. Its slots stay in use for as long as its leases. */
const SERVING_MS = 10_000;
/** Longer than the interval of a program's heartbeats, and than its delay after a broken stream. */
const HEARING_MS = 5000;
/** A node listens only when all its partitions are open, so the hearing begins with the first status, unless that comes this late. */
const HEARING_START_MS_MAX = 60_000;

interface Program extends Pick<ProgramStatus, "stream" | "slots" | "queueSlots" | "used"> {
  readonly heardMs: number;
  readonly untilMs: number;
}

interface HomeQueue {
  readonly programs: Map<string, Program>;
  hasCensus: boolean;
}

type Served = Pick<QueueInfo, "programs" | "slots" | "queueSlots">;

export class QueuePrograms {
  readonly #queues = new Map<string, HomeQueue>();
  #sweptMs = 0;
  #followedMs = -Infinity;
  #hearsUntilMs: number | undefined;

  /** Called when this owner follows another one. A handler may outlast its attempt, and then only its program knows that it has a slot. */
  awaitStatuses(nowMs: number): void {
    this.#followedMs = nowMs;
  }

  /** Takes a program's status. The program may use as many of its wanted slots as are free. */
  update(status: ProgramStatus, nowMs: number): ProgramAnswer {
    if (nowMs - this.#sweptMs > SERVING_MS) this.#sweep(nowMs);
    this.#hearsUntilMs ??=
      nowMs - this.#followedMs < HEARING_START_MS_MAX ? nowMs + HEARING_MS : -Infinity;
    const { program: name, stream, slots, queueSlots, used, wanted, leftMs, census } = status;
    const queue = this.#queues.getOrInsertComputed(status.queue, () => ({
      programs: new Map(),
      hasCensus: false,
    }));
    const { programs } = queue;
    dropLapsed(programs, nowMs);
    if (stream < (programs.get(name)?.stream ?? 0)) return { kind: "limited", free: 0 };
    const own = { stream, slots, queueSlots, used, heardMs: nowMs, untilMs: nowMs + leftMs };
    programs.set(name, own);
    const limit = limitOf(programs);
    // Attempts that begin without a limit are not reported at once.
    if (limit === Infinity) queue.hasCensus = false;
    if (limit === Infinity) return { kind: "unlimited" };
    if (!queue.hasCensus && census === undefined) return { kind: "needs-census" };
    if (!queue.hasCensus) addUnheard(programs, census!, nowMs);
    queue.hasCensus = true;
    const unused = limit - sum(Array.from(programs.values(), (each) => each.used));
    const free = nowMs < this.#hearsUntilMs ? Math.min(unused, 0) : unused;
    own.used += Math.max(0, Math.min(wanted, free));
    return { kind: "limited", free };
  }

  /** Returns the queues that programs serve. */
  served(nowMs: number): Map<string, Served> {
    this.#sweep(nowMs);
    const served = new Map<string, Served>();
    for (const [queue, { programs }] of this.#queues) {
      const slots = [...programs.values()]
        .filter((each) => each.slots > 0 && nowMs - each.heardMs < SERVING_MS)
        .map((each) => each.slots);
      const limit = limitOf(programs);
      const queueSlots = limit === Infinity ? 0 : limit;
      if (slots.length > 0)
        served.set(queue, { programs: slots.length, slots: sum(slots), queueSlots });
    }
    return served;
  }

  #sweep(nowMs: number): void {
    this.#sweptMs = nowMs;
    for (const [name, { programs }] of this.#queues) {
      dropLapsed(programs, nowMs);
      if (programs.size === 0) this.#queues.delete(name);
    }
  }
}

function dropLapsed(programs: Map<string, Program>, nowMs: number): void {
  for (const [name, { untilMs }] of programs) if (untilMs <= nowMs) programs.delete(name);
}

function limitOf(programs: ReadonlyMap<string, Program>): number {
  return minOf(Array.from(programs.values(), ({ queueSlots }) => queueSlots || Infinity));
}

function addUnheard(
  programs: Map<string, Program>,
  census: readonly ProgramAttempts[],
  nowMs: number,
): void {
  for (const [name, attempts] of Map.groupBy(census, ({ program }) => program)) {
    const untilMs = nowMs + maxOf(attempts.map(({ leftMs }) => leftMs));
    const unheard = { stream: 0, slots: 0, queueSlots: 0, heardMs: 0 };
    programs.getOrInsert(name, { ...unheard, used: attempts.length, untilMs });
  }
}
