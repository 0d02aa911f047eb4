/** Decides what needs attention, from the readings that all pages share. */
import type { AgentActivity } from "../../../src/gen/caxton/v1/agent.ts";
import type { Json } from "../../api/json.ts";
import { activity, type Backup, backup, nodes, queues } from "../../api/live.ts";
import { fullName, sum } from "../../api/rates.ts";
import { Store, useStore } from "../../api/store.ts";
import { durationText } from "../../ui/format.ts";

/** The same limit as that of the alert CaxtonBackupBehind. */
const BACKUP_LAG_MS_MAX = 360_000;

const DISMISSED_KEY = "caxton-dismissed";
const DISMISSED_MAX = 200;

/** A rollout stays rolled back until the next deployment, so each browser remembers those that its user has seen. */
const dismissed = new Store(localStorage.getItem(DISMISSED_KEY)?.split(" ") ?? []);

const rolloutId = (agent: Json<AgentActivity>): string =>
  `${fullName(agent)}@${agent.rolloutStartedAtMs}`;

export function dismissRollout(agent: Json<AgentActivity>): void {
  dismissed.value = [...dismissed.value, rolloutId(agent)].slice(-DISMISSED_MAX);
  localStorage.setItem(DISMISSED_KEY, dismissed.value.join(" "));
}

export function useConcerns() {
  const known = useStore(dismissed);
  const { agents = [], deadLetters = {} } = useStore(activity).data ?? {};
  const [archive, statuses = []] = [useStore(backup).data, useStore(nodes).data];
  const found = {
    deadLetters: sum(Object.values(deadLetters), (count) => count),
    quarantined: sum(agents, (agent) => agent.quarantinedActors),
    failedUpgrades: sum(agents, (agent) => agent.failedUpgrades),
    nearMemoryLimit: sum(agents, (agent) => agent.actorsNearMemoryLimit),
    halted: agents.filter(
      (agent) =>
        agent.rollout === "paused" ||
        (agent.rollout === "rolled-back" && !known.includes(rolloutId(agent))),
    ),
    suspended: agents.filter(({ suspended }) => suspended),
    unserved: (useStore(queues).data ?? []).filter(
      ({ waiting, programs }) => waiting > 0 && programs === 0,
    ),
    backup: archive && backupConcern(archive),
    nodes: statuses.flatMap(({ nodeId = "", notReady, warnings, paused }) =>
      [
        ...notReady,
        ...warnings,
        ...(paused ? ["It is paused after a restore, until 'caxton backup resume'."] : []),
      ].map((text) => `Node ${nodeId}: ${text}`),
    ),
  };
  const counts = [
    found.deadLetters,
    found.quarantined,
    found.failedUpgrades,
    found.nearMemoryLimit,
    found.backup ? 1 : 0,
  ];
  const lists = [found.halted, found.suspended, found.unserved, found.nodes];
  return { ...found, total: sum(counts, (count) => count) + sum(lists, ({ length }) => length) };
}

export function backupConcern({
  url,
  timeline,
  timelines,
  lastError,
  readAtMs,
}: Backup): string | undefined {
  if (url === undefined) return undefined;
  const own = timelines.find(({ id }) => id === timeline);
  const failure = lastError?.resolved === false ? lastError : own?.problem;
  const lagMs = own === undefined ? 0 : readAtMs - Math.max(own.toMs, own.createdAtMs);
  const lag =
    lagMs > BACKUP_LAG_MS_MAX ? `The archive lacks the last ${durationText(lagMs)}. ` : "";
  return (
    (
      lag +
      (failure ? `The archive fails with ${failure.code ?? ""}: ${failure.message ?? ""}` : "")
    ).trim() || undefined
  );
}
