/** Formats the data of `caxton top` as lines of text. */
import { printableCell } from "../src/base/printable.ts";
import { type Column, durationText, exactTimeText, many, tableLines } from "./output.ts";
import { enumName } from "./plain.ts";
import { bold, statusStyled, styled } from "./style.ts";
import type { NodeStatus } from "../src/gen/caxton/v1/node.ts";
import type { AgentRow, LoadRow, NodeRow, TopData } from "./top-data.ts";

export const SORTS = ["rate", "actors", "failed", "name"] as const;
export type AgentOrder = (typeof SORTS)[number];

const AGENT_COLUMNS: readonly Column<AgentRow>[] = [
  { title: "AGENT", value: (row) => row.agent },
  { title: "STATUS", value: (row) => enumName(row.status), isStatus: true },
  { title: "ACTORS", value: (row) => count(row.actors) },
  { title: "HANDLED/S", value: (row) => count(row.handledPerSecond) },
  { title: "FAILED/S", value: (row) => count(row.failedPerSecond) },
  { title: "HANDLED", value: (row) => count(row.handled) },
];

const LOAD_COLUMNS: readonly Column<LoadRow>[] = [
  { title: "READY", value: (row) => (row.ready ? "yes" : "no"), isStatus: true },
  { title: "ACTORS", value: (row) => count(row.actors) },
  { title: "PENDING", value: (row) => count(row.pending) },
  { title: "TURNS/S", value: (row) => count(row.turnsPerSecond) },
  { title: "FAILED/S", value: (row) => count(row.failedPerSecond) },
];

const WORKER: Column<LoadRow> = { title: "WORKER", value: (row) => row.worker };
const NODE: Column<LoadRow> = { title: "NODE", value: (row) => row.node };

const WORKER_COLUMNS: readonly Column<LoadRow>[] = [
  WORKER,
  { title: "PARTITIONS", value: (row) => row.partitions.length },
  ...LOAD_COLUMNS,
];

const NODE_COLUMNS: readonly Column<NodeRow>[] = [
  NODE,
  { title: "PARTITIONS", value: (row) => row.partitions.length },
  ...LOAD_COLUMNS.filter(({ title }) => title !== "READY"),
  { title: "CPU", value: (row) => cpuText(row.cpuCores) },
  { title: "MEMORY", value: (row) => bytesText(row.status.process?.rssBytes ?? 0) },
  { title: "READY", value: ({ status }) => readyText(status, "yes"), isStatus: true },
];

const PARTITION: Column<LoadRow> = { title: "PARTITION", value: (row) => row.partitions.join() };

const ORDER: Readonly<Record<AgentOrder, (a: AgentRow, b: AgentRow) => number>> = {
  rate: (a, b) => b.handledPerSecond - a.handledPerSecond,
  actors: (a, b) => b.actors - a.actors,
  failed: (a, b) => b.failedPerSecond - a.failedPerSecond,
  name: (a, b) => a.agent.localeCompare(b.agent),
};

/**
 * Returns at most `linesMax` lines. The tables of agents and partitions share the lines that the other parts do not
 * need. Shows the workers of a single node, and the nodes of a cluster. Without nodes, shows only the agents.
 */
export function topLines(data: TopData, sort: AgentOrder, linesMax = Infinity): string[] {
  const agents = [...data.agents].sort(ORDER[sort]);
  if (data.nodes.length === 0) return tableLines(agents, AGENT_COLUMNS).slice(0, linesMax);
  const head = headLines(data);
  const isCluster = data.nodes.length > 1;
  const parts = isCluster
    ? tableLines(data.nodes, NODE_COLUMNS)
    : tableLines(data.workers, WORKER_COLUMNS);
  const partitions = [...data.partitions].sort(
    (a, b) => b.turnsPerSecond - a.turnsPerSecond || b.pending - a.pending,
  );
  // Subtracts 5 lines: three empty lines and the headers of two tables.
  const space = Math.max(2, linesMax - head.length - parts.length - 5);
  const partitionsMax = Math.max(Math.floor(space / 2), space - agents.length);
  const shownPartitions = partitions.slice(0, partitionsMax);
  const shownAgents = agents.slice(0, Math.max(1, space - shownPartitions.length));
  const lines = [
    ...[...head, "", ...parts, ""],
    ...[...tableLines(shownAgents, AGENT_COLUMNS), ""],
    ...tableLines(shownPartitions, [PARTITION, isCluster ? NODE : WORKER, ...LOAD_COLUMNS]),
  ];
  return lines.slice(0, linesMax);
}

function headLines(data: TopData): string[] {
  const { atMs, total, deadLetters, commitsPerSecond, cpuCores } = data;
  const nodes = data.nodes.map(({ status }) => status);
  const sumOf = (value: (node: NodeStatus) => number): number =>
    nodes.reduce((sum, node) => sum + value(node), 0);
  // The nodes of a cluster share their storage. The largest size is the newest, because each node sees its own writes
  // first.
  const storages = nodes.flatMap(({ storage }) => storage ?? []);
  const {
    bytes = 0,
    bytesMax = 0,
    full = false,
  } = storages.sort((a, b) => b.bytes - a.bytes)[0] ?? {};
  const share = bytesMax === 0 ? "" : ` of ${bytesText(bytesMax)}`;
  const storageText = `storage ${bytesText(bytes)}${share}`;
  return [
    `${titleOf(nodes, atMs)}   ${exactTimeText(atMs).slice(11, 19)}Z`,
    facts([
      ["turns/s", count(total.turnsPerSecond)],
      ["failed/s", count(total.failedPerSecond)],
      ["commits/s", count(commitsPerSecond)],
      ["pending", count(total.pending)],
      ["dead letters", count(deadLetters)],
    ]),
    facts([
      ["cpu", cpuText(cpuCores)],
      ["memory", bytesText(sumOf((node) => node.process?.rssBytes ?? 0))],
      ["workers", count(sumOf(({ workers }) => workers))],
      ["partitions", count(total.partitions.length)],
      ["actors", count(total.actors)],
    ]),
    full ? styled("red", `${storageText}, FULL`) : storageText,
  ];
}

/** Names the node, or says how many there are, and whether all are ready. */
function titleOf(nodes: readonly NodeStatus[], atMs: number): string {
  const [node] = nodes;
  if (nodes.length === 1) {
    const { nodeId, version, startedAtMs } = node!;
    const upText = `up ${durationText(atMs - startedAtMs)}`;
    const state = statusStyled(printableCell(readyText(node!, "ready")));
    return [bold(printableCell(nodeId)), version, upText, state].join("   ");
  }
  const waiting = nodes.filter(({ ready }) => !ready).map(({ nodeId }) => nodeId);
  const state = waiting.length === 0 ? "ready" : `no: ${waiting.join(", ")}`;
  return `${bold(many(nodes.length, "node"))}   ${statusStyled(printableCell(state))}`;
}

function readyText({ ready, notReady }: NodeStatus, yes: string): string {
  return ready ? yes : `no: ${notReady.join("; ")}`;
}

function facts(values: readonly (readonly [string, string])[]): string {
  return values.map(([name, value]) => `${name} ${bold(value)}`).join("   ");
}

/** Formats a number, such as `1,234`. Numbers below ten have up to one decimal. */
function count(value: number): string {
  const maximumFractionDigits = value < 10 ? 1 : 0;
  return value.toLocaleString("en", { maximumFractionDigits });
}

function cpuText(cores: number): string {
  return `${Math.round(cores * 100)} %`;
}

function bytesText(bytes: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${count(bytes / 1024 ** power)} ${units[power]}`;
}
