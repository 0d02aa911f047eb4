/** Provides the OpenPGP key that signs the packages and their repositories. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type Release, ReleaseError } from "./release.ts";
import { run } from "./run.ts";

export interface Signer {
  readonly fingerprint: string;
  /** Variables for programs that call gpg. The keyring has only this key. */
  readonly env: NodeJS.ProcessEnv;
  /** Runs gpg with that keyring, and returns its output. */
  readonly gpg: (...args: string[]) => string;
}

/** Calls `sign` with the release's key, and publishes the public key as caxton.asc. */
export function withSigner(release: Release, sign: (signer: Signer) => void): void {
  const configs = process.env["XDG_CONFIG_HOME"] ?? join(homedir(), ".config");
  const file = release.signingKey ?? join(configs, "caxton/release-key.asc");
  if (file.startsWith(`${release.out}/`)) {
    throw new ReleaseError(
      `The secret key ${file} would be published with the release.`,
      `Move it out of ${release.out}, and name it with --signing-key.`,
    );
  }
  const home = mkdtempSync(join(tmpdir(), "caxton-gpg-"));
  // rpmsign creates a database in HOME, and warns without GPG_TTY.
  const env = { GPG_TTY: "", ...process.env, GNUPGHOME: home, HOME: home };
  const gpg: Signer["gpg"] = (...args) =>
    run(["gpg", "--batch", "--quiet", "--yes", ...args], { env });
  try {
    if (release.signingKey === undefined) useOwnKey(file, gpg);
    else if (existsSync(file)) gpg("--import", file);
    const [fingerprint, ...others] = fingerprints(gpg("--with-colons", "--list-secret-keys"));
    if (fingerprint === undefined || others.length > 0) {
      throw new ReleaseError(
        `${file} is not a file with exactly one secret key.`,
        "Write one with 'gpg --armor --export-secret-keys NAME'.",
      );
    }
    const published = join(release.out, "caxton.asc");
    if (
      existsSync(published) &&
      !fingerprints(gpg("--with-colons", "--show-keys", published)).includes(fingerprint)
    ) {
      throw new ReleaseError(
        `Earlier releases in ${release.out} were signed with another key than ${file}. Their users would refuse this one.`,
        `Name the earlier key with --signing-key. To change the key on purpose, delete ${published}.`,
      );
    }
    writeFileSync(published, gpg("--armor", "--export"));
    sign({ fingerprint, env, gpg });
  } finally {
    if (existsSync(join(home, "pubring.kbx"))) run(["gpgconf", "--kill", "gpg-agent"], { env });
    rmSync(home, { recursive: true, force: true });
  }
}

/** Loads the key of earlier releases, or makes it. It is RSA, because older versions of rpm can't check other kinds. */
function useOwnKey(file: string, gpg: Signer["gpg"]): void {
  if (existsSync(file)) {
    gpg("--import", file);
    console.error(`Signing with the key in ${file}, because there is no --signing-key.`);
    return;
  }
  gpg("--passphrase", "", "--quick-generate-key", "Caxton releases", "rsa4096", "sign", "never");
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeFileSync(file, gpg("--armor", "--export-secret-keys"), { mode: 0o600, flag: "wx" });
  console.error(
    `Made a new signing key in ${file}, because there is no --signing-key. It has no passphrase.\n` +
      "Keep it secret and back it up: apt and dnf accept later releases only with the same key.",
  );
}

/** Returns the fingerprints of the primary keys in a listing of gpg. */
function fingerprints(listing: string): string[] {
  return [...listing.matchAll(/^(?:sec|pub):.*\nfpr:+(\w+):/gm)].map((match) => match[1]!);
}
