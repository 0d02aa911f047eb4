/**
 * Writes reverts and forks to the log of a partition.
 *
 * 1. Only the last part of a replacement changes the actor, so a crash before it changes nothing.
 * 2. A request includes the turn count, epoch and serial that its sender saw. So a request that arrives twice takes effect once, and a revert
 *    never reaches a later actor with the same address.
 */
import { asBuffer } from "../../../base/bytes.ts";
import { TURN_OVERHEAD_BYTES, type UpgradeFields } from "../../../storage/frame-codec.ts";
import { agentOf, hashAddressText } from "../../message/address.ts";
import { SOCKET_KEY_PREFIX } from "../../message/socket-headers.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import { closeRoom, interruptStream } from "../mail/reader-mail.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import { growthRefusal, newActorRefusal, type QuotaRefusal } from "../state/quota-use.ts";
import type { IndexedTurn } from "../state/turn-index.ts";
import { ALL_HANDLERS } from "../turns/open-handlers.ts";
import { applyReplacement } from "./apply-replacement.ts";
import {
  encodeReplacement,
  keysThatDiffer,
  type PackedMemory,
  type Replacement,
  type ReplacementOrigin,
} from "./replacement.ts";

/** `rootSeq` for a copied timer that belonged to a handler. The original `rootSeq` could match an unrelated, later handler in another partition. */
const ENDED_HANDLER = -1;

/** Time that a revert may take to build its copy. */
const PREPARED_MS = 600_000;
/** Time that a finished revert may take to read the actor for its answer. */
const ANSWER_MS = 10_000;

/** The present state of an actor that is about to be replaced. If the actor does not exist, `turns` is 0. */
export interface ReplacedActor {
  readonly exists: boolean;
  readonly turns: number;
  readonly epoch: number;
  /** Distinguishes actors that were deleted and created again at this address within the epoch. 0 if there is no actor. */
  readonly serial: number;
  /** Ids of the revision that the actor runs, and of the one that it should run. */
  readonly revision: number;
  readonly target: number;
  readonly openHandlers: number;
  readonly openAsks: number;
  readonly mailboxMessages: number;
}

export interface CopiedTimer {
  readonly id: bigint;
  readonly isOfActor: boolean;
  /** Due time on the wall clock, because the `elapsedMs` clocks of two partitions can't be compared. */
  readonly dueAtMs: number;
  readonly everyMs: number;
  readonly payload: Uint8Array;
}

/** A past state of an actor, as plain data. */
export interface ActorCopy {
  /** Id of the revision that the memory belongs to. */
  readonly revision: number;
  readonly memory: PackedMemory;
  /** Whether the memory has just imported its timers, and sets them in its next turn. */
  readonly importsTimers: boolean;
  readonly state: ReadonlyMap<string, Uint8Array>;
  readonly timers: readonly CopiedTimer[];
  /** Wall-clock time at which the actor had this state. Absent if the copy comes from a node of an earlier release. */
  readonly atMs?: number;
}

export interface ReplaceRequest {
  readonly kind: "replace";
  readonly partition: number;
  readonly address: string;
  readonly seen: Pick<ReplacedActor, "turns" | "epoch" | "serial">;
  /** Whether the revert proceeds even if the actor has run more turns since `seen`. These turns are undone too. */
  readonly allowsNewTurns: boolean;
  readonly origin: ReplacementOrigin;
  readonly isQuarantined: boolean;
  readonly copy: ActorCopy;
}

type OpenWork = Pick<ReplacedActor, "openHandlers" | "openAsks">;

export type ReplaceOutcome =
  /** `turn` is the number that the replacement has among the actor's turns. Nodes of earlier releases omit the work that it has `ended`. */
  | { readonly kind: "done"; readonly turn: number; readonly ended?: OpenWork }
  /** The actor is not as the sender has seen it. The cause may be an earlier arrival of the same request. */
  | { readonly kind: "changed" }
  | ({ readonly kind: "refused" } & QuotaRefusal);

export class Replacements {
  readonly #host: PartitionProcessor;
  /** Turn of each actor's newest replacement in this epoch. */
  readonly #newest = new WeakMap<Actor, number>();
  readonly #serials = new WeakMap<Actor, { serial: number; firstPosition: number }>();
  readonly #preparedUntilMs = new WeakMap<Actor, number>();
  #lastSerial = 0;

  constructor(host: PartitionProcessor) {
    this.#host = host;
  }

  /** Calls `done` when the state in the answer is durable. */
  replace(query: ReplaceRequest, done: (outcome: ReplaceOutcome) => void): void {
    const host = this.#host;
    const answer = (outcome: ReplaceOutcome): void => host.frames.afterCommit(() => done(outcome));
    host.enable("revertsAndForks");
    const isReady = (): boolean => host.waker.knows(query.address);
    // Queues twice: an entry that is waiting for space may queue a follow-up entry about the same message, which must also come before the parts.
    host.frames.whenSpace(0, () =>
      host.frames.whenSpace(0, () => this.#write(query, answer), isReady),
    );
  }

  /** Whether a revert may be on its way to the actor. The actor must then stay awake, or it would lose its serial. */
  isPrepared(actor: Actor): boolean {
    return (this.#preparedUntilMs.get(actor) ?? -Infinity) > this.#host.clock.elapsedMs();
  }

  /** Called when the waker knows the address. */
  describe(address: string): ReplacedActor | undefined {
    const { state, frames } = this.#host;
    const actor = state.actorByAddress(address);
    const hash = hashAddressText(address);
    const target = actor?.target ?? state.agents.get(agentOf(address))?.assignedTo({ hash });
    return (
      target && {
        exists: actor !== undefined,
        turns: actor?.turnsTotal ?? 0,
        epoch: frames.epoch,
        serial: actor === undefined ? 0 : this.#serialOf(actor),
        revision: (actor?.revision ?? target).id,
        target: target.id,
        ...openWorkOf(actor),
        mailboxMessages: actor?.inbox.length ?? 0,
      }
    );
  }

  #serialOf(actor: Actor): number {
    this.#preparedUntilMs.set(actor, this.#host.clock.elapsedMs() + PREPARED_MS);
    const { firstPosition } = actor;
    // An actor that ends with waiting mail passes its object on to its successor.
    if (this.#serials.get(actor)?.firstPosition !== firstPosition) {
      this.#serials.set(actor, { serial: ++this.#lastSerial, firstPosition });
      this.#newest.delete(actor);
    }
    return this.#serials.get(actor)!.serial;
  }

  #isAsSeen({ address, seen, allowsNewTurns, origin, copy }: ReplaceRequest): boolean {
    if (this.#host.waker.damageOf(address) !== undefined) return false;
    const now = this.describe(address);
    if (now === undefined || now.exists !== (origin.kind === "revert")) return false;
    // Rejects another epoch too: serials are not stored, so a new owner can't tell whether the actor was deleted and created again.
    if (now.exists && (now.epoch !== seen.epoch || now.serial !== seen.serial)) return false;
    if (copy.revision !== now.revision && copy.revision !== now.target) return false;
    const { state } = this.#host;
    if (state.agents.get(agentOf(address))!.isEphemeral) return false;
    if (now.turns === seen.turns) return true;
    if (!allowsNewTurns || now.turns < seen.turns) return false;
    return (this.#newest.get(state.actorByAddress(address)!) ?? 0) <= seen.turns;
  }

  #refusal({ address, copy }: ReplaceRequest): QuotaRefusal | undefined {
    const { state } = this.#host;
    const actor = state.actorByAddress(address);
    if (actor === undefined) return newActorRefusal(state.agents.get(agentOf(address))!, state);
    const bytes = [...copy.state].reduce((sum, [key, { length }]) => sum + key.length + length, 0);
    return bytes > actor.stateBytes ? growthRefusal(actor.agent, state) : undefined;
  }

  #write(request: ReplaceRequest, answer: (outcome: ReplaceOutcome) => void): void {
    const { frames, clock, ports, waker } = this.#host;
    const refusal = this.#isAsSeen(request) && this.#refusal(request);
    if (refusal !== undefined) {
      answer(refusal === false ? { kind: "changed" } : { kind: "refused", ...refusal });
      return;
    }
    const replacement = this.#replacementFor(request);
    const bytes = encodeReplacement(replacement);
    const address = Buffer.from(request.address, "latin1");
    const { revision } = request.copy;
    const common = { nowMs: clock.nowMs(), seed: ports.random.nextUint32(), revision };
    const overhead = TURN_OVERHEAD_BYTES + address.length + SMALL_ENTRY_BYTES;
    const partBytes = frames.writer.entriesBytesMax - overhead;
    const parts: IndexedTurn[] = [];
    // No turn runs, and no checkpoint is taken, while entries wait for space.
    for (let offset = 0; offset < bytes.length; offset += partBytes) {
      const part = bytes.subarray(offset, offset + partBytes);
      const bytesLeft = bytes.length - offset - part.length;
      const fields: UpgradeFields = { ...common, offset, bytesLeft, isReplacement: true };
      const write = (): void => {
        // Checks again before the last part, because a control entry, or a message that creates the actor, may have been written meanwhile.
        if (bytesLeft === 0 && !this.#isAsSeen(request)) {
          answer({ kind: "changed" });
          return;
        }
        const written = frames.writer.upgrade(fields, address, part);
        const [turn, message] = [frames.position(written.entry), frames.position(written.state)];
        parts.push({ turn, message, messageBytes: part.length });
        if (bytesLeft === 0) answer(this.#finish(request, replacement, common.nowMs, parts));
      };
      frames.whenSpace(overhead + part.length, write, () => waker.knows(request.address));
    }
  }

  #replacementFor({ address, origin, isQuarantined, copy }: ReplaceRequest): Replacement {
    const { clock } = this.#host;
    const before = this.#host.state.actorByAddress(address)?.state ?? new Map<string, Buffer>();
    // Keeps the present socket keys, not those of the copy: open WebSockets stay listed until their `close` event, and past ones stay closed.
    const isSocket = ([key]: [string, unknown]): boolean => key.startsWith(SOCKET_KEY_PREFIX);
    const state = new Map([...before].filter(isSocket));
    for (const entry of copy.state) if (!isSocket(entry)) state.set(entry[0], asBuffer(entry[1]));
    const changedKeys = keysThatDiffer(before, state);
    // Uses the copy's time if this node's clock is behind it. Otherwise the timers would have more time left than they had in the copy.
    const [nowMs, elapsedMs] = [Math.max(clock.nowMs(), copy.atMs ?? 0), clock.elapsedMs()];
    // Overdue timers keep due times in the past, so that they fire in their original order.
    const timers = copy.timers.map(({ id, isOfActor, dueAtMs, everyMs, payload }) => ({
      id,
      rootSeq: isOfActor ? 0 : ENDED_HANDLER,
      dueMs: elapsedMs + dueAtMs - nowMs,
      everyMs,
      payload: asBuffer(payload),
    }));
    return { origin, isQuarantined, timers, state, changedKeys, memory: copy.memory };
  }

  #finish(
    { address, copy }: ReplaceRequest,
    replacement: Replacement,
    nowMs: number,
    parts: readonly IndexedTurn[],
  ): ReplaceOutcome {
    const { state, ports, mail, upgrades, turns, crashSuspects } = this.#host;
    const logged = { address, revision: ports.revision(copy.revision), nowMs, parts };
    const ended = openWorkOf(state.actorByAddress(address));
    const { actor, broken } = applyReplacement(state, logged, replacement);
    this.#newest.set(actor, actor.turnsTotal);
    // Any other revert that is on its way is now refused.
    this.#preparedUntilMs.set(actor, this.#host.clock.elapsedMs() + ANSWER_MS);
    this.#host.oldWork.replaced(actor);
    ports.executor.drop(actor);
    if (copy.importsTimers) mail.cancel(actor, ALL_HANDLERS);
    for (const { handler, code, reason } of broken) {
      mail.failures.sendFailure(address, handler.root, code, reason);
      interruptStream(this.#host, address, handler.root);
    }
    if (state.socketKeys.has(actor)) closeRoom(this.#host, actor.address, "replaced");
    upgrades.review(actor);
    turns.wake(actor);
    crashSuspects.review();
    return { kind: "done", turn: actor.turnsTotal, ended };
  }
}

function openWorkOf(actor: Actor | undefined): OpenWork {
  return { openHandlers: actor?.handlers.size ?? 0, openAsks: actor?.asks.size ?? 0 };
}
