/** The content that the .deb and the .rpm have in common. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { folderOf, type Platform, type Release, ReleaseError, REPOSITORY } from "./release.ts";
import { run } from "./run.ts";

export const SUMMARY = "application server for durable WebAssembly agents";
export const DESCRIPTION = `Caxton runs agents as actors whose messages and state survive crashes, on one
node or in a cluster. This package has the server, the command line and a
systemd service.`;

export const ARCHITECTURES: Partial<Record<Platform, { deb: string; rpm: string }>> = {
  "linux-x64": { deb: "amd64", rpm: "x86_64" },
  "linux-arm64": { deb: "arm64", rpm: "aarch64" },
};

/**
 * Level of xz for the packages, from XZ_OPT. A release compresses the same files for the archive, the .deb and the .rpm,
 * and only the archive is worth a slow level.
 */
export const XZ_LEVEL = /(?:^|\s)-(\d)/.exec(process.env["XZ_OPT"] ?? "")?.[1] ?? "1";

/** Returns the version for dpkg and rpm. Both sort 1.0.0~rc.1 before 1.0.0. */
export function packageVersion({ version }: Release): string {
  return version.replaceAll("-", "~");
}

export function packageSource(name: string): string {
  return readFileSync(join(REPOSITORY, "deploy/packages", name), "utf8");
}

export function put(root: string, path: string, content: string | Buffer, mode = 0o644): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), content, { mode });
}

interface PackageFiles {
  /** Temporary folder on the file system of the release. */
  readonly work: string;
  /** Folder in `work` with the files as they are installed. Those of the release's folder are hard links: don't change them. */
  readonly root: string;
  readonly architecture: { readonly deb: string; readonly rpm: string };
}

/** Calls `pack` for each Linux platform of the release. `folders` has the places in which the distributions differ. */
export async function forEachPackage(
  release: Release,
  folders: { readonly units: string; readonly zsh: string },
  pack: (files: PackageFiles) => void,
): Promise<void> {
  // Loads the whole command line, which other steps don't need.
  const { manPage } = await import("./man-page.ts");
  const manual = gzipSync(manPage(release.version, new Date()), { level: 9 });
  for (const platform of release.platforms) {
    const architecture = ARCHITECTURES[platform];
    if (architecture === undefined) continue;
    const folder = folderOf(release, platform);
    if (!existsSync(folder))
      throw new ReleaseError(`${folder} is missing.`, "Run the step folder too.");
    const read = (path: string): string => readFileSync(join(folder, path), "utf8");
    const work = mkdtempSync(`${folder}.package-`);
    const root = join(work, "root");
    try {
      for (const path of ["usr/bin", "usr/lib"]) mkdirSync(join(root, path), { recursive: true });
      run(["cp", "-al", folder, join(root, "usr/lib/caxton")]);
      symlinkSync("../lib/caxton/bin/caxton", join(root, "usr/bin/caxton"));
      put(root, "etc/caxton/config.yaml", packageSource("config.yaml"));
      put(root, "usr/share/man/man1/caxton.1.gz", manual);
      const unit = readFileSync(join(REPOSITORY, "deploy/systemd/caxton.service"), "utf8")
        .replaceAll("/opt/caxton/bin", "/usr/bin")
        .replaceAll("/opt/caxton", "/usr/lib/caxton");
      put(root, `${folders.units}/caxton.service`, unit);
      put(root, "usr/share/bash-completion/completions/caxton", read("cli/shells/caxton.bash"));
      put(root, "usr/share/fish/vendor_completions.d/caxton.fish", read("cli/shells/caxton.fish"));
      put(root, `${folders.zsh}/_caxton`, read("cli/shells/caxton.zsh"));
      pack({ work, root, architecture });
    } finally {
      rmSync(work, { recursive: true });
    }
  }
}
