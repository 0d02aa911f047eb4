/** Makes a .deb for each Linux platform. */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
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

/** dpkg requires an address, and the project has none. */
const MAINTAINER = "Caxton <caxton@example.org>";
const FOLDERS = { units: "lib/systemd/system", zsh: "usr/share/zsh/vendor-completions" };

/** The scripts that dpkg runs. They call the functions of deploy/packages/scripts.sh. */
const SCRIPTS = {
  postinst: 'if [ "$1" = configure ]; then add_user; after_install; fi',
  prerm: 'if [ "$1" = remove ]; then manage_service stop caxton.service; fi',
  postrm: `if [ "$1" = purge ]; then disable_service; purge_data; fi
if [ "$1" = remove ]; then manage_service daemon-reload; fi`,
};

function debName(release: Release, architecture: string): string {
  return `caxton_${packageVersion(release)}_${architecture}.deb`;
}

export async function makeDebs(release: Release): Promise<void> {
  await forEachPackage(release, FOLDERS, ({ work, root, architecture }) => {
    put(root, "usr/share/doc/caxton/copyright", packageSource("debian/copyright"));
    put(root, "usr/share/doc/caxton/changelog.gz", gzipSync(changelog(release), { level: 9 }));
    put(root, "usr/share/lintian/overrides/caxton", packageSource("debian/lintian-overrides"));
    const sums = run(["find", "lib", "usr", "-type", "f", "-exec", "md5sum", "{}", "+"], {
      cwd: root,
    });
    const sizeKib = Number.parseInt(run(["du", "-sk", "--apparent-size", root]));
    put(root, "DEBIAN/md5sums", sums);
    put(root, "DEBIAN/control", control(release, architecture.deb, sizeKib));
    put(root, "DEBIAN/conffiles", "/etc/caxton/config.yaml\n");
    for (const [name, calls] of Object.entries(SCRIPTS)) {
      put(
        root,
        `DEBIAN/${name}`,
        `#!/bin/sh\nset -e\n${packageSource("scripts.sh")}\n${calls}\n`,
        0o755,
      );
    }
    const name = debName(release, architecture.deb);
    run([
      "dpkg-deb",
      "--root-owner-group",
      "-Zxz",
      `-z${XZ_LEVEL}`,
      "--build",
      root,
      join(work, name),
    ]);
    renameSync(join(work, name), join(release.out, name));
  });
}

function control(release: Release, architecture: string, sizeKib: number): string {
  return `Package: caxton
Version: ${packageVersion(release)}
Architecture: ${architecture}
Maintainer: ${MAINTAINER}
Installed-Size: ${sizeKib}
Depends: libc6 (>= 2.28), libgcc-s1 | libgcc1, libstdc++6, passwd
Section: net
Priority: optional
Description: ${SUMMARY}
${DESCRIPTION.replaceAll(/^/gm, " ")}
`;
}

function changelog(release: Release): string {
  return `caxton (${packageVersion(release)}) stable; urgency=medium

  * Release ${release.version}. /usr/lib/caxton/CHANGELOG.md lists the changes.

 -- ${MAINTAINER}  ${new Date().toUTCString().replace("GMT", "+0000")}
`;
}
