export { ClusterNode } from "./cluster-node.ts";
export type { ClusterView, ClusterWatcher } from "./cluster-options.ts";
export type { ClusterOperations, NodePart } from "./operations.ts";
export type { ClusterStatus } from "./status.ts";
