/** The .deb and the .rpm, from their signed repositories and under a real systemd. The tests build on each other. */
import { rmSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { VERSION } from "./support/installed.ts";
import {
  BASE_URL,
  copyRelease,
  LATER,
  type Machine,
  publishLater,
  SERVER,
  startMachine,
} from "./support/machine.ts";

const QUICK_START = "sh /support/quick-start.sh";
const CONFIG = "/etc/caxton/config.yaml";
const FIRST_PACKAGE = VERSION.replaceAll("-", "~");

let release: string;
let machine: Machine;
const run = (script: string) => machine.run(script);
const property = (name: string) => run(`systemctl show caxton --value --property ${name}`);
const journal = () => run("journalctl --sync; journalctl --unit caxton --output cat --all");

beforeAll(async () => {
  release = copyRelease();
  await publishLater(release, ["deb", "rpm", "repositories"]);
});

afterAll(() => rmSync(release, { recursive: true }));

function withNewMachine() {
  beforeAll(async () => {
    machine = await startMachine(release, SERVER);
    return machine.stop;
  });
}

/** Sends a signal to the node, and waits until systemd has started another. */
async function crash(signal: string) {
  const pid = await property("MainPID");
  await run(`kill -${signal} ${pid}`);
  await machine.until(
    `test $(systemctl show caxton --value --property MainPID) != ${pid}; systemctl is-active caxton`,
  );
}

async function quickStartWithKill() {
  await run(`${QUICK_START} deploy; ${QUICK_START} ask 1`);
  await crash("KILL");
  await run(`${QUICK_START} ask 2`);
}

async function expectUpgrade(command: string) {
  await run(`echo 'log: { level: warn }' >>${CONFIG}; ${command}`);
  expect(await run("caxton node status --output json")).toContain(`"${LATER}"`);
  expect(await run(`tail -n 1 ${CONFIG}`)).toBe("log: { level: warn }");
  await run(`${QUICK_START} ask 3`);
}

async function expectRemoved() {
  expect(await property("ActiveState")).toBe("inactive");
  await run("test ! -e /usr/lib/caxton; test ! -L /usr/bin/caxton; test -f /var/lib/caxton/CLEAN");
}

describe("apt", () => {
  withNewMachine();
  const update = (base: string) =>
    `echo 'deb [signed-by=/release/caxton.asc] ${base}/apt stable main' >/etc/apt/sources.list
    rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/*; apt-get update --error-on=any`;

  test.each([
    ["signature", "sed -i s/Origin:.*/Origin:Other/ dists/stable/InRelease", /BADSIG/],
    [
      "index",
      "rm dists/*/main/*/Packages.gz; sed -i s/net/web/ dists/*/main/*/Packages",
      /Hash Sum mismatch/,
    ],
    [
      "package",
      `printf x | dd of=pool/caxton_${LATER}_amd64.deb bs=1 seek=20 conv=notrunc`,
      /Hash Sum mismatch/,
    ],
  ])("refuses a repository with a changed %s", async (_, change, error) => {
    const { status, output } = await machine.attempt(
      `rm -rf /srv/apt; cp -r /release/apt /srv; cd /srv/apt; ${change}; ${update("copy:/srv")}; apt-get install -y caxton`,
    );
    expect(output).toMatch(error);
    expect(status).toBe(100);
    await run("test ! -e /usr/lib/caxton");
  });

  test("installs the earlier version with a user, a data directory, completion and a man page", async () => {
    const output = await run(`${update(BASE_URL)}; apt-get install -y caxton=${FIRST_PACKAGE}`);
    expect(output).toContain("systemctl enable --now caxton");
    expect(await run("stat -c '%U %a' /var/lib/caxton")).toBe("caxton 700");
    const complete = `. /usr/share/bash-completion/completions/caxton; COMP_WORDS=(caxton ser) COMP_CWORD=1; _caxton caxton; echo $COMPREPLY`;
    expect(await run(`bash -c '${complete}'`)).toBe("server");
    expect(await run("zcat /usr/share/man/man1/caxton.1.gz")).toContain("\\-\\-ports\\-file");
    expect(await run("fish -c 'complete -C \"caxton ser\"'")).toMatch(/^server\t/);
    // Stands in for zsh's _describe, which needs a line editor.
    const inZsh = `autoload compinit; compinit -D; _describe() { print $described }; words=(caxton ser) CURRENT=2; $_comps[caxton]`;
    expect(await run(`zsh -c '${inZsh}'`)).toMatch(/^server:/);
    expect(await run("dpkg --verify caxton; systemd-analyze verify --man=no caxton.service")).toBe(
      "",
    );
  });

  test("runs the quick start with kill -9, in a unit whose exposure is below 4", async () => {
    await run("systemctl enable --now caxton");
    await quickStartWithKill();
    const [, score] = /exposure level for caxton.service: (\S+)/.exec(
      await run("systemd-analyze security caxton"),
    )!;
    expect(Number(score)).toBeLessThan(4);
  });

  test("reloads a valid configuration, and refuses another", async () => {
    const pid = await property("MainPID");
    await run(`cp ${CONFIG} config.yaml; echo 'nonsense: 1' >>${CONFIG}`);
    expect((await machine.attempt("systemctl reload caxton")).status).toBe(1);
    await run(`cp config.yaml ${CONFIG}; systemctl reload caxton`);
    await expect.poll(journal).toContain("reloaded configuration");
    expect(await property("MainPID")).toBe(pid);
  });

  test("keeps data and configuration in an upgrade, and restarts the service", () =>
    expectUpgrade("apt-get upgrade -y"));

  test("feeds the watchdog, which restarts a node that hangs", async () => {
    await run(`mkdir /run/systemd/system/caxton.service.d; cd /run/systemd/system/caxton.service.d
      printf '[Service]\\nWatchdogSec=10\\nWatchdogSignal=KILL\\n' >test.conf; systemctl daemon-reload; systemctl restart caxton`);
    const fed = await property("WatchdogTimestampMonotonic");
    await expect
      .poll(() => property("WatchdogTimestampMonotonic"), { interval: 500 })
      .not.toBe(fed);
    await crash("STOP");
    expect(await journal()).toContain("Watchdog timeout");
    await run(
      "rm -r /run/systemd/system/caxton.service.d; systemctl daemon-reload; systemctl stop caxton",
    );
    expect(await property("Result")).toBe("success");
  });

  test("names a port that is in use", async () => {
    await run(`cp ${CONFIG} config.yaml; echo 'api: { rest: { port: 8000 } }' >>${CONFIG}`);
    expect((await machine.attempt("systemctl start caxton")).status).toBe(1);
    await run(`systemctl stop caxton; cp config.yaml ${CONFIG}`);
    expect(await journal()).toContain(
      "Can't listen on 127.0.0.1:8000: it is in use. The option is api.rest.port.",
    );
  });

  test("says how to mend the data directory after root has used it", async () => {
    await run(
      "caxton storage copy --from embedded --to jetstream --set storage.directory=/var/lib/caxton --to-directory /srv/copy",
    );
    expect((await machine.attempt("systemctl start caxton")).status).toBe(1);
    const [fix] = /chown -R \d+ \/var\/lib\/caxton$/m.exec(await journal())!;
    await run(
      `${fix}; systemctl reset-failed caxton; systemctl start caxton; ${QUICK_START} ask 4`,
    );
  });

  test("keeps the data in a removal", async () => {
    await run("apt-get remove -y caxton");
    await expectRemoved();
    await run(`test -f ${CONFIG}; apt-get install -y caxton`);
  });

  test("runs JetStream storage under the unit", async () => {
    await run(
      `rm -r /var/lib/caxton; mv /srv/copy /var/lib/caxton; echo 'storage: { engine: jetstream }' >>${CONFIG}`,
    );
    await run(`systemctl start caxton; ${QUICK_START} ask 4`);
    await crash("KILL");
    await run(`${QUICK_START} ask 5`);
  });

  test("leaves the service and the data of a unit for /opt/caxton alone", async () => {
    await run(`systemctl stop caxton; cp -al /usr/lib/caxton /opt/caxton
      cp /opt/caxton/deploy/systemd/caxton.service /etc/systemd/system; systemctl daemon-reload; systemctl start caxton`);
    const pid = await property("MainPID");
    expect(await run("apt-get purge -y caxton; apt-get install -y caxton")).toContain(
      "still runs /opt/caxton",
    );
    expect(await property("MainPID")).toBe(pid);
    await run(
      `${QUICK_START} ask 6; test -d /var/lib/caxton/nats; rm /etc/systemd/system/caxton.service; systemctl daemon-reload`,
    );
  });

  test("deletes data and configuration in a purge", async () => {
    await run("apt-get purge -y caxton");
    expect(
      await run("find /etc /var/lib /var/cache /usr -name '*caxton*' ! -path '/var/*/apt/*'"),
    ).toBe("");
  });
});

describe("dnf", () => {
  withNewMachine();
  const dnf = (base = BASE_URL) =>
    `dnf -y --releasever 9 --repofrompath caxton,${base}/yum --setopt caxton.gpgcheck=1 --setopt caxton.repo_gpgcheck=1 --setopt caxton.gpgkey=${BASE_URL}/caxton.asc`;

  // Debian has the programs and libraries that the package requires, but rpm does not know them.
  beforeAll(async () => {
    const spec = `Name: base\nVersion: 1\nRelease: 1\nSummary: base\nLicense: none\nBuildArch: noarch
Provides: /bin/sh, /usr/sbin/useradd, /usr/sbin/groupadd, coreutils, grep
Provides: libc.so.6(GLIBC_2.28)(64bit), libgcc_s.so.1()(64bit), libstdc++.so.6()(64bit)\n%description\n%files\n`;
    await run(`echo '${spec}' >base.spec; rpmbuild --quiet -bb base.spec`);
    for (const root of ["/", "/srv/folder"]) {
      await run(`${dnf()} --installroot ${root} install rpmbuild/RPMS/noarch/*.rpm`);
    }
  });

  test("refuses a repository with a changed index", async () => {
    const { status, output } = await machine.attempt(
      `cp -r /release/yum /srv; echo >>/srv/yum/repodata/repomd.xml; ${dnf("file:///srv")} install caxton`,
    );
    expect(output).toContain("Bad GPG signature");
    expect(status).toBe(1);
  });

  test("installs into a folder with both signature checks, and runs the quick start with kill -9", async () => {
    await run(
      `${dnf()} --installroot /srv/folder --setopt tsflags=noscripts install caxton-${FIRST_PACKAGE}`,
    );
    const output = await run(
      "mkdir folder; cd folder; PATH=/srv/folder/usr/bin:$PATH sh /support/killed-server.sh",
    );
    expect(output).toContain("python: Hello Ada, you are number 3.");
  });

  test("sets up the user and the service with its scripts", async () => {
    await run(`${dnf()} install caxton-${FIRST_PACKAGE}`);
    expect(await run("stat -c '%U %a' /var/lib/caxton")).toBe("caxton 700");
    await run("systemctl enable --now caxton");
    await quickStartWithKill();
  });

  test("keeps data and configuration in an upgrade, and restarts the service", () =>
    expectUpgrade(`${dnf()} upgrade caxton`));

  test("keeps the data and a changed configuration in a removal", async () => {
    await run(`${dnf()} remove caxton`);
    await expectRemoved();
    expect(await run("ls /etc/caxton")).toBe("config.yaml.rpmsave");
  });
});
