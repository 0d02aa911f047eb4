/**
 * Makes several nodes one server: leader election, membership, the placement of partitions, and the routing of calls to
 * their owners.
 *
 * May use actors and storage.
 */
export { ClusterNode } from "./cluster-node.ts";
export type { ClusterView, ClusterWatcher } from "./cluster-options.ts";
export { ClusterOperations, type NodePart } from "./operations.ts";
export type { ClusterStatus } from "./status.ts";
