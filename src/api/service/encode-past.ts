/** Converts steps and values of the past to messages of the API. */
import type {
  EffectView,
  ScriptResult,
  ShownValue,
  StepView,
} from "../../actors/contract/index.ts";
import { plainAddress } from "../../actors/message/index.ts";
import {
  type HistoryEffect,
  type HistoryStep,
  HistoryStepKind,
  ScriptValue,
} from "../../gen/caxton/v1/history.ts";
import { encodeMessage, LOG_LEVEL } from "./encode.ts";
import { EFFECT_KIND } from "./encode-trace.ts";

const STEP_KIND: Readonly<Record<StepView["kind"], HistoryStepKind>> = {
  turn: HistoryStepKind.TURN,
  failed: HistoryStepKind.FAILED,
  "dead-letter": HistoryStepKind.DEAD_LETTER,
  upgrade: HistoryStepKind.UPGRADE,
  control: HistoryStepKind.CONTROL,
};

export function encodeStep(step: StepView): HistoryStep {
  const {
    input,
    effects,
    logs,
    failure,
    control = "",
    timer = "",
    replayFailure = "",
    ...rest
  } = step;
  return {
    ...rest,
    kind: STEP_KIND[step.kind],
    input: input && encodeMessage(input),
    effects: effects.map(encodeEffect),
    logs: logs.map(({ level, text }) => ({ level: LOG_LEVEL[level], text })),
    ...(failure ?? { code: "", reason: "", attempts: 0 }),
    response: step.response,
    control,
    timer,
    handler: step.handler ?? "",
    notice: step.notice ?? "",
    replayFailure,
  };
}

function encodeEffect(effect: EffectView): HistoryEffect {
  const { kind, name, message, request, value = new Uint8Array(0), delayMs = 0 } = effect;
  return {
    kind: EFFECT_KIND[kind],
    name: message === undefined ? name : plainAddress(name),
    message: message && encodeMessage(message),
    request,
    value,
    delayMs,
  };
}

export function encodeScriptValue(result: ScriptResult | ShownValue): ScriptValue {
  return ScriptValue.create({ ...result, cut: "isCut" in result && result.isCut });
}
