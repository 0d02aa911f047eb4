/** Builds the container image for each Linux platform, without a daemon and without pulling an image. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ARCHITECTURES } from "./package-files.ts";
import { folderOf, nameOf, type Platform, type Release } from "./release.ts";
import { run } from "./run.ts";

export function buildImages(release: Release): void {
  for (const platform of release.platforms) {
    const architecture = ARCHITECTURES[platform]?.deb;
    if (architecture === undefined) continue;
    console.error(`release: image for ${architecture}`);
    const work = mkdtempSync(join(tmpdir(), "caxton-image-"));
    try {
      buildImage(release, platform, architecture, work);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  }
}

function buildImage(
  release: Release,
  platform: Platform,
  architecture: string,
  work: string,
): void {
  const folder = folderOf(release, platform);
  const recipe = join(folder, "deploy/container");
  const packages = readFileSync(join(recipe, "packages.txt"), "utf8").trim().split("\n");
  run(["sh", "scripts/release/debian-files.sh", architecture, `${work}/unpacked`, ...packages]);
  run(["sh", join(recipe, "system.sh"), `${work}/unpacked`, `${work}/system`]);

  // A tag has no place for the build metadata of a version.
  const name = `localhost/caxton:${release.version.replace("+", "_")}`;
  const storage = ["--root", `${work}/storage`, "--runroot", `${work}/run`, "--storage-driver=vfs"];
  run([
    "buildah",
    ...storage,
    "build",
    "--quiet",
    "--pull-never",
    // The OCI format has no HEALTHCHECK.
    "--format=docker",
    `--platform=linux/${architecture}`,
    `--build-context=debian=${work}/system`,
    `--label=org.opencontainers.image.version=${release.version}`,
    `--file=${recipe}/Dockerfile`,
    `--tag=${name}`,
    folder,
  ]);
  // Not compressed: Podman 4.3 fails on gzip, and needs minutes for xz.
  const file = join(release.out, `${nameOf(release, platform)}.image.tar`);
  rmSync(file, { force: true });
  const from = `containers-storage:[vfs@${work}/storage+${work}/run]${name}`;
  // The compose files name this tag.
  const latest = "--additional-tag=localhost/caxton:latest";
  run(["skopeo", "copy", "--quiet", latest, from, `docker-archive:${file}:${name}`]);
}
