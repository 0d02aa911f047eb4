/**
 * Implements `caxton apply`.
 * 1. Nothing changes before every manifest has passed a dry run, and the user has confirmed the deletions.
 * 2. Deletions come last, so a failed deployment or rollout prevents them.
 */
import { statSync } from "node:fs";
import { dirname } from "node:path";
import { EXIT } from "../../src/base/exit-codes.ts";
import type { DeployAgentResponse } from "../../src/gen/caxton/v1/agent.ts";
import { reading } from "../agent-source.ts";
import type { YesOptions } from "../confirm.ts";
import { headlineOf, reportDeployment } from "../deploy-report.ts";
import { requireDryRuns } from "../dry-runs.ts";
import { note, type Printer } from "../output.ts";
import { rolloutText } from "../rollout-text.ts";
import { waitForRollout } from "../rollout-wait.ts";
import type { Session } from "../session.ts";
import { UsageError } from "../usage-error.ts";
import { redeployOnChange } from "../watch.ts";
import { Origins } from "./origins.ts";
import { type Declared, fullName, planSteps, readAll, type Step } from "./plan.ts";
import { checkRemoved, confirmPrune, deleteOrphan, type Orphan, orphansOf } from "./prune.ts";
import { type Change, changeOf, previewLines, removalOf, summaryOf } from "./report.ts";

export interface ApplyOptions extends YesOptions {
  readonly file: string;
  readonly namespace?: string;
  readonly origin?: string;
  readonly dryRun: boolean;
  readonly exitCode: boolean;
  readonly prune: boolean;
  readonly again: boolean;
  readonly wait: boolean;
  readonly watch: boolean;
}

interface Plan {
  readonly steps: readonly Step[];
  readonly orphans: readonly Orphan[];
}

export async function apply(session: Session, options: ApplyOptions): Promise<void> {
  const { client, printer } = session;
  const { file: path, namespace, again, dryRun } = options;
  const isFolder = reading(path, () => statSync(path).isDirectory());
  if (options.prune && !isFolder) throw new UsageError(`--prune needs a folder, not ${path}.`);
  const origins = new Origins(isFolder ? path : dirname(path), options.origin, namespace);
  await requireDryRuns(client, "'caxton apply'");
  let rounds = 0;
  const read = (): Promise<Declared[]> => {
    rounds++;
    return readAll(path, origins, { namespace, again });
  };
  const run = async (declared: readonly Declared[]): Promise<void> => {
    // While files are edited, or git changes the branch, a missing manifest says nothing.
    const prune = options.prune && (rounds === 1 || dryRun);
    const { agents } = await client.agents.listAgents({ namespace: "" });
    const steps = await planSteps(client, declared, agents);
    const orphans = isFolder ? orphansOf(agents, steps, origins) : [];
    if (prune) checkRemoved(orphans, steps);
    warnOfTakeovers(steps, origins);
    const plan = { steps, orphans };
    const changes = dryRun
      ? showPlan(printer, plan, prune)
      : await carryOut(session, plan, { ...options, prune });
    const changed = changes.some(({ action }) => action !== "none" && action !== "keep");
    printer.sentence(summaryOf(changes, dryRun), { dryRun, changed, changes });
    if (changed && options.exitCode) process.exitCode = EXIT.differs;
  };
  await (options.watch ? redeployOnChange(path, read, run) : run(await read()));
}

function warnOfTakeovers(steps: readonly Step[], origins: Origins): void {
  for (const { agent, existing, preview } of steps) {
    if (preview.changed && existing !== undefined && origins.isForeign(existing.origin))
      note(`warning: ${agent} was last applied from another place: ${existing.origin}`);
  }
}

function showPlan(printer: Printer, { steps, orphans }: Plan, prune: boolean): Change[] {
  const changes = steps.map((step) => {
    const change = show(printer, changeOf(step, step.preview));
    report(printer, step.preview);
    return change;
  });
  const removals = orphans.map((orphan) => removalOf(orphan, prune ? "delete" : "keep"));
  return [...changes, ...removals.map((removal) => show(printer, removal))];
}

async function carryOut(session: Session, plan: Plan, options: ApplyOptions): Promise<Change[]> {
  const { client, printer } = session;
  if (options.prune) await confirmPrune(plan.orphans, options);
  const deployed: Change[] = [];
  for (const step of plan.steps) deployed.push(changeOf(step, await deploy(session, step)));
  const changes: Change[] = [];
  for (const change of deployed) {
    const rollout = options.wait ? change.rollout : undefined;
    const ended = rollout && (await waitForRollout(client, rollout));
    if (ended !== undefined) say(printer, rolloutText(ended));
    changes.push(ended === undefined ? change : { ...change, rollout: ended });
  }
  for (const orphan of plan.orphans) {
    const name = fullName(orphan.agent);
    if (!options.prune) changes.push(show(printer, removalOf(orphan, "keep")));
    else if (await deleteOrphan(client, orphan)) {
      say(printer, `${name} is deleted`);
      changes.push(removalOf(orphan, "delete"));
    } else note(`warning: ${name} was changed by somebody else meanwhile, and is not pruned`);
  }
  return changes;
}

async function deploy({ client, printer }: Session, step: Step): Promise<DeployAgentResponse> {
  const { file, request, existing, preview } = step;
  const isNeeded = preview.changed || existing?.origin !== request.origin;
  const answer = isNeeded
    ? await client.deploy(request).catch((error: unknown) => {
        note(`stopped at ${file}; apply again to continue`);
        throw error;
      })
    : preview;
  say(printer, headlineOf(answer, false));
  report(printer, answer);
  return answer;
}

/** Only `-o wide` shows the checks that each agent has passed. */
function report(printer: Printer, answer: DeployAgentResponse): void {
  const stages = answer.stages.filter(({ findings }) => printer.isWide || findings.length > 0);
  reportDeployment({ ...answer, stages }, printer);
}

/** Prints a line for people. Programs get one document at the end. */
function say(printer: Printer, line: string): void {
  if (!printer.isForPrograms) printer.lines([line]);
}

function show(printer: Printer, change: Change): Change {
  if (!printer.isForPrograms) printer.drawn(previewLines(change));
  return change;
}
