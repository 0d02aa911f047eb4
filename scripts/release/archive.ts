/** The step `archive` compresses the release folders. The step `checksums` lists what install.sh may download. */
import { existsSync, renameSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { writeChecksums } from "./files.ts";
import { folderOf, nameOf, type Release, REPOSITORY } from "./release.ts";
import { run } from "./run.ts";

export function makeArchives(release: Release): void {
  // The time of the commit stands for all files, so that the same files give the same archive.
  const isClone = existsSync(join(REPOSITORY, ".git"));
  const seconds =
    process.env["SOURCE_DATE_EPOCH"] ??
    run(isClone ? ["git", "log", "-1", "--format=%ct"] : ["date", "+%s"]).trim();
  const sameEverywhere = [
    "--sort=name",
    "--owner=0",
    "--group=0",
    "--numeric-owner",
    `--mtime=@${seconds}`,
  ];
  for (const platform of release.platforms) {
    const name = nameOf(release, platform);
    const file = join(release.out, `${name}.tar.xz`);
    const cwd = dirname(folderOf(release, platform));
    const partial = join(cwd, `${name}.partial`);
    run(["tar", ...sameEverywhere, "--use-compress-program=xz -T0", "-cf", partial, name], { cwd });
    renameSync(partial, file);
    console.error(`release: ${name}.tar.xz has ${(statSync(file).size / 1e6).toFixed(1)} MB`);
  }
}

export function listFiles({ out, version }: Release): void {
  writeFileSync(join(out, "VERSION"), `${version}\n`);
  writeChecksums(out, ["*"]);
}
