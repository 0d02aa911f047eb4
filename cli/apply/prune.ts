/** Decides which agents `apply --prune` may delete. A deletion can't be undone, so every doubt keeps the agent. */
import { existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import { CaxtonError, type Finding } from "../../src/base/errors.ts";
import type { Agent } from "../../src/gen/caxton/v1/agent.ts";
import { type CaxtonClient, CaxtonError as ServerError } from "../../sdk/client-ts/index.ts";
import { codeIn, MANIFEST_FILES } from "../agent-source.ts";
import { confirm, type YesOptions } from "../confirm.ts";
import { many } from "../output.ts";
import { UsageError } from "../usage-error.ts";
import type { Origins } from "./origins.ts";
import { fullName, type Step } from "./plan.ts";

/** An agent that was applied from the folder, which does not declare it any more. */
export interface Orphan {
  readonly agent: Agent;
  /** The file that declared it. */
  readonly file: string;
}

export function orphansOf(
  agents: readonly Agent[],
  steps: readonly Step[],
  origins: Origins,
): Orphan[] {
  const declared = new Set(steps.map(({ agent }) => agent));
  return agents.flatMap((agent) => {
    const file = origins.fileOf(agent);
    return file === undefined || declared.has(fullName(agent)) ? [] : [{ agent, file }];
  });
}

/** Throws PRUNE_REFUSED if an agent with actors is missing because of an edit, and not because its files were removed. */
export function checkRemoved(orphans: readonly Orphan[], steps: readonly Step[]): void {
  const findings = orphans.flatMap(({ agent, file }): Finding[] => {
    const doubt = agent.actors === 0 ? undefined : remainsOf(file, steps);
    const at = fullName(agent);
    return doubt === undefined ? [] : [{ at, message: `has ${actorsOf(agent)}, and ${doubt}` }];
  });
  if (findings.length > 0) throw new CaxtonError("PRUNE_REFUSED", undefined, { findings });
}

function remainsOf(file: string, steps: readonly Step[]): string | undefined {
  const successor = steps.find((step) => step.file === file);
  if (successor !== undefined) return `${file} now declares ${successor.agent}, which starts empty`;
  if (existsSync(file)) return `${file} still exists, but is not read as a manifest`;
  const [code] = MANIFEST_FILES.includes(basename(file)) ? codeIn(dirname(file)).kinds : [];
  return code && `${file} is missing, but its folder still has ${code}`;
}

/** Other commands don't ask in scripts. This one names no agent, so a script has to say that it means it. */
export async function confirmPrune(
  orphans: readonly Orphan[],
  grants: readonly string[],
  options: YesOptions,
): Promise<void> {
  if (orphans.length + grants.length === 0 || options.yes) return;
  const list = [
    ...grants.map((grant) => `the grant ${grant}`),
    ...orphans.map(({ agent }) => `${fullName(agent)} (${actorsOf(agent)})`),
  ].join(", ");
  if (!process.stdin.isTTY || !process.stderr.isTTY) {
    throw new UsageError(
      `--prune would delete ${list}, and there is no terminal to ask on. Nothing was changed.`,
      "Add --yes.",
    );
  }
  await confirm(`Delete ${list}${orphans.length > 0 ? " and all their state" : ""}?`, options);
}

/** Returns false if the agent was deleted, deployed again or applied from elsewhere since the plan was made. */
export async function deleteOrphan(client: CaxtonClient, { agent }: Orphan): Promise<boolean> {
  const { namespace, name } = agent;
  try {
    const { agent: now } = await client.agents.getAgent({ namespace, name });
    if (now!.origin !== agent.origin || now!.deployedAtMs !== agent.deployedAtMs) return false;
    await client.agents.deleteAgent({ namespace, name });
    return true;
  } catch (error) {
    if (error instanceof ServerError && error.code === "AGENT_NOT_FOUND") return false;
    throw error;
  }
}

export function actorsOf({ actors }: Pick<Agent, "actors">): string {
  return many(actors, "actor");
}
