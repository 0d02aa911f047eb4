/** Describes a cluster in words, for `caxton cluster`. */
import { maxOf } from "../src/base/collections/long-lists.ts";
import { printableCell } from "../src/base/printable.ts";
import type {
  ClusterMember,
  ClusterPartition,
  ClusterStatus,
} from "../src/gen/caxton/v1/cluster.ts";
import { type Column, many, tableLines } from "./output.ts";
import { styled } from "./style.ts";

const BAR_WIDTH_MAX = 32;
const NO_MAJORITY_NOTES = [
  "An election takes about ten seconds. If this lasts, start the missing nodes or repair the network.",
  "If a majority has lost its data for good, see `caxton cluster recover --help`.",
];

/** Returns the screen of `caxton cluster status`. */
export function clusterLines(cluster: ClusterStatus): string[] {
  const { leader, partitions, incompleteCopies } = cluster;
  const isWorking = workingOf(cluster).length === partitions.length && leader !== "";
  const faults = nodeNotes(cluster);
  const isFine =
    isWorking &&
    faults.length === 0 &&
    incompleteCopies.length === 0 &&
    !cluster.storageUnavailable;
  const notes = cluster.storageUnavailable
    ? NO_MAJORITY_NOTES
    : [...faults, ...partitionNotes(cluster), ...copyNotes(cluster), ...versionNotes(cluster)];
  return [
    styled(isFine ? "green" : "yellow", printableCell(headline(cluster))),
    "",
    ...tableLines(cluster.nodes, overviewColumns(cluster)),
    ...(notes.length === 0 ? [] : ["", ...notes.map(printableCell)]),
  ];
}

/** Returns a sentence with the state of the partitions and the name of the leader. */
export function headline(cluster: ClusterStatus): string {
  const { enabled, leader, nodes, partitions } = cluster;
  if (cluster.storageUnavailable) {
    return `Nothing can be stored: ${cluster.answeredBy} finds no majority of the NATS servers.`;
  }
  const working = workingOf(cluster).length;
  const isComplete = working === partitions.length;
  const share = isComplete ? `All ${working}` : `${working} of ${partitions.length}`;
  const running = nodes.filter(({ reachable }) => reachable).length;
  const place = `${share} partitions work on ${many(running, "node")}.`;
  if (!enabled) return `${place} ${leader} runs alone, without a cluster.`;
  if (leader !== "") return `${place} The leader is ${leader}.`;
  return `${place} There is no leader, so partitions get no new owners. Electing one needs a majority of the nodes, or half a minute without them.`;
}

function workingOf({ partitions, nodes }: ClusterStatus): ClusterPartition[] {
  const troubled = nodes.filter(({ trouble }) => trouble !== "").map(({ id }) => id);
  return partitions.filter(({ open, owner }) => open && !troubled.includes(owner));
}

function nodeNotes({ nodes }: ClusterStatus): string[] {
  return nodes.flatMap(({ id, trouble, cutFrom }) => [
    ...(trouble === "" ? [] : [`${id} accepts no messages: ${trouble}.`]),
    ...cutFrom
      .filter((other) => id < other)
      .map(
        (other) => `The link between ${id} and ${other} is cut. Check the network between them.`,
      ),
  ]);
}

function versionNotes({ nodes, clusterVersion }: ClusterStatus): string[] {
  const newest = maxOf(nodes.map(({ clusterVersionMax }) => clusterVersionMax));
  const older = nodes.filter(({ clusterVersionMax }) => clusterVersionMax < newest);
  if (clusterVersion >= newest || older.length === 0) return [];
  const ids = older.map(({ id }) => id).join(", ");
  return [
    `The cluster version stays ${clusterVersion} because of ${ids}. Upgrade Caxton there, or remove cluster.versionMax.`,
  ];
}

/** Returns the columns of the nodes. Leaves out what is the same for all nodes. */
function overviewColumns({ nodes }: ClusterStatus): Column<ClusterMember>[] {
  const differ = (field: "zone" | "version"): boolean =>
    new Set(nodes.filter(({ reachable }) => reachable).map((node) => node[field])).size > 1;
  const most = maxOf(
    nodes.map(({ partitions }) => partitions),
    1,
  );
  const numberWidth = String(most).length;
  const barOf = ({ partitions }: ClusterMember): string => {
    const width = most <= BAR_WIDTH_MAX ? partitions : (partitions / most) * BAR_WIDTH_MAX;
    return "━".repeat(Math.ceil(width));
  };
  const partitionsColumn: Column<ClusterMember> = {
    title: "PARTITIONS",
    value: (node) => `${String(node.partitions).padStart(numberWidth)} ${barOf(node)}`.trimEnd(),
  };
  return [
    ...NODE_COLUMNS.filter(({ title }) => title === "NODE" || title === "STATE"),
    ...(differ("zone") ? [ZONE] : []),
    ...(differ("version") ? [VERSION] : []),
    partitionsColumn,
  ];
}

const ZONE: Column<ClusterMember> = { title: "ZONE", value: ({ zone }) => zone };
const VERSION: Column<ClusterMember> = { title: "VERSION", value: ({ version }) => version };

export const NODE_COLUMNS: readonly Column<ClusterMember>[] = [
  { title: "NODE", value: ({ id }) => id, isName: true },
  { title: "STATE", value: nodeState, isStatus: true },
  { title: "PARTITIONS", value: ({ partitions }) => partitions },
  ZONE,
  VERSION,
  { title: "VOTER", value: ({ voter }) => (voter ? "yes" : ""), wide: true },
];

function nodeState({ reachable, draining, leader, partitions }: ClusterMember): string {
  if (!reachable) return "unreachable";
  const state = !draining ? "running" : partitions > 0 ? "draining" : "drained";
  return leader ? `${state}, leader` : state;
}

/** Returns the columns of `caxton cluster partitions`. */
export function partitionColumns(cluster: ClusterStatus): Column<ClusterPartition>[] {
  return [
    { title: "PARTITION", value: ({ partition }) => partition, isName: true },
    { title: "OWNER", value: ({ owner }) => owner },
    { title: "STATE", value: (partition) => partitionState(partition, cluster), isStatus: true },
    { title: "STANDBYS", value: ({ standbys }) => standbys.join(", ") },
  ];
}

function partitionState({ owner, open, nextOwner }: ClusterPartition, cluster: ClusterStatus) {
  if (owner === "") return "no owner";
  if (!isReachable(owner, cluster)) return "lost its owner";
  if (!open) return "opening";
  return nextOwner === "" ? "open" : `moving to ${nextOwner}`;
}

function isReachable(id: string, { nodes }: ClusterStatus): boolean {
  return nodes.some((node) => node.id === id && node.reachable);
}

function copyNotes({ incompleteCopies: names }: ClusterStatus): string[] {
  if (names.length === 0) return [];
  const servers = names.length === 1 ? "NATS server" : "NATS servers";
  const lack = names.length === 1 ? "lacks" : "lack";
  return [
    `The ${servers} ${names.join(", ")} ${lack} a part of the data. Stop no other server now.`,
  ];
}

/** Returns a sentence for each group of partitions that don't simply work. */
function partitionNotes(cluster: ClusterStatus): string[] {
  const groups = new Map<string, number[]>();
  for (const partition of cluster.partitions) {
    const note = partitionNote(partition, cluster);
    if (note === undefined) continue;
    groups.set(note, [...(groups.get(note) ?? []), partition.partition]);
  }
  return [...groups].map(([note, ids]) => {
    const text = partitionsText(ids);
    return `${text[0]!.toUpperCase()}${text.slice(1)}: ${note}`;
  });
}

function partitionNote(
  { owner, open, nextOwner }: ClusterPartition,
  cluster: ClusterStatus,
): string | undefined {
  if (owner === "") return "no node can take over. Start one.";
  if (!isReachable(owner, cluster)) {
    const when = cluster.leader === "" ? "as soon as there is a leader" : "in a moment";
    return `${owner} is unreachable. Another node takes over ${when}.`;
  }
  if (!open) return `${owner} is taking over. Requests wait until then.`;
  if (nextOwner === "") return undefined;
  return `moving from ${owner} to ${nextOwner}, and working meanwhile.`;
}

/** Names partitions, such as `partition 7` or `partitions 0-3, 9`. */
export function partitionsText(ids: readonly number[]): string {
  const ranges: [first: number, last: number][] = [];
  for (const id of ids) {
    const range = ranges.at(-1);
    if (range?.[1] === id - 1) range[1] = id;
    else ranges.push([id, id]);
  }
  const texts = ranges.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`));
  return `partition${ids.length === 1 ? "" : "s"} ${texts.join(", ")}`;
}
