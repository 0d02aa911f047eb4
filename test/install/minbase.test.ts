/** Debian's variant minbase, which has no libatomic, and arm64 under emulation. Needs root. */
import { expect, test } from "vitest";
import { archiveFor, scratchFolder, sh } from "./support/installed.ts";

const scratch = scratchFolder();

/** Runs a script as an ordinary user. `prepare` runs outside before, and may write to the root folder $root. */
function onMinbase(prepare: string, script: string, status = 0): string {
  const inside = `lower=$("$SUPPORT/debian-root.sh") root=/run/root
    mkdir $root /run/upper /run/work
    mount -t overlay overlay -o "lowerdir=$lower,upperdir=/run/upper,workdir=/run/work" $root
    mount -t proc proc $root/proc; mount --rbind /dev $root/dev
    install -d -o nobody $root/home/user; cp -R "$SUPPORT" $root/support
    ${prepare}
    chroot --userspec nobody:nogroup $root env -i HOME=/home/user PATH=/usr/local/bin:/usr/bin sh -euc "cd; $SCRIPT"`;
  const command = '"$SUPPORT/debian-root.sh" >/dev/null; "$SUPPORT/sandbox.sh" sh -euc "$INSIDE"';
  return sh(
    scratch,
    command,
    { INSIDE: inside, SCRIPT: script, ARCHIVE: archiveFor("linux-x64") },
    status,
  );
}

test("the archive runs the quick start with a kill, read-only and without libatomic", () => {
  const output = onMinbase(
    `test -z "$(find $root/usr -name 'libatomic*')"
    tar -xf "$ARCHIVE" -C $root/opt; ln -s /opt/caxton-$VERSION-linux-x64/bin/caxton $root/usr/local/bin`,
    "sh /support/killed-server.sh",
  );
  expect(output).toContain("python: Hello Ada, you are number 3.");
});

test.for(["sh scripts/setup.sh", "bin/caxton version"])(
  "'%s' in a clone names the package that is missing",
  (command) => {
    const output = onMinbase(
      `clone=$root/home/user; git -C "$REPOSITORY" archive HEAD | tar -x -C $clone
    mkdir $clone/node_modules; mount --bind -o ro "$REPOSITORY/node_modules" $clone/node_modules`,
      `! ${command}`,
    );
    expect(output).toMatch(/nstall the package libatomic1/);
    expect(output).not.toContain("download failed");
  },
);

test("the arm64 archive answers an ask under emulation", () => {
  // The emulator is registered in a user namespace, which has a binfmt_misc of its own since Linux 6.7.
  const inside = `mount -t tmpfs tmpfs /run; mkdir /run/binfmt; mount -t binfmt_misc binfmt_misc /run/binfmt
    printf '#!/bin/sh\\nexec /usr/bin/qemu-aarch64 -L /usr/aarch64-linux-gnu "$@"\\n' > /run/qemu; chmod +x /run/qemu
    printf %s ':arm64:M:18:\\xb7\\x00::/run/qemu:' > /run/binfmt/register
    ip link set lo up
    export PATH="$PWD/caxton-$VERSION-linux-arm64/bin:$PATH"
    caxton server --ports-file ports --storage jetstream --set workers.count=1 --set partitions.count=2 \\
      --set limits.buildCpuMsMax=600000 --set limits.buildMemoryBytesMax=4294967296 2> server.log &
    until [ -f ports ]; do kill -0 $! || { cat server.log; exit 1; }; sleep 0.1; done
    echo 'export const onMessage = (message) => "Hello " + message.text;' > greeter.ts
    caxton agent deploy greeter.ts
    caxton message ask --to default/greeter/door --content Ada`;
  const output = sh(
    scratch,
    'tar -xf "$ARCHIVE"; unshare --user --map-root-user --mount --net --pid --fork --kill-child --mount-proc sh -euc "$INSIDE"',
    { ARCHIVE: archiveFor("linux-arm64"), INSIDE: inside },
  );
  expect(output).toContain("Hello Ada");
});
