/** Entry point of the archive's thread. Connects its message port to ArchiveWriter. */
import { parentPort, workerData } from "node:worker_threads";
import { encodeError, ensureError } from "../../../base/errors.ts";
import { collectWhenIdle } from "../../../base/idle-collection.ts";
import { ThreadCalls } from "../../../base/thread-calls.ts";
import type { ArchiveLocation } from "../bucket.ts";
import { ArchiveWriter } from "./archive-writer.ts";

const writer = new ArchiveWriter(workerData as ArchiveLocation, (name) => {
  void main.call("faultPoint", [name]);
});
// Unexpected errors keep their message, because the backup status shows it to the operator.
const main = new ThreadCalls<{ faultPoint(name: string): void }>(parentPort!, writer, (thrown) => ({
  ...encodeError(thrown),
  message: ensureError(thrown).message,
}));
collectWhenIdle();
