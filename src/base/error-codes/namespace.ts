import { define } from "./definition.ts";

/** Errors of declared namespaces and of quotas. */
export const NAMESPACE_ERRORS = define({
  NAMESPACE_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The namespace is not declared.",
    hint: "List the namespaces with 'caxton namespace list', or declare one with 'caxton namespace create'.",
  },
  NAMESPACE_EXISTS: {
    grpc: "ALREADY_EXISTS",
    http: 409,
    retryable: false,
    text: "The namespace is declared already, with other settings.",
    hint: "To change it, edit the output of 'caxton namespace inspect NAME --manifest', and pass it to 'caxton apply'.",
  },
  NAMESPACE_NOT_EMPTY: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The namespace has agents, and without its declaration it would be open to all other agents.",
    hint: "Delete its agents first. To keep them and open the namespace, add --force.",
  },
  NAMESPACES_FULL: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    effect: "none",
    text: "The declared namespaces would together be larger than half of limits.frameBytesMax.",
    hint: "Delete namespaces that are not used, or shorten their lists and descriptions.",
  },
  TOPIC_NOT_ALLOWED: {
    grpc: "PERMISSION_DENIED",
    http: 403,
    retryable: false,
    text: "The agent's namespace may not use this topic.",
    hint: "Use topics that begin with the name of the namespace, or let an admin list the topic in spec.topics of the namespace. See docs/security/namespaces.md.",
  },
  ACTOR_QUOTA_EXCEEDED: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: false,
    effect: "never",
    text: "The message would create an actor, and its agent or namespace has as many as its quota allows.",
    hint: "Send to an existing actor, raise spec.quota.actorsMax, or delete actors that you no longer need. See docs/operate/quotas.md.",
  },
  STORAGE_QUOTA_EXCEEDED: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: false,
    effect: "never",
    text: "The agent or its namespace stores as much as its quota allows, or the partition as much as a checkpoint may have.",
    hint: "Delete state with a small ask, drop dead letters, reset actors, or raise spec.quota.storedBytesMax or snapshots.checkpointBytesMax. See docs/operate/quotas.md.",
  },
  CALLER_NOT_ALLOWED: {
    grpc: "PERMISSION_DENIED",
    http: 403,
    retryable: false,
    text: "The receiver does not accept messages from the agent that sent this one.",
    hint: "The receiver's team adds the sender to spec.callers of its agent or its namespace. See docs/security/namespaces.md.",
  },
  SECRET_NOT_SHARED: {
    grpc: "PERMISSION_DENIED",
    http: 403,
    retryable: false,
    text: "The agent's namespace has no such secret, and may not use the node's shared secret of that name.",
    hint: "Set the secret with 'caxton secret set --namespace', or have an admin add it to spec.sharedSecrets of the namespace.",
  },
});
