/** The description of a release that every step of `npm run release` gets, and the names of its files. */
import { homedir } from "node:os";
import { join } from "node:path";

export const REPOSITORY = join(import.meta.dirname, "../..");

/** Keeps downloads and builds of other projects' programs for later releases. */
export const CACHE = join(
  process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"),
  "caxton/release",
);

export const PLATFORMS = ["linux-x64", "linux-arm64", "darwin-x64", "darwin-arm64"] as const;
export type Platform = (typeof PLATFORMS)[number];

export interface Release {
  readonly version: string;
  /** Absolute path of the folder for the results. */
  readonly out: string;
  readonly platforms: readonly Platform[];
  /** Address at which `out` will be published, without a slash at its end. */
  readonly url: string | undefined;
  /** File with the secret OpenPGP key that signs the packages and their repositories. */
  readonly signingKey: string | undefined;
}

/** A failure that the person who makes the release can mend. It is printed without a stack. */
export class ReleaseError extends Error {
  readonly fix: string;

  constructor(message: string, fix: string) {
    super(message);
    this.fix = fix;
  }
}

export function nameOf({ version }: Release, platform: Platform): string {
  return `caxton-${version}-${platform}`;
}

/** Returns the self-contained folder from which all other forms are made. It is not published. */
export function folderOf(release: Release, platform: Platform): string {
  return join(release.out, "folders", nameOf(release, platform));
}
