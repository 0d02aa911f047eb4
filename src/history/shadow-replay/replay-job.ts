/** The job that compares new code with the history of one actor, or of a sample of an agent's actors. */
import { isDeepStrictEqual } from "node:util";
import { systemClock } from "../../base/clock.ts";
import { CaxtonError, ERRORS } from "../../base/errors.ts";
import type { RehearsalReport } from "../../gen/caxton/v1/rehearsal.ts";
import { type AgentRevision, hasSameMemory } from "../../actors/agent/index.ts";
import type { RehearsalSample, TurnRange } from "../../actors/contract/index.ts";
import type { Trial } from "../../compile/index.ts";
import type { Past } from "../rebuild/past.ts";
import { ActorReplay, type ActorReplayPorts } from "./actor-replay.ts";
import { openRange } from "./logged-turns.ts";
import { ReplaySandbox } from "./replay-sandbox.ts";
import { Tally } from "./tally.ts";

const PROGRESS_MS = 200;
/** Number of candidates to try per actor wanted in the sample, because the retained history may have no turns of a candidate. */
const TRIES_PER_ACTOR = 4;

export interface ShadowReplayJob {
  readonly trial: Trial;
  readonly scope: TurnRange | RehearsalSample;
}

/** Runs a shadow replay. Each yielded report is cumulative. */
export async function* rehearse(
  past: Past,
  { trial, scope }: ShadowReplayJob,
): AsyncGenerator<RehearsalReport> {
  const { limits, eventKey } = past.ports;
  const tally = new Tally();
  const shared = { trial, tally, sandbox: new ReplaySandbox({ ...limits, eventKey }) };
  const work =
    "address" in scope
      ? replayActor(past, { ...shared, counts: () => true }, scope, Infinity)
      : replaySample(past, { ...shared, counts: (one) => isCurrent(trial, one) }, scope);
  let reportedMs = -Infinity;
  for await (const _ of work) {
    if (systemClock.monotonicMs() - reportedMs < PROGRESS_MS) continue;
    yield tally.report(false);
    reportedMs = systemClock.monotonicMs();
    await past.pause();
  }
  yield tally.report(true);
}

/** Whether a revision has the deployed code, config and flags. Replaying turns of other revisions would blame earlier changes on the new code. */
function isCurrent({ current }: Trial, revision: AgentRevision): boolean {
  return current.some(
    (one) =>
      hasSameMemory(one, revision) &&
      isDeepStrictEqual(one.manifest.config, revision.manifest.config) &&
      isDeepStrictEqual(one.manifest.flags, revision.manifest.flags),
  );
}

async function* replayActor(
  past: Past,
  ports: ActorReplayPorts,
  range: TurnRange,
  newest: number,
): AsyncGenerator<undefined> {
  const { cursor, events } = await openRange(past, range, newest);
  const replay = new ActorReplay(ports, cursor);
  ports.tally.reachMs = Math.max(ports.tally.reachMs, cursor.reach.timeMs);
  try {
    for await (const event of events) {
      await replay.take(event);
      yield;
    }
  } finally {
    replay.endSession();
    await cursor.close();
  }
}

async function* replaySample(
  past: Past,
  ports: ActorReplayPorts,
  { actorsMax, turnsMax }: RehearsalSample,
): AsyncGenerator<undefined> {
  const { tally, trial } = ports;
  const [recent, others]: [Candidate[], Candidate[]] = [[], []];
  // Reports an unreadable history as a finding: one damaged or just deleted actor must not block all deployments.
  const skipped = (address: string, { code, message }: CaxtonError, turn = 0): void =>
    tally.ended({ address, turn }, `its history can't be read: ${code}: ${message}`);
  const present = past.present(trial.code.revision.agent, skipped, TRIES_PER_ACTOR * actorsMax);
  for await (const { actor, address, turn } of present) {
    if (ports.counts(actor!.revision)) (actor!.isDirty ? recent : others).push({ address, turn });
  }
  const candidates = [...spread(recent, actorsMax), ...spread(others, TRIES_PER_ACTOR * actorsMax)];
  for (const { address, turn } of candidates) {
    if (tally.counts.actors >= actorsMax) return;
    try {
      yield* replayActor(past, ports, { address }, turnsMax);
      // Also replays the newest turn alone, to test the new code on the old code's data. In the full replay above, it mostly read its own writes.
      const last = new Tally();
      if (turnsMax > 1) yield* replayActor(past, { ...ports, tally: last }, { address }, 1);
      tally.mergeSecondRun(last);
    } catch (error) {
      if (!(error instanceof CaxtonError) || ERRORS[error.code].retryable) throw error;
      skipped(address, error, turn);
    }
  }
}

interface Candidate {
  readonly address: string;
  readonly turn: number;
}

/** Picks the actor with the most turns, and spreads the other picks evenly over all levels of activity. */
function spread(candidates: readonly Candidate[], max: number): Candidate[] {
  const sorted = candidates.toSorted((a, b) => b.turn - a.turn);
  const length = Math.min(max, sorted.length);
  return Array.from({ length }, (_, i) => sorted[Math.floor((i * sorted.length) / length)]!);
}
