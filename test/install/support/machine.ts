/** A Debian system in a container, with a copy of the release that a test can publish to. Needs root. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { promisify } from "node:util";
import { vi } from "vitest";
import { DIST, REPOSITORY, SUPPORT } from "./installed.ts";

const execute = promisify(execFile);

export const BASE_URL = "http://127.0.0.1:8000";
export const LATER = "99.0.0";
/** The packages of a server with systemd. One list serves all tests, because each list costs a root folder. */
export const SERVER =
  "systemd dbus dnf rpm curl wget xz-utils libarchive-tools perl fish zsh".split(" ");

/** Copies the linux-x64 files of the release. Returns the folder of the copy. */
export function copyRelease(): string {
  const folder = mkdtempSync(join(tmpdir(), "caxton-published-"));
  const filter = (path: string) => !/^folders|darwin|arm64|aarch64/.test(relative(DIST, path));
  cpSync(DIST, folder, { recursive: true, filter });
  chmodSync(folder, 0o755);
  return folder;
}

/** Adds the version LATER to a published folder. */
export async function publishLater(folder: string, steps: string[]): Promise<void> {
  const options = [
    "--out",
    folder,
    "--version",
    LATER,
    "--platform",
    "linux-x64",
    "--url",
    BASE_URL,
  ];
  const script = join(REPOSITORY, "scripts/release.ts");
  await execute(process.execPath, [script, ...options, "--only", "folder", ...steps, "checksums"], {
    env: { ...process.env, XZ_OPT: "-0", XDG_CONFIG_HOME: join(REPOSITORY, ".cache/config") },
  });
}

export type Machine = Awaited<ReturnType<typeof startMachine>>;

/** Starts Debian's minbase with `packages`. Boots systemd if that is one of them. */
export async function startMachine(release: string, packages: string[] = []) {
  const made = await execute("sh", [join(SUPPORT, "debian-root.sh"), packages.join(",")]);
  const work = mkdtempSync(join(tmpdir(), "caxton-machine-"));
  const hasSystemd = packages.includes("systemd");
  const start = hasSystemd ? ["--boot"] : ["--as-pid2", "sleep", "infinity"];
  const command = [
    join(SUPPORT, "machine.sh"),
    process.execPath,
    made.stdout.trim(),
    work,
    release,
  ];
  const sandbox = spawn(join(SUPPORT, "sandbox.sh"), [...command, ...start], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  const ended = once(sandbox, "exit");
  const stop = async () => {
    sandbox.kill();
    await ended;
    rmSync(work, { recursive: true });
  };
  const patiently = { timeout: 120_000, interval: 200 };
  try {
    const pid = await vi.waitUntil(() => {
      if (sandbox.exitCode !== null) throw new Error("The machine has not started.");
      return descendant(sandbox.pid!, hasSystemd ? "systemd" : "sleep");
    }, patiently);
    /** Runs a script with `sh -e`. Resolves with its exit code, and with its standard output and error together. */
    const attempt = (script: string, user = "root") => inside(pid, script, user);
    /** Resolves with the output of a script that must succeed. */
    const run = async (script: string, user = "root") => {
      const { status, output } = await attempt(script, user);
      if (status !== 0) throw new Error(`${script}\nended with ${String(status)}:\n${output}`);
      return output;
    };
    /** Repeats a script until it succeeds. */
    const until = (script: string, user = "root") => vi.waitFor(() => run(script, user), patiently);
    await until("bash -c ': </dev/tcp/127.0.0.1/8000'");
    if (hasSystemd) await until("systemctl is-active multi-user.target");
    return { attempt, run, until, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

function inside(pid: number, script: string, user: string) {
  const enter = ["--target", String(pid), "--all", "--root", "--wd"];
  const become = ["setpriv", "--reuid", user, "--regid", user, "--init-groups", "--reset-env"];
  const shell = ["sh", "-ec", `exec 2>&1; cd; PATH=$HOME/.local/bin:$PATH\n${script}`];
  return new Promise<{ status: unknown; output: string }>((resolve) => {
    execFile("nsenter", [...enter, ...become, ...shell], (error, stdout, stderr) => {
      resolve({
        status: error === null ? 0 : (error.code ?? error.signal),
        output: (stdout + stderr).trim(),
      });
    });
  });
}

/** Returns the id of the first process below `pid` that runs the program `name`. */
function descendant(pid: number, name: string): number | undefined {
  try {
    if (readFileSync(`/proc/${pid}/comm`, "utf8") === `${name}\n`) return pid;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    return children.map((child) => descendant(Number(child), name)).find(Boolean);
  } catch {
    // The process has ended meanwhile.
    return undefined;
  }
}
