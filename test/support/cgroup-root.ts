import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";

/** Returns a folder with `proc` and `sys` for one test. `groups` is the text of /proc/self/cgroup. */
export function cgroupRoot(
  groups: string,
  files: Readonly<Record<string, string | number | undefined>>,
): string {
  const root = mkdtempSync(join(tmpdir(), "caxton-cgroups-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  if (groups !== "") write("proc/self/cgroup", `${groups}\n`);
  for (const [path, text] of Object.entries(files)) write(`sys/fs/cgroup/${path}`, String(text));
  return root;
}
