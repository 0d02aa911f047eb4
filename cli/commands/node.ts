import { EXIT } from "../../src/base/exit-codes.ts";
import type { CgroupStatus, NodeStatus, PartitionStatus } from "../../src/gen/caxton/v1/node.ts";
import { type Column, type Printer, timeText } from "../output.ts";
import { Command, withWatch } from "../session.ts";

/** Facts about a node. They are the columns of a list of nodes, where those with `wide` need `-o wide`. */
const FACTS: readonly Column<NodeStatus>[] = [
  { title: "NODE", value: (status) => status.nodeId, isName: true },
  { title: "VERSION", value: (status) => status.version },
  { title: "STARTED", value: (status) => timeText(status.startedAtMs) },
  { title: "READY", value: readyText, isStatus: true },
  {
    title: "CPU-SECONDS",
    value: ({ process }) => process?.cpuSeconds.toFixed(1) ?? "",
    wide: true,
  },
  { title: "MEMORY-BYTES", value: ({ process }) => process?.rssBytes ?? "" },
  { title: "WORKERS", value: ({ workers }) => workers, wide: true },
  { title: "PARTITIONS", value: ({ partitions }) => partitions.length },
  { title: "ACTORS", value: sum("actors") },
  { title: "PENDING", value: sum("pendingMessages") },
  { title: "DEAD-LETTERS", value: sum("deadLetters") },
  { title: "TURNS", value: sum("turns"), wide: true },
  { title: "FAILED", value: sum("turnsFailed") },
  { title: "REPLAYED", value: sum("turnsReplayed"), wide: true },
  { title: "STORAGE", value: storageText, wide: true },
  { title: "HISTORY", value: historyText, wide: true },
];

const PARTITION_COLUMNS: readonly Column<PartitionStatus & { readonly node: string }>[] = [
  { title: "PARTITION", value: (partition) => partition.partition },
  { title: "NODE", value: (partition) => partition.node },
  { title: "WORKER", value: (partition) => partition.worker },
  { title: "READY", value: (partition) => partition.ready },
  { title: "EPOCH", value: (partition) => partition.epoch },
  { title: "FRAME", value: (partition) => partition.frame },
  { title: "ACTORS", value: (partition) => partition.actors },
  { title: "ASLEEP", value: (partition) => partition.sleepingActors },
  { title: "PENDING", value: (partition) => partition.pendingMessages },
  { title: "DEAD-LETTERS", value: (partition) => partition.deadLetters },
  { title: "TURNS", value: (partition) => partition.turns },
  { title: "FAILED", value: (partition) => partition.turnsFailed },
  { title: "REPLAYED", value: (partition) => partition.turnsReplayed },
  { title: "RECOVERED", value: (partition) => partition.recoveredPending },
];

const CGROUP_COLUMNS: readonly Column<CgroupStatus & { readonly node: string }>[] = [
  { title: "CGROUP", value: ({ part }) => part },
  { title: "NODE", value: ({ node }) => node },
  { title: "MEMORY-BYTES", value: ({ memoryBytes }) => memoryBytes },
  { title: "BYTES-MAX", value: ({ memoryBytesMax }) => memoryBytesMax },
  { title: "CORES-MAX", value: ({ coresMax }) => (coresMax === 0 ? "" : coresMax) },
  { title: "THROTTLED-SECONDS", value: ({ throttledSeconds }) => throttledSeconds.toFixed(1) },
  { title: "OOM-KILLS", value: ({ oomKills }) => oomKills },
  {
    title: "PRESSURE",
    value: ({ pressure }) =>
      pressure.map(({ resource, share }) => `${resource} ${(share * 100).toFixed(0)}%`).join(", "),
  },
];

export function nodeCommand(): Command {
  const command = new Command("node").description("show the nodes in detail");
  withWatch(command.command("status"))
    .description("show all nodes and their cgroups; -o wide adds partitions and limits")
    .inWatchedSession(async ({ client, printer }) => {
      const { nodes } = await client.node.listNodes({});
      const [first] = nodes;
      if (nodes.length === 1 && !printer.isForPrograms) printer.facts(first!, FACTS);
      else printer.rows(nodes, FACTS);
      if (printer.isTable) printCgroups(printer, nodes);
      if (printer.isWide) printDetails(printer, nodes);
      if (printer.isForPrograms) return;
      printer.lines(
        nodes.flatMap(({ nodeId, warnings }) => warnings.map((text) => `${nodeId}: ${text}`)),
      );
    });
  return command;
}

function printCgroups(printer: Printer, nodes: readonly NodeStatus[]): void {
  const cgroups = nodes.flatMap(({ nodeId: node, process }) =>
    (process?.cgroups ?? []).map((cgroup) => ({ ...cgroup, node })),
  );
  if (cgroups.length === 0) return;
  printer.lines([""]);
  printer.rows(cgroups, CGROUP_COLUMNS);
}

function printDetails(printer: Printer, nodes: readonly NodeStatus[]): void {
  const partitions = nodes.flatMap(({ nodeId: node, partitions: own }) =>
    own.map((partition) => ({ ...partition, node })),
  );
  printer.lines([""]);
  printer.rows(
    partitions.sort((a, b) => a.partition - b.partition),
    PARTITION_COLUMNS,
  );
  printer.lines([""]);
  const limits = new Set(nodes.flatMap((node) => Object.keys(node.limits)));
  printer.rows(
    [...limits],
    [
      { title: "LIMIT", value: (name) => name },
      // The nodes may have different limits.
      ...nodes.map((node) => ({
        title: node.nodeId,
        value: (name: string) => node.limits[name] ?? "",
      })),
    ],
  );
}

export function healthCommand(): Command {
  return new Command("health")
    .description(
      `check whether the node at the endpoint is ready; exit code ${EXIT.unavailable} if it is not`,
    )
    .inSession(async ({ client, printer }) => {
      const { ready, notReady, warnings } = (await client.node.getStatus({})).status!;
      const text = ready ? "ready" : `not ready: ${notReady.join("; ")}`;
      const facts = { ready, notReady, ...(warnings.length > 0 && { warnings }) };
      printer.sentence([text, ...warnings].join("; warning: "), facts);
      if (!ready) process.exitCode = EXIT.unavailable;
    });
}

function readyText(status: NodeStatus): string {
  return status.ready ? "yes" : `no: ${status.notReady.join("; ")}`;
}

function storageText({ storage }: NodeStatus): string {
  if (storage === undefined) return "";
  const { engine, directory, bytes, bytesMax, totalBytes, totalBytesMax, full } = storage;
  const { durability, durabilityVerified } = storage;
  const profile = `${durability}${durabilityVerified ? "" : " (unverified)"}`;
  const space = totalBytesMax === 0 ? "" : ` of ${totalBytesMax}`;
  const total = totalBytes === 0 ? "" : `; log and blobs together use ${totalBytes}${space} bytes`;
  return `${engine} ${directory}, ${profile}, ${bytes} of ${bytesMax} bytes${full ? ", FULL" : ""}${total}`;
}

function historyText({ history }: NodeStatus): string {
  if (history === undefined || history.sinceMs === 0) return "";
  return `since ${timeText(history.sinceMs)}, ${history.bytes} of ${history.bytesMax} bytes`;
}

/** Returns a function that sums up a field. It returns an empty text for a node that does not answer. */
function sum(field: keyof PartitionStatus): (status: NodeStatus) => number | string {
  return (status) =>
    status.storage === undefined
      ? ""
      : status.partitions.reduce((total, part) => total + Number(part[field]), 0);
}
