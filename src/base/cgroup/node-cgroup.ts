/**
 * Divides a delegated cgroup v2 between the node, its builds and its own nats-server.
 *
 * Owns the children `node`, `builds` and `nats`, and one child of `builds` for each build process.
 * 1. A process is in one cgroup, so there is one instance. It exists once `enterCgroup` has succeeded.
 * 2. The limits of the children follow those of the delegated cgroup, which an operator may change at any time.
 * 3. The children stay when the node ends, because its nats-server may outlive it. The next node takes them over.
 */
import { mkdirSync, mkdtempSync, rmdirSync, writeFileSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { minOf } from "../collections/long-lists.ts";
import type { LiveConfig } from "../config/live-config.ts";
import { ensureError } from "../errors.ts";
import type { Logger } from "../log/log.ts";
import { Tasks } from "../tasks.ts";
import * as files from "./cgroup-files.ts";
import { CGROUP_PARTS, type CgroupPart, type HardLimits, limitsOfParts } from "./cgroup-limits.ts";
import { type CgroupUsage, oomKillsIn, readUsage, troublesBetween } from "./cgroup-usage.ts";
import { CONTROLLERS, readFacts, refusalOf } from "./delegation.ts";

const CHECK_MS = 10_000;
/** Time after which a lasting condition is logged again. */
const REPEAT_MS = 600_000;
const REMOVE_TRIES_MAX = 100;
const REMOVE_RETRY_MS = 50;

/** The cgroup of one build process and its tools. */
export interface BuildCgroup {
  /** File to which the process writes its id to join. */
  readonly joinFile: string;
  /** Returns the limits in force if the kernel has killed the build for lack of memory. */
  killedAt(): { readonly buildsBytes: number; readonly totalBytes: number } | undefined;
  /** Kills what is left, and removes the cgroup. Never rejects. */
  remove(): Promise<void>;
}

class DividedCgroup {
  readonly #path: string;
  readonly #config: LiveConfig;
  readonly #log: Logger;
  /** Read before the move, after which the limit of `node` would count. */
  readonly #machineCores = availableParallelism();
  readonly #loggedAt = new Map<string, number>();
  #limits: Record<CgroupUsage["part"], HardLimits>;
  #before: readonly CgroupUsage[];

  /** Moves this process. Throws if the kernel refuses a step. */
  constructor(path: string, config: LiveConfig, log: Logger) {
    this.#path = path;
    this.#config = config;
    this.#log = log;
    for (const part of CGROUP_PARTS) mkdirSync(this.#folder(part), { recursive: true });
    // The kernel gives controllers only to the children of a cgroup that has no processes itself.
    write(this.#folder("node"), "cgroup.procs", process.pid);
    const controllers = CONTROLLERS.map((name) => `+${name}`).join(" ");
    write(this.#folder("total"), "cgroup.subtree_control", controllers);
    const builds = this.#folder("builds");
    write(builds, "cgroup.subtree_control", "+memory");
    for (const left of files.childrenOf(builds)) void removeCgroup(join(builds, left));
    this.#limits = this.#wantedLimits();
    this.#writeLimits(this.#limits);
    this.#before = this.usage();
    config.onChange(() => this.#followLimits());
  }

  usage(): CgroupUsage[] {
    const parts = [...CGROUP_PARTS, "total"] as const;
    return parts.map((part) => readUsage(part, this.#folder(part), this.#limits[part]));
  }

  check(): void {
    this.#followLimits();
    const after = this.usage();
    const troubles = after.flatMap((usage, i) =>
      troublesBetween(this.#before[i]!, usage, CHECK_MS / 1000),
    );
    this.#before = after;
    for (const { message, facts, isLasting } of troubles) {
      if (isLasting) this.#warnSeldom(`${message} ${String(facts["part"])}`, facts, message);
      else this.#log.warn(facts, message);
    }
  }

  addNatsServer(pid: number): void {
    try {
      write(this.#folder("nats"), "cgroup.procs", pid);
    } catch (err) {
      this.#log.warn({ err, pid }, "nats-server not moved to its cgroup");
    }
  }

  addBuild(): BuildCgroup | undefined {
    try {
      const folder = mkdtempSync(join(this.#folder("builds"), "build-"));
      // Kills a build together with its tools. Otherwise the build would report the end of a tool as a fault of the agent.
      write(folder, "memory.oom.group", 1);
      // V8 sizes its heap by the limit of the process's own cgroup.
      write(folder, "memory.max", this.#limits.builds.bytes);
      const killedAt: BuildCgroup["killedAt"] = () => {
        const { builds, total } = this.#limits;
        if (oomKillsIn(folder) === 0) return undefined;
        return { buildsBytes: builds.bytes, totalBytes: total.bytes };
      };
      const joinFile = join(folder, "cgroup.procs");
      return { joinFile, killedAt, remove: () => removeCgroup(folder) };
    } catch (err) {
      this.#log.warn({ err }, "cgroup of a build not created");
      return undefined;
    }
  }

  #folder(part: CgroupUsage["part"]): string {
    return join(files.CGROUP_MOUNT, this.#path, part === "total" ? "" : part);
  }

  #wantedLimits(): Record<CgroupUsage["part"], HardLimits> {
    const above = files.upFrom(files.CGROUP_MOUNT, this.#path);
    const texts = (file: string): string[] => above.map((folder) => files.textIn(folder, file));
    const total = {
      bytes: minOf(texts("memory.max").map(files.bytesMaxOf), totalmem()),
      cores: minOf(texts("cpu.max").map(files.coresMaxOf)),
    };
    return { ...limitsOfParts(total, this.#machineCores, this.#config.current), total };
  }

  #writeLimits(limits: Record<CgroupPart, HardLimits>): void {
    for (const part of CGROUP_PARTS) {
      write(this.#folder(part), "memory.max", limits[part].bytes);
      write(this.#folder(part), "cpu.max", files.cpuMaxText(limits[part].cores));
    }
    const builds = this.#folder("builds");
    for (const build of files.childrenOf(builds)) {
      write(join(builds, build), "memory.max", limits.builds.bytes);
    }
    this.#log.info({ cgroup: this.#path, limits }, "set the limits of the child cgroups");
  }

  #followLimits(): void {
    const wanted = this.#wantedLimits();
    if (JSON.stringify(wanted) === JSON.stringify(this.#limits)) return;
    try {
      this.#writeLimits(wanted);
      this.#limits = wanted;
    } catch (err) {
      this.#warnSeldom("limits", { err }, "limits of the child cgroups not changed");
    }
  }

  #warnSeldom(key: string, facts: object, message: string): void {
    const now = performance.now();
    if (now - (this.#loggedAt.get(key) ?? -Infinity) < REPEAT_MS) return;
    this.#loggedAt.set(key, now);
    this.#log.warn(facts, message);
  }
}

let divided: DividedCgroup | undefined;

/** Returns the node's cgroup. Undefined unless `enterCgroup` has divided it. */
export function nodeCgroup():
  | Pick<DividedCgroup, "usage" | "addBuild" | "addNatsServer">
  | undefined {
  return divided;
}

/** Called once at the start, before the node starts a process. Logs one line, and never throws. */
export function enterCgroup(config: LiveConfig, log: Logger): void {
  const message = "started without child cgroups";
  try {
    const facts = config.current.cgroup.enabled ? readFacts() : undefined;
    const why = facts === undefined ? "cgroup.enabled is false" : refusalOf(facts);
    if (why !== undefined) {
      log.info({ why }, message);
      return;
    }
    divided = new DividedCgroup(facts!.path!, config, log);
    const cgroup = divided;
    new Tasks(log).every("watching the cgroup", CHECK_MS, () => cgroup.check());
  } catch (error) {
    log.warn({ why: ensureError(error).message }, message);
  }
}

function write(folder: string, file: string, value: string | number): void {
  writeFileSync(join(folder, file), String(value), { flag: "r+" });
}

/** The kernel removes a cgroup only after its killed processes have ended. If that takes too long, the next start does it. */
async function removeCgroup(folder: string): Promise<void> {
  try {
    write(folder, "cgroup.kill", 1);
  } catch {
    // Linux has this file since 5.14. Before, the limit of CPU time ends what is left.
  }
  for (let tries = 0; tries < REMOVE_TRIES_MAX; tries++) {
    try {
      rmdirSync(folder);
      return;
    } catch {
      await delay(REMOVE_RETRY_MS);
    }
  }
}
