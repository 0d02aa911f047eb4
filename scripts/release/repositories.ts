/**
 * Makes the signed repositories `apt` and `yum`, which are plain files. Each lists all packages in the release's folder, so
 * earlier versions stay installable. Its packages are hard links to those files.
 */
import { linkSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { ARCHITECTURES, put } from "./package-files.ts";
import type { Release } from "./release.ts";
import { run } from "./run.ts";
import { type Signer, withSigner } from "./signing-key.ts";

export function makeRepositories(release: Release): void {
  const named = (pattern: RegExp): string[] =>
    readdirSync(release.out).filter((name) => pattern.test(name));
  const [debs, rpms] = [named(/^caxton_.*\.deb$/), named(/^caxton-.*\.rpm$/)];
  if (debs.length + rpms.length === 0) return;
  withSigner(release, (signer) => {
    if (debs.length > 0) makeApt(release.out, debs, signer);
    if (rpms.length > 0) makeYum(release.out, rpms, signer);
  });
}

function makeApt(out: string, debs: readonly string[], { gpg }: Signer): void {
  const cwd = join(out, "apt");
  linkInto(join(cwd, "pool"), out, debs);
  const suite = join(cwd, "dists/stable");
  rmSync(suite, { recursive: true, force: true });
  const architectures = Object.values(ARCHITECTURES).map(({ deb }) => deb);
  for (const architecture of architectures) {
    const index = run(["apt-ftparchive", "--arch", architecture, "packages", "pool"], { cwd });
    put(suite, `main/binary-${architecture}/Packages`, index);
    put(suite, `main/binary-${architecture}/Packages.gz`, gzipSync(index));
  }
  const fields = {
    Origin: "Caxton",
    Suite: "stable",
    Codename: "stable",
    Components: "main",
    Architectures: architectures.join(" "),
  };
  const options = Object.entries(fields).map(
    ([name, value]) => `-oAPT::FTPArchive::Release::${name}=${value}`,
  );
  writeFileSync(join(suite, "Release"), run(["apt-ftparchive", ...options, "release", suite]));
  gpg("--output", join(suite, "InRelease"), "--clearsign", join(suite, "Release"));
}

function makeYum(out: string, rpms: readonly string[], { gpg, env, fingerprint }: Signer): void {
  // rpmsign leaves a package as it is if that has this key's signature already.
  const macros = [`_gpg_name ${fingerprint}`, "__gpg /usr/bin/gpg"].map(
    (macro) => `--define=${macro}`,
  );
  run(["rpmsign", ...macros, "--addsign", ...rpms], { cwd: out, env });
  const folder = join(out, "yum");
  linkInto(folder, out, rpms);
  run(["createrepo_c", "--quiet", "--no-database", folder], { env });
  gpg("--armor", "--detach-sign", join(folder, "repodata/repomd.xml"));
}

function linkInto(folder: string, out: string, names: readonly string[]): void {
  mkdirSync(folder, { recursive: true });
  for (const name of names) {
    rmSync(join(folder, name), { force: true });
    linkSync(join(out, name), join(folder, name));
  }
}
