/** Lists, copies and hashes the files of a release. */
import { hash } from "node:crypto";
import {
  chmodSync,
  copyFileSync,
  globSync,
  mkdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";

/** Returns the sorted paths of the files, not folders, that match. */
export function filesIn(
  folder: string,
  patterns: readonly string[],
  exclude: readonly string[] = [],
): string[] {
  return globSync(patterns, { cwd: folder, exclude })
    .filter((path) => statSync(join(folder, path)).isFile())
    .sort();
}

/** Copies a file so that every user may read it, whatever the rights of the original are. */
export function copyFile(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true });
  copyFileSync(from, to);
  chmodSync(to, (statSync(from).mode & 0o100) === 0 ? 0o644 : 0o755);
}

export function copyFiles(from: string, to: string, paths: readonly string[]): void {
  for (const path of paths) copyFile(join(from, path), join(to, path));
}

/** Writes SHA256SUMS, in the format of sha256sum(1). */
export function writeChecksums(folder: string, patterns: readonly string[]): void {
  const lines = filesIn(folder, patterns, ["SHA256SUMS"]).map(
    (path) => `${hash("sha256", readFileSync(join(folder, path)))}  ${path}\n`,
  );
  writeFileSync(join(folder, "SHA256SUMS"), lines.join(""));
}
