import { define } from "./definition.ts";

/** Errors of reverts and forks. */
export const REPLACEMENT_ERRORS = define({
  POINT_BUSY: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "At that point the actor had an open handler or waited for an answer, which would not come again.",
    hint: "Choose a point between two handlers, such as one that the message names. Nothing was changed.",
  },
  ACTOR_CHANGED: {
    grpc: "ABORTED",
    http: 409,
    retryable: false,
    text: "The actor had another turn, got another version, was deleted or moved to another node, so nothing was changed.",
    hint: "Repeat the command. To revert an actor that has turns all the time, add --yes and leave out --if-turn.",
  },
  ACTOR_EXISTS: {
    grpc: "ALREADY_EXISTS",
    http: 409,
    retryable: false,
    text: "An actor with the key of the fork exists already.",
    hint: "Choose another key, or remove that actor with 'caxton actor delete'.",
  },
  STATE_NOT_COPYABLE: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "The actor's present code can't take the state of that point.",
    hint: "Choose a later point, or first return to the version of that time with 'caxton actor pin' or 'caxton agent rollback'. A module that can only be replayed needs functions that export and import its state.",
  },
  ACTOR_TOO_LARGE: {
    grpc: "FAILED_PRECONDITION",
    http: 413,
    retryable: false,
    text: "The actor's compressed memory, key-value state and timers are too large for a revert or a fork.",
    hint: "Raise limits.actorCopyBytesMax. The log must have space for the copy.",
  },
});
