/**
 * The folder of one run: `caxton-wordcount-<pid>` among the temporary files, because an installation may be read-only. It is deleted at the end of the run. If a run was
 * killed, the next run deletes its folder.
 */
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const PARENT = tmpdir();
const PREFIX = "caxton-wordcount-";

export function makeRunFolder(): string {
  for (const name of readdirSync(PARENT)) {
    const pid = name.startsWith(PREFIX) ? Number(name.slice(PREFIX.length)) : NaN;
    if (pid === process.pid || (pid > 0 && !isAlive(pid))) removeFolder(join(PARENT, name));
  }
  const folder = join(PARENT, `${PREFIX}${String(process.pid)}`);
  mkdirSync(folder, { mode: 0o700 });
  return folder;
}

/**
 * Deletes a folder. This may fail while a node is still writing to the folder. The next run then deletes the folder.
 */
export function removeFolder(folder: string): void {
  try {
    rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
  } catch {
    return;
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
