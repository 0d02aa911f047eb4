/** Describes what `apply` has done or would do, for people and for programs. */
import { printableCell } from "../../src/base/printable.ts";
import type { DeployAgentResponse, Difference } from "../../src/gen/caxton/v1/agent.ts";
import { many } from "../output.ts";
import { styled } from "../style.ts";
import type { AccessManifest } from "./access-manifests.ts";
import { fullName, type Step } from "./plan.ts";
import { actorsOf, type Orphan } from "./prune.ts";
import { unifiedDiff } from "./unified-diff.ts";

const CONTEXT_LINES = 2;
/** Maximum number of lines that people get for one file. Programs get all. */
const SHOWN_LINES_MAX = 200;
const KEPT = "is no longer declared; 'caxton apply --prune' would delete it";

/** `keep` is for an agent or a grant that the folder does not declare any more, and that is not pruned. */
type Action = "create" | "update" | "none" | "delete" | "keep";

/** One agent, namespace, role or grant in the output for programs. */
export interface Change extends Partial<
  Pick<DeployAgentResponse, "upgrade" | "rollout" | "warnings">
> {
  readonly kind: "Agent" | AccessManifest["kind"];
  readonly name: string;
  readonly file: string;
  readonly action: Action;
  readonly version: string;
  /** Number of actors before the change. */
  readonly actors: number;
  readonly differences: readonly { readonly name: string; readonly lines: readonly string[] }[];
}

/** `answer` is that of the deployment, or of its dry run. */
export function changeOf(step: Step, answer: DeployAgentResponse): Change {
  const { agent: name, file, existing, preview } = step;
  const { changed, upgrade, rollout, warnings } = answer;
  const action = changed ? (existing === undefined ? "create" : "update") : "none";
  const differences = preview.differences.map((each) => ({
    name: each.name,
    lines: linesOf(each),
  }));
  const [version, actors] = [answer.agent!.version, existing?.actors ?? 0];
  return {
    kind: "Agent",
    name,
    file,
    action,
    version,
    actors,
    differences,
    upgrade,
    rollout,
    warnings,
  };
}

export function removalOf({ agent, file }: Orphan, action: "delete" | "keep"): Change {
  const { version, actors } = agent;
  return { kind: "Agent", name: fullName(agent), file, action, version, actors, differences: [] };
}

function linesOf({ name, before, after }: Difference): string[] {
  return unifiedDiff(before, after, name === "manifest" ? 0 : CONTEXT_LINES);
}

/** Returns the styled lines of a dry run for one change. */
export function previewLines(change: Change): string[] {
  const { kind, file, action, differences, rollout } = change;
  const outcome = {
    create: `would be created from ${file}`,
    update: `would be changed by ${file}${rollout ? `, in a rollout of ${many(rollout.steps, "step")}` : ""}`,
    none: "is unchanged",
    delete:
      kind === "Agent"
        ? `would be deleted with ${actorsOf(change)} and all their state`
        : "would be revoked",
    keep: KEPT,
  }[action];
  return [
    styled("bold", printableCell(`${titleOf(change)} ${outcome}`)),
    ...differences.flatMap(diffLines),
  ];
}

/** Returns the line for a namespace, a role or a grant that was applied. */
export function doneLine(change: Change): string {
  const done = {
    create: "is created",
    update: "is changed",
    none: "is unchanged",
    delete: "is revoked",
    keep: KEPT,
  };
  return `${titleOf(change)} ${done[change.action]}`;
}

function titleOf({ kind, name }: Change): string {
  return kind === "Agent" ? name : `${kind.toLowerCase()} ${name}`;
}

function diffLines({ name, lines }: Change["differences"][number]): string[] {
  const more = lines.length - SHOWN_LINES_MAX;
  return [
    `  ${printableCell(name)}${lines.length === 0 ? " differs" : ":"}`,
    ...lines.slice(0, SHOWN_LINES_MAX).map((line) => `    ${styledLine(line)}`),
    ...(more > 0 ? [`    … ${more} more lines; -o json has all`] : []),
  ];
}

function styledLine(line: string): string {
  const text = printableCell(line.replaceAll("\t", "  "));
  if (line.startsWith("-")) return styled("red", text);
  return line.startsWith("+") ? styled("green", text) : text;
}

/** Counts the changes, such as `1 created, 2 unchanged`. */
export function summaryOf(changes: readonly Change[], isDryRun: boolean): string {
  const words = isDryRun
    ? { create: "to create", update: "to change", delete: "to delete" }
    : { create: "created", update: "changed", delete: "deleted" };
  const counts = Object.entries({ ...words, none: "unchanged", keep: "no longer declared" }).map(
    ([action, word]) => [changes.filter((each) => each.action === action).length, word] as const,
  );
  return counts.flatMap(([count, word]) => (count === 0 ? [] : [`${count} ${word}`])).join(", ");
}
