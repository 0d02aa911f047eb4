/** The jobs that run scripts on copies of actors: at one moment, after each turn, or for each actor of an agent. */
import { CaxtonError } from "../../base/errors.ts";
import { finiteDelayMs } from "../../base/timer-delay.ts";
import { dueMsOfCopy } from "../../actors/partition/index.ts";
import { versionsText } from "../../base/versions-text.ts";
import type {
  ContentsRequest,
  MomentContents,
  MomentValue,
  ScriptResult,
  SearchEnd,
  SearchItem,
  SearchRequest,
  ShownMoment,
  ValueRequest,
  WatchEnd,
  WatchItem,
  WatchRequest,
} from "../../actors/contract/index.ts";
import type { ActorPast } from "../rebuild/actor-past.ts";
import type { Past } from "../rebuild/past.ts";
import { Scripts } from "../scripts/script.ts";
import { JobPacer } from "./pace.ts";
import { rangeEnd, rangeStart } from "./step-range.ts";
import { StepViews } from "./step-views.ts";

/** A job fails once its scripts have exceeded their limits this many times, because each such run may take a second. */
const EXCESSES_MAX = 3;

type FailedScript = Extract<ScriptResult, { kind: "failed" }>;

export async function* contents(
  past: Past,
  { address, at, withPrevious }: ContentsRequest,
): AsyncGenerator<MomentContents> {
  const scripts = new Scripts(past);
  if (withPrevious !== true) yield await contentsOf(scripts, await past.open(address, at));
  else if (at.kind === "turn") yield await turnWithPrevious(past, scripts, address, at.turn);
  else yield await momentWithPrevious(past, scripts, await past.open(address, at));
}

/** Opens the previous turn and advances that copy to `turn`, because opening a second copy is slow. */
async function turnWithPrevious(
  past: Past,
  scripts: Scripts,
  address: string,
  turn: number,
): Promise<MomentContents> {
  const earlier = await openPrevious(past, address, turn);
  const previous = earlier && (await contentsOf(scripts, earlier).catch(absent));
  const hasMoved = await earlier?.nextTurn().catch(absent);
  if (hasMoved === true && earlier?.turn === turn)
    return { ...(await contentsOf(scripts, earlier)), previous };
  return contentsOf(scripts, await past.open(address, { kind: "turn", turn }));
}

async function momentWithPrevious(
  past: Past,
  scripts: Scripts,
  copy: ActorPast,
): Promise<MomentContents> {
  const earlier = await openPrevious(past, copy.address, copy.turn);
  if (earlier === undefined) return contentsOf(scripts, copy);
  // Uses `earlier` for both moments, so that each turn is replayed only once.
  const previous = await contentsOf(scripts, earlier).catch(absent);
  await earlier.next({ position: copy.position }, () => false);
  return { ...(await contentsOf(scripts, earlier)), moment: momentOf(copy), previous };
}

/** Returns undefined if the turn before `turn` does not exist, or is no longer kept. */
async function openPrevious(
  past: Past,
  address: string,
  turn: number,
): Promise<ActorPast | undefined> {
  return turn > 1 ? past.open(address, { kind: "turn", turn: turn - 1 }).catch(absent) : undefined;
}

function absent(error: unknown): undefined {
  if (!(error instanceof CaxtonError)) throw error;
}

async function contentsOf(scripts: Scripts, copy: ActorPast): Promise<MomentContents> {
  const { state, timers, handlers } = copy.existing();
  const { elapsedMs } = copy.partition.time;
  return {
    moment: momentOf(copy),
    variables: await scripts.variables(copy),
    // The partition stores a key as a Latin-1 string of its UTF-8 bytes, so the key must be decoded.
    state: [...state.keys()].sort().map((key) => ({
      key: Buffer.from(key, "latin1").toString(),
      value: Uint8Array.from(state.get(key)!),
    })),
    timers: [...timers.values()].map(({ id, dueMs, everyMs, payload }) => ({
      id: String(id),
      dueInMs: finiteDelayMs(Math.max(0, dueMsOfCopy({ dueMs, everyMs }) - elapsedMs)),
      everyMs: finiteDelayMs(everyMs),
      payload: Uint8Array.from(payload),
    })),
    openHandlers: handlers.size,
  };
}

export async function* value(past: Past, request: ValueRequest): AsyncGenerator<MomentValue> {
  const copy = await past.open(request.address, request.at);
  const moment = momentOf(copy);
  const result = await new Scripts(past).evaluate(copy, request.expression);
  if (result.kind === "failed") throw errorOf(result);
  yield { moment, json: result.json, isCut: result.isCut };
}

function momentOf(copy: ActorPast): ShownMoment {
  const { address, turn, timeMs: atMs, reach } = copy;
  return { address, turn, atMs, version: copy.existing().revision.version, reach };
}

export async function* watch(past: Past, request: WatchRequest): AsyncGenerator<WatchItem> {
  const { watched, condition, since = { kind: "earliest" } } = request;
  const range = await rangeEnd(past, request);
  const copy = yield* rangeStart(past, range, since);
  const [evaluate, views, pacer] = [evaluator(past), new StepViews(past, copy), new JobPacer(past)];
  const end: WatchEnd = {
    kind: "end",
    reach: range.reach,
    startTurn: copy.turn,
    lastTurn: copy.turn,
    trueAtStart: false,
    evaluated: 0,
    failed: 0,
    failedVersions: [],
  };
  if (condition !== undefined && copy.turn > 0)
    end.trueAtStart = isTrue(await evaluate(copy, condition));
  while (!end.trueAtStart && end.found === undefined) {
    const step = await copy.next({ position: range.position });
    if (step === undefined) break;
    if ("failure" in step || copy.actor === undefined) continue;
    end.lastTurn = copy.turn;
    const result = condition === undefined ? undefined : await evaluate(copy, condition);
    if (result !== undefined) end.evaluated++;
    if (result?.kind === "failed") {
      countFailure(end, copy);
      end.firstFailure ??= result;
    }
    if (isTrue(result)) end.found = await views.replayed();
    const view = end.found ?? views.logged();
    if (watched !== undefined) {
      const brief = { ...view, effects: [], logs: [] };
      yield { kind: "value", step: brief, value: await evaluate(copy, watched) };
    }
    if (await pacer.isDue()) yield { kind: "progress", done: copy.turn, total: range.turn };
  }
  const { firstFailure } = end;
  if (firstFailure?.kind === "failed" && end.failed === end.evaluated)
    throw errorOf(firstFailure, ` after each turn, in ${versionsText(end.failedVersions)}`);
  yield end;
}

export async function* search(
  past: Past,
  { namespace, name, where, select, limit, total }: SearchRequest & { readonly total: number },
): AsyncGenerator<SearchItem> {
  const [evaluate, pacer] = [evaluator(past), new JobPacer(past)];
  const end: SearchEnd = {
    kind: "end",
    searched: 0,
    found: 0,
    failed: 0,
    failedVersions: [],
    limited: false,
  };
  const skipped = (address: string, error: CaxtonError): void => {
    end.searched++;
    end.failed++;
    end.firstFailure ??= { address, value: unreadable(error) };
  };
  for await (const copy of past.present(`${namespace}/${name}`, skipped)) {
    end.limited = end.found === limit;
    if (end.limited) break;
    const { address } = copy;
    const result = await evaluate(copy, where, unreadable);
    end.searched++;
    if (result.kind === "failed") {
      countFailure(end, copy);
      end.firstFailure ??= { address, value: result };
    }
    if (isTrue(result)) {
      end.found++;
      yield {
        kind: "actor",
        address,
        value: select === undefined ? undefined : await evaluate(copy, select),
      };
    }
    if (await pacer.isDue()) {
      yield { kind: "progress", done: end.searched, total: Math.max(total, end.searched) };
    }
  }
  yield end;
}

function countFailure(end: WatchEnd | SearchEnd, copy: ActorPast): void {
  const { version } = copy.existing().revision;
  end.failed++;
  if (!end.failedVersions.includes(version)) end.failedVersions.push(version);
}

/** Turns the error of an actor whose memory can't be rebuilt into a failed result, so that one such actor does not end the search. */
function unreadable(error: unknown): FailedScript {
  if (!(error instanceof CaxtonError)) throw error;
  return { kind: "failed", code: error.code, reason: error.message };
}

/** Returns a function that evaluates expressions. It rejects if further evaluations would fail in the same way. */
function evaluator(past: Past) {
  const scripts = new Scripts(past);
  let excesses = 0;
  return async (
    copy: ActorPast,
    expression: string,
    onError?: typeof unreadable,
  ): Promise<ScriptResult> => {
    const result = await scripts.evaluate(copy, expression).catch(onError);
    if (result.kind === "value") return result;
    const isHopeless =
      result.code === "SCRIPT_INVALID" ||
      (result.code === "SCRIPT_LIMIT_EXCEEDED" && ++excesses === EXCESSES_MAX);
    if (isHopeless) throw errorOf(result);
    return result;
  };
}

function isTrue(result: ScriptResult | undefined): boolean {
  return result?.kind === "value" && result.isTruthy;
}

function errorOf({ code, reason }: FailedScript, where = ""): CaxtonError {
  return new CaxtonError(code, `The expression has failed${where}: ${reason}`);
}
