/**
 * Runs builds in separate processes, so that no upload uses the node's CPU time or memory.
 *
 * Owns the processes and their temporary folders.
 * 1. A process runs one build at a time. At most `limits.buildsMax` builds run at once. Other builds wait in order.
 * 2. The operating system limits the CPU time and memory of each process and of the tools that it starts. When a
 *    process is killed, only the build in this process fails.
 * 3. An idle process is kept for the next build for a while, because starting a process takes longer than most builds.
 *    A process that has used much of its CPU time is replaced.
 * 4. Builds are killed when the cgroup that they share with the node is nearly full. Otherwise the OOM killer might
 *    pick the node, because it counts the node's shared pages once per actor. Under Kubernetes, an OOM kill also ends the whole container.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { entryFile } from "../../base/assets.ts";
import { ownFolders } from "../../base/cgroup/cgroup-files.ts";
import { nearlyReachedLimit } from "../../base/cgroup/cgroup-memory.ts";
import { type BuildCgroup, nodeCgroup } from "../../base/cgroup/node-cgroup.ts";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { BuildOutcome, BuildRequest, Interpreter } from "./build.ts";
import { sharedBuild } from "./shared-builds.ts";

export type BuildAnswer =
  | {
      readonly kind: "built";
      readonly outcome: BuildOutcome;
      /** CPU time of the process since it started. */
      readonly cpuMs: number;
    }
  /** The server's own build code threw an error. The upload may be correct. */
  | { readonly kind: "failed"; readonly error: string };

type BuildLimits = Pick<NodeLimits, "buildsMax" | "buildCpuMsMax" | "buildMemoryBytesMax">;

const IDLE_MS = 60_000;
const MEMORY_CHECK_MS = 20;
/** Maximum number of builds that wait for a process. Each of them keeps its upload in memory. */
const WAITING_MAX = 20;
/** A process is reused only if it has used at most this fraction of its CPU time limit. */
const USED_SHARE_MAX = 0.1;
/** Memory that Node.js reserves but does not use. The operating system counts it against a process's memory limit, so that limit is raised by this much. */
const UNUSED_KIB = 640 * 1024;
/** Maximum running time of a build, as a multiple of its CPU time limit. A build that runs longer is killed. */
const STUCK_FACTOR = 10;
/** Matches the errors of `spawn`, and the exit codes of a shell that can't run a program. */
const NOT_STARTED = /^(spawn |code 12[67]$)/;

/**
 * A shell script that sets the limits and then replaces itself with the build process. The memory limit counts writable
 * mappings. If the machine runs out of memory, the operating system prefers to kill the build process. $3 is the
 * file by which the process joins its cgroup, or empty.
 */
const START = `
ulimit -d "$1"
ulimit -t "$(($2 + 5))"
ulimit -S -t "$2"
ulimit -s 16384 2>/dev/null
echo 1000 2>/dev/null >/proc/self/oom_score_adj
[ -z "$3" ] || echo $$ >"$3"
shift 3
exec "$@"
`;

export class BuildProcesses {
  readonly #limits: BuildLimits;
  readonly #root: string;
  readonly #waiting: (() => void)[] = [];
  readonly #idle: BuildProcess[] = [];
  readonly #all = new Set<BuildProcess>();
  /** The most recently used interpreter, already rewritten to count fuel. It is sent to each new process, which then need not rewrite it. */
  #interpreter: Interpreter | undefined;
  #running = 0;

  /** `root` is the folder that contains `proc` and `sys`. */
  constructor(limits: BuildLimits, root = "/") {
    this.#limits = limits;
    this.#root = root;
  }

  /** Runs a build as soon as a process is free. Resolves with a refused outcome if the upload is invalid. */
  async run(request: BuildRequest): Promise<BuildOutcome> {
    await this.#turn();
    try {
      const shared = sharedBuild(request);
      if (shared !== undefined) return await shared;
      let idle = this.#idle.pop();
      while (idle?.isReusable === false) idle = this.#idle.pop();
      const process = idle ?? this.#start();
      const interpreter = idle === undefined ? this.#interpreter : undefined;
      const watch = this.#watchMemory(process);
      const outcome = await process
        .build({ ...request, interpreter })
        .finally(() => clearInterval(watch));
      this.#interpreter = interpreterOf(outcome) ?? this.#interpreter;
      if (process.isReusable) this.#idle.push(process);
      else void process.end();
      return outcome;
    } finally {
      this.#running--;
      this.#waiting.shift()?.();
    }
  }

  /** Kills the idle processes. Called when memory is low. */
  endIdle(): void {
    for (const process of this.#idle) void process.end();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#all].map((process) => process.end()));
  }

  #watchMemory(process: BuildProcess): NodeJS.Timeout {
    // The cgroups that contain both the node and its builds. If builds have their own cgroups, the node's innermost cgroup has no builds and is left out.
    const shared = ownFolders("memory", this.#root).slice(0, nodeCgroup() ? -1 : undefined);
    return setInterval(() => {
      // Kills nothing while a build process is exiting, because that exit may free enough memory.
      if (this.#all.values().some(({ isEnding }) => isEnding)) return;
      const limit = shared.map((folder) => nearlyReachedLimit(folder, this.#root)).find(Boolean);
      if (limit === undefined) return;
      if (this.#idle.some(({ isReusable }) => isReusable)) this.endIdle();
      else process.endAtLimit(limit);
    }, MEMORY_CHECK_MS);
  }

  async #turn(): Promise<void> {
    if (this.#running >= this.#limits.buildsMax) {
      if (this.#waiting.length === WAITING_MAX) {
        throw new CaxtonError("OVERLOADED", `${String(WAITING_MAX)} deployments wait already.`);
      }
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    this.#running++;
  }

  #start(): BuildProcess {
    const process = new BuildProcess(this.#limits, () => {
      this.#all.delete(process);
      const at = this.#idle.indexOf(process);
      if (at >= 0) this.#idle.splice(at, 1);
    });
    this.#all.add(process);
    return process;
  }
}

function interpreterOf(outcome: BuildOutcome): Interpreter | undefined {
  if (outcome.kind !== "built") return undefined;
  const { limits } = outcome.manifest;
  const { plainSha256, module, sourceMap } = outcome.built.code;
  if (sourceMap === undefined || plainSha256 === undefined) return undefined;
  return { plainSha256, limits, module };
}

type Refusal = BuildOutcome & { readonly kind: "refused" };

class BuildProcess {
  readonly #limits: BuildLimits;
  readonly #cgroup = nodeCgroup()?.addBuild();
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  #answered: ((answer: BuildAnswer) => void) | undefined;
  #cpuMs = 0;
  #isEnding = false;
  #reachedBytes: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(limits: BuildLimits, ended: () => void) {
    this.#limits = limits;
    const folder = mkdtempSync(join(tmpdir(), "caxton-build-"));
    this.#child = start(limits, folder, this.#cgroup);
    this.#child.on("message", (answer: BuildAnswer) => this.#answered?.(answer));
    const { promise, resolve } = Promise.withResolvers<undefined>();
    this.#ended = promise;
    const died = (how: string): void => {
      this.#isEnding = true;
      clearTimeout(this.#timer);
      ended();
      this.#answered?.({ kind: "built", outcome: this.#explain(how), cpuMs: 0 });
      void rm(folder, { recursive: true, force: true })
        .then(() => this.#cgroup?.remove())
        .then(() => resolve(undefined));
    };
    this.#child.once("error", (error) => died(error.message));
    this.#child.once("exit", (code, signal) => died(signal ?? `code ${String(code)}`));
  }

  get isReusable(): boolean {
    return !this.#isEnding && this.#cpuMs <= USED_SHARE_MAX * this.#limits.buildCpuMsMax;
  }

  async build(request: BuildRequest): Promise<BuildOutcome> {
    clearTimeout(this.#timer);
    this.#keepsNodeAlive(true);
    const stuckMs = STUCK_FACTOR * this.#limits.buildCpuMsMax;
    this.#timer = setTimeout(() => void this.end(), stuckMs);
    const answer = await new Promise<BuildAnswer>((resolve) => {
      this.#answered = resolve;
      // Ignores an error of `send`: it means that the process has exited, and the exit handler then resolves this promise.
      this.#child.send(request, () => undefined);
    });
    clearTimeout(this.#timer);
    this.#answered = undefined;
    if (answer.kind === "failed") {
      void this.end();
      throw new Error(`a build failed: ${answer.error}`);
    }
    this.#cpuMs = answer.cpuMs;
    this.#keepsNodeAlive(false);
    this.#timer = setTimeout(() => void this.end(), IDLE_MS).unref();
    return answer.outcome;
  }

  /** Kills the process. Resolves when it has exited and its files are deleted. */
  end(): Promise<unknown> {
    const { pid } = this.#child;
    if (!this.#isEnding && pid !== undefined) {
      this.#isEnding = true;
      this.#keepsNodeAlive(true);
      killGroup(pid);
    }
    return this.#ended;
  }

  get isEnding(): boolean {
    return this.#isEnding;
  }

  /** Kills the process because the server has nearly reached its memory limit of `bytes`. */
  endAtLimit(bytes: number): void {
    this.#reachedBytes = bytes;
    void this.end();
  }

  #keepsNodeAlive(yes: boolean): void {
    const method = yes ? "ref" : "unref";
    this.#child[method]();
    this.#child.channel?.[method]();
  }

  #explain(how: string): Refusal {
    if (NOT_STARTED.test(how)) {
      const message = `The server could not start the process of the build: ${how}.`;
      const hint =
        "The agent may be correct. Check that the server may run /bin/sh and its own Node.js, and that its installation was not removed or replaced while it ran.";
      return { kind: "refused", code: "BUILD_FAILED", findings: [{ at: "source", message, hint }] };
    }
    if (this.#reachedBytes !== undefined) {
      const message = `The build was killed for lack of memory. The server and its builds have nearly reached their limit of ${String(this.#reachedBytes)} bytes.`;
      const hint =
        "Deploy less code at once, or while no other build runs. Or give the server more memory.";
      return { kind: "refused", code: "BUILD_FAILED", findings: [{ at: "source", message, hint }] };
    }
    const killedAt = this.#cgroup?.killedAt();
    if (killedAt !== undefined) {
      const message = `The build was killed for lack of memory. All builds together may use ${String(killedAt.buildsBytes)} bytes (cgroup.builds.memoryBytesMax), if the node leaves that much of ${String(killedAt.totalBytes)} bytes.`;
      const hint =
        "Deploy less code at once, or while no other build runs. Or raise the limit, or give the server more memory.";
      return { kind: "refused", code: "BUILD_FAILED", findings: [{ at: "source", message, hint }] };
    }
    const { buildCpuMsMax, buildMemoryBytesMax } = this.#limits;
    const message =
      how === "SIGXCPU"
        ? `The build took longer than limits.buildCpuMsMax (${String(buildCpuMsMax)} ms of CPU time).`
        : `The build ended with ${how}: it needs more memory than limits.buildMemoryBytesMax (${String(buildMemoryBytesMax)} bytes), or it hangs.`;
    const hint = "Deploy less code at once, or raise the limit in the server's configuration.";
    return { kind: "refused", code: "BUILD_FAILED", findings: [{ at: "source", message, hint }] };
  }
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch (error) {
    // Both codes mean that the process has just exited, and its exit event is still to come. macOS returns EPERM until the process is reaped.
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ESRCH" && code !== "EPERM") throw error;
  }
}

function start(limits: BuildLimits, folder: string, cgroup: BuildCgroup | undefined): ChildProcess {
  const memoryKib = String(UNUSED_KIB + Math.ceil(limits.buildMemoryBytesMax / 1024));
  const cpuS = String(Math.ceil(limits.buildCpuMsMax / 1000));
  const flags = ["--no-warnings", "--stack-size=7600"];
  // Passes on LD_LIBRARY_PATH, because a release ships its own shared library for Node.js.
  const { NODE_COMPILE_CACHE, LD_LIBRARY_PATH } = process.env;
  // Makes glibc return freed buffers to the operating system. They would otherwise count against the limit.
  const malloc = { MALLOC_ARENA_MAX: "1", MALLOC_MMAP_THRESHOLD_: "131072" };
  const program = [process.execPath, ...flags, entryFile("build")];
  const words = ["caxton-build", memoryKib, cpuS, cgroup?.joinFile ?? ""];
  return spawn("/bin/sh", ["-c", START, ...words, ...program], {
    cwd: folder,
    env: { TMPDIR: folder, NODE_COMPILE_CACHE, LD_LIBRARY_PATH, ...malloc },
    stdio: ["ignore", "ignore", "ignore", "ipc"],
    serialization: "advanced",
    // Starts the process in a process group of its own. Killing the group also ends the tools that the build started.
    detached: true,
  });
}
