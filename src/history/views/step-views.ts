import { finiteDelayMs } from "../../base/timer-delay.ts";
import { CaxtonError } from "../../base/errors.ts";
import {
  type EffectView,
  LOG_LEVELS,
  type StepView,
  type TraceFailure,
} from "../../actors/contract/index.ts";
import { tracedEffect } from "./logged-effects.ts";
import {
  AT_CORRELATION,
  decodeMessage,
  EFFECT_AT_KIND,
  EFFECT_SHORT_REQUEST,
  EFFECT_TIMER_AT_DELAY,
  EFFECT_TIMER_HEADER_BYTES,
  effectOffsets,
  envelopeFlags,
  FLAG_CANCEL,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
  HTTP_CONTENT_TYPE,
  idOf,
  isStub,
  keyedEffect,
  plainAddress,
  RESERVED_NAMESPACE,
  sentMessageAt,
  servedByNode,
} from "../../actors/message/index.ts";
import type { Control } from "../../actors/partition/index.ts";
import type { ActorPast } from "../rebuild/actor-past.ts";
import type { Rerun } from "../rebuild/past-memory.ts";
import type { Past } from "../rebuild/past.ts";
import type { LoggedStep } from "../rebuild/steps.ts";
import { HttpCalls } from "./http-calls.ts";

/** Maps the kinds of control entries to the names that users see, where the two differ. */
const CONTROL_NAMES: Readonly<Partial<Record<Control["kind"], string>>> = {
  hold: "quarantine",
  restore: "rollback",
  deploy: "deployment",
  remove: "removal",
};

/** Describes steps. Call `logged` or `replayed` exactly once per step, because an HTTP call spans several steps. */
export class StepViews {
  readonly #past: Past;
  readonly #copy: ActorPast;
  readonly #calls = new HttpCalls();
  #exhausted = 0;

  constructor(past: Past, copy: ActorPast) {
    this.#past = past;
    this.#copy = copy;
    for (const { number, request } of copy.actor?.asks.values() ?? []) {
      if (request === undefined) continue;
      this.#calls.request(number, decodeMessage(request.envelope, 0).content, request.isShort);
    }
  }

  /** Describes the current step from the log alone: without log lines or fuel, and with long requests truncated. */
  logged(): StepView {
    return this.#describe(undefined);
  }

  /** Replays the current step, and describes it in full. */
  async replayed(): Promise<StepView> {
    const step = this.#copy.step!;
    const { kind } = step;
    if (kind !== "turn" && kind !== "failed") return this.logged();
    if (kind === "failed" && step.failure.code === "FUEL_EXHAUSTED" && this.#exhausted++ > 0) {
      const replayFailure =
        "Of the attempts without fuel, only the first runs again, because they take long.";
      return { ...this.logged(), replayFailure };
    }
    let rerun: Rerun;
    try {
      rerun = await this.#copy.rerun();
    } catch (error) {
      if (!(error instanceof CaxtonError)) throw error;
      return { ...this.logged(), replayFailure: `${error.code}: ${error.message}` };
    }
    const view = this.#describe(rerun);
    if (kind === "turn" || rerun.failure?.code === view.failure!.code) {
      const logs = rerun.logs.map(({ level, text }) => ({
        level: LOG_LEVELS[level] ?? "info",
        text,
      }));
      return { ...view, logs, fuel: rerun.fuel };
    }
    return {
      ...view,
      replayFailure: "The attempt does not fail in the same way when it runs again.",
    };
  }

  #describe(rerun: Rerun | undefined): StepView {
    const { turn, timeMs: atMs, actor } = this.#copy;
    const step = this.#copy.step!;
    const version = actor?.revision.version ?? "";
    const view = { turn, atMs, version, effects: [], logs: [], fuel: 0, open: false };
    switch (step.kind) {
      case "turn": {
        const input = this.#input(step);
        if (isAnswer(step.message)) this.#calls.answered(Number(numberOf(step.message)));
        const bytes = rerun?.effects ?? step.effects;
        const failure = step.handlerFailure && { ...step.handlerFailure, attempts: 1 };
        // Maps the stack trace only after a replay, because source maps are loaded only for code that has run.
        if (failure && rerun)
          failure.reason = this.#past.executor.mapTrace(actor!.revision, failure.reason);
        const effects = [...effectOffsets(bytes)].flatMap((at) => this.#effect(bytes, at) ?? []);
        return { ...view, ...input, kind: "turn", effects, failure, open: step.fields.open };
      }
      case "failed":
      case "dead-letter": {
        const { code, reason, attempts } = step.failure;
        return {
          ...view,
          ...this.#input(step),
          kind: step.kind,
          failure: { code, reason, attempts },
        };
      }
      case "upgrade": {
        if (step.origin === undefined) return { ...view, kind: "upgrade" };
        const { kind: control, address, turn: copied } = step.origin;
        const reason = `has the state of ${plainAddress(address)} after turn ${copied}`;
        return { ...view, kind: "control", control, failure: { code: "", reason, attempts: 0 } };
      }
      case "control": {
        const { control } = step;
        const name = CONTROL_NAMES[control.kind] ?? control.kind;
        return { ...view, kind: "control", control: name, failure: controlFailure(control) };
      }
    }
  }

  #input({
    message,
    root,
    notice,
  }: Extract<LoggedStep, { message: Buffer }>): Pick<
    StepView,
    "input" | "response" | "timer" | "handler" | "notice"
  > {
    return { ...this.#message(message), notice, handler: idOf(root) };
  }

  #message(envelope: Buffer): Pick<StepView, "input" | "response" | "timer"> {
    const input = decodeMessage(envelope, 0);
    const number = numberOf(envelope);
    const flags = envelopeFlags(envelope, 0);
    if ((flags & FLAG_TIMER) !== 0) return { input, timer: String(number) };
    if ((flags & FLAG_CANCEL) !== 0) return { input: { ...input, performative: "cancel" } };
    const isResponse =
      input.contentType === HTTP_CONTENT_TYPE && input.sender.startsWith(`${RESERVED_NAMESPACE}/`);
    if (!isResponse) return { input };
    const response = this.#calls.response(Number(number), input.content);
    return { input: { ...input, content: new Uint8Array(0) }, response };
  }

  #effect(bytes: Buffer, at: number): EffectView | undefined {
    const traced = tracedEffect(bytes, at);
    if (traced === undefined) return undefined;
    const { kind, name } = traced;
    const envelope = sentMessageAt(bytes, at);
    if (envelope !== undefined) {
      const message = decodeMessage(bytes, envelope);
      if (kind !== "ask" || servedByNode(bytes, envelope) !== "http")
        return { kind, name, message };
      const ask = Number(bytes.readBigUInt64LE(envelope + AT_CORRELATION));
      const isCut = bytes[at + EFFECT_AT_KIND] === EFFECT_SHORT_REQUEST || isStub(bytes, envelope);
      return { kind, name, request: this.#calls.request(ask, message.content, isCut) };
    }
    if (kind === "timer-cancel" || kind === "destroy") return { kind, name };
    if (kind !== "timer-set")
      return { kind, name, value: Uint8Array.from(keyedEffect(bytes, at).value) };
    const payload = at + EFFECT_TIMER_HEADER_BYTES;
    const value = Uint8Array.from(bytes.subarray(payload, payload + traced.bytes));
    return {
      kind,
      name,
      value,
      delayMs: finiteDelayMs(bytes.readDoubleLE(at + EFFECT_TIMER_AT_DELAY)),
    };
  }
}

export function hasFailed(step: LoggedStep): boolean {
  if (step.kind === "turn") return step.handlerFailure !== undefined;
  return step.kind === "control" ? controlFailure(step.control) !== undefined : "failure" in step;
}

function numberOf(envelope: Buffer): bigint {
  return envelope.readBigUInt64LE(AT_CORRELATION);
}

function isAnswer(envelope: Buffer): boolean {
  return (envelopeFlags(envelope, 0) & (FLAG_REPLY | FLAG_FAILURE)) !== 0;
}

function controlFailure(control: Control): TraceFailure | undefined {
  if (!("reason" in control)) return undefined;
  return { code: "code" in control ? control.code : "", reason: control.reason, attempts: 0 };
}
