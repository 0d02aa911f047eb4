import { define } from "./definition.ts";

/** Errors of rollouts, rollbacks and pins. */
export const RELEASE_ERRORS = define({
  ROLLOUT_IN_PROGRESS: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "Another version of the agent is being rolled out.",
    hint: "Wait for the end with 'caxton rollout status --wait', or end it with 'caxton rollout promote' or 'caxton rollout abort'.",
  },
  ROLLOUT_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The agent has no rollout, or it has ended.",
    hint: "A deployment with spec.upgrade.steps starts one. 'caxton agent rollback' takes back a version that all actors have.",
  },
  VERSION_NOT_FOUND: {
    grpc: "NOT_FOUND",
    http: 404,
    retryable: false,
    text: "The agent does not keep that version.",
    hint: "List the kept versions with 'caxton agent versions'. To get an older one, deploy its source.",
  },
  VERSION_ROLLED_BACK: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "This version of the agent was rolled back.",
    hint: "Correct the code or the manifest. To try the same version once more, deploy it with 'caxton agent deploy --again'.",
  },
  REHEARSAL_FAILED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The new code behaves differently on the logged inputs of real actors. Nothing is deployed.",
    hint: "Correct the code, and try it with 'caxton actor replay ADDRESS --with FOLDER'. If the change is intended, relax or remove spec.upgrade.rehearse for this version.",
  },
  RECORDING_TOO_LARGE: {
    grpc: "FAILED_PRECONDITION",
    http: 413,
    retryable: false,
    text: "The part of the history is too large for one file.",
    hint: "Choose fewer turns with --since and --to, or one handler with --at.",
  },
  RECORDING_INVALID: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The file is not a valid recording of an actor.",
    hint: "Edit only the keys 'expect' of a file that 'caxton actor export' has written.",
  },
  APPLY_REFUSED: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "'caxton apply' has found errors, and has changed nothing.",
    hint: "Correct the errors of each file, and apply again.",
  },
  PRUNE_REFUSED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "--prune would delete agents whose files are still there. Nothing was changed.",
    hint: "Restore the name or the manifest. If you mean to delete the actors, run 'caxton agent delete' first.",
  },
  CLUSTER_VERSION_TOO_OLD: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The feature needs a cluster version that not all nodes support yet.",
    hint: "Start and upgrade all nodes, and remove cluster.versionMax from their configuration. 'caxton cluster status' shows the versions.",
  },
  VERSION_INCOMPATIBLE: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "Actors can't take their state to that version.",
    hint: "Choose another version from 'caxton agent versions', or deploy the wanted code as a new version.",
  },
});
