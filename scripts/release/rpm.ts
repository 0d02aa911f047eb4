/** Makes an .rpm for each Linux platform. The step `repositories` signs them. */
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import {
  DESCRIPTION,
  forEachPackage,
  packageSource,
  packageVersion,
  put,
  SUMMARY,
  XZ_LEVEL,
} from "./package-files.ts";
import type { Release } from "./release.ts";
import { run } from "./run.ts";

const FOLDERS = { units: "usr/lib/systemd/system", zsh: "usr/share/zsh/site-functions" };

/**
 * The scripts that rpm runs. They call the functions of deploy/packages/scripts.sh. $1 is the number of versions that will
 * be installed. The restart waits for %posttrans, because the files of the earlier version are removed after %post.
 */
const SCRIPTS = {
  pre: "add_user",
  posttrans: "after_install",
  preun: 'if [ "$1" = 0 ]; then manage_service stop caxton.service; disable_service; fi',
  postun: 'if [ "$1" = 0 ]; then manage_service daemon-reload; fi',
};

function rpmName(release: Release, architecture: string): string {
  return `caxton-${packageVersion(release)}-1.${architecture}.rpm`;
}

export async function makeRpms(release: Release): Promise<void> {
  await forEachPackage(release, FOLDERS, ({ work, root, architecture }) => {
    mkdirSync(join(root, "var/lib/caxton"), { recursive: true });
    put(work, "caxton.spec", spec(release));
    const target = `--target=${architecture.rpm}-linux`;
    // rpmbuild creates a database in HOME.
    run(["rpmbuild", "--quiet", "-bb", target, "caxton.spec"], {
      cwd: work,
      env: { HOME: work },
    });
    const name = rpmName(release, architecture.rpm);
    renameSync(join(work, "rpmbuild/RPMS", architecture.rpm, name), join(release.out, name));
  });
}

/** Turns off the steps after %install, which would strip the programs of the release's folder through their hard links. */
function spec(release: Release): string {
  const functions = packageSource("scripts.sh").replaceAll("%", "%%");
  const scripts = Object.entries(SCRIPTS).map(
    ([name, calls]) => `%${name}\n${functions}\n${calls}\n`,
  );
  return `%global _build_id_links none
%global __spec_install_post %{nil}
%global _binary_payload w${XZ_LEVEL}T0.xzdio
Name: caxton
Version: ${packageVersion(release)}
Release: 1
Summary: ${SUMMARY}
License: Apache-2.0
AutoReqProv: no
Requires: libc.so.6(GLIBC_2.28)(64bit), libgcc_s.so.1()(64bit), libstdc++.so.6()(64bit)
Requires: coreutils, grep
Provides: user(caxton), group(caxton)
Requires(pre): /usr/sbin/useradd, /usr/sbin/groupadd

%description
${DESCRIPTION}

%install
cp -al "$HOME/root/." %{buildroot}

${scripts.join("\n")}
%files
/usr/bin/caxton
/usr/lib/caxton
/${FOLDERS.units}/caxton.service
/usr/share/bash-completion/completions/caxton
/usr/share/fish/vendor_completions.d/caxton.fish
/${FOLDERS.zsh}/_caxton
%doc /usr/share/man/man1/caxton.1.gz
%dir /etc/caxton
%config(noreplace) /etc/caxton/config.yaml
%dir %attr(0700, caxton, caxton) /var/lib/caxton
`;
}
