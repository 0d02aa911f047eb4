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
  readonly skipped: number;
  /** Printed again behind the summary. */
  readonly failures: readonly string[];
}

const FAILURE_LINES_MAX = 20;
const DIFF_LINES_MAX = 10;
const FAILURE_LINE_CHARS_MAX = 300;
const MAY_BE_SKIPPED =
  process.env["SUITES_SKIPS"] === "none"
    ? []
    : readFileSync(join(import.meta.dirname, "../test/skipped-tests.txt"), "utf8").split("\n");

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
    const unlisted = inState("skipped").filter(
      (test) => test.module.ok() && !MAY_BE_SKIPPED.includes(nameOf(test)),
    );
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
          `${nameOf(test)}\n    It was skipped. Only the tests of test/skipped-tests.txt may be, and none at night.`,
      ),
    ];
    const [passed, skipped] = [
      inState("passed").length,
      inState("skipped").length - unlisted.length,
    ];
    writeFileSync(
      this.#file,
      JSON.stringify({ passed, failed: failures.length, skipped, failures } satisfies Count),
    );
  }
}

function nameOf({ module, fullName }: TestCase): string {
  return `${module.relativeModuleId} > ${fullName.replaceAll(" > ", " ")}`;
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
