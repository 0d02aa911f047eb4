/** Starts the `caxton` command of this package, and turns the errors that it prints into those of the client library. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { Metadata, status } from "@grpc/grpc-js";
import { asset } from "../../src/base/assets.ts";
import { ERRORS } from "../../src/base/errors.ts";
import { ErrorDetail } from "../../src/gen/caxton/v1/error.ts";
import { CaxtonError, ERROR_TRAILER } from "../client-ts/caxton-error.ts";

/** A variable of `env` whose value is undefined is removed. */
export function spawnCaxton(
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): ChildProcessWithoutNullStreams {
  return spawn(asset("bin/caxton"), args, {
    // The program's loaders and inspector ports are not for the node.
    env: { ...process.env, NODE_OPTIONS: undefined, ...env },
    // Keeps the signal of Ctrl-C away, so that the program can still make calls while it ends.
    detached: true,
  });
}

/** `printed` is the standard error of a command that has failed. */
export function errorOf(printed: string, endpoint = ""): CaxtonError {
  const text = printed.slice(Math.max(0, printed.search(/^error: /m))).replace(/^error: /, "");
  const field = (name: string): string => new RegExp(`^  ${name}: (.*)`, "m").exec(text)?.[1] ?? "";
  const message =
    text.split(/^ {2}(?:fix|code): /m)[0]!.trim() || "The command caxton ended without a reason.";
  const code = field("code") || "INVALID_ARGUMENT";
  const metadata = new Metadata();
  // Any other code is the gRPC status of a call without an answer.
  const known = (ERRORS as Partial<typeof ERRORS>)[code as keyof typeof ERRORS];
  if (known !== undefined) {
    const detail = {
      message,
      code,
      hint: field("fix"),
      traceId: field("trace"),
      retryable: known.retryable,
    };
    metadata.set(
      ERROR_TRAILER,
      Buffer.from(ErrorDetail.encode(ErrorDetail.create(detail)).finish()),
    );
  }
  const failure = {
    code: status[(known?.grpc ?? code) as keyof typeof status],
    details: message,
    metadata,
  };
  return new CaxtonError(Object.assign(new Error(printed), failure), endpoint, []);
}
