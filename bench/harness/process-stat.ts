/** Reads the processor time and the memory of a process. Works on Linux; the result is NaN on other systems. */
import { readdirSync, readFileSync } from "node:fs";

/** Number of clock ticks per second in the files of /proc. It is the same on every Linux. */
const TICKS_PER_SECOND = 100;

/** Returns the user and system time of all threads. */
export function cpuSecondsOf(pid: number): number {
  return cpuSecondsIn(`/proc/${pid}/stat`);
}

/** Returns the user and system time of the main thread. */
export function mainThreadCpuSecondsOf(pid: number): number {
  return cpuSecondsIn(`/proc/${pid}/task/${pid}/stat`);
}

/** Returns the user and system time of the running threads whose names begin with this text. */
export function cpuSecondsByThread(pid: number, name: string): number {
  if (process.platform !== "linux") return NaN;
  return readdirSync(`/proc/${pid}/task`)
    .map((id) => `/proc/${pid}/task/${id}`)
    .filter((task) => readFileSync(`${task}/comm`, "latin1").startsWith(name))
    .reduce((total, task) => total + cpuSecondsIn(`${task}/stat`), 0);
}

/** Returns the proportional set size, in which a page counts once however often it is mapped. */
export function ownMemoryMbOf(pid: number): number {
  if (process.platform !== "linux") return NaN;
  const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, "latin1");
  const kb = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(rollup)![1]);
  // Pss_File is left out: it is the program's code, and changes with the number of processes that share it.
  return (kb("Pss_Anon") + kb("Pss_Shmem")) / 1024;
}

/** Returns the bytes that the process has read from files and sockets. */
export function readBytesOf(pid: number): number {
  if (process.platform !== "linux") return NaN;
  return Number(/^rchar: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "latin1"))![1]);
}

function cpuSecondsIn(path: string): number {
  if (process.platform !== "linux") return NaN;
  const fields = readFileSync(path, "latin1");
  // Skips the process name, which is in parentheses and may contain spaces.
  const [user, system] = fields
    .slice(fields.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11, 13);
  return (Number(user) + Number(system)) / TICKS_PER_SECOND;
}
