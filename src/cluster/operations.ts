/** The operations on a cluster that a node offers to its API. Every node answers for the whole cluster. */
import { supports } from "../base/cluster-version.ts";
import { CaxtonError, ensureError } from "../base/errors.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import type { Leadership } from "./leadership.ts";
import type { Members } from "./membership/members.ts";
import type { NewestTable } from "./placement/newest-table.ts";
import { EVERYONE } from "./raft/messages.ts";
import { type ClusterStatus, statusOf } from "./status.ts";
import type { Answer, NodePartKind, NodeRequests, Transport } from "./transport/node-messages.ts";

/** Time for which another node may take to answer an operation. */
const CALL_MS_MAX = 5000;

/** The answer of one node to a question that was sent to all nodes. */
export type NodePart<K extends NodePartKind> =
  | { readonly node: string; readonly answer: NodeRequests[K]["answer"] }
  /** The node did not answer in time, or with an error. */
  | { readonly node: string; readonly failure: string };

export interface OperationParts {
  readonly members: Members;
  readonly placement: NewestTable;
  readonly transport: Transport;
  readonly answer: Answer;
  leadership(): Leadership;
}

export class ClusterOperations {
  readonly #options: ClusterOptions;
  readonly #parts: OperationParts;

  constructor(options: ClusterOptions, parts: OperationParts) {
    this.#options = options;
    this.#parts = parts;
  }

  status(): ClusterStatus {
    const { config, clock } = this.#options;
    const { members, placement } = this.#parts;
    const parts = {
      self: config.node.id,
      members,
      placement,
      leadership: this.#parts.leadership(),
    };
    return statusOf(parts, clock.monotonicMs());
  }

  /**
   * Asks all nodes, this one too. `requestFor` returns the request for a node. Returns a part for every node of the
   * cluster, sorted by id.
   */
  askAll<K extends NodePartKind>(
    kind: K,
    requestFor: (node: string) => NodeRequests[K]["request"],
  ): Promise<NodePart<K>[]> {
    const { config, clock } = this.#options;
    const { members, transport, answer } = this.#parts;
    const ask = (node: string): Promise<NodeRequests[K]["answer"]> =>
      node === config.node.id
        ? answer(kind, requestFor(node))
        : transport.request(node, kind, requestFor(node), CALL_MS_MAX);
    const parts = members
      .all(clock.monotonicMs())
      .map(async ({ id: node, isAlive }): Promise<NodePart<K>> => {
        if (!isAlive) return { node, failure: `Node ${node} is unreachable.` };
        try {
          return { node, answer: await ask(node) };
        } catch (error) {
          return { node, failure: ensureError(error).message };
        }
      });
    return Promise.all(parts);
  }

  /**
   * Makes a node give its partitions to other nodes, for example before maintenance, or ends that. A restart of the node
   * ends it too. Rejects with NODE_NOT_FOUND if the node is not alive.
   */
  async setDraining(node: string, isDraining: boolean): Promise<void> {
    this.#checkAlive(node);
    await this.#parts.transport.request(node, "drain", { isDraining }, CALL_MS_MAX);
  }

  /** Makes another voter the leader. Rejects with NODE_NOT_FOUND if the node is not an alive voter. */
  async transferLeadership(node: string): Promise<void> {
    const { leader, votingIds } = this.#parts.leadership();
    this.#checkAlive(node);
    if (!votingIds.includes(node)) throw notFound(node, "does not vote, so it can't lead");
    if (leader === undefined) throw new CaxtonError("NOT_READY", "The cluster has no leader now.");
    await this.#parts.transport.request(leader, "transfer-leadership", { to: node }, CALL_MS_MAX);
  }

  /** Takes a node that was removed out of the status of all nodes. It returns there if it reports again. */
  forget(node: string): void {
    const { members, placement, transport } = this.#parts;
    members.forget(node);
    if (supports(placement.clusterVersion, "forgetBroadcast"))
      transport.post(EVERYONE, { kind: "forget", node });
  }

  #checkAlive(node: string): void {
    const alive = this.#parts.members.alive(this.#options.clock.monotonicMs());
    if (!alive.some(({ id }) => id === node)) throw notFound(node, "is not alive");
  }
}

function notFound(node: string, why: string): CaxtonError {
  return new CaxtonError("NODE_NOT_FOUND", `Node ${node} ${why}.`);
}
