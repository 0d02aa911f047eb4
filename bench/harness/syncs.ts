/** Counts how often a process waits for the disk to make data durable. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { constants, readFileSync } from "node:fs";
import { createInterface } from "node:readline";

const CALLS = "fsync,fdatasync,write,writev,pwrite64,pwritev";

/** Returns the syncs during `work`: calls of fsync and fdatasync, and writes to files with O_DSYNC. Returns NaN if strace can't watch the process. */
export async function syncsDuring(pid: number, work: () => Promise<unknown>): Promise<number> {
  if (spawnSync("strace", ["--version"]).status !== 0) return NaN;
  const args = ["--follow-forks", `--trace=${CALLS}`, `--attach=${pid}`];
  const tracer = spawn("strace", args, { stdio: ["ignore", "ignore", "pipe"] });
  const ended = once(tracer, "close");
  const lines = createInterface(tracer.stderr);
  let syncs = 0;
  lines.on("line", (line) => {
    const [, call, fd] = /^(?:\[pid +\d+\] )?(\w+)\((\d+)/.exec(line) ?? [];
    if (call !== undefined && (call.endsWith("sync") || isSynchronous(pid, fd!))) syncs++;
  });
  try {
    const [first] = (await once(lines, "line")) as [string];
    if (!first.includes(" attached")) return NaN;
    await work();
  } finally {
    tracer.kill();
    await ended;
  }
  return syncs;
}

function isSynchronous(pid: number, fd: string): boolean {
  try {
    const flags = /^flags:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/fdinfo/${fd}`, "latin1"))![1]!;
    return (Number.parseInt(flags, 8) & constants.O_DSYNC) !== 0;
  } catch {
    // A socket may be closed by now.
    return false;
  }
}
