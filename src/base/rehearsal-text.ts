/** Describes the findings of a rehearsal, for the CLI, for tests and for errors. The caller escapes the lines. */
import {
  type EffectChange,
  type RehearsalFinding,
  RehearsalFindingKind,
} from "../gen/caxton/v1/rehearsal.ts";

const TITLES: Readonly<Record<string, string>> = {
  [RehearsalFindingKind.NEW_FAILURE]: "fails",
  [RehearsalFindingKind.FIXED]: "no longer fails",
  [RehearsalFindingKind.DIFFERENT]: "other effects",
  [RehearsalFindingKind.ENDED]: "the comparison ends",
};

export function findingTitle({ kind, text }: RehearsalFinding): string {
  return `${TITLES[kind] ?? kind}${text === "" ? "" : `: ${text.trimEnd()}`}`;
}

/** Marks the effects of the log with `-`, and those of the new code with `+`. */
export function changeLines(changes: readonly EffectChange[]): string[] {
  const side = (mark: string, name: string, text: string | undefined): string[] => {
    if (text === undefined) return [];
    const [first, ...rest] = text.split("\n");
    return [`${mark} ${name}${text && `: ${first}`}`, ...rest.map((line) => `${mark}   ${line}`)];
  };
  return changes.flatMap(({ name, before, after }) => [
    ...side("-", name, before),
    ...side("+", name, after),
  ]);
}

export function findingLines(finding: RehearsalFinding): string[] {
  const { address, turn, input, changes } = finding;
  const [title, ...trace] = findingTitle(finding).split("\n");
  const details = [...trace, ...(input === "" ? [] : [`input: ${input}`]), ...changeLines(changes)];
  return [`${address}, turn ${turn}: ${title}`, ...details.map((line) => `  ${line}`)];
}

/** End of the names of the files that `caxton agent test` runs as recordings. */
export const RECORDING_SUFFIX = ".test.yaml";
/** Variable of the environment by which `caxton agent test --accept` tells its tests. */
export const ACCEPT_VARIABLE = "CAXTON_TEST_ACCEPT";
