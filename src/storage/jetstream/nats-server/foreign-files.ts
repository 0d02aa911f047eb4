/**
 * Finds files of other users in the data of the node's own nats-server. Root leaves them when it runs a command on a
 * service's directory. nats-server would start nevertheless, without the data that it can't read.
 */
import { closeSync, lstatSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { directoryError, errorCodeOf } from "../../embedded/file-system.ts";

/** Throws if the node can't use a file below `nats` in its data directory. Called before nats-server starts. */
export function refuseForeignFiles(directory: string): void {
  const check = (path: string): void => {
    try {
      const entry = lstatSync(path);
      if (entry.isFile() && entry.uid !== process.geteuid?.()) closeSync(openSync(path, "r+"));
      if (!entry.isDirectory()) return;
      for (const name of readdirSync(path)) if (name !== "lost+found") check(join(path, name));
    } catch (error) {
      // A server that has outlived its node may delete files meanwhile.
      if (errorCodeOf(error) !== "ENOENT") throw error;
    }
  };
  try {
    check(join(directory, "nats"));
  } catch (error) {
    throw directoryError(directory, error);
  }
}
