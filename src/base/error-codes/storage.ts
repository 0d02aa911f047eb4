import { define } from "./definition.ts";

/** Errors of the storage engines, of backups and of NATS servers. */
export const STORAGE_ERRORS = define({
  STORAGE_FULL: {
    grpc: "RESOURCE_EXHAUSTED",
    http: 429,
    retryable: true,
    text: "Storage is full; the node accepts no messages.",
    hint: "Free space on the file system, or raise storage.sizeBytesMax: the message says which of them is full. Accepted messages are kept, and the node continues by itself.",
    startHint:
      "Free space on the file system, or raise storage.sizeBytesMax: the message says which of them is full. Then start again. Accepted messages are kept.",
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
    hint: "Retry after the delay in the details, and check that a majority of the NATS servers is running. The node continues by itself when they answer. If a majority of the nodes has lost its data for good, run 'caxton cluster recover'.",
    startHint:
      "Check that a majority of the NATS servers is running and that the configuration has their addresses. Then start again.",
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
    hint: "Stop all nodes. Then copy their data directories, or the streams if you run the NATS servers yourself. docs/cluster-operations.md has the steps.",
  },
  AUDIT_DAMAGED: {
    grpc: "DATA_LOSS",
    http: 500,
    retryable: false,
    text: "Records of the audit log were changed, removed or reordered.",
    hint: "Keep a copy of the data as it is, and compare the records with an earlier export or a backup. See docs/audit.md.",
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
    text: "The data was written by an older Caxton, and is not migrated.",
    hint: "A cluster does not migrate data. Start a single node on the original data once, and copy it again: see docs/upgrading.md. If a single node refuses the data, no release has written it.",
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
});
