/**
 * Guides the cancelled handlers of a partition to their end.
 *
 * Owns the deadlines of their grace periods. These are not logged, so a grace period begins again when the partition is opened.
 * 1. Until a handler's code has got the notice, each of its asks fails at once, unless it is shielded. Later asks are compensation.
 * 2. The grace period begins when the code has got the notice and the failures of those asks. It is renewed until the actor has been
 *    able to run for a whole period.
 */
import { MinHeap } from "../../../base/collections/heap.ts";
import { SOURCE_SYSTEM } from "../../../storage/frame-codec.ts";
import { CANCEL_GRACE_DEFAULT_MS } from "../../agent/manifest.ts";
import { agentOf, plainAddress } from "../../message/address.ts";
import {
  CANCELLED,
  encodeCancellationNotice,
  FLAG_CANCELLATION,
  isCancellationNotice,
} from "../../message/cancellation.ts";
import { receiverOf } from "../../message/envelope.ts";
import { httpServerOf } from "../../message/served-by-node.ts";
import { queueNameOf } from "../../message/task-rules.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor, Handler, PendingAsk } from "../state/actor.ts";
import { shortReason, unavailabilityOf } from "../state/availability.ts";
import type { PendingMessage } from "../state/pending-message.ts";

export class CancelledHandlers {
  readonly #host: PartitionProcessor;
  /** For each actor, the `rootSeq` of the cancelled handlers whose notice waits in its mailbox. */
  readonly #unaware = new WeakMap<Actor, Set<number>>();
  /** Ordered on the `servedMs` clock. A handler that has ended stays here until its deadline, without its message. */
  readonly #deadlines = new MinHeap<{ readonly actor: Actor; readonly rootSeq: number }>();

  /** Handlers whose actor has been unable to run during their current grace period. */
  readonly #interrupted = new WeakSet<Handler>();

  constructor(host: PartitionProcessor) {
    this.#host = host;
  }

  get nextTickMs(): number {
    return this.#deadlines.minKey;
  }

  /** Called right after the entry that cancels the handler, whose reserved space includes the notice. */
  begin(actor: Actor, rootSeq: number): void {
    const { state, mail } = this.#host;
    const notice = encodeCancellationNotice(actor.address, rootSeq);
    if (actor.agent.isEphemeral) mail.delivered(state.deliver(notice, 0, notice.length, -1));
    else mail.accept(SOURCE_SYSTEM, 0, 0, notice, 0, notice.length);
    this.#unaware.getOrInsert(actor, new Set()).add(rootSeq);
    this.#failAsks(actor);
  }

  /** Called for each actor when the partition is opened. */
  resume(actor: Actor): void {
    for (const { rootSeq, isCancelled } of actor.handlers.values()) {
      if (!isCancelled) continue;
      const isNotice = (each: PendingMessage): boolean =>
        each.rootSeq === rootSeq && isCancellationNotice(each.bytes, each.offset);
      if (Iterator.from(actor.answers).some(isNotice))
        this.#unaware.getOrInsert(actor, new Set()).add(rootSeq);
      if (isFullyTold(actor, rootSeq)) this.#startGrace(actor, rootSeq);
    }
    this.#failAsks(actor);
  }

  /** Called when a turn has been applied, if the actor has open handlers. */
  afterTurn(actor: Actor, { rootSeq, flags, bytes, offset }: PendingMessage): void {
    if ((flags & FLAG_CANCELLATION) !== 0 && isFullyTold(actor, rootSeq))
      this.#startGrace(actor, rootSeq);
    const unaware = this.#unaware.get(actor);
    if (unaware === undefined) return;
    if (isCancellationNotice(bytes, offset)) unaware.delete(rootSeq);
    for (const seq of unaware) if (!actor.handlers.has(seq)) unaware.delete(seq);
    if (unaware.size === 0) this.#unaware.delete(actor);
    else this.#failAsks(actor);
  }

  #failAsks(actor: Actor): void {
    const unaware = this.#unaware.get(actor);
    if (unaware === undefined) return;
    for (const ask of actor.asks.values())
      if (unaware.has(ask.rootSeq) && !ask.isShielded) this.#host.mail.failures.cancelAsk(ask);
  }

  /** Called when the actor has become unavailable. */
  interrupt(actor: Actor): void {
    for (const handler of actor.handlers.values()) this.#interrupted.add(handler);
  }

  #startGrace(actor: Actor, rootSeq: number): void {
    const handler = actor.handlers.get(rootSeq);
    if (handler === undefined) return;
    if (this.#isUnableToRun(actor)) this.#interrupted.add(handler);
    else this.#interrupted.delete(handler);
    this.#deadlines.push(this.#host.clock.servedMs() + graceMsOf(actor), { actor, rootSeq });
  }

  #isUnableToRun(actor: Actor): boolean {
    return unavailabilityOf(actor.agent, actor) !== undefined || this.#host.oldWork.holdMs > 0;
  }

  tick(): void {
    const host = this.#host;
    while (this.#deadlines.minKey <= host.clock.servedMs() && !host.frames.hasWaiting) {
      const { actor, rootSeq } = this.#deadlines.pop()!;
      const handler = actor.handlers.get(rootSeq);
      if (handler === undefined) continue;
      if (this.#interrupted.has(handler) || this.#isUnableToRun(actor)) {
        this.#startGrace(actor, rootSeq);
        continue;
      }
      const reason = `${CANCELLED.reason}, and the node has ended its handler after ${graceMsOf(actor)} ms (spec.cancelGraceMs)${unfinished(actor, rootSeq)}`;
      host.ports.logError(actor.address, `${CANCELLED.code}: ${reason}`);
      const fields = { actor: actor.address, handler: rootSeq, code: CANCELLED.code, reason };
      host.control({ kind: "end-handlers", atMs: host.clock.nowMs(), ...fields });
    }
  }
}

/** Whether the code has got the notice and the failures of all its cancelled asks. */
function isFullyTold({ answers }: Actor, rootSeq: number): boolean {
  return !Iterator.from(answers).some(
    (each) => each.rootSeq === rootSeq && (each.flags & FLAG_CANCELLATION) !== 0,
  );
}

/** Names the work that ends with the handler, because an operator may have to complete its compensation. */
function unfinished({ asks }: Actor, rootSeq: number): string {
  const own = asks.values().filter((ask) => ask.rootSeq === rootSeq);
  const names = new Set(own.flatMap(nameOf));
  return names.size === 0 ? "" : shortReason(`. Unfinished: ${[...names].join(", ")}`);
}

function nameOf({ task, request, receiver }: PendingAsk): string[] {
  if (task !== undefined) return [`a task in the queue ${queueNameOf(task.envelope)}`];
  if (request !== undefined)
    return [`an HTTP call to ${httpServerOf(plainAddress(receiverOf(request.envelope)))}`];
  return receiver === "" ? [] : [`an ask to the agent ${agentOf(receiver)}`];
}

function graceMsOf({ revision }: Actor): number {
  return revision.manifest.cancelGraceMs ?? CANCEL_GRACE_DEFAULT_MS;
}
