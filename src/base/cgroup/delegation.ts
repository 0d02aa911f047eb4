/** Decides whether the node may divide the cgroup in which it was started. Changes nothing. */
import { execFileSync } from "node:child_process";
import { accessSync, constants, statSync } from "node:fs";
import { basename, join } from "node:path";
import { CGROUP_MOUNT, childrenOf, textIn, valueOf, wordsOf } from "./cgroup-files.ts";
import { CGROUP_PARTS } from "./cgroup-limits.ts";

export const CONTROLLERS = ["cpu", "memory"];
/** Children that may have processes: those that a killed node has left, and the commands that systemd runs for the unit. */
const KNOWN_CHILDREN: ReadonlySet<string> = new Set([...CGROUP_PARTS, ".control"]);
const SYSTEMCTL_MS_MAX = 10_000;

export interface CgroupFacts {
  /** Path below the mount. Undefined if the machine has no cgroup v2 there. */
  readonly path: string | undefined;
  readonly controllers: readonly string[];
  /** True if the node's user owns the folder and the files that move processes. */
  readonly ownsTree: boolean;
  /** True if the node's user also owns the cgroup's own limits. */
  readonly ownsLimits: boolean;
  readonly isWritable: boolean;
  /** Processes in the cgroup itself, without the node. */
  readonly otherProcesses: number;
  /** Names of the children that have processes. */
  readonly busyChildren: readonly string[];
  /** Asks systemd whether the cgroup is that of a unit with `Delegate=`. Starts a process. */
  unitDelegates(): boolean;
}

/** Returns why the node must leave its cgroup alone. Returns undefined if the cgroup is delegated to it. */
export function refusalOf(facts: CgroupFacts): string | undefined {
  const { path, controllers, busyChildren } = facts;
  if (path === undefined) return "the machine has no cgroup v2";
  if (path === "/" || path.includes("/..")) return "the node runs in the root cgroup";
  if (/\/session-[^/]+\.scope(\/|$)/.test(path)) return `${path} is a login session`;
  if (!facts.ownsTree) return `${path} is not delegated`;
  if (facts.otherProcesses > 0 || busyChildren.some((name) => !KNOWN_CHILDREN.has(name))) {
    return `${path} has other processes`;
  }
  // A delegation hands over the tree and keeps the limits. Root, and a user below its own systemd, own both in any case.
  if (facts.ownsLimits && !facts.unitDelegates()) return `${path} is not delegated`;
  const missing = CONTROLLERS.filter((name) => !controllers.includes(name));
  if (missing.length > 0) return `${path} lacks the controller ${missing.join(" and ")}`;
  return facts.isWritable ? undefined : `${path} is read-only`;
}

export function readFacts(): CgroupFacts {
  const own = /^0::(.*)$/m.exec(textIn("/proc/self", "cgroup"))?.[1];
  const folder = join(CGROUP_MOUNT, own ?? "");
  // On a machine with cgroup v1, the line names a cgroup of another mount.
  const path = ownerOf(folder, "cgroup.controllers") === undefined ? undefined : own;
  const owns = (file: string): boolean => ownerOf(folder, file) === process.geteuid?.();
  const isBusy = (name: string): boolean =>
    valueOf(textIn(join(folder, name), "cgroup.events"), "populated") > 0;
  const processes = wordsOf(textIn(folder, "cgroup.procs"));
  return {
    path,
    controllers: wordsOf(textIn(folder, "cgroup.controllers")),
    ownsTree: [".", "cgroup.procs", "cgroup.subtree_control"].every(owns),
    ownsLimits: owns("cgroup.max.depth"),
    isWritable: isWritable(join(folder, "cgroup.subtree_control")),
    otherProcesses: processes.filter((pid) => pid !== String(process.pid)).length,
    busyChildren: path === undefined ? [] : childrenOf(folder).filter(isBusy),
    unitDelegates: () => unitDelegates(path ?? ""),
  };
}

function ownerOf(folder: string, file: string): number | undefined {
  return statSync(join(folder, file), { throwIfNoEntry: false })?.uid;
}

function isWritable(file: string): boolean {
  try {
    accessSync(file, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** systemd marks a delegated cgroup with an extended attribute, but Node.js can't read those. */
function unitDelegates(path: string): boolean {
  if (!/\.(service|scope)$/.test(path)) return false;
  const manager = /\/user@\d+\.service\//.test(path) ? "--user" : "--system";
  const args = [manager, "show", "--property=Delegate,ControlGroup", "--", basename(path)];
  try {
    const options = { encoding: "utf8", stdio: "pipe", timeout: SYSTEMCTL_MS_MAX } as const;
    const lines = execFileSync("systemctl", args, options).split("\n");
    return lines.includes("Delegate=yes") && lines.includes(`ControlGroup=${path}`);
  } catch {
    return false;
  }
}
