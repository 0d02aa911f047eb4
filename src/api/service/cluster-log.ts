/**
 * Streams the log lines that an agent has written on all nodes of a cluster. Each node keeps the lines of the actors that it
 * runs, so the lines of an actor that has moved are on several nodes.
 *
 * Asks the nodes again and again for the lines after those that they have sent. So a lost answer loses no lines, and a node
 * that joins later takes part. The lines of one round are ordered by time.
 */
import {
  type AgentLogFilter,
  type AgentLogLine,
  logPositionAt,
  type Subscriber,
} from "../../actors/contract/index.ts";
import { CaxtonError } from "../../base/errors.ts";
import { pause, systemScheduler } from "../../base/scheduler.ts";
import type { ClusterOperations, NodePart } from "../../cluster/index.ts";

/** Time between two rounds. */
const ROUND_MS = 300;

export interface NodeLogLine extends AgentLogLine {
  /** Node that has kept the line. Undefined for the node that answers. */
  readonly node?: string;
}

interface ClusterLogOptions {
  /** Maximum number of lines in the first round. */
  readonly tail?: number | undefined;
  /** Whether more rounds follow. */
  readonly follow: boolean;
}

/** Returns the function that ends the stream. */
export function streamClusterLog(
  cluster: Pick<ClusterOperations, "askAll">,
  subscriber: Subscriber<AgentLogFilter, NodeLogLine>,
  { tail = Infinity, follow }: ClusterLogOptions,
): () => void {
  let isOpen = true;
  const deliver = async (line: NodeLogLine): Promise<void> => {
    while (isOpen && !subscriber.deliver(line)) await subscriber.drained();
  };
  const run = async (): Promise<void> => {
    const rounds = new Rounds(cluster, subscriber.filter);
    for (const line of await rounds.first(tail)) await deliver(line);
    while (follow && isOpen) {
      await pause(systemScheduler, ROUND_MS);
      for (const line of await rounds.next()) await deliver(line);
    }
  };
  const close = (error?: Error): void => {
    if (isOpen) subscriber.closed(error);
  };
  run().then(() => {
    close();
  }, close);
  return () => {
    isOpen = false;
  };
}

class Rounds {
  private readonly cluster: Pick<ClusterOperations, "askAll">;
  private readonly filter: AgentLogFilter;
  /** Position of the newest line that a node has sent, by the id of the node. */
  private readonly positions = new Map<string, number>();
  /** Nodes that did not answer in the last round. */
  private readonly silent = new Set<string>();
  /** Start position for nodes that did not answer in the first round. */
  private readonly begin = logPositionAt(Date.now());

  constructor(cluster: Pick<ClusterOperations, "askAll">, filter: AgentLogFilter) {
    this.cluster = cluster;
    this.filter = filter;
  }

  /** Returns the newest `tail` lines. Rejects with AGENT_NOT_FOUND if no node knows the agent. */
  async first(tail: number): Promise<NodeLogLine[]> {
    const { filter } = this;
    const parts = await this.cluster.askAll("agent-log", () => ({ filter, tail, after: 0 }));
    const answers = parts.flatMap((part) => ("answer" in part ? [part.answer] : []));
    if (answers.length > 0 && answers.every((answer) => answer === undefined)) {
      throw new CaxtonError("AGENT_NOT_FOUND");
    }
    const lines = this.linesOf(parts);
    return [...this.noticesOf(parts), ...lines.slice(Math.max(0, lines.length - tail))];
  }

  /** Returns the lines since the last round. */
  async next(): Promise<NodeLogLine[]> {
    const { filter, positions, begin } = this;
    const parts = await this.cluster.askAll("agent-log", (node) => {
      return { filter, tail: Infinity, after: positions.get(node) ?? begin };
    });
    return [...this.noticesOf(parts), ...this.linesOf(parts)];
  }

  private linesOf(parts: readonly NodePart<"agent-log">[]): NodeLogLine[] {
    return parts.flatMap((part) => this.linesOfNode(part)).sort((a, b) => a.timeMs - b.timeMs);
  }

  private linesOfNode(part: NodePart<"agent-log">): NodeLogLine[] {
    if (!("answer" in part) || part.answer === undefined) return [];
    const { node, answer } = part;
    this.positions.set(node, answer.position);
    return answer.lines.map((line) => ({ ...line, node }));
  }

  /** Returns a line for each node that has ceased to answer. */
  private noticesOf(parts: readonly NodePart<"agent-log">[]): NodeLogLine[] {
    return parts.flatMap((part): NodeLogLine[] => {
      const { node } = part;
      if ("answer" in part) {
        this.silent.delete(node);
        return [];
      }
      if (this.silent.has(node)) return [];
      this.silent.add(node);
      const text = `${part.failure} Its log lines are missing.`;
      return [{ timeMs: Date.now(), level: "warn", address: "", text, rolledBack: false, node }];
    });
  }
}
