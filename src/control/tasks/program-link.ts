/**
 * The node's side of one stream of a task program. task.proto has the protocol.
 *
 * Owns the program's slots.
 * 1. While the stream is read, only the program's requests renew its leases, so a program that hangs as a whole loses them.
 * 2. Renewals don't wait behind progress and results, which need a commit.
 * 3. A task that was claimed and can't be delivered is released. That costs it no attempt, unless a large input is undelivered too often.
 */
import type {
  AttemptEnd,
  ProgramEvents,
  ProgramOffer,
  ProgramSession,
  TaskContent,
} from "../../actors/contract/index.ts";
import { decodeMessage, hashAddressText, plainAddress } from "../../actors/message/index.ts";
import {
  CLAIM_TASKS_MAX,
  type ClaimAnswer,
  type ClaimedTask,
  type LeaseReport,
} from "../../actors/partition/index.ts";
import { asBuffer } from "../../base/bytes.ts";
import { coalesce } from "../../base/coalesce.ts";
import { CaxtonError } from "../../base/errors.ts";
import { pause } from "../../base/scheduler.ts";
import { type Lease, leaseText, parseLease } from "./lease.ts";
import { type QueuePorts, RETRY_MS } from "./queue-ports.ts";
import { QueueSlots } from "./queue-slots.ts";
import { type Change, type ReportListener, ReportSender } from "./report-sender.ts";
import { publicFacts } from "./task-facts.ts";

const HEARTBEATS_PER_LEASE = 10;
const HEARTBEAT_MS_MAX = 3000;
const SILENT_HEARTBEATS = 3;
/** Time that a program with the default lease has for its next stream if this one breaks. */
const BROKEN_LEASE_MS = 5000;
/** Time after which a program asks again for a slot of its queue, unless one of its own tasks ends first. */
const FULL_QUEUE_MS = 200;
/** Leases that a program may hold or have unanswered. */
const LEASES_MAX = 50_000;

/** The part of ./queue-dispatcher.ts that a link uses. */
export interface LinkOwner {
  /** Called when the link may have free slots again. */
  dispatch(): void;
  /** Called when the link has a lease in the partition. */
  pollStops(partition: number): void;
  remove(link: ProgramLink): void;
}

type Senders = Record<"renewals" | "changes", ReportSender>;

export class ProgramLink implements ProgramSession, ReportListener {
  readonly heartbeatMs: number;
  unsavedBytes = 0;
  readonly #ports: QueuePorts;
  readonly #offer: ProgramOffer;
  readonly #events: ProgramEvents;
  readonly #owner: LinkOwner;
  readonly #slots: QueueSlots;
  /** The leases that take a slot, and those whose final report has no answer yet. */
  readonly #held = new Map<string, Lease>();
  readonly #finished = new Map<string, Lease>();
  /** By partition. */
  readonly #senders = new Map<number, Senders>();
  /** Slots for claims in flight. */
  #reserved = 0;
  #claims = 0;
  #heardMs: number | undefined;
  #renewedMs = -Infinity;
  #isQueueFull = false;
  #isDraining = false;
  #isClosed = false;
  /** Time for which a lease lasts after a renewal. It has a margin, so that the program aborts an attempt before the node retries it. */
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
      leftMs: this.#isClosed && this.#held.size === 0 ? 0 : this.#leftMs,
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
    this.#heardMs = clock.monotonicMs();
    this.#isDraining ||= isDraining;
    if (isDraining) this.#withdrawAll(false);
    for (const text of held) {
      if (this.#finished.has(text)) continue;
      const lease = this.#leaseOf(text);
      this.#held.set(text, lease);
      this.#report(text, lease, { leftMs: this.#leftMs });
      this.#owner.pollStops(lease.partition);
    }
    if (isFirst && this.#offer.stream > 1)
      for (const partition of partitions.ids) this.#sendersTo(partition).renewals.complete();
    if (this.#heardMs - this.#renewedMs >= this.heartbeatMs / 2) {
      this.#renewedMs = this.#heardMs;
      this.#renew(this.#finished);
      this.#renew(this.#unsent());
      void this.#update();
    }
    this.#owner.dispatch();
  }

  renewAll(): void {
    this.#renew(this.#held);
    this.#renew(this.#finished);
    void this.#update();
  }

  #renew(leases: Iterable<readonly [string, Lease]>): void {
    for (const [text, lease] of leases) this.#report(text, lease, { leftMs: this.#leftMs });
  }

  progress(text: string, progress: TaskContent): void {
    const lease = this.#held.get(text);
    if (lease !== undefined) this.#report(text, lease, { progress });
  }

  resultBegun(text: string): void {
    const lease = this.#held.get(text);
    if (lease !== undefined) this.#report(text, lease, { beginsResult: true });
  }

  finish(text: string, end: AttemptEnd): void {
    const lease = this.#leaseOf(text);
    // The first piece has the lease, so a program can report before the last.
    this.#events.withdraw(text);
    this.#held.delete(text);
    this.#finished.set(text, lease);
    this.#report(text, lease, { end });
    this.#isQueueFull = false;
    if (this.#slots.isLimited) void this.#update();
    this.#owner.dispatch();
  }

  caughtUp(): void {
    this.#owner.dispatch();
  }

  close(how: "done" | "broken" | "refused"): void {
    if (this.#isClosed) return;
    this.#isClosed = this.#isDraining = true;
    this.#owner.remove(this);
    this.#withdrawAll(how === "broken");
    if (how === "done") for (const [text, lease] of this.#held) this.#release(text, lease);
    if (how === "broken" && this.#offer.hasDefaultLease) {
      this.#leftMs = BROKEN_LEASE_MS;
      this.#renew(this.#held);
    }
    for (const { renewals, changes } of this.#senders.values()) {
      renewals.close();
      changes.close();
    }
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

  /** Gives the program up to `wanted` tasks of the partition. Returns how many more may be able to start there, and never rejects. */
  async claim(partition: number, wanted: number): Promise<number> {
    const reserved = Math.min(wanted, CLAIM_TASKS_MAX);
    const claim = ++this.#claims;
    this.#reserved += reserved;
    const more = await this.#take(partition, claim, reserved).catch(() => undefined);
    this.#reserved -= reserved;
    if (more !== undefined) return more;
    // Other partitions may use the slots while this one fails.
    this.#owner.dispatch();
    void this.#update();
    await this.#undo(partition, claim);
    return 0;
  }

  async #take(partition: number, claim: number, wanted: number): Promise<number> {
    const { isLimited } = this.#slots;
    const granted = isLimited ? await this.#slots.acquire(wanted) : wanted;
    if (granted === 0) {
      this.#waitForQueue();
      return wanted;
    }
    this.#owner.pollStops(partition);
    const { tasks, ready } = await this.#query(partition, claim, granted).finally(
      () => isLimited && this.#slots.settle(granted),
    );
    const claimed = tasks.map((task) => this.#hold(task, partition, claim));
    // The queue's home may have moved, and granted the same slots to another program, while the claim was in flight.
    const excess = isLimited ? await this.#slots.update().catch(() => Infinity) : 0;
    for (const [i, { text, lease, deliver }] of claimed.entries()) {
      if (i < claimed.length - excess && !this.#isDraining) deliver();
      else this.#release(text, lease);
    }
    return ready;
  }

  /** Releases the tasks of a claim that has failed. If it was logged, they would otherwise wait until their leases end. */
  async #undo(partition: number, claim: number): Promise<void> {
    for (let isLast = false; !isLast;) {
      isLast = this.#isClosed;
      await pause(this.#ports.scheduler, RETRY_MS);
      const answer = await this.#query(partition, claim, 0).catch(() => undefined);
      for (const task of answer?.tasks ?? []) {
        const { text, lease } = this.#hold(task, partition, claim);
        this.#release(text, lease);
      }
      if (answer !== undefined) return;
    }
  }

  #query(partition: number, claim: number, tasksMax: number): Promise<ClaimAnswer> {
    const { queue, program, stream } = this.#offer;
    const request = { partition, queue, program, stream, claim, tasksMax, leaseMs: this.#leftMs };
    // A former owner can't log a start, so it need not confirm its ownership for that.
    const allowsStale = tasksMax > 0;
    return this.#ports.partitions.query({ kind: "task-claim", ...request, allowsStale });
  }

  #hold(
    task: ClaimedTask,
    partition: number,
    claim: number,
  ): { text: string; lease: Lease; deliver: () => void } {
    const envelope = asBuffer(task.envelope);
    const { sender, content, contentType, headers } = decodeMessage(envelope, 0, true);
    const { stream } = this.#offer;
    const text = leaseText(hashAddressText(sender), task.ask, stream, claim);
    const lease = { partition, ask: task.ask, stream, claim };
    this.#held.set(text, lease);
    const deliver = (): void =>
      this.#events.task({
        ...publicFacts(task),
        ...{ lease: text, attempt: task.failures + 1, sender: plainAddress(sender) },
        ...{ content, contentType, timeoutMs: task.timeoutMs },
        traceparent: task.traceparent ?? headers.traceparent,
      });
    return { text, lease, deliver };
  }

  #release(text: string, lease: Lease, isUndelivered = false): void {
    this.#held.delete(text);
    this.#report(text, lease, { end: { kind: "released", isUndelivered } });
  }

  /** Releases the tasks that the program can't have begun. Only the first of them was on its way. */
  #withdrawAll(isBroken: boolean): void {
    for (const [i, [text, lease]] of this.#unsent().entries()) {
      this.#events.withdraw(text);
      this.#release(text, lease, isBroken && i === 0);
    }
  }

  #unsent(): [string, Lease][] {
    const { count } = this.#ports.partitions;
    return Array.from(this.#events.unsent, (text) => [text, parseLease(text, count)]);
  }

  #waitForQueue(): void {
    if (this.#isQueueFull) return;
    this.#isQueueFull = true;
    this.#ports.scheduler.after(FULL_QUEUE_MS, () => {
      this.#isQueueFull = false;
      this.#owner.dispatch();
    });
  }

  /** Sends the program's status soon. If that fails, the next heartbeat retries it. */
  readonly #update = coalesce(async () => {
    await this.#slots.update().catch(() => undefined);
  });

  #leaseOf(text: string): Lease {
    const known = this.#held.get(text);
    if (known !== undefined) return known;
    if (this.#held.size + this.#finished.size >= LEASES_MAX)
      throw new CaxtonError("OVERLOADED", `A stream can have ${LEASES_MAX} open leases.`);
    return parseLease(text, this.#ports.partitions.count);
  }

  #report(text: string, lease: Lease, change: Change): void {
    const { renewals, changes } = this.#sendersTo(lease.partition);
    ((change.end ?? change.progress) ? changes : renewals).add(text, lease, change);
  }

  #sendersTo(partition: number): Senders {
    return this.#senders.getOrInsertComputed(partition, () => {
      const create = (): ReportSender => {
        const sender = new ReportSender(this.#ports, this.#offer, partition, this);
        if (this.#isClosed) sender.close();
        return sender;
      };
      return { renewals: create(), changes: create() };
    });
  }

  answered(text: string, { end, leftMs }: LeaseReport, isValid: boolean): void {
    if (this.#isClosed) return;
    if (end !== undefined) {
      if (this.#finished.delete(text))
        this.#events.answered(text, isValid ? "accepted" : "refused");
    } else if (!isValid && this.#events.withdraw(text)) {
      this.#held.delete(text);
      this.#owner.dispatch();
    } else if (this.#held.has(text) && (!isValid || leftMs !== undefined))
      this.#events.answered(text, isValid ? "renewed" : "stop");
  }

  counted(bytes: number): void {
    this.unsavedBytes += bytes;
    if (bytes < 0 && !this.#isClosed) this.#events.spaceFreed();
  }
}
