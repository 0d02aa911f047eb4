/**
 * A disk that forgets what was not synced when its power is cut: ext4 on a loop device, mounted in a namespace of its own.
 * Needs root, and the programs mkfs.ext4, unshare, nsenter and perl (Debian: e2fsprogs, util-linux, perl-base).
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { signal } from "../../src/storage/jetstream/nats-server/processes.ts";
import { until } from "./until.ts";

/** The worst that ext4 allows: a file can get its name and length before its content, also after a rename. */
const MOUNT = 'mount -o loop,data=writeback,nodelalloc,noauto_da_alloc "$0/image" "$0/disk"';
/** EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: no further write reaches the device. */
const CUT = `perl -e 'open(F, "<", $ARGV[0]); ioctl(F, 0x8004587D, my $how = pack("L", 2)) or die $!' "$0/disk"`;
const FORMAT = 'truncate -s 4G "$0/image" && mkfs.ext4 -qF -E nodiscard "$0/image"';

export class PowerDisk {
  /** A path on the disk that does not exist yet. */
  readonly directory: string;
  /** Runs the command that follows it where the disk is mounted. */
  readonly via: readonly string[];
  readonly #folder: string;
  readonly #holder: ChildProcess;

  private constructor(folder: string, holder: ChildProcess) {
    this.#folder = folder;
    this.#holder = holder;
    this.directory = join(folder, "disk/caxton/data");
    this.via = ["nsenter", "-t", `${holder.pid!}`, "-m"];
  }

  /** Rejects with what the machine lacks. */
  static async create(): Promise<PowerDisk> {
    const holder = await namespaceHolder("--mount");
    const disk = new PowerDisk(mkdtempSync(join(tmpdir(), "caxton-disk-")), holder);
    mkdirSync(join(disk.#folder, "disk"));
    try {
      await disk.#run(`${FORMAT} && ${MOUNT}`);
    } catch (error) {
      await disk.dispose();
      throw error;
    }
    return disk;
  }

  /** Kills the processes that were started with `via`, drops all that they have not synced, and mounts the disk again. */
  async cutPower(): Promise<void> {
    await this.#killUsers();
    await this.#run(CUT);
    await this.#unmount();
    await this.#run(MOUNT);
  }

  /** Kills the processes that use the disk, and puts an empty one in its place. */
  async replace(): Promise<void> {
    await this.#killUsers();
    await this.#unmount();
    await this.#run(`rm "$0/image" && ${FORMAT} && ${MOUNT}`);
  }

  async dispose(): Promise<void> {
    await this.#killUsers();
    this.#holder.stdin!.end();
    await once(this.#holder, "exit");
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** A killed process keeps its files open until its last thread has ended. */
  async #unmount(): Promise<void> {
    await this.#run('for i in $(seq 300); do umount "$0/disk" && exit; sleep 0.1; done; exit 1');
  }

  async #killUsers(): Promise<void> {
    const holder = String(this.#holder.pid);
    const namespace = namespaceOf(holder);
    if (namespace === undefined) throw new Error("The namespace of the disk is gone.");
    await until(() => {
      const users = readdirSync("/proc").filter(
        (pid) => /^\d+$/.test(pid) && pid !== holder && namespaceOf(pid) === namespace,
      );
      for (const pid of users) signal(Number(pid), "SIGKILL");
      return users.length === 0;
    });
  }

  async #run(script: string): Promise<void> {
    const [program, ...words] = [...this.via, "sh", "-c", script, this.#folder];
    await promisify(execFile)(program, words);
  }
}

/** Starts a process that keeps a new namespace until this process ends. Resolves when the namespace exists. */
export async function namespaceHolder(kind: "--mount" | "--net"): Promise<ChildProcess> {
  const holder = spawn("unshare", [kind, "sh", "-c", "echo && exec cat"], { stdio: "pipe" });
  const failed = once(holder, "exit").then(() => {
    throw new Error(`'unshare ${kind}' has failed. It needs root.`);
  });
  await Promise.race([once(holder.stdout, "data"), failed]);
  return holder;
}

/** Returns undefined if the process has ended. */
function namespaceOf(pid: string): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/mnt`);
  } catch {
    return undefined;
  }
}
