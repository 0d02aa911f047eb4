/**
 * Finds the timers of the top level that must not be set again, because they have fired or were cleared. If a version lacks such a
 * timer, a record stands for it. The record counts in a rollback, and in the fix after the rollback that has removed the timer.
 */
import { crc32 } from "node:zlib";
import * as z from "zod";
import { TOP_LEVEL_TIMERS } from "../../message/envelope-codes.ts";
import { own } from "./builder.ts";
import { sourceOf, type Version } from "./code-matches.ts";
import { parseRecord, setHiddenField } from "./hidden-fields.ts";
import type { Ref } from "./items.ts";
import type { Objects } from "./objects.ts";
import { parkedMapOf } from "./parking.ts";
import {
  callbackOf,
  isWrapper,
  repeats,
  scheduleOf,
  type Timer,
  timersIn,
} from "./runtime-timers.ts";
import type { Sides } from "./sides.ts";
import { sourcesOf } from "./sources.ts";

const FIELD = "<ended timers>";
/** The oldest records are deleted. */
const RECORDS_MAX = 1000;
const recordsSchema = z.array(
  z.object({
    /** The result of `keysOf`. */
    keys: z.array(z.string()),
    /** Whether a rollback has removed the timer. */
    isOfRollback: z.boolean(),
    /** Whether a handler had set a timer with the same callback. The record then suppresses the timer only if such a timer is still set. */
    isOfChain: z.boolean(),
  }),
);

/** Returns the timers of the new top level that stand for ones that have ended in the actor. `carried` has the actor's timers that go on. */
export function endedAmong(
  sides: Sides,
  fresh: ReadonlySet<Timer>,
  carried: readonly Timer[],
  hasImport: boolean,
): Timer[] {
  const { first, actor, next, pairs } = sides;
  const all = [...timersIn(actor, "timers"), ...timersIn(actor, "waiting")];
  const ids = new Set(all.map(({ id }) => id.low));
  // A file that a handler has loaded has set its timers as that handler's, which are carried.
  const goesOn = ({ id }: Timer): boolean => id.low <= TOP_LEVEL_TIMERS && ids.has(id.low);
  const olds = new Set(
    timersIn(first.objects, "waiting").toSorted((a, b) => Number(goesOn(b)) - Number(goesOn(a))),
  );
  const [left, ended] = [new Set(fresh), [] as Timer[]];
  for (const mayHaveOtherDelay of [false, true])
    for (const old of olds) {
      const [bytecode, delays] = scheduleOf(first.objects, old);
      const isOwnCode = hasOwnCode(first.objects, old, bytecode);
      const found = left.values().find((one) => {
        const [code, others] = scheduleOf(next.objects, one);
        // Only its delay tells what the wrapper of another function stands for.
        const isAlike =
          mayHaveOtherDelay &&
          isOwnCode &&
          repeats(first.objects, old) === repeats(next.objects, one);
        return code === (bytecode && pairs.code.of(bytecode)) && (isAlike || others === delays);
      });
      if (found === undefined) continue;
      olds.delete(old);
      left.delete(found);
      if (!goesOn(old)) ended.push(found);
    }
  const gone = [...olds].filter((one) => !goesOn(one));
  if (gone.length === 0 || mayBeNeededAgain(sides, all, hasImport))
    return [...ended, ...carryRecords(sides, left, [], carried)];
  // Omits the key without the delay if a running timer shares it.
  const running = new Set([...olds].filter(goesOn).flatMap((one) => keysOf(first, one)));
  const callbacks = callbacksOfHandlers(actor, all);
  const removed = gone.map((one) => ({
    keys: keysOf(first, one).filter((key, i) => i === 0 || !running.has(key)),
    isOfRollback: sides.names.changes.isRollback,
    isOfChain: callbacks.includes(scheduleOf(first.objects, one)[0]),
  }));
  return [...ended, ...carryRecords(sides, left, removed, carried)];
}

const isOfHandler = ({ id }: Timer): boolean => id.low > TOP_LEVEL_TIMERS;

/** Takes the bytecode of the timer's callback. False for a wrapper of another function. */
function hasOwnCode(objects: Objects, timer: Timer, bytecode: number): boolean {
  return bytecode !== 0 && !isWrapper(objects, callbackOf(objects, timer) as Ref);
}

/** Returns the bytecodes of the callbacks of handlers' timers, if they are in the program. */
function callbacksOfHandlers(actor: Objects, timers: readonly Timer[]): number[] {
  return timers
    .filter(isOfHandler)
    .map((timer) => scheduleOf(actor, timer)[0])
    .filter((bytecode) => bytecode !== 0 && actor.values.isOfProgram(bytecode));
}

/** A timer that has fired may have begun a chain of timers that ends with this upgrade, or have filled a variable that is dropped. */
function mayBeNeededAgain(
  { actor, pairs, names }: Sides,
  timers: readonly Timer[],
  hasImport: boolean,
): boolean {
  return (
    names.changes.drop.length > 0 ||
    (hasImport && timers.some(isOfHandler)) ||
    callbacksOfHandlers(actor, timers).some((bytecode) => pairs.code.of(bytecode) === undefined)
  );
}

/** Adds the records of the `removed` timers. Returns those of the new timers `unmatched` that an earlier record stands for. */
function carryRecords(
  sides: Sides,
  unmatched: ReadonlySet<Timer>,
  removed: z.infer<typeof recordsSchema>,
  carried: readonly Timer[],
): Timer[] {
  const { next, actor, builder, names, pairs } = sides;
  const { isRollback } = names.changes;
  const text = actor.text(actor.field(parkedMapOf(actor), FIELD));
  const records = new Set(parseRecord(recordsSchema, text));
  const left = new Map(
    records.size === 0 ? [] : [...unmatched].map((one) => [one, keysOf(next, one)]),
  );
  const ended: Timer[] = [];
  for (const pass of [0, 1])
    for (const record of records) {
      const key = record.keys[pass];
      const found = [...left].flatMap(([timer, keys]) =>
        key !== undefined && keys[pass] === key ? [timer] : [],
      );
      if (found.length === 0 || (pass > 0 && found.length > 1)) continue;
      left.delete(found[0]!);
      records.delete(record);
      const [callback] = scheduleOf(next.objects, found[0]!);
      const isChainRunning = (): boolean =>
        callbacksOfHandlers(actor, carried).some((one) => pairs.code.of(one) === callback);
      if ((record.isOfRollback || isRollback) && (!record.isOfChain || isChainRunning()))
        ended.push(found[0]!);
    }
  for (const record of removed) records.add(record);
  if (records.size > 0) {
    const json = builder.string(JSON.stringify([...records].slice(-RECORDS_MAX)));
    setHiddenField(builder, own(parkedMapOf(next.objects)!), FIELD, json);
  }
  return ended;
}

/** Returns what a timer is known by: its callback's name or else its code, with its delay and then without. A wrapper needs the delay. */
function keysOf(version: Version, timer: Timer): string[] {
  const { objects, program } = version;
  const [bytecode, delays] = scheduleOf(objects, timer);
  const source = bytecode === 0 ? undefined : sourceOf(version, bytecode);
  const name = objects.text(objects.field(timer.set, "name")) ?? "";
  const code = source === undefined ? "" : crc32(sourcesOf(program).stemsOf(source));
  const key = `${repeats(objects, timer) ? "interval" : "timeout"} ${name || code}`;
  return [`${key} ${delays}`, ...(hasOwnCode(objects, timer, bytecode) ? [key] : [])];
}
