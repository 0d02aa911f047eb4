/**
 * Checks an upgrade against the versions that an actor was rolled back from. The actor may still have data that only their code
 * describes. So a copy returns to such a version, and is upgraded from there. The copy's losses refuse the upgrade, except those that
 * it also has on its way to the actor's present code. The actor itself never takes this way.
 */
import { versionsText } from "../../base/versions-text.ts";
import { type AgentRevision, hasSameMemory, wayBetween } from "../agent/agent-revision.ts";
import { changesBetween, nameIn, ownerOf } from "../agent/lineage.ts";
import type { LostData, VariablesReport } from "../contract/upgrades.ts";
import type { Actor } from "../partition/state/actor.ts";
import type { UpgradeFailure, UpgradeRequest } from "../partition/turns/turn-batch.ts";
import { ofRolledBack } from "./upgrade-form.ts";
import { copyAt, type RoutePorts, type UpgradedCopy } from "./upgrade-route.ts";

export interface RolledBackFindings extends Pick<VariablesReport, "lost" | "notes"> {
  /** The revisions with data that the new code lacks too, so that the next upgrade must check them again. */
  readonly rolledBackFrom: readonly number[];
}

const UNCHECKED =
  "was rolled back, and the new code can't be compared with it, as after a migration. Make sure that the new code can read the data of that version";

/** `ids` has the actor's `rolledBackFrom`. */
export function checkRolledBack(
  actor: Actor,
  ids: readonly number[],
  to: AgentRevision,
  request: UpgradeRequest,
  ports: RoutePorts,
): RolledBackFindings | UpgradeFailure {
  const from = actor.revision;
  const rolledBackFrom: number[] = [];
  const lost: LostData[] = [];
  const notes: VariablesReport["notes"][number][] = [];
  for (const id of ids) {
    const bad = ports.findRevision(id);
    if (bad?.agent !== to.agent || hasSameMemory(bad, to)) continue;
    const version = versionsText([bad.version]);
    const isChecked =
      to.id > Math.max(id, from.id) &&
      request.mayBeMemory &&
      [from, to].every((one) => wayBetween(one, bad) === "variables");
    // As in a rollback, the variables that this version lacks wait for the next one.
    const there = isChecked
      ? copyAt(actor, bad, { ...request, isRollback: true }, ports)
      : undefined;
    if (there === undefined) {
      if (isChecked) notes.push({ name: version, text: UNCHECKED });
      rolledBackFrom.push(id);
      continue;
    }
    const upgradedTo = ({ id: revision }: AgentRevision): UpgradedCopy | UpgradeFailure =>
      ports.upgradeCopy(there.source, { ...there.request, revision, isRollback: false });
    const next = upgradedTo(to);
    if (!("kind" in next) && next.report?.lost.length === 0) continue;
    rolledBackFrom.push(id);
    // A migration is written for the data of the present code, and may fail for this copy alone.
    if ("kind" in next && to.migrations!.length > from.migrations!.length) continue;
    const present = upgradedTo(from);
    if (!("kind" in next)) {
      const known = "kind" in present ? undefined : present.report;
      for (const loss of newLosses(next.report!, known, from, to))
        lost.push({ ...loss, rolledBack: version });
    } else if (!("kind" in present) || present.reason !== next.reason)
      return { ...next, isInExport: false, reason: ofRolledBack(version, next.reason) };
  }
  return { rolledBackFrom, lost, notes };
}

/** Data that both programs lack stays out of sight, unless the new one seems to have it under another name. */
function newLosses(
  next: VariablesReport,
  present: VariablesReport | undefined,
  from: AgentRevision,
  to: AgentRevision,
): LostData[] {
  const renamed = changesBetween(from, to).renames.map((line) => nameIn(line.to));
  const isNew = (name: string): boolean =>
    !renamed.includes(nameIn(name)) && present?.added.includes(name) !== true;
  return next.lost.filter(({ name, reason, newName }) => {
    const isGone = reason === "gone" || reason === "class";
    if (isGone && to.manifest.upgrade.keep?.includes(name)) return false;
    const known = present?.lost.find((one) => one.name === name && one.reason === reason);
    if (known === undefined) return true;
    if (!isGone || newName === "") return false;
    return newName === undefined
      ? next.added.some((one) => isNew(one) && ownerOf(one) === ownerOf(name))
      : newName !== known.newName && isNew(newName);
  });
}
