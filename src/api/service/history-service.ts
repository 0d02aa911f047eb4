import type {
  MomentContents,
  SearchHit,
  SearchItem,
  ShownMoment,
  StepsItem,
  WatchEnd,
  WatchItem,
} from "../../actors/contract/index.ts";
import { plainAddress } from "../../actors/message/index.ts";
import { CaxtonError } from "../../base/errors.ts";
import type {
  ActorMoment,
  FindActorsRequest,
  FindActorsResponse,
  FoundActor,
  GetPastActorResponse,
  HistoryProgress,
  HistoryServiceService,
  ReplayActorRequest,
  ReplayActorResponse,
  ReplayEnd,
  StreamActorHistoryRequest,
  StreamActorHistoryResponse,
} from "../../gen/caxton/v1/history.ts";
import type { ApiContext, CallInfo } from "../request.ts";
import { encodeScriptValue, encodeStep } from "./encode-past.ts";
import type { Methods } from "./method.ts";
import { decodePoint } from "./past-point.ts";
import { rehearsalMethods } from "./rehearsal-methods.ts";
import { checkRequired, nameFindings, refuse } from "./validate.ts";
import { workStream } from "./work-stream.ts";

const STEPS_DEFAULT = 20;
/** Longest work for one answer. The node does not learn that the caller of such a method has left. */
const ANSWER_TIMEOUT_MS = 60_000;

export function historyService(api: ApiContext): Methods<HistoryServiceService> {
  const { past } = api.kernel;
  return {
    streamActorHistory: workStream((request, signal) => history(api, request, signal)),
    getPastActor: async ({ address, at, withPrevious }, call) => {
      checkRequired("address", address);
      const request = { address, at: decodePoint(at, "at"), withPrevious };
      return encodeContents(await inTime(call, (signal) => past.contents(request, signal)));
    },
    evaluateActor: async ({ address, expression, at }, call) => {
      checkRequired("address", address);
      checkRequired("expression", expression.trim());
      const request = { address, expression, at: decodePoint(at, "at") };
      const { moment, ...value } = await inTime(call, (signal) => past.evaluate(request, signal));
      return { moment: encodeMoment(moment), value: encodeScriptValue(value) };
    },
    replayActor: workStream((request, signal) => replay(api, request, signal)),
    findActors: workStream((request, signal) => find(api, request, signal)),
    ...rehearsalMethods(api),
  };
}

async function inTime<T>(call: CallInfo, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const timeoutMs = Math.max(0, Math.ceil(Math.min(call.remainingMs, ANSWER_TIMEOUT_MS)));
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    return await work(signal);
  } catch (error) {
    if (!signal.aborted) throw error;
    throw new CaxtonError("OVERLOADED", `The actor was not rebuilt within ${timeoutMs} ms.`);
  }
}

async function* history(
  { kernel }: ApiContext,
  { address, since, until, failed, limit }: StreamActorHistoryRequest,
  signal: AbortSignal,
): AsyncGenerator<StreamActorHistoryResponse> {
  checkRequired("address", address);
  const range = { since: since && decodePoint(since, "since"), until: decodePoint(until, "until") };
  const request = { address, ...range, failed, limit: limit || STEPS_DEFAULT };
  for await (const item of kernel.past.steps(request, signal)) {
    const step = item.kind === "step" ? encodeStep(item.step) : undefined;
    yield { step, progress: progressOf(item), end: item.kind === "end" ? item : undefined };
  }
}

async function* replay(
  { kernel }: ApiContext,
  { address, since, to, eval: watched, until }: ReplayActorRequest,
  signal: AbortSignal,
): AsyncGenerator<ReplayActorResponse> {
  checkRequired("address", address);
  refuse(watched + until === "" ? [{ at: "eval", message: "is required without until" }] : []);
  const range = { since: since && decodePoint(since, "since"), until: decodePoint(to, "to") };
  const scripts = { watched: watched || undefined, condition: until || undefined };
  for await (const item of kernel.past.watch({ address, ...range, ...scripts }, signal)) {
    const value =
      item.kind === "value"
        ? { step: encodeStep(item.step), value: encodeScriptValue(item.value) }
        : undefined;
    const end = item.kind === "end" ? encodeReplayEnd(item) : undefined;
    yield { value, progress: progressOf(item), end };
  }
}

async function* find(
  { kernel }: ApiContext,
  { namespace, agent: name, where, select, limit }: FindActorsRequest,
  signal: AbortSignal,
): AsyncGenerator<FindActorsResponse> {
  refuse([...nameFindings("namespace", namespace), ...nameFindings("agent", name)]);
  checkRequired("where", where.trim());
  const request = { namespace, name, where, select: select || undefined, limit: limit || Infinity };
  for await (const item of kernel.past.search(request, signal)) {
    const actor = item.kind === "actor" ? encodeHit(item) : undefined;
    const end =
      item.kind === "end"
        ? { ...item, firstFailure: item.firstFailure && encodeHit(item.firstFailure) }
        : undefined;
    yield { actor, progress: progressOf(item), end };
  }
}

function progressOf(item: StepsItem | WatchItem | SearchItem): HistoryProgress | undefined {
  return item.kind === "progress" ? item : undefined;
}

function encodeReplayEnd({ found, firstFailure, ...counts }: WatchEnd): ReplayEnd {
  const failure = firstFailure && encodeScriptValue(firstFailure);
  return { ...counts, found: found && encodeStep(found), firstFailure: failure };
}

function encodeContents(found: MomentContents): GetPastActorResponse {
  return {
    moment: encodeMoment(found.moment),
    variables: found.variables.map((each) => ({ name: each.name, value: encodeScriptValue(each) })),
    state: [...found.state],
    timers: [...found.timers],
    openHandlers: found.openHandlers,
    previous: found.previous && encodeContents(found.previous),
  };
}

function encodeMoment(moment: ShownMoment): ActorMoment {
  return { ...moment, address: plainAddress(moment.address) };
}

function encodeHit({ address, value }: SearchHit): FoundActor {
  return { address: plainAddress(address), value: value && encodeScriptValue(value) };
}
