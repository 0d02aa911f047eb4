import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";

/** Returns a folder with these exact versions of packages, and none of their dependencies. Installs them at the first run. */
export function installedPackages(packages: readonly string[]): string {
  const name = createHash("sha256").update(packages.join()).digest("hex").slice(0, 16);
  const target = join(import.meta.dirname, "../../.cache/python-packages", name);
  if (existsSync(target)) return target;
  const partial = `${target}.${process.pid}`;
  const options = ["--quiet", "--no-deps", "--no-compile", "--target", partial];
  execFileSync("python3", ["-m", "pip", "install", ...options, ...packages]);
  renameSync(partial, target);
  return target;
}
