/** The job of `caxton actor history`. */
import { hasCode } from "../../base/errors.ts";
import type { StepsItem, StepsRequest, StepView } from "../../actors/contract/index.ts";
import type { ActorPast } from "../rebuild/actor-past.ts";
import type { Past } from "../rebuild/past.ts";
import { JobPacer } from "./pace.ts";
import { newestSteps, rangeEnd, rangeStart } from "./step-range.ts";
import { hasFailed, StepViews } from "./step-views.ts";

export async function* steps(past: Past, request: StepsRequest): AsyncGenerator<StepsItem> {
  const { address, since, failed, limit } = request;
  const end = await rangeEnd(past, request);
  const isShown = ({ step }: ActorPast): boolean => !failed || hasFailed(step!);
  // Response parts don't count towards the limit: a streamed response has hundreds, which would crowd out its request.
  const counts = ({ response }: StepView): boolean => failed || response?.part !== true;
  let copy: ActorPast;
  let limited = false;
  if (since === undefined) {
    const { position, hasOlder } = yield* newestSteps(past, end, limit, (searched) => {
      const views = new StepViews(past, searched);
      return () => isShown(searched) && counts(views.logged());
    });
    copy = await past.open(address, { kind: "position", position }).catch((error: unknown) => {
      // Falls back to the earliest moment, because a busy node may have trimmed its log meanwhile.
      if (!hasCode(error, "HISTORY_UNAVAILABLE")) throw error;
      return past.open(address, { kind: "earliest" });
    });
    limited = hasOlder;
  } else copy = yield* rangeStart(past, end, since);
  const [views, pacer] = [new StepViews(past, copy), new JobPacer(past)];
  let counted = 0;
  while (await copy.next({ position: end.position })) {
    if (isShown(copy)) {
      const step = await views.replayed();
      if (counts(step) && ++counted > limit) break;
      yield { kind: "step", step };
    } else views.logged();
    if (await pacer.isDue()) yield { kind: "progress", done: copy.turn, total: end.turn };
  }
  yield { kind: "end", reach: end.reach, limited: limited || counted > limit };
}
