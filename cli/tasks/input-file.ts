/** A command reads its input from a file. A pipe would end early when this process is killed, and the command would take a part for the whole. */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, unlinkSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensureError } from "../../src/base/errors.ts";
import { UsageError } from "../usage-error.ts";

/** Returns the descriptor of a file without a name, at its start. The caller closes it. Throws a UsageError. */
export function inputFileOf(bytes: Uint8Array): number {
  const path = join(tmpdir(), `caxton-input-${randomUUID()}`);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "wx+", 0o600);
    unlinkSync(path);
    for (let at = 0; at < bytes.length;)
      at += writeSync(descriptor, bytes, at, bytes.length - at, at);
    return descriptor;
  } catch (error) {
    if (descriptor !== undefined) closeSync(descriptor);
    throw new UsageError(
      `Can't store the input of a task in ${tmpdir()}: ${ensureError(error).message}`,
      "Set TMPDIR to a writable folder with space for the inputs.",
    );
  }
}
