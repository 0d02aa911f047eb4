/** The npm packages that Caxton needs when it runs, as package-lock.json has them. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { CACHE, ReleaseError, REPOSITORY } from "./release.ts";
import { run } from "./run.ts";

export interface LockedPackage {
  /** Path from the root of the repository. */
  readonly path: string;
  readonly name: string;
  readonly version: string;
  readonly integrity: string;
  readonly license?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

const lock = JSON.parse(readFileSync(join(REPOSITORY, "package-lock.json"), "utf8")) as {
  readonly packages: Readonly<Record<string, Omit<LockedPackage, "path" | "name">>>;
};
const LOCKED = new Map<string, LockedPackage>(
  Object.entries(lock.packages).map(([path, fields]) => [
    path,
    { ...fields, path, name: path.replace(/^.*node_modules\//, "") },
  ]),
);

/** Returns the package that an import of `name` finds in the package at the path `from`. */
export function locked(name: string, from = ""): LockedPackage {
  const found = LOCKED.get(join(from, "node_modules", name));
  if (found !== undefined) return found;
  if (from === "") throw new Error(`package-lock.json has no ${name}`);
  return locked(name, from.slice(0, Math.max(0, from.lastIndexOf("/node_modules/"))));
}

/** Returns the packages with these names and all that they depend on, without optional ones. */
export function withDependencies(names: readonly string[]): LockedPackage[] {
  const found = new Set(names.map((name) => locked(name)));
  for (const { path, dependencies } of found) {
    for (const name of Object.keys(dependencies ?? {})) {
      if (!name.startsWith("@types/")) found.add(locked(name, path));
    }
  }
  return [...found].sort((a, b) => a.path.localeCompare(b.path));
}

/** Returns the folder of a package. Downloads one that is for another platform, and checks it against package-lock.json. */
export function folderOfPackage({ path, name, version, integrity }: LockedPackage): string {
  const folder = join(CACHE, `${name.replace("/", "-")}-${version}`);
  const found = [join(REPOSITORY, path), folder].find((one) =>
    existsSync(join(one, "package.json")),
  );
  if (found !== undefined) return found;
  console.error(`release: downloading ${name} ${version}`);
  mkdirSync(CACHE, { recursive: true });
  const work = mkdtempSync(`${folder}.`);
  try {
    const file = run(["npm", "pack", "--silent", `${name}@${version}`], { cwd: work }).trim();
    const hash = createHash("sha512").update(readFileSync(join(work, file)));
    if (`sha512-${hash.digest("base64")}` !== integrity) {
      throw new ReleaseError(
        `The download of ${name} ${version} does not have the checksum of package-lock.json.`,
        "Check which registry npm uses, and run the release again.",
      );
    }
    mkdirSync(join(work, "files"));
    run(["tar", "-xzf", file, "-C", "files", "--strip-components=1"], { cwd: work });
    renameSync(join(work, "files"), folder);
    return folder;
  } finally {
    rmSync(work, { recursive: true });
  }
}
