/**
 * Checks an upgrade against the versions that an actor was rolled back from. The actor still has data in their forms, which the code
 * that it runs knows nothing of. So a copy returns to such a version and is upgraded from there. What it loses counts, unless it
 * would lose that on its way to the actor's present code too. The actor itself never takes this way.
 */
import { versionsText } from "../../base/versions-text.ts";
import { type AgentRevision, hasSameMemory, wayBetween } from "../agent/agent-revision.ts";
import type { LostData, VariablesReport } from "../contract/upgrades.ts";
import type { Actor } from "../partition/state/actor.ts";
import type { UpgradeFailure, UpgradeRequest } from "../partition/turns/turn-batch.ts";
import { ofRolledBack } from "./upgrade-form.ts";
import { copyAt, type RoutePorts, type UpgradedCopy } from "./upgrade-route.ts";

export interface LeftVersions {
  /** The revisions with data that the new code lacks too, so that the next upgrade must check them again. */
  readonly leftRevisions: readonly number[];
  readonly lost: readonly LostData[];
}

/** `ids` has the `leftRevisions` of the actor. */
export function checkLeftVersions(
  actor: Actor,
  ids: readonly number[],
  to: AgentRevision,
  request: UpgradeRequest,
  ports: RoutePorts,
): LeftVersions | UpgradeFailure {
  const [leftRevisions, lost] = [[] as number[], [] as LostData[]];
  for (const id of ids) {
    const left = ports.findRevision(id);
    if (left?.agent !== to.agent || hasSameMemory(left, to)) continue;
    const isChecked =
      id < to.id &&
      request.mayBeMemory &&
      [actor.revision, to].every((one) => wayBetween(one, left) === "variables");
    const there = isChecked ? copyAt(actor, left, request, ports) : undefined;
    if (there === undefined) {
      leftRevisions.push(id);
      continue;
    }
    const upgradedTo = ({ id: revision }: AgentRevision): UpgradedCopy | UpgradeFailure =>
      ports.upgradeCopy(there.source, { ...there.request, revision, isStrict: true });
    const next = upgradedTo(to);
    if (!("kind" in next) && next.report?.lost.length === 0) continue;
    const [present, version] = [upgradedTo(actor.revision), versionsText([left.version])];
    if ("kind" in next) {
      // A migration is written for the data of the present code, and may fail for this copy alone.
      const isMigrating = to.migrations!.length > actor.revision.migrations!.length;
      if (!isMigrating && !("kind" in present && present.reason === next.reason))
        return { ...next, isInExport: false, reason: ofRolledBack(version, next.reason) };
    } else {
      const known = "kind" in present ? undefined : present.report;
      for (const loss of newLosses(next.report!, known, to))
        lost.push({ ...loss, rolledBack: version });
    }
    leftRevisions.push(id);
  }
  return { leftRevisions, lost };
}

/** Data that both programs lack stays out of sight, unless the new one seems to have it under another name. */
function newLosses(
  next: VariablesReport,
  present: VariablesReport | undefined,
  { manifest }: AgentRevision,
): LostData[] {
  const ownerOf = (name: string): string => name.replace(/[^.]*$/, "");
  const added = next.added.filter((name) => present?.added.includes(name) !== true);
  return next.lost.filter(({ name, reason, newName }) => {
    const isGone = reason === "gone" || reason === "class";
    if (isGone && manifest.upgrade.keep?.includes(name)) return false;
    const known = present?.lost.find((one) => one.name === name && one.reason === reason);
    if (known === undefined) return true;
    if (!isGone || newName === "") return false;
    return newName === undefined
      ? added.some((one) => ownerOf(one) === ownerOf(name))
      : newName !== known.newName;
  });
}
