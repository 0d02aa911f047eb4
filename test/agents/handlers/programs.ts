/** Random programs, and the property they are for. */
import * as fc from "fast-check";
import { isDeepStrictEqual } from "node:util";
import type { LoadedModule } from "../../../src/actors/wasm/loaded-module.ts";
import { expected, observed } from "./compare.ts";
import type { Program, Shake } from "./compare.ts";
import { Tie } from "./model.ts";
import type { Step } from "./program.ts";

const MESSAGES_MAX = 6;
const NEVER = 1e9;

const text = fc.constantFrom("a", "b");
/** Of such a range that two events hardly ever meet. */
const ms = fc.noShrink(fc.noBias(fc.integer({ min: 1, max: 1_000_000 })));
const word = (...verbs: Extract<Step, { text: string; step?: never }>["do"][]) =>
  fc.record({ do: fc.constantFrom(...verbs), text });

const steps = (timeoutMs: fc.Arbitrary<number>): fc.Arbitrary<Step> => {
  const { step } = fc.letrec<{ step: Step; leaf: Step; steps: Step[] }>((tie) => ({
    leaf: fc.oneof(
      word("note", "send", "count"),
      word("reply", "throw"),
      word("wait"),
      word("wake"),
      fc.record({ do: fc.constant("sleep" as const), ms }),
      fc.record({
        do: fc.constant("ask" as const),
        ms: fc.oneof(fc.constant(0), ms),
        fails: fc.boolean(),
        timeoutMs,
      }),
    ),
    steps: fc.array(tie("step"), { minLength: 2, maxLength: 5 }),
    step: fc.oneof(
      { maxDepth: 4 },
      tie("leaf"),
      { weight: 3, arbitrary: fc.record({ do: fc.constant("seq" as const), steps: tie("steps") }) },
      fc.record({
        do: fc.constantFrom("all" as const, "race", "any", "allSettled"),
        steps: tie("steps"),
      }),
      fc.record({
        do: fc.constant("try" as const),
        step: tie("step"),
        otherwise: tie("step"),
        atLast: tie("step"),
      }),
      fc.record({ do: fc.constantFrom("lock" as const, "leave"), step: tie("step") }),
      fc.record({ do: fc.constant("shared" as const), text, step: tie("step") }),
    ),
  }));
  return step;
};

const programs = (step: fc.Arbitrary<Step>, ...shakes: Shake[]): fc.Arbitrary<Program> =>
  fc.record({
    reentrant: fc.constantFrom(true, true, false),
    crowded: fc.boolean(),
    checkpointTurns: fc.constantFrom(NEVER, 1, 3, 10),
    messages: fc.array(fc.record({ atMs: ms, step }), { minLength: 2, maxLength: MESSAGES_MAX }),
    shakes: fc.array(fc.constantFrom(...shakes), { minLength: 1, maxLength: 5 }),
  });

/** A deadline that work runs into twice is later than the first time: one or the other. */
const program = fc.oneof(
  programs(steps(fc.constant(NEVER)), "none", "none", "kill", "lost", "deploy"),
  programs(steps(ms), "none", "kill", "deploy"),
);

/** Programs that do less: without one of the messages or shakes, or with a part of a step in place of the whole. */
function* smaller(program: Program): Generator<Program> {
  const { messages, shakes } = program;
  for (const [i, { atMs, step }] of messages.entries()) {
    if (messages.length > 1) yield { ...program, messages: messages.toSpliced(i, 1) };
    for (const less of smallerSteps(step)) {
      yield { ...program, messages: messages.with(i, { atMs, step: less }) };
    }
  }
  for (const [i, shake] of shakes.entries()) {
    if (shake !== "none") yield { ...program, shakes: shakes.with(i, "none") };
  }
  if (program.crowded) yield { ...program, crowded: false };
  if (program.checkpointTurns < NEVER) yield { ...program, checkpointTurns: NEVER };
}

function* smallerSteps(step: Step): Generator<Step> {
  if ("steps" in step) {
    yield* step.steps;
    for (const [i, each] of step.steps.entries()) {
      if (step.steps.length > 1) yield { ...step, steps: step.steps.toSpliced(i, 1) };
      for (const less of smallerSteps(each)) yield { ...step, steps: step.steps.with(i, less) };
    }
  } else if ("step" in step) {
    yield step.step;
    for (const less of smallerSteps(step.step)) yield { ...step, step: less };
    if (step.do !== "try") return;
    for (const part of ["otherwise", "atLast"] as const) {
      yield step[part];
      for (const less of smallerSteps(step[part])) yield { ...step, [part]: less };
    }
  } else if (step.do !== "note") yield { do: "note", text: "a" };
}

/** Returns how a program's outcome in actors differs from that in the model. Undefined if there is no difference. */
async function difference(wasm: LoadedModule, program: Program): Promise<string | undefined> {
  try {
    const [model, timesMs] = await expected(program);
    const seen = observed(wasm, program, timesMs);
    if (isDeepStrictEqual(seen, model)) return undefined;
    return `actors: ${JSON.stringify(seen)}\nmodel:  ${JSON.stringify(model)}`;
  } catch (error) {
    return error instanceof Tie ? undefined : String((error as Error).stack);
  }
}

/** As small as it gets, with what it does otherwise. */
async function shrink(
  wasm: LoadedModule,
  program: Program,
  why: string,
): Promise<[Program, string]> {
  for (const less of smaller(program)) {
    const still = await difference(wasm, less);
    if (still !== undefined) return shrink(wasm, less, still);
  }
  return [program, why];
}

/** Throws at a program that does something else in actors than the model says. */
export async function checkPrograms(
  wasm: LoadedModule,
  first: number,
  count: number,
): Promise<void> {
  for (let seed = first; seed < first + count; seed++) {
    const [found] = await fc.sample(fc.noBias(program), { seed, numRuns: 1 });
    const why = await difference(wasm, found!);
    if (why === undefined) continue;
    const [smallest, reason] = await shrink(wasm, found!, why);
    throw new Error(`seed ${seed}: ${JSON.stringify(smallest)}\n${reason}`);
  }
}
