/** An emulated machine with cgroup v2, and with the release that scripts/prepare-guest.sh has made. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const REPOSITORY = join(import.meta.dirname, "../..");

export type Guest = Awaited<ReturnType<typeof startGuest>>;

function prepared(pattern: string): string {
  const [path] = globSync(join(REPOSITORY, ".cache/guest", pattern));
  if (path === undefined) throw new Error("Run these tests with 'npm run test:cgroup'.");
  return path;
}

export async function startGuest() {
  const files = [prepared("kernel/boot/vmlinuz-*"), prepared("release/folders/*-linux-x64")];
  const root = execFileSync("sh", [
    join(REPOSITORY, "test/install/support/debian-root.sh"),
    "systemd,dbus",
  ]);
  const work = mkdtempSync(join(tmpdir(), "caxton-guest-"));
  const script = join(import.meta.dirname, "guest.sh");
  const qemu = spawn("sh", [script, root.toString().trim(), ...files, work], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const ended = once(qemu, "exit");
  const lines = createInterface(qemu.stdout)[Symbol.asyncIterator]();
  const answer = async (script: string): Promise<string> => {
    const output: string[] = [];
    for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
      const code = /@@ (\d+)$/.exec(line.value)?.[1];
      if (code === "0") return output.join("\n").trim();
      if (code !== undefined)
        throw new Error(`${script}\nended with ${code}:\n${output.join("\n")}`);
      output.push(line.value);
    }
    throw new Error(`The machine has stopped. Its messages are in ${work}/console.log.`);
  };
  let last: Promise<unknown> = answer("the boot");
  await last;
  /** Runs a script with `sh -e`, after the earlier ones. Resolves with its output if it succeeds. */
  const run = (script: string): Promise<string> => {
    const result = last.then(() => {
      qemu.stdin.write(`${Buffer.from(script).toString("base64")}\n`);
      return answer(script);
    });
    last = result.catch(() => undefined);
    return result;
  };
  const stop = async () => {
    qemu.kill();
    await ended;
    rmSync(work, { recursive: true });
  };
  return { run, stop };
}
