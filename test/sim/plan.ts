/** The content of messages to scripted agents: operations that the agent runs. */
import { promise } from "./failure.ts";
import { isCancellationNotice } from "../../src/actors/message/cancellation.ts";
import { FLAG_CANCEL } from "../../src/actors/message/envelope-codes.ts";
import { AT_CORRELATION, envelopeFlags, envelopeParts } from "../../src/actors/message/envelope.ts";

export type Op =
  | { readonly op: "send"; readonly to: string; readonly plan: Plan }
  | {
      readonly op: "ask";
      readonly to: string;
      readonly ms: number;
      /** Name of a header, which a zero byte and a value may follow. */
      readonly header?: string | undefined;
      /** Whether the actor also asks once for the progress of this task. */
      readonly watches?: boolean;
      readonly plan: Plan;
      readonly then: readonly Op[];
    }
  | { readonly op: "reply"; readonly bytes: number }
  | { readonly op: "put"; readonly key: string; readonly bytes: number }
  | { readonly op: "delete"; readonly key: string }
  /** Sets a timer whose message has its own plan. */
  | { readonly op: "timer"; readonly ms: number; readonly plan: Plan }
  | { readonly op: "replace-timer"; readonly ms: number; readonly plan: Plan }
  | { readonly op: "cancel" }
  /** Keeps the handler open for a time, and then runs the operations of `then`. */
  | { readonly op: "sleep"; readonly ms: number; readonly then: readonly Op[] }
  /** Ends the other open handlers of the actor. */
  | { readonly op: "end-others"; readonly bytes: number; readonly fails: boolean }
  /** Keeps the handler open until another message ends it. */
  | { readonly op: "wait" }
  /** Sends a message to a random actor, which continues the walk with one step fewer. */
  | { readonly op: "walk"; readonly steps: number; readonly keys: number }
  | { readonly op: "log" | "destroy" }
  | { readonly op: Deed };

/** Kinds of misbehaviour of an agent. */
export type Deed = "trap" | "fail" | "fuel" | "big" | "crash" | "drift" | "flaky";

/** Content of a message. */
export interface Plan {
  /** Token of the message. Needed if the id of the message is not unique. */
  readonly token?: string;
  /** Position among the messages from its sender to its receiver. */
  readonly place?: number;
  readonly ops: readonly Op[];
  readonly padding?: string;
  /** Number of bytes after the JSON. They depend on their offset, so that a misplaced part is noticed. */
  readonly bulk?: number;
}

const BULK = Array.from({ length: 100_000 }, (_, i) => `\n${i}`).join("");

export function contentOf(plan: Plan): string {
  return JSON.stringify(plan) + BULK.slice(0, plan.bulk ?? 0);
}

/** Prefix of the tokens of messages that cancel one or all handlers of an actor. These tokens are not unique. */
export const CANCEL = "cancel";

const NO_PLAN: Plan = { ops: [] };

/**
 * Returns a unique name of the message. Names of timers and failures are only unique while the timer or failure is
 * pending.
 */
export function tokenOf(envelope: Buffer, offset: number): string {
  const { id: idAt, sender, content, end } = envelopeParts(envelope, offset);
  const id = envelope.toString("latin1", idAt, sender);
  // Parses the plan only if the message has a token, because parsing is slow.
  const { token } = envelope.subarray(content, end).includes('"token"')
    ? planOf(envelope, offset)
    : NO_PLAN;
  if (token !== undefined) return token;
  if (isCancellationNotice(envelope, offset)) return `answer to the cancellation of ${id}`;
  if (id !== "") return id;
  const kind = (envelopeFlags(envelope, offset) & FLAG_CANCEL) === 0 ? "answer" : CANCEL;
  return `${kind} ${envelope.readBigUInt64LE(offset + AT_CORRELATION)}`;
}

export function planOf(envelope: Buffer, offset: number): Plan {
  const { content, end } = envelopeParts(envelope, offset);
  // Only the content of a plan begins with a brace.
  if (end === content || envelope[content] !== 0x7b) return NO_PLAN;
  const text = envelope.toString("utf8", content, end);
  const [json] = text.split("\n", 1);
  const plan = JSON.parse(json!.trimEnd()) as Plan;
  promise(plan.bulk === undefined || text === contentOf(plan), () => `${json} has another content`);
  return plan;
}
