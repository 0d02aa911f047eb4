/** The parts of a partition's processor (processor.ts) that the files in this folder use. */
import type { ErrorCode } from "../../../base/errors.ts";
import type { SeededRandom } from "../../../base/random.ts";
import type { Mail, MailHost, MailPorts } from "../mail/mail.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import type { StandIn } from "../state/agent-sleepers.ts";
import type { MailCredits } from "../state/mail-credits.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import type { BackPressure } from "./back-pressure.ts";
import type { FairShares } from "./fair-shares.ts";
import type { HostFailures } from "./host-failures.ts";
import type { TurnExecutor } from "./turn-batch.ts";
import type { Upgrades } from "./upgrades.ts";

/** The control entries that this folder writes (see ../control.ts). */
export type TurnControl =
  /** Adds usage that no turn entry records to the counts of the actor's flag variants: the fuel of a failed turn, or the tokens of an LLM call. */
  | {
      readonly kind: "flag-usage";
      readonly address: string;
      readonly fuel?: number;
      readonly modelTokens?: number;
    }
  /** Records that the upgrade to `revision` has failed. The actor stays on its present revision until its target changes or it is released. */
  | {
      readonly kind: "upgrade-failed";
      readonly actor: string;
      readonly revision: number;
      readonly reason: string;
    }
  /** Removes an actor that has called `destroy`. If messages wait, they go to a new actor. */
  | { readonly kind: "destroy"; readonly actor: string }
  /** Gives the actor the state of its restore point (see ../state/restore-point.ts). */
  | { readonly kind: "restore"; readonly actor: string };

export interface TurnHost extends MailHost {
  readonly mail: Mail;
  readonly pressure: BackPressure;
  readonly upgrades: Upgrades;
  readonly turns: MailHost["turns"] & {
    readonly hostFailures: HostFailures;
    requestReplay(actor: Actor): void;
  };
  readonly waker: MailHost["waker"] & {
    knowsReceivers(effects: Buffer, from: number, to: number): boolean;
    whenKnown(address: string, then: () => void): void;
    readonly pages: { load(actor: Actor, then?: (damage?: Error) => void): void };
  };
  readonly crashSuspects: CrashGuard;
  readonly cancellations: MailHost["cancellations"] & {
    readonly handlers: { afterTurn(actor: Actor, message: PendingMessage): void };
  };
  readonly oldWork: {
    readonly holdMs: number;
    turn(turn: RunTurn, effects: Buffer, from: number, to: number): void;
  };
  readonly ports: TurnPorts;
  standInsOf(share: AgentShare): StandIn[];
  control(control: TurnControl): void;
  backOff(actor: Actor, retryAtMs: number): void;
  quarantine(actor: Actor, code: string, reason: string): void;
  endHandlers(actor: Actor, code: ErrorCode, reason: string): void;
}

/** A turn that has run, and whether it leaves its handler open. */
export interface RunTurn {
  readonly actor: Actor;
  readonly message: PendingMessage;
  readonly open: boolean;
}

export interface TurnPorts extends MailPorts {
  readonly shares: FairShares;
  readonly memory: MemoryQuotas;
  readonly credits: MailCredits;
  readonly executor: TurnExecutor;
  readonly random: SeededRandom;
  /** Called when the new code of an upgraded actor has imported its state. The log entry is not durable yet. */
  upgraded(): void;
}

/** Keeps live actors within their quotas (see ../../worker/quotas/memory-gate.ts). */
export interface MemoryQuotas {
  /** Returns whether the actor's memory may be loaded now. If not, `goOn` is called when the caller should try again. */
  admit(actor: Actor, goOn: (actor: Actor) => void): boolean;
  /** Called when the actor gets its memory in another way. If it waits here, calls its `goOn`, or it would hold memory that those ahead of it need. */
  withdraw(actor: Actor): void;
  /** Called when the actor's turns in a batch have ended. May unload the actor's memory. */
  ran(actor: Actor): void;
}

/** Guards the server against messages that crash it (see crash-suspects.ts). */
export interface CrashGuard {
  readonly tried: AgentShare | undefined;
  mayRun(message: PendingMessage): boolean;
  isCleared(actor: Actor, message: PendingMessage): boolean;
  hasResult(message: PendingMessage): void;
  postponed(actor: Actor): void;
  review(): void;
}
