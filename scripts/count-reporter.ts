/**
 * Reporter of vitest that writes the count of a suite for scripts/suites.ts to `--outputFile`. The JSON reporter of vitest lacks the
 * errors of hooks and those outside any test, and of a long log often only the summary is kept.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { Reporter, SerializedError, TestCase, TestModule, Vitest } from "vitest/node";

export interface Count {
  readonly passed: number;
  readonly failed: number;
  /** The allowed skips, each with its reason. */
  readonly skipped: readonly string[];
  /** Printed again behind the summary. */
  readonly failures: readonly string[];
}

const FAILURE_LINES_MAX = 20;
const DIFF_LINES_MAX = 10;
const FAILURE_LINE_CHARS_MAX = 300;

/** The tests that a machine may skip, each with the comment that begins its paragraph. */
export const SKIP_REASONS: ReadonlyMap<string, string> = new Map(
  readFileSync(join(import.meta.dirname, "../test/skipped-tests.txt"), "utf8")
    .trim()
    .split("\n\n")
    .map((paragraph) => paragraph.split("\n"))
    .flatMap(([comment, ...names]) => names.map((name) => [name, comment!.slice(2)] as const)),
);

const maySkip = (test: TestCase): boolean =>
  process.env["SUITES_SKIPS"] !== "none" && SKIP_REASONS.has(nameOf(test));

export default class CountReporter implements Reporter {
  #file = "";

  onInit({ config }: Vitest): void {
    this.#file = config.outputFile as string;
  }

  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const inState = (state: string): TestCase[] =>
      tests.filter((test) => test.result().state === state);
    // A file that fails while it prepares its tests skips them, and is reported anyway.
    const skips = inState("skipped").filter((test) => test.module.ok());
    const unlisted = skips.filter((test) => !maySkip(test));
    const failures = [
      ...inState("failed").map((test) =>
        failure(
          `${nameOf(test)} (${Math.round(test.diagnostic()?.duration ?? 0)} ms)`,
          test.result().errors ?? [],
        ),
      ),
      ...modules.flatMap(preparationFailures),
      ...unhandled.map((error) => failure("outside any test", [error])),
      ...unlisted.map(
        (test) =>
          `${skipText(test)}\n    It was skipped. Only the tests of test/skipped-tests.txt may be, and none at night.`,
      ),
    ];
    const [passed, skipped] = [inState("passed").length, skips.filter(maySkip).map(skipText)];
    writeFileSync(
      this.#file,
      JSON.stringify({ passed, failed: failures.length, skipped, failures } satisfies Count),
    );
  }
}

function nameOf({ module, fullName }: TestCase): string {
  return `${module.relativeModuleId} > ${fullName.replaceAll(" > ", " ")}`;
}

function skipText(test: TestCase): string {
  const { note } = test.result() as { readonly note?: string };
  const needs = SKIP_REASONS.get(nameOf(test));
  return [nameOf(test), needs && `Needs: ${needs}`, note].filter(Boolean).join("\n    ");
}

function preparationFailures(module: TestModule): string[] {
  return [module, ...module.children.allSuites()]
    .filter((each) => each.errors().length > 0)
    .map((each) =>
      failure(
        module.relativeModuleId + (each.type === "suite" ? ` > ${each.fullName}` : ""),
        each.errors(),
      ),
    );
}

/** The message of a failed comparison abbreviates objects, so it may not show the difference. */
function changedLines(diff: unknown): string[] {
  const lines = typeof diff === "string" ? stripVTControlCharacters(diff).split("\n") : [];
  return lines.filter((line) => /^[+-] /.test(line)).slice(0, DIFF_LINES_MAX);
}

function failure(name: string, errors: readonly SerializedError[]): string {
  const lines = errors.flatMap(({ stack, message, diff }) => [
    ...changedLines(diff),
    ...(stack?.includes(message) ? stack : `${message}\n${stack ?? ""}`).split("\n"),
  ]);
  const why = lines
    .slice(0, FAILURE_LINES_MAX)
    .map((line) => `    ${line.slice(0, FAILURE_LINE_CHARS_MAX)}`);
  return [name, ...why].join("\n");
}
