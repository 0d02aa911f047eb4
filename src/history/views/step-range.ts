/** Finds the log positions at which a range of an actor's log entries (steps) begins and ends. */
import { CaxtonError, hasCode } from "../../base/errors.ts";
import type {
  HistoryReach,
  PastMoment,
  StepRange,
  WorkProgress,
} from "../../actors/contract/index.ts";
import { decodeMessage } from "../../actors/message/index.ts";
import type { ActorPast } from "../rebuild/actor-past.ts";
import type { Past } from "../rebuild/past.ts";
import { JobPacer } from "./pace.ts";

const WIDENING = 8;

export interface RangeEnd {
  readonly address: string;
  readonly position: number;
  readonly turn: number;
  readonly reach: HistoryReach;
}

/** Resolves `until` to a log position and a turn. Rejects with ACTOR_NOT_FOUND if the actor does not exist at that point. */
export async function rangeEnd(
  past: Past,
  { address, until }: Pick<StepRange, "address" | "until">,
): Promise<RangeEnd> {
  const copy = await past.open(address, until);
  copy.existing();
  const { position, turn, reach } = copy;
  await copy.close();
  return { address, position, turn, reach };
}

/** Returns the actor just before the first step of a range. `since` identifies that step. */
export async function* rangeStart(
  past: Past,
  end: RangeEnd,
  since: PastMoment,
): AsyncGenerator<WorkProgress, ActorPast> {
  const copy = yield* openBefore(past, end, since);
  if (copy.position <= end.position) return copy;
  const findings = [{ at: "since", message: "is later than the end" }];
  throw new CaxtonError("INVALID_ARGUMENT", undefined, { findings });
}

async function* openBefore(
  past: Past,
  { address, reach }: RangeEnd,
  since: PastMoment,
): AsyncGenerator<WorkProgress, ActorPast> {
  switch (since.kind) {
    case "earliest":
      return (await openNear(past, address, 0)).copy;
    case "turn":
      // Opens the requested turn only as a check, so that the error for a missing turn names that turn and not the one before it.
      await (await past.open(address, since)).close();
      return past.open(address, { kind: "turn", turn: Math.max(0, since.turn - 1) });
    case "time": {
      if (since.timeMs > reach.timeMs)
        return past
          .open(address, { ...since, timeMs: since.timeMs - 1 })
          .catch(async (error: unknown) => {
            if (!hasCode(error, "ACTOR_NOT_FOUND")) throw error;
            return (await openNear(past, address, 0)).copy;
          });
      // A time before the retained history begins is not an error if all of the actor's turns are in that history.
      const { copy } = await openNear(past, address, 0);
      return copy.turn === 0 ? copy : past.open(address, since);
    }
    case "message": {
      const handled = await rangeEnd(past, { address, until: since });
      const position = yield* firstOfHandler(past, handled, since.id);
      return past.open(address, { kind: "position", position });
    }
    default:
      return past.open(address, since);
  }
}

/** Returns the position before the first step of the handler that ends at `end`. */
async function* firstOfHandler(
  past: Past,
  end: RangeEnd,
  id: string,
): AsyncGenerator<WorkProgress, number> {
  const isIts = (envelope: Buffer): boolean => decodeMessage(envelope, 0).id === id;
  const isFirst = ({ step }: ActorPast): boolean => "root" in step! && isIts(step.root);
  for (let turns = WIDENING; ; turns *= WIDENING) {
    const { copy, isOldest } = await openNear(past, end.address, end.turn - turns);
    const handlers = [...(copy.actor?.handlers.values() ?? [])];
    const isOpen = handlers.some(({ root }) => isIts(root.envelope));
    if (!isOpen) return (yield* positionsOf(past, copy, end, isFirst, 1))[0]!;
    await copy.close();
    if (isOldest) {
      const text = `The handler of the message ${id} began before the history.`;
      throw new CaxtonError("HISTORY_UNAVAILABLE", text, {
        hint: "For its later turns, choose the range from 'earliest' to its id.",
      });
    }
  }
}

/**
 * Returns the position before the newest `count` steps that `select` accepts, and whether there are older ones. Runs no
 * guest code, and reads old parts of the log only if it has to.
 */
export async function* newestSteps(
  past: Past,
  end: RangeEnd,
  count: number,
  select: (copy: ActorPast) => () => boolean,
): AsyncGenerator<WorkProgress, { position: number; hasOlder: boolean }> {
  for (let turns = count + 1; ; turns *= WIDENING) {
    const { copy, isOldest } = await openNear(past, end.address, end.turn - turns);
    const { position: start } = copy;
    const positions = yield* positionsOf(past, copy, end, select(copy));
    if (positions.length > count) return { position: positions.at(-count)!, hasOlder: true };
    if (isOldest) return { position: start, hasOlder: false };
  }
}

/** Advances `copy` to `end`, closes it, and returns the position before each step that `isWanted` accepts. */
async function* positionsOf(
  past: Past,
  copy: ActorPast,
  end: RangeEnd,
  isWanted: (copy: ActorPast) => boolean,
  countMax = Infinity,
): AsyncGenerator<WorkProgress, number[]> {
  const [pacer, positions] = [new JobPacer(past), [] as number[]];
  let before = copy.position;
  while (positions.length < countMax && (await copy.next({ position: end.position }))) {
    if (isWanted(copy)) positions.push(before);
    before = copy.position;
    if (await pacer.isDue()) yield { kind: "progress", done: copy.turn, total: end.turn };
  }
  await copy.close();
  return positions;
}

/** Returns the actor after `turn`, or at its earliest retained moment if that turn is older than the history. */
export async function openNear(
  past: Past,
  address: string,
  turn: number,
): Promise<{ copy: ActorPast; isOldest: boolean }> {
  try {
    const copy = await past.open(address, { kind: "turn", turn: Math.max(0, turn) });
    return { copy, isOldest: turn <= 0 };
  } catch (error) {
    if (!(error instanceof CaxtonError) || error.code !== "HISTORY_UNAVAILABLE") throw error;
    return { copy: await past.open(address, { kind: "earliest" }), isOldest: true };
  }
}
