/**
 * The node's side of one stream of a task program. task.proto has the protocol.
 *
 * Owns the program's slots.
 * 1. Only the program's requests renew its leases, so a program that hangs as a whole loses them.
 * 2. A task that was claimed and can't be delivered is released, which costs it no attempt.
 */
import type { ProgramEvents, ProgramOffer, ProgramSession } from "../../actors/contract/index.ts";
import { decodeMessage, hashAddressText, plainAddress } from "../../actors/message/index.ts";
import {
  type AttemptEnd,
  CLAIM_TASKS_MAX,
  type ClaimedTask,
  type LeaseReport,
  type TaskContent,
} from "../../actors/partition/index.ts";
import { asBuffer } from "../../base/bytes.ts";
import { coalesce } from "../../base/coalesce.ts";
import { CaxtonError } from "../../base/errors.ts";
import { pause } from "../../base/scheduler.ts";
import { type Change, LeaseReports } from "./lease-reports.ts";
import { type Lease, leaseText, parseLease } from "./lease.ts";
import { type QueuePorts, RETRY_MS } from "./queue-ports.ts";
import { QueueSlots } from "./queue-slots.ts";
import { publicFacts } from "./task-facts.ts";

const HEARTBEATS_PER_LEASE = 10;
const HEARTBEAT_MS_MAX = 3000;
const SILENT_HEARTBEATS = 3;
/** Time that a program has for its next stream if this one breaks. */
const BROKEN_LEASE_MS = 5000;
/** Time after which a program asks again for a slot of its queue, unless one of its own tasks ends first. */
const FULL_QUEUE_MS = 200;
/** Leases that a program may hold or have unanswered. A client library stays below twice its slots. */
const LEASES_MAX = 50_000;

/** The part of ./queue-dispatcher.ts that a link uses. */
export interface LinkOwner {
  /** Called when the link may have free slots again. */
  dispatch(): void;
  /** Called when the link has a lease in the partition. */
  watchStops(partition: number): void;
  remove(link: ProgramLink): void;
}

export class ProgramLink implements ProgramSession {
  readonly heartbeatMs: number;
  readonly #ports: QueuePorts;
  readonly #offer: ProgramOffer;
  readonly #events: ProgramEvents;
  readonly #owner: LinkOwner;
  readonly #slots: QueueSlots;
  /** The leases that take a slot. */
  readonly #held = new Map<string, Lease>();
  readonly #reports = new Map<number, LeaseReports>();
  /** Final reports that have no answer yet. */
  readonly #unanswered = new Set<string>();
  /** Slots for claims in flight. */
  #reserved = 0;
  #claims = 0;
  #heardMs: number | undefined;
  #updatedMs = -Infinity;
  #isQueueFull = false;
  #isDraining = false;
  #isClosed = false;
  /** Time for which a lease lasts after a renewal. It has a margin, so that the program gives up an attempt before the node retries it. */
  #leftMs: number;

  constructor(ports: QueuePorts, offer: ProgramOffer, events: ProgramEvents, owner: LinkOwner) {
    this.#ports = ports;
    this.#offer = offer;
    this.#events = events;
    this.#owner = owner;
    this.heartbeatMs = Math.min(HEARTBEAT_MS_MAX, Math.ceil(offer.leaseMs / HEARTBEATS_PER_LEASE));
    this.#leftMs = offer.leaseMs + this.heartbeatMs;
    this.#slots = new QueueSlots(ports, offer, () => ({
      slots: this.#isDraining ? 0 : offer.slots,
      used: this.#held.size,
      leftMs: this.#leftMs,
    }));
  }

  get free(): number {
    const silentMs = this.#ports.clock.monotonicMs() - (this.#heardMs ?? -Infinity);
    const isSilent = silentMs > SILENT_HEARTBEATS * this.heartbeatMs;
    if (isSilent || this.#isDraining || this.#isQueueFull || this.#events.isBehind) return 0;
    return Math.max(0, this.#offer.slots - this.#held.size - this.#reserved);
  }

  heard(held: readonly string[], isDraining: boolean): void {
    const { clock, partitions } = this.#ports;
    const isFirst = this.#heardMs === undefined;
    const leases = held.map((text) => [text, this.#leaseOf(text)] as const);
    this.#heardMs = clock.monotonicMs();
    this.#isDraining ||= isDraining;
    for (const [text, lease] of leases) {
      if (this.#unanswered.has(text)) continue;
      this.#held.set(text, lease);
      this.#report(text, lease, { leftMs: this.#leftMs });
      this.#owner.watchStops(lease.partition);
    }
    if (isFirst && this.#offer.stream > 1)
      for (const partition of partitions.ids) this.#reportsTo(partition).complete();
    if (this.#heardMs - this.#updatedMs >= this.heartbeatMs / 2) void this.#update();
    this.caughtUp();
  }

  progress(text: string, progress: TaskContent): void {
    const lease = this.#held.get(text);
    if (lease !== undefined) this.#report(text, lease, { progress });
  }

  finish(text: string, end: AttemptEnd): void {
    const lease = this.#leaseOf(text);
    this.#held.delete(text);
    this.#unanswered.add(text);
    this.#report(text, lease, { end });
    this.#isQueueFull = false;
    if (this.#slots.isLimited) void this.#update();
    this.caughtUp();
  }

  caughtUp(): void {
    this.#owner.dispatch();
  }

  close(how: "left" | "broken" | "refused"): void {
    if (this.#isClosed) return;
    this.#isClosed = this.#isDraining = true;
    this.#owner.remove(this);
    if (how === "broken") this.#leftMs = Math.min(this.#leftMs, BROKEN_LEASE_MS);
    const change = how === "left" ? RELEASED : { leftMs: this.#leftMs };
    if (how !== "refused")
      for (const [text, lease] of this.#held) this.#report(text, lease, change);
    if (how === "left") this.#held.clear();
    for (const reports of this.#reports.values()) reports.close();
    void this.#update();
  }

  hasLeaseIn(partition: number): boolean {
    return this.#held.values().some((lease) => lease.partition === partition);
  }

  /** Finds out which leases in the partition have ended, and notifies the program. */
  check(partition: number): void {
    for (const [text, lease] of this.#held)
      if (lease.partition === partition) this.#report(text, lease, {});
  }

  /** Gives the program up to `wanted` tasks of the partition. Returns how many more can start there, and never rejects. */
  async claim(partition: number, wanted: number): Promise<number> {
    const reserved = Math.min(wanted, CLAIM_TASKS_MAX);
    this.#reserved += reserved;
    try {
      const isLimited = this.#slots.isLimited;
      const granted = isLimited ? await this.#slots.acquire(reserved) : reserved;
      if (granted > 0) return await this.#take(partition, granted, isLimited);
      this.#waitForQueue();
    } catch {
      await pause(this.#ports.scheduler, RETRY_MS);
    } finally {
      this.#reserved -= reserved;
    }
    return wanted;
  }

  async #take(partition: number, tasksMax: number, isLimited: boolean): Promise<number> {
    const { queue, program, stream } = this.#offer;
    const claim = ++this.#claims;
    const request = { partition, queue, program, stream, claim, tasksMax, leaseMs: this.#leftMs };
    this.#owner.watchStops(partition);
    // A former owner can't log a start, so it need not confirm its ownership.
    const { tasks, ready } = await this.#untilAnswered(() =>
      this.#ports.partitions.query({ kind: "task-claim", ...request, allowsStale: true }),
    ).finally(() => isLimited && this.#slots.settle(tasksMax));
    const claimed = tasks.map((task) => this.#hold(task, partition, claim));
    // The queue's home may have moved, and granted the same slots to another program, while the claim was in flight.
    const excess = isLimited ? await this.#slots.update().catch(() => Infinity) : 0;
    for (const [i, { text, lease, deliver }] of claimed.entries()) {
      if (i < claimed.length - excess && !this.#isDraining) deliver();
      else {
        this.#held.delete(text);
        this.#report(text, lease, RELEASED);
      }
    }
    return ready;
  }

  /** Repeats a claim, whose tasks would otherwise wait until their leases end. */
  async #untilAnswered<T>(query: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await query();
      } catch (error) {
        if (this.#isClosed) throw error;
        await pause(this.#ports.scheduler, RETRY_MS);
      }
    }
  }

  #hold(
    task: ClaimedTask,
    partition: number,
    claim: number,
  ): { text: string; lease: Lease; deliver: () => void } {
    const { sender, content, contentType, headers } = decodeMessage(
      asBuffer(task.envelope),
      0,
      true,
    );
    const { stream } = this.#offer;
    const text = leaseText(hashAddressText(sender), task.ask, stream, claim);
    const lease = { partition, ask: task.ask, stream, claim };
    this.#held.set(text, lease);
    const deliver = (): void =>
      this.#events.task({
        ...publicFacts(this.#ports, task),
        ...{ lease: text, attempt: task.failures + 1, sender: plainAddress(sender) },
        ...{ content, contentType, timeoutMs: task.timeoutMs, traceparent: headers.traceparent },
      });
    return { text, lease, deliver };
  }

  #waitForQueue(): void {
    if (this.#isQueueFull) return;
    this.#isQueueFull = true;
    this.#ports.scheduler.after(FULL_QUEUE_MS, () => {
      this.#isQueueFull = false;
      this.#owner.dispatch();
    });
  }

  /** Sends the program's status soon. If that fails, the next heartbeat repeats it. */
  readonly #update = coalesce(async () => {
    this.#updatedMs = this.#ports.clock.monotonicMs();
    await this.#slots.update().catch(() => undefined);
  });

  #leaseOf(text: string): Lease {
    const known = this.#held.get(text);
    if (known !== undefined) return known;
    if (this.#held.size + this.#unanswered.size >= LEASES_MAX)
      throw new CaxtonError("OVERLOADED", `A stream can have ${LEASES_MAX} open leases.`);
    return parseLease(text, this.#ports.partitions.count);
  }

  #report(text: string, lease: Lease, change: Change): void {
    this.#reportsTo(lease.partition).add(text, lease, change);
  }

  #reportsTo(partition: number): LeaseReports {
    return this.#reports.getOrInsertComputed(partition, () => {
      const answered = this.#answered.bind(this);
      const reports = new LeaseReports(this.#ports, this.#offer, partition, answered);
      if (this.#isClosed) reports.close();
      return reports;
    });
  }

  #answered(text: string, { end, leftMs }: LeaseReport, isValid: boolean): void {
    if (this.#isClosed) return;
    if (end !== undefined) {
      if (this.#unanswered.delete(text))
        this.#events.answered(text, isValid ? "accepted" : "refused");
    } else if (this.#held.has(text) && (!isValid || leftMs !== undefined))
      this.#events.answered(text, isValid ? "renewed" : "stop");
  }
}

const RELEASED: Change = { end: { kind: "released" } };
