import { define } from "./definition.ts";

/** Errors of expressions that run beside copies of actors. */
export const SCRIPT_ERRORS = define({
  SCRIPT_INVALID: {
    grpc: "INVALID_ARGUMENT",
    http: 400,
    retryable: false,
    text: "The expression is not valid.",
    hint: "Write one expression: in Python for agents in Python, otherwise in JavaScript. Put it in single quotes for the shell.",
  },
  SCRIPT_FAILED: {
    grpc: "INVALID_ARGUMENT",
    http: 422,
    retryable: false,
    text: "The expression has thrown an error, or has tried to have an effect.",
    hint: "Correct the expression. 'caxton actor inspect --variables' shows the names that it can use.",
  },
  SCRIPT_LIMIT_EXCEEDED: {
    grpc: "INVALID_ARGUMENT",
    http: 422,
    retryable: false,
    text: "The expression needs more fuel, memory or nested calls than it may use.",
    hint: "Let it do less, or raise limits.scriptFuelMax or limits.scriptMemoryBytesMax in the server's configuration.",
  },
  SCRIPT_UNSUPPORTED: {
    grpc: "FAILED_PRECONDITION",
    http: 409,
    retryable: false,
    text: "This version of the agent gives no access to its variables.",
    hint: "Deploy the agent again after a change of its source. Turns from then on can be inspected.",
  },
});
