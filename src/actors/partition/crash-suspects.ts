/**
 * Finds messages that crash the server. After a crash, every pending message is suspected. Before a suspected message
 * runs, a crash marker for this message is written to the log. If recovery finds a crash marker but no result of the
 * message, the server crashed while the message ran. After `limits.crashesPerMessageMax` such crashes, the message
 * becomes a dead letter and its actor is quarantined.
 *
 * Owns the suspected messages, and the crash markers of messages that have no result yet. `Turns` calls this class
 * before and after a suspected message runs.
 * 1. A suspected message runs only after its newest crash marker is durable.
 * 2. The first messages of a mailbox get their first crash markers together, so that a long mailbox is soon handled. If the
 *    server crashes again, one of them is the cause.
 * 3. Messages with a crash marker from an earlier attempt run one at a time on the whole node. Therefore the next crash
 *    shows which of these messages caused it.
 * 4. For some time after a crash, new messages are suspected as well. A client may repeat the message that crashed the
 *    server, and without a crash marker this message would run before it is durable.
 */
import { Queue } from "../../base/collections/queue.ts";
import { hashAddressText, plainAddress } from "../message/address.ts";
import type { Actor } from "./state/actor.ts";
import type { AgentShare } from "./state/agent-share.ts";
import { SMALL_ENTRY_BYTES } from "./frames/open-frame.ts";
import type { PendingMessage } from "./state/pending-message.ts";
import type { PartitionProcessor } from "./processor.ts";
import { dependentsOf, reasonToSuspend } from "./state/supervision.ts";

/** Time after a crash during which new messages are suspected. */
const CAUTION_MS = 30_000;
/** Maximum number of messages of an actor that get their first crash markers together. */
const TOGETHER_MAX = 16;

/**
 * Lock that all partitions of a node share. Only the partition that holds the lock runs a message that has a crash
 * marker from an earlier attempt.
 */
export interface SuspectLock {
  tryAcquire(partition: number): boolean;
  release(partition: number): void;
}

/**
 * Creates the lock on memory that all workers share. The memory contains 0 if the lock is free, and otherwise the id of
 * the partition that holds the lock plus 1.
 */
export function suspectLock(shared: SharedArrayBuffer): SuspectLock {
  const holder = new Int32Array(shared);
  return {
    tryAcquire: (partition) => Atomics.compareExchange(holder, 0, 0, partition + 1) === 0,
    release: (partition) => {
      Atomics.compareExchange(holder, 0, partition + 1, 0);
    },
  };
}

interface Suspect {
  readonly actor: Actor;
  readonly message: PendingMessage;
}

export class CrashSuspects {
  private readonly processor: PartitionProcessor;
  private readonly lock: SuspectLock;
  private readonly suspects = new Queue<Suspect>();
  private readonly requested = new Set<PendingMessage>();
  /** Suspected messages that may run because their crash marker is durable, with their actors. */
  private readonly cleared = new Map<PendingMessage, Actor>();
  private trying: Suspect | undefined;
  private cautiousUntilMs = 0;

  constructor(processor: PartitionProcessor, lock: SuspectLock) {
    this.processor = processor;
    this.lock = lock;
  }

  /** The agent of the message for which this partition holds the lock. It waits for no quota or outbox share, because others are waiting for the lock. */
  get tried(): AgentShare | undefined {
    return this.trying?.actor.agent;
  }

  /** Whether messages with crash markers wait for the lock. */
  get isWaiting(): boolean {
    return this.trying === undefined && this.suspects.length > 0;
  }

  /**
   * Called after a crash. Marks all pending messages as suspected, and abandons messages that were running during too
   * many crashes.
   */
  suspectPending(): void {
    const { state, ports } = this.processor;
    const { crashesPerMessageMax } = ports.limits;
    this.cautiousUntilMs = this.processor.clock.servedMs() + CAUTION_MS;
    for (const actor of state.actors) {
      if (actor.agent.isEphemeral) continue;
      for (const message of [...actor.inbox, ...actor.answers]) message.isCrashSuspect = true;
      // Checks the first answer too, because at the deadline of an upgrade an answer runs before older messages.
      const next = [actor.next(), actor.answers.first].find(
        (message) => (message?.crashMarkers ?? 0) >= crashesPerMessageMax,
      );
      if (next === undefined || actor.inbox.endsFront(next)) continue;
      const reason = `the process ended ${String(next.crashMarkers)} times while it was tried`;
      next.isCrashSuspect = false;
      this.processor.turns.abandon(actor, next, "PROCESS_CRASH", reason);
      this.quarantine(actor, reason);
    }
  }

  /** Quarantines the actor whose message crashed the server, and the actors of its group that depend on this actor. */
  private quarantine(actor: Actor, reason: string): void {
    const { processor } = this;
    processor.quarantine(actor, "PROCESS_CRASH", reason);
    const { state, waker } = processor;
    const why = `it is in a group with ${plainAddress(actor.address)}: ${reason}`;
    for (const address of dependentsOf(actor)) {
      if (state.destinationOf(hashAddressText(address)) !== state.id) continue;
      waker.whenKnown(address, () => {
        const dependent = state.actorByAddress(address);
        if (dependent !== undefined) processor.quarantine(dependent, "PROCESS_CRASH", why);
      });
    }
    // Waits until the entries that record this crash are written, so that `supervise` counts the crash.
    processor.frames.whenSpace(SMALL_ENTRY_BYTES, () => {
      this.supervise(actor.agent);
    });
  }

  /**
   * Suspends an agent whose messages crashed the server too often. Other failures never suspend an agent, because any
   * client could cause them.
   */
  private supervise(agent: AgentShare): void {
    const { processor } = this;
    const reason = reasonToSuspend(agent, processor.clock.servedMs());
    if (reason === undefined || agent.suspended !== undefined) return;
    processor.control({ kind: "suspend", agent: agent.name, reason });
    processor.ports.escalate(agent.name, reason);
  }

  mayRun(message: PendingMessage): boolean {
    return !this.isSuspected(message) || this.cleared.has(message);
  }

  private isSuspected(message: PendingMessage): boolean {
    if (this.isCautious() && message.attempts === 0 && message.logPosition >= 0) {
      message.isCrashSuspect = true;
    }
    return message.isCrashSuspect;
  }

  /**
   * Returns whether the actor's next message may run now. If not, requests a crash marker for the message, and wakes
   * the actor when the marker is durable. Call this method only for the message that runs next, because a crash marker
   * says that the message is about to run.
   */
  isCleared(actor: Actor, message: PendingMessage): boolean {
    this.releaseIfOvertaken(actor);
    if (this.mayRun(message)) return true;
    if (this.requested.has(message)) return false;
    if (message.crashMarkers > 0) {
      this.requested.add(message);
      this.suspects.push({ actor, message });
      this.tick();
      return false;
    }
    for (const each of this.together(actor, message)) {
      this.requested.add(each);
      this.clearByMarker(actor, each);
    }
    return false;
  }

  /** Returns the message, and the messages behind it that may get their first crash markers together with it. */
  private together(actor: Actor, message: PendingMessage): readonly PendingMessage[] {
    // With a limit of one crash, markers are written one at a time. Otherwise a crash would also dead-letter the marked messages that did not cause it.
    const isAlone = this.processor.ports.limits.crashesPerMessageMax === 1;
    if (isAlone || actor.inbox.first !== message) return [message];
    const found: PendingMessage[] = [];
    for (const each of actor.inbox) {
      const isNew = each.crashMarkers === 0 && !this.requested.has(each) && this.isSuspected(each);
      if (!isNew || found.length === TOGETHER_MAX || actor.inbox.endsFront(each)) break;
      found.push(each);
    }
    return found;
  }

  private isCautious(): boolean {
    if (this.cautiousUntilMs === 0) return false;
    if (this.processor.clock.servedMs() >= this.cautiousUntilMs) this.cautiousUntilMs = 0;
    return this.cautiousUntilMs !== 0;
  }

  private clearByMarker(actor: Actor, message: PendingMessage): void {
    const { frames, turns } = this.processor;
    frames.whenSpace(SMALL_ENTRY_BYTES, () => {
      // The message may have been removed from its mailbox while this crash marker waited for space in a frame.
      if (message.consumed) {
        this.requested.delete(message);
        if (this.trying?.message === message) this.tryNext();
        return;
      }
      message.crashMarkers++;
      frames.writer.crashMarker(message.seq, message.crashMarkers);
      frames.openFrame.afterCommit.push(() => {
        this.cleared.set(message, actor);
        this.releaseIfOvertaken(actor);
        if (isRunnable(actor, message)) turns.wake(actor);
        else if (this.cleared.has(message)) this.withdraw(message);
      });
    });
  }

  /**
   * Releases the lock if it is held for a message that is no longer the actor's next one, for example because an upgrade has ended a handler.
   * Keeping the lock could block others: the message that now runs first may need the lock itself, or open a handler that waits for days.
   */
  private releaseIfOvertaken(actor: Actor): void {
    if (this.trying?.actor !== actor || !this.cleared.has(this.trying.message)) return;
    if (actor.next() !== this.trying.message) this.postponed(actor);
  }

  /** Takes back the crash marker of a message that will not run now. */
  private withdraw(message: PendingMessage): void {
    const { frames } = this.processor;
    this.requested.delete(message);
    this.cleared.delete(message);
    frames.whenSpace(SMALL_ENTRY_BYTES, () => {
      // Writes nothing if the message turns out to have run. Its result may have been waiting for space in a frame when the marker was withdrawn.
      if (message.consumed || !message.isCrashSuspect) return;
      message.crashMarkers--;
      frames.writer.crashMarker(message.seq, message.crashMarkers);
    });
  }

  /** Lets the next message with crash markers run if this partition gets the lock. */
  tick(): void {
    if (this.isWaiting && this.lock.tryAcquire(this.processor.id)) this.tryNext();
  }

  /**
   * Lets the next message with crash markers run. Called while this partition has the lock. The crash marker can be in the
   * same frame as the result of the previous message, so that each message costs one commit.
   */
  private tryNext(): void {
    this.trying = this.nextSuspect();
    if (this.trying !== undefined) {
      this.clearByMarker(this.trying.actor, this.trying.message);
      return;
    }
    // Keeps the lock until the last result is durable. Until then, a crash caused by another partition's message would also count
    // against the message that ran last here.
    this.processor.frames.afterCommit(() => {
      this.lock.release(this.processor.id);
      this.tick();
    });
  }

  private nextSuspect(): Suspect | undefined {
    for (let next = this.suspects.shift(); next !== undefined; next = this.suspects.shift()) {
      if (isRunnable(next.actor, next.message)) return next;
      this.requested.delete(next.message);
    }
    return undefined;
  }

  /**
   * Stops suspecting the message, and lets the next suspected message run when the result is durable. Called when the
   * message has run and the log entry with its result is written.
   */
  hasResult(message: PendingMessage): void {
    message.isCrashSuspect = false;
    this.requested.delete(message);
    this.cleared.delete(message);
    if (this.trying?.message === message) this.tryNext();
  }

  /**
   * Called when the actor's next message has changed or must wait, for example after a host failure that was not a crash. Withdraws the actor's
   * crash markers and lets the next suspected message run, because this actor may have to wait for a long time.
   */
  postponed(actor: Actor): void {
    const holdsLock = this.trying?.actor === actor && this.cleared.has(this.trying.message);
    for (const [message, owner] of this.cleared) if (owner === actor) this.withdraw(message);
    if (holdsLock) this.tryNext();
  }

  /**
   * Called after an entry that may have suspended or quarantined actors, or removed their messages. Takes back the crash markers of
   * messages that can't run now, and releases the lock if it is held for one of these messages.
   */
  review(): void {
    for (const [message, actor] of this.cleared) {
      if (!isRunnable(actor, message)) this.withdraw(message);
    }
    if (this.trying === undefined) return;
    const { actor, message } = this.trying;
    if (!message.isCrashSuspect) return;
    if (isRunnable(actor, message)) this.releaseIfOvertaken(actor);
    else this.tryNext();
  }
}

function isRunnable(actor: Actor, message: PendingMessage): boolean {
  const mayRun = actor.phase.kind !== "quarantined" && actor.agent.suspended === undefined;
  return mayRun && !message.consumed;
}
