/** The steps of an actor, which are the log entries that concern it, and the recovery that extracts them. */
import type { FailureFields, TurnFields, UpgradeFields } from "../../storage/frame-codec.ts";
import type { StepNotice } from "../../actors/contract/index.ts";
import { envelopeFlags, FLAG_CANCEL, isCancellationNotice } from "../../actors/message/index.ts";
import {
  type Actor,
  type Control,
  decodeControl,
  type MessageReference,
  PartitionRecovery,
  type PendingMessage,
  type Replacement,
  type ReplacementOrigin,
} from "../../actors/partition/index.ts";
import { handlerFailure } from "./handler-failure.ts";

interface Handling {
  readonly message: Buffer;
  /** Envelope of the message that began the handler. Equals `message`, unless this step continues an open handler. */
  readonly root: Buffer;
  /** Set if the node sent the message itself, to end the actor's open handlers or to let it set its timers after an upgrade. */
  readonly notice: StepNotice | undefined;
}

export type LoggedStep =
  | (Handling & {
      readonly kind: "turn";
      readonly fields: TurnFields;
      /** The effects as logged. Long HTTP requests are truncated. */
      readonly effects: Buffer;
      /** The failure of a handler that the turn has ended. */
      readonly handlerFailure: ReturnType<typeof handlerFailure>;
    })
  /** A failed turn changes nothing, and has no number of its own. */
  | (Handling & {
      readonly kind: "failed";
      readonly failure: FailureFields;
      readonly pending: PendingMessage;
    })
  | (Handling & { readonly kind: "dead-letter"; readonly failure: FailureFields })
  /** An upgrade or, if `origin` is set, a revert or a fork. A revert or a fork counts as a turn. */
  | {
      readonly kind: "upgrade";
      readonly fields: UpgradeFields;
      readonly origin?: ReplacementOrigin;
    }
  /** A control entry that targets the actor, changes its revision, or removes it. */
  | { readonly kind: "control"; readonly control: Control };

export class StepRecovery extends PartitionRecovery {
  /** Address of the actor whose steps are extracted. If undefined, no steps are extracted, which is faster. */
  watched: string | undefined;
  /** Set when an applied entry concerns the watched actor. The caller clears it. */
  step: LoggedStep | undefined;
  /** The number of turns that an actor had when it last imported a state. */
  readonly #importedAt = new WeakMap<Actor, number>();

  #handling(reference: MessageReference): Handling | undefined {
    if (this.watched === undefined) return undefined;
    const { actor, message: pending } = this.take(reference);
    if (actor?.address !== this.watched) return undefined;
    const message = pending.bytes.subarray(pending.offset, pending.offset + pending.length);
    const root = actor.handlers.get(pending.rootSeq)?.root.envelope ?? message;
    if (isCancellationNotice(message, 0)) return { message, root, notice: "cancel" };
    if ((envelopeFlags(message, 0) & FLAG_CANCEL) === 0)
      return { message, root, notice: undefined };
    const followsImport = this.#importedAt.get(actor) === actor.turnsTotal;
    return { message, root, notice: followsImport ? "import-timers" : "end-handlers" };
  }

  #imported(address: string): void {
    const actor = this.state.actorByAddress(address);
    if (actor !== undefined) this.#importedAt.set(actor, actor.turnsTotal);
  }

  #actor(): Actor | undefined {
    return this.watched === undefined ? undefined : this.state.actorByAddress(this.watched);
  }

  override turn(fields: TurnFields, frame: Buffer, from: number, to: number): void {
    const handling = this.#handling({
      seq: fields.consumedSeq,
      messagePosition: fields.messagePosition,
    });
    if (handling !== undefined) {
      const effects = frame.subarray(from, to);
      // Comes first, because applying the turn removes the handlers that it ends.
      const { handlers } = this.#actor()!;
      const failure = handlerFailure(effects, (seq) => handlers.get(seq)?.isCancelled === true);
      this.step = { kind: "turn", ...handling, fields, effects, handlerFailure: failure };
    }
    super.turn(fields, frame, from, to);
  }

  override turnFailed(failure: FailureFields): void {
    const handling = this.#handling(failure);
    super.turnFailed(failure);
    if (handling === undefined) return;
    this.step = { kind: "failed", ...handling, failure, pending: this.take(failure).message };
  }

  override deadLetter(failure: FailureFields, entry: number): void {
    const handling = this.#handling(failure);
    super.deadLetter(failure, entry);
    if (handling !== undefined) this.step = { kind: "dead-letter", ...handling, failure };
  }

  override upgrade(...entry: Parameters<PartitionRecovery["upgrade"]>): void {
    super.upgrade(...entry);
    const [fields, address] = entry;
    this.#imported(address);
    if (address === this.watched && fields.bytesLeft === 0)
      this.step ??= { kind: "upgrade", fields };
  }

  override replace(address: string, fields: UpgradeFields, replacement: Replacement): void {
    super.replace(address, fields, replacement);
    this.#imported(address);
    if (address === this.watched)
      this.step = { kind: "upgrade", fields, origin: replacement.origin };
  }

  override control(json: string): void {
    const before = this.#actor()?.revision;
    super.control(json);
    if (before === undefined) return;
    const control = decodeControl(json);
    const isNamed = "actor" in control && control.actor === this.watched;
    if (isNamed || this.#actor()?.revision !== before) this.step = { kind: "control", control };
  }
}
