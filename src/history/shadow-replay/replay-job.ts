/** The job that compares new code with the history of one actor, or of a sample of an agent's actors. */
import { isDeepStrictEqual } from "node:util";
import { systemClock } from "../../base/clock.ts";
import { CaxtonError, ERRORS } from "../../base/errors.ts";
import type { RehearsalReport } from "../../gen/caxton/v1/rehearsal.ts";
import { type AgentRevision, hasSameMemory } from "../../actors/agent/index.ts";
import type { RehearsalSample, TurnRange } from "../../actors/contract/index.ts";
import type { Trial } from "../../compile/index.ts";
import type { Past } from "../rebuild/past.ts";
import { ActorReplay, type RehearsalPorts } from "./actor-replay.ts";
import { openRange } from "./logged-turns.ts";
import { ReplaySandbox } from "./replay-sandbox.ts";
import { Tally } from "./tally.ts";

const PROGRESS_MS = 200;
/** A sample tries this many actors for each one that it wants, because the history may have no turns of an actor. */
const TRIES_PER_ACTOR = 4;

export interface ShadowReplayJob {
  readonly trial: Trial;
  readonly scope: TurnRange | RehearsalSample;
}

/** Each report has all results so far. */
export async function* rehearse(
  past: Past,
  { trial, scope }: ShadowReplayJob,
): AsyncGenerator<RehearsalReport> {
  const { limits, eventKey } = past.ports;
  const tally = new Tally();
  const shared = { trial, tally, sandbox: new ReplaySandbox({ ...limits, eventKey }) };
  const work =
    "address" in scope
      ? rehearseActor(past, { ...shared, counts: () => true }, scope, Infinity)
      : rehearseSample(past, { ...shared, counts: (one) => isCurrent(trial, one) }, scope);
  let reportedMs = -Infinity;
  for await (const _ of work) {
    if (systemClock.monotonicMs() - reportedMs < PROGRESS_MS) continue;
    yield tally.report(false);
    reportedMs = systemClock.monotonicMs();
    await past.pause();
  }
  yield tally.report(true);
}

/** Turns of earlier versions would show the changes of earlier deployments as differences. */
function isCurrent({ current }: Trial, revision: AgentRevision): boolean {
  return current.some(
    (one) =>
      hasSameMemory(one, revision) &&
      isDeepStrictEqual(one.manifest.config, revision.manifest.config) &&
      isDeepStrictEqual(one.manifest.flags, revision.manifest.flags),
  );
}

/** Yields after each step. */
async function* rehearseActor(
  past: Past,
  ports: RehearsalPorts,
  range: TurnRange,
  newest: number,
): AsyncGenerator<undefined> {
  const { cursor, events } = await openRange(past, range, newest);
  const rehearsal = new ActorReplay(ports, cursor);
  ports.tally.reachMs = Math.max(ports.tally.reachMs, cursor.reach.timeMs);
  try {
    for await (const event of events) {
      await rehearsal.take(event);
      yield;
    }
  } finally {
    rehearsal.endScene();
    await cursor.close();
  }
}

async function* rehearseSample(
  past: Past,
  ports: RehearsalPorts,
  { actorsMax, turnsMax }: RehearsalSample,
): AsyncGenerator<undefined> {
  const { tally, trial } = ports;
  const [recent, others]: [Candidate[], Candidate[]] = [[], []];
  for await (const { actor, address, turn } of past.present(trial.code.revision.agent)) {
    if (ports.counts(actor!.revision)) (actor!.isDirty ? recent : others).push({ address, turn });
  }
  const candidates = [...spread(recent, actorsMax), ...spread(others, TRIES_PER_ACTOR * actorsMax)];
  for (const { address, turn } of candidates) {
    if (tally.counts.actors >= actorsMax) return;
    try {
      yield* rehearseActor(past, ports, { address }, turnsMax);
      // In that run, the new code has made most of the data itself. It also has to work with the data of the old code.
      const last = new Tally();
      if (turnsMax > 1) yield* rehearseActor(past, { ...ports, tally: last }, { address }, 1);
      tally.addAgain(last);
    } catch (error) {
      // One actor whose history is damaged or was just deleted must not block all deployments.
      if (!(error instanceof CaxtonError) || ERRORS[error.code].retryable) throw error;
      tally.ended({ address, turn }, `its history can't be read: ${error.code}: ${error.message}`);
    }
  }
}

interface Candidate {
  readonly address: string;
  readonly turn: number;
}

/** Begins with the actor that had most turns, and takes the others from all levels of activity. */
function spread(candidates: readonly Candidate[], max: number): Candidate[] {
  const sorted = candidates.toSorted((a, b) => b.turn - a.turn);
  const length = Math.min(max, sorted.length);
  return Array.from({ length }, (_, i) => sorted[Math.floor((i * sorted.length) / length)]!);
}
