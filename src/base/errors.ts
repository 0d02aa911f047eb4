/** gRPC status names used by the error table. */
export type GrpcStatusName =
  | "INVALID_ARGUMENT"
  | "NOT_FOUND"
  | "ALREADY_EXISTS"
  | "FAILED_PRECONDITION"
  | "RESOURCE_EXHAUSTED"
  | "ABORTED"
  | "DEADLINE_EXCEEDED"
  | "UNAVAILABLE"
  | "UNIMPLEMENTED"
  | "PERMISSION_DENIED"
  | "UNAUTHENTICATED"
  | "DATA_LOSS"
  | "INTERNAL";

export interface ErrorDefinition {
  readonly grpc: GrpcStatusName;
  readonly http: number;
  /** True if the same request may succeed later without a change. */
  readonly retryable: boolean;
  /** Description of what happened. Clients get this text. */
  readonly text: string;
  /** Advice on what the client or the operator can do about the error. */
  readonly hint: string;
  /** Advice if the error keeps a node from starting, unless `hint` fits. */
  readonly startHint?: string;
}

const define = <K extends string>(table: Record<K, ErrorDefinition>): Record<K, ErrorDefinition> =>
  table;

/** All error codes. docs/errors.md is generated from this table. */
export const ERRORS = define({
  INTERNAL: {
    grpc: "INTERNAL",
    http: 500,
    retryable: false,
    text: "The server failed while handling the request.",
    hint: "Look up the trace id in the server's log and report it.",
  },
  INVALID_ARGUMENT: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The request is not valid.",
    hint: "Correct the fields listed in the details.",
  },
  INVALID_ADDRESS: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The address is not valid.",
    hint: "Use namespace/agent/key: namespace and agent match [a-z0-9-]{1,63}, the key is 1 to 256 bytes of UTF-8.",
  },
  INVALID_CONTENT: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The content does not match its content type.",
    hint: "Send content that parses as its content type, or use application/octet-stream.",
  },
  INVALID_MANIFEST: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The manifest is not valid.",
    hint: "Correct every finding in the details; docs/manifest.md lists all keys with units and limits.",
  },
  INVALID_CONFIG: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The configuration is not valid.",
    hint: "Correct what the message and the findings name; docs/configuration.md lists all keys with units and limits.",
  },
  INVALID_MODULE: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The module can't be run.",
    hint: "Correct every finding in the details; docs/agent-abi.md says what a module may contain.",
  },
  COMPILE_FAILED: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The agent's source does not compile.",
    hint: "Correct the compiler's findings in the details.",
  },
  BUILD_FAILED: {
    grpc: "INVALID_ARGUMENT",
    http: 422,
    retryable: false,
    text: "The build of the agent took more processor time or memory than the server allows.",
    hint: "Deploy less code at once, or raise limits.buildCpuMsMax or limits.buildMemoryBytesMax.",
  },
  MODULE_TOO_LARGE: {
    grpc: "INVALID_ARGUMENT",
    http: 413,
    retryable: false,
    text: "The module is larger than limits.moduleBytesMax.",
    hint: "Strip debug sections or raise the limit in the server's configuration.",
  },
  MESSAGE_TOO_LARGE: {
    grpc: "INVALID_ARGUMENT",
    http: 413,
    retryable: false,
    text: "The message is larger than limits.messageBytesMax.",
    hint: "Send less, or put the content elsewhere and send a reference to it.",
  },
  UNKNOWN_PATH: {
    grpc: "UNIMPLEMENTED",
    http: 404,
    retryable: false,
    text: "There is nothing at this path.",
    hint: "The paths are listed in /api/v1/openapi.json.",
  },
  METHOD_NOT_ALLOWED: {
    grpc: "UNIMPLEMENTED",
    http: 405,
    retryable: false,
    text: "The path does not support this method.",
    hint: "Use a method from the Allow header.",
  },
  UNAUTHENTICATED: {
    grpc: "UNAUTHENTICATED",
    http: 401,
    retryable: false,
    text: "The call has no valid token.",
    hint: "Name a file with your token in CAXTON_TOKEN_FILE or --token-file; over HTTP send the header 'Authorization: Bearer TOKEN'. An operator makes a token with 'caxton auth token create'.",
  },
  SIGNATURE_INVALID: {
    grpc: "UNAUTHENTICATED",
    http: 401,
    retryable: false,
    text: "The request is not signed with the secret of this route.",
    hint: "Give the sender the secret that the route names in spec.http, and set its clock. docs/waiting.md has an example.",
  },
  CLIENT_NOT_ALLOWED: {
    grpc: "PERMISSION_DENIED",
    http: 403,
    retryable: false,
    text: "The message has the client name of another token.",
    hint: "Leave the client name out, or begin it with the name of your token and a colon, such as shop:worker-1.",
  },
  TOKEN_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "There is no token with that name.",
    hint: "List the tokens with 'caxton auth token list'.",
  },
  LAST_TOKEN: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "This is the last valid token.",
    hint: "Create another token first. To turn authentication off, add --even-last.",
  },
  HOST_NOT_ALLOWED: {
    grpc: "PERMISSION_DENIED",
    http: 403,
    retryable: false,
    text: "The node does not know the name in the request's Host header.",
    hint: "Call the node by its address, or add the name to api.allowedHosts.",
  },
  ORIGIN_NOT_ALLOWED: {
    grpc: "PERMISSION_DENIED",
    http: 403,
    retryable: false,
    text: "A web page of another origin sent the request.",
    hint: "To allow the page, add its origin to api.rest.corsOrigins.",
  },
  UNSUPPORTED_MEDIA_TYPE: {
    grpc: "INVALID_ARGUMENT",
    http: 415,
    retryable: false,
    text: "The content type of the body is not supported here.",
    hint: "Send application/json.",
  },
  REQUEST_TOO_LARGE: {
    grpc: "INVALID_ARGUMENT",
    http: 413,
    retryable: false,
    text: "The request is larger than the server accepts.",
    hint: "Send less at once; 'caxton node status -o json' shows the limits.",
  },
  AGENT_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "No agent with that name is deployed.",
    hint: "List the deployed agents with 'caxton agent list'.",
  },
  ACTOR_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The agent is deployed but has no actor with that key.",
    hint: "Actors appear with their first message; list them with 'caxton actor list'.",
  },
  STATE_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The actor has no state under that key.",
    hint: "List its keys with 'caxton state list'.",
  },
  MESSAGE_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The receiver had no ask with this id, or it has forgotten the reply.",
    hint: "Replies are kept for limits.dedupWindowMs.",
  },
  DEAD_LETTER_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "No dead letter has that id.",
    hint: "List them with 'caxton dead-letter list'.",
  },
  SCHEDULE_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The agent has no schedule with that name.",
    hint: "List them with 'caxton schedule list'.",
  },
  AGENT_CONFLICT: {
    grpc: "ABORTED",
    http: 409,
    retryable: true,
    text: "Another request changed the agent at the same time.",
    hint: "Read it again and repeat the change.",
  },
  MEMORY_STATE_WOULD_BE_LOST: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "Actors of this agent have state in memory that the new code can't import.",
    hint: "Deploy with --reset-memory to drop that state; key-value state is always kept. Agents that export exportState and importState from their first version on keep it.",
  },
  MAILBOX_FULL: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "The actor's mailbox is full.",
    hint: "Retry after the delay in the details, or raise limits.mailboxMessagesMax in its manifest.",
  },
  OVERLOADED: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "The node has too much unfinished work.",
    hint: "Retry after the delay in the details.",
  },
  QUOTA_EXHAUSTED: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "The agent's unhandled messages have reached limits.mailboxBytesMax.",
    hint: "Slow the senders down or raise the limit in its manifest.",
  },
  MEMORY_FULL: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "The node has no memory left for new messages.",
    hint: "Retry later. If this happens often, give the node more memory, raise limits.memoryBytesMax, or spread the agents over more nodes.",
  },
  STORAGE_FULL: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "Storage is full; the node accepts no messages.",
    hint: "Free space on the file system, or raise storage.sizeBytesMax: the message says which of them is full. Accepted messages are kept, and the node continues by itself.",
    startHint:
      "Free space on the file system, or raise storage.sizeBytesMax: the message says which of them is full. Then start again. Accepted messages are kept.",
  },
  MESSAGE_ID_REUSED: {
    grpc: "ALREADY_EXISTS",
    http: 422,
    retryable: false,
    text: "Another message has the same id.",
    hint: "Give each message its own id, also an ask and a send. Clients that number their messages need different client names.",
  },
  DEDUP_WINDOW_FULL: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "The table of client message ids is full.",
    hint: "Retry later, send without ids, or raise limits.clientIdsMax.",
  },
  STORAGE_FAILED: {
    grpc: "UNAVAILABLE",
    http: 503,
    retryable: false,
    text: "A write to storage failed; the node accepts no messages until it is restarted.",
    hint: "Look at the server's log, repair the disk and restart the server.",
  },
  STORAGE_UNAVAILABLE: {
    grpc: "UNAVAILABLE",
    http: 503,
    retryable: true,
    text: "The storage servers do not answer.",
    hint: "Retry after the delay in the details, and check that a majority of the NATS servers is running. The node continues by itself when they answer.",
    startHint:
      "Check that a majority of the NATS servers is running and that the configuration has their addresses. Then start again.",
  },
  NODE_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The cluster has no such node.",
    hint: "List the nodes with `caxton cluster nodes`.",
  },
  CLUSTER_DISABLED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The node runs alone, without a cluster.",
    hint: "Start several nodes with the same storage.nats.servers, and with cluster.enabled.",
  },
  NO_OTHER_NODE: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "No other node can take the partitions.",
    hint: "Start another node, or let one get partitions again with `caxton cluster undrain`.",
  },
  PARTITION_FENCED: {
    grpc: "UNAVAILABLE",
    http: 503,
    retryable: true,
    text: "Another node has taken over this node's partitions.",
    hint: "Call the node that has taken over. Two nodes are configured with the same storage: stop one of them, or set another storage.nats.cluster for it.",
  },
  STORAGE_LAYOUT: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The data on the storage servers does not match the configuration.",
    hint: "Set the values that the message says were found, or set another storage.nats.cluster to start with empty storage.",
  },
  STORAGE_CORRUPT: {
    grpc: "DATA_LOSS",
    http: 500,
    retryable: false,
    text: "Stored data is damaged.",
    hint: "Do not delete anything; restore a backup. The message names file and position.",
  },
  STORAGE_COPIED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The data directory is a copy of one that was in use.",
    hint: "Restore a backup made by 'caxton backup create'. If no node used the directory while it was copied, delete the file IN_USE in the copy and start again.",
  },
  BACKUP_INVALID: {
    grpc: "DATA_LOSS",
    http: 500,
    retryable: false,
    text: "The backup is damaged or incomplete.",
    hint: "Use another backup; 'caxton backup verify' checks one.",
  },
  BACKUP_UNAVAILABLE: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "A node of a cluster can't back up the partitions of other nodes.",
    hint: "Back up the streams of the NATS servers, as docs/cluster.md describes.",
  },
  STORAGE_LOCKED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The data directory is in use by another process.",
    hint: "Stop the other server or give this one its own storage.directory.",
  },
  STORAGE_FORMAT_NEWER: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The data directory was written by a newer Caxton.",
    hint: "Start the version that wrote it, or a newer one.",
  },
  STORAGE_FORMAT_OLDER: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The data directory was written by an older Caxton, in a format this one no longer reads.",
    hint: "Start the version that wrote it, or start with a new data directory.",
  },
  LISTEN_FAILED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "A port can't be opened.",
    hint: "Free the port, or change the option that the message names.",
  },
  PROCESS_LIMIT: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The operating system gives the node too few files, threads or too little memory.",
    hint: "Raise the limit that the message names: with ulimit, in the systemd unit or for the container.",
  },
  WORKER_FAILED: {
    grpc: "UNAVAILABLE",
    http: 503,
    retryable: true,
    text: "A worker thread crashed while the node was starting.",
    hint: "Start the node again. If that fails too, the message and the server's log say why.",
  },
  INSECURE_BIND: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "Other machines could reach the node without TLS or without a token.",
    hint: "Listen on 127.0.0.1, or set api.tls.cert, api.tls.key and api.operatorTokenFile: docs/security.md shows how. In a network that you trust, start with --insecure.",
  },
  NATS_REFUSED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The NATS servers refused the node's connection.",
    hint: "Check storage.nats.credentialsFile, user, passwordFile, tokenFile and tls against what the servers require.",
  },
  NATS_UNSUITABLE: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The NATS servers lack a feature that the node needs.",
    hint: "Use nats-server 2.12 or newer with JetStream enabled for the node's account.",
  },
  NATS_SERVER_FAILED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The node's own nats-server can't be started.",
    hint: "Put nats-server 2.12 or newer on PATH or its path in CAXTON_NATS_SERVER; scripts/nats-server.sh fetches one. The message says what went wrong.",
  },
  NOT_READY: {
    grpc: "UNAVAILABLE",
    http: 503,
    retryable: true,
    text: "The node is starting, stopping or recovering.",
    hint: "Retry after the delay in the details.",
  },
  PARTITION_UNAVAILABLE: {
    grpc: "UNAVAILABLE",
    http: 503,
    retryable: true,
    text: "The partition that owns this actor is being recovered.",
    hint: "Retry with the same message id; the message takes effect once.",
  },
  ASK_TIMEOUT: {
    grpc: "DEADLINE_EXCEEDED",
    http: 504,
    retryable: true,
    text: "No reply came before the deadline.",
    hint: "The message stays accepted. Ask again with the same id to get its reply, or raise the deadline.",
  },
  REENTRANT_ASK: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "A chain of asks came back to an actor that waits for its reply.",
    hint: "Use send instead of ask on the way back, or set reentrant: true in the manifest.",
  },
  ASK_CHAIN_TOO_LONG: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "A chain of asks is longer than limits.askChainMax.",
    hint: "Use send instead of ask somewhere in the chain.",
  },
  NO_REPLY: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The agent handled the message without replying.",
    hint: "Use send for messages that get no reply, or make the agent reply.",
  },
  HANDLER_NEVER_SETTLES: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The agent's handler waits for a promise that can never settle.",
    hint: "Await ctx.ask, ctx.sleep or a timer. To await another message, set spec.reentrant in the manifest.",
  },
  AGENT_FAILED: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The agent failed on this message.",
    hint: "Fix the agent and deploy it, then handle the message again with 'caxton dead-letter retry'. The agent's log shows every attempt.",
  },
  AGENT_REFUSED: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The agent refused the message permanently.",
    hint: "Correct what the reason names and send a new message: this one is neither retried nor kept.",
  },
  AGENT_SUSPENDED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The agent is suspended and handles no messages.",
    hint: "Read the reason in the details, then resume the agent with 'caxton agent resume'. Accepted messages are kept until then.",
  },
  ACTOR_QUARANTINED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The actor is quarantined and handles no messages; other actors of its agent do.",
    hint: "Read the reason in the details. After a failed upgrade, deploy corrected code. Otherwise 'caxton actor release' lets the actor continue, 'caxton actor reset' also drops its memory. Accepted messages are kept until then.",
  },
  AGENT_TRAPPED: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The agent's code trapped.",
    hint: "Read the trap in the details and the agent's log; the message is among the dead letters.",
  },
  FUEL_EXHAUSTED: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The agent used all the fuel for one message.",
    hint: "Make the handler cheaper or raise limits.fuelPerMessage in its manifest.",
  },
  CALL_DEPTH_EXCEEDED: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The agent nested more calls than limits.callDepthMax.",
    hint: "Recurse less or raise the limit in its manifest.",
  },
  EFFECTS_TOO_LARGE: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The effects of one turn are larger than limits.effectsBytesMax.",
    hint: "Do less in one turn or raise the limit in its manifest.",
  },
  STATE_TOO_LARGE: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The actor's key-value state is larger than limits.stateBytesMax.",
    hint: "Delete keys or raise the limit in its manifest.",
  },
  HOST_CALL_INVALID: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The agent called the host with invalid arguments.",
    hint: "Read the reason in the details; pointers must lie inside memory.",
  },
  PROCESS_CRASH: {
    grpc: "ABORTED",
    http: 422,
    retryable: false,
    text: "The server crashed each time it handled this message.",
    hint: "Fix the agent's code; 'caxton actor release' lets the actor continue.",
  },
  UPGRADE_FAILED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "An actor could not be upgraded to the new version of its agent; the actor is quarantined.",
    hint: "Deploy a version that exports and imports the state without failing; the actor then continues. Or drop its memory with 'caxton actor reset'.",
  },
  SNAPSHOT_DAMAGED: {
    grpc: "DATA_LOSS",
    http: 500,
    retryable: false,
    text: "The image of an actor's memory is missing or damaged; the actor is quarantined.",
    hint: "Restore the blob from a copy of the data directory and release the actor, or drop its memory with 'caxton actor reset'.",
  },
  REPLAY_DIVERGED: {
    grpc: "DATA_LOSS",
    http: 500,
    retryable: false,
    text: "Replaying an actor's turns gave other effects than its log records; the actor is quarantined.",
    hint: "The agent is not deterministic, or the log is damaged. Drop the actor's memory with 'caxton actor reset'.",
  },
  EVENT_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "Nobody waits for this event: it was settled, has ended, or never existed.",
    hint: "Check the URL. Each event can be settled once, until the agent's timeout.",
  },
  EGRESS_DENIED: {
    grpc: "PERMISSION_DENIED",
    http: 403,
    retryable: false,
    text: "The agent may not call this URL.",
    hint: "Add the rule that the message names to spec.egress in the agent's manifest, or the address to egress.allowedAddresses in the node's configuration.",
  },
  HTTP_REQUEST_INVALID: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The agent's HTTP request is not valid.",
    hint: "Correct what the message names; docs/http.md describes requests.",
  },
  HTTP_CALL_FAILED: {
    grpc: "UNAVAILABLE",
    http: 503,
    retryable: true,
    text: "The HTTP server could not be reached, or did not answer.",
    hint: "Check the server and the URL, and call again later. The call may be repeated.",
  },
  HTTP_RESPONSE_TOO_LARGE: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The HTTP response is larger than limits.messageBytesMax.",
    hint: "Read the response in parts, as docs/streaming.md describes, or ask the server for less at once, such as a page or a range.",
  },
  OUTCOME_UNKNOWN: {
    grpc: "ABORTED",
    http: 409,
    retryable: false,
    text: "The HTTP request was sent, but its response or the rest of it was lost. The server may have handled the request.",
    hint: "Ask the server whether it has handled the request before you repeat it. If repeats do no harm, or if the server honours the header Idempotency-Key, set idempotent: true in the rule in spec.egress: Caxton then sends such requests again.",
  },
  SECRET_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The node does not have a secret that the agent's manifest uses.",
    hint: "Set the secret with 'caxton secret set', or put it into a file in egress.secretsDirectory.",
  },
  ENCRYPTION_KEY_MISSING: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The node has no key to encrypt secrets.",
    hint: "Make a key with 'openssl rand -hex 32 > encryption.key', outside storage.directory. Name the file in egress.encryptionKeyFile on every node.",
  },
  SECRETS_FULL: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "There is no space for more secrets.",
    hint: "Remove secrets that no agent uses, with 'caxton secret remove'.",
  },
  RESUME_TOKEN_EXPIRED: {
    grpc: "FAILED_PRECONDITION",
    http: 410,
    retryable: false,
    text: "The log no longer has the messages after the resume token.",
    hint: "Subscribe without the token, and read the state to learn what was missed; retention.logMs says how long the log is kept.",
  },
  SUBSCRIBER_TOO_SLOW: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "The subscriber read too slowly and was disconnected.",
    hint: "Subscribe again and read faster, or use a narrower filter.",
  },
});

export type ErrorCode = keyof typeof ERRORS;

/** One problem with an input. An error lists all problems of its input. */
export interface Finding {
  /** Location of the problem: a field path, a manifest key or a section of the module. */
  readonly at: string;
  readonly message: string;
  readonly hint?: string;
}

/** Maximum number of findings in an error. A hostile input could have a million problems. */
export const FINDINGS_MAX = 100;
const FINDING_LENGTH_MAX = 1000;
const OMITTED = " … ";

function bounded({ at, message, hint }: Finding): Finding {
  return {
    at: shorten(at, FINDING_LENGTH_MAX),
    message: shortenMiddle(message, FINDING_LENGTH_MAX),
    ...(hint !== undefined && { hint: shorten(hint, FINDING_LENGTH_MAX) }),
  };
}

/** Cuts a text that is too long, and then adds "...". */
export function shorten(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax)}...` : text;
}

/** Shortens a text in its middle, because a traceback of Python has the exception in the last line. */
export function shortenMiddle(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  const half = Math.floor((lengthMax - OMITTED.length) / 2);
  return text.slice(0, half) + OMITTED + text.slice(-half);
}

/**
 * Error that all public functions throw. `message` describes what happened in this case. ERRORS has the hint and the
 * status for each code.
 */
export class CaxtonError extends Error {
  readonly code: ErrorCode;
  readonly findings: readonly Finding[];
  /** Number of findings that are missing in `findings`, because there were too many. */
  readonly findingsOmitted: number;
  /** Time to wait before a retry. Set only for retryable codes. */
  readonly retryAfterMs: number | undefined;

  constructor(
    code: ErrorCode,
    message?: string,
    options: { findings?: readonly Finding[]; retryAfterMs?: number; cause?: unknown } = {},
  ) {
    super(
      message ?? ERRORS[code].text,
      options.cause === undefined ? {} : { cause: options.cause },
    );
    this.name = "CaxtonError";
    this.code = code;
    const findings = options.findings ?? [];
    this.findings = findings.slice(0, FINDINGS_MAX).map(bounded);
    this.findingsOmitted = findings.length - this.findings.length;
    this.retryAfterMs = options.retryAfterMs;
  }
}

/** Returns the error for settings that can't be used. */
export function invalidConfig(findings: Finding | readonly Finding[]): CaxtonError {
  return new CaxtonError("INVALID_CONFIG", undefined, { findings: [findings].flat() });
}

/** Returns the error of a node whose id is in use. */
export function usedId(id: string): CaxtonError {
  const hint = "Give each node of the cluster its own node.id and its own storage.directory.";
  return invalidConfig({ at: "node.id", message: `${id} is the id of another running node`, hint });
}

/** Returns the finding for a setting whose file can't be read. */
export function unreadableFile(setting: string, cause: unknown): Finding {
  const hint = "Name a text file that the node's user can read.";
  return { at: setting, message: ensureError(cause).message, hint };
}

/** Converts a thrown value to an Error. */
export function ensureError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

export function hasCode(thrown: unknown, code: ErrorCode): thrown is CaxtonError {
  return thrown instanceof CaxtonError && thrown.code === code;
}

/** Converts a thrown value to a CaxtonError. An unexpected error becomes INTERNAL, and only the log shows its text. */
export function asCaxtonError(thrown: unknown): CaxtonError {
  if (thrown instanceof CaxtonError) return thrown;
  return new CaxtonError("INTERNAL", undefined, { cause: ensureError(thrown) });
}
