/**
 * Finds the timers of the top level that must not be set again, because they have fired or were cleared. If a version lacks such a
 * timer, a note stands for it. The note counts in a rollback, and in the fix after the rollback that has removed the timer.
 */
import { crc32 } from "node:zlib";
import * as z from "zod";
import { TOP_LEVEL_TIMERS } from "../../message/envelope-codes.ts";
import { withoutNumber } from "../heap/program-outline.ts";
import { sourceOf, type Version } from "./code-matches.ts";
import type { Ref } from "./items.ts";
import { noteIn, setNote } from "./parking.ts";
import type { Sides } from "./sides.ts";
import { sourcesOf } from "./sources.ts";
import {
  callbackOf,
  isWrapper,
  repeats,
  scheduleOf,
  type Timer,
  timersIn,
} from "./timer-records.ts";

const NOTE = "<ended timers>";
/** Older notes give way. */
const NOTES_MAX = 1000;
const notesSchema = z
  .array(z.object({ labels: z.array(z.string()), isOfRollback: z.boolean() }))
  .catch([]);

/** Returns the timers of the new top level that stand for ones that have ended in the actor. */
export function endedAmong(sides: Sides, fresh: ReadonlySet<Timer>): Timer[] {
  const { first, actor, next, pairs } = sides;
  const ids = new Set(
    [...timersIn(actor, "timers"), ...timersIn(actor, "waiting")].map(({ id }) => id.low),
  );
  // A file that a handler has loaded has set its timers as that handler's, which are carried.
  const goesOn = ({ id }: Timer): boolean => id.low <= TOP_LEVEL_TIMERS && ids.has(id.low);
  const olds = new Set(
    timersIn(first.objects, "waiting").toSorted((a, b) => Number(goesOn(b)) - Number(goesOn(a))),
  );
  const [left, ended] = [new Set(fresh), [] as Timer[]];
  for (const mayHaveOtherDelay of [false, true])
    for (const old of olds) {
      const [bytecode, delays] = scheduleOf(first.objects, old);
      const hasOwnCode =
        bytecode !== 0 && !isWrapper(first.objects, callbackOf(first.objects, old) as Ref);
      const found = left.values().find((one) => {
        const [code, others] = scheduleOf(next.objects, one);
        // Only its delay tells what the wrapper of another function stands for.
        const isAlike =
          mayHaveOtherDelay &&
          hasOwnCode &&
          repeats(first.objects, old) === repeats(next.objects, one);
        return code === (bytecode && pairs.code.of(bytecode)) && (isAlike || others === delays);
      });
      if (found === undefined) continue;
      olds.delete(old);
      left.delete(found);
      if (!goesOn(old)) ended.push(found);
    }
  const removed = [...olds].filter((one) => !goesOn(one));
  return [...ended, ...endedEarlier(sides, left, removed)];
}

/** Returns those of the new timers `unmatched` that a note stands for, and notes the `removed` ones. */
function endedEarlier(
  sides: Sides,
  unmatched: ReadonlySet<Timer>,
  removed: readonly Timer[],
): Timer[] {
  const { first, next, actor, builder, names } = sides;
  const { isRollback } = names.changes;
  const notes = notesSchema.parse(JSON.parse(actor.text(noteIn(actor, NOTE)) ?? "[]"));
  const ended = [...unmatched].filter((timer) => {
    const labels = notes.length === 0 ? [] : labelsOf(next, timer);
    const at = notes.findIndex((one) => one.labels.some((label) => labels.includes(label)));
    return at >= 0 && (notes.splice(at, 1)[0]!.isOfRollback || isRollback);
  });
  for (const timer of removed)
    notes.push({ labels: labelsOf(first, timer), isOfRollback: isRollback });
  if (notes.length > 0)
    setNote(sides, NOTE, builder.string(JSON.stringify(notes.slice(-NOTES_MAX))));
  return ended;
}

/** A timer is known by the name of its callback. Without one, by its delay or by its code. */
function labelsOf(version: Version, timer: Timer): string[] {
  const { objects, program } = version;
  const kind = repeats(objects, timer) ? "interval" : "timeout";
  const name = withoutNumber(objects.text(objects.field(timer.set, "name")) ?? "");
  if (name !== "") return [`${kind} name ${name}`];
  const [bytecode, delays] = scheduleOf(objects, timer);
  const hasOwnCode = bytecode !== 0 && !isWrapper(objects, callbackOf(objects, timer) as Ref);
  const source = hasOwnCode ? sourceOf(version, bytecode) : undefined;
  const code = source && `${kind} code ${crc32(sourcesOf(program).stemsOf(source))}`;
  return [`${kind} delay ${delays}`, ...(code === undefined ? [] : [code])];
}
