/** install.sh on Debian's minbase, as an ordinary user. The tests build on each other. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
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

const INSTALL = "sh /release/install.sh";
const FILES = "find .local -maxdepth 3 -printf '%p %l\\n' | sort";
const ARCHIVE = `caxton-${LATER}-linux-x64.tar.xz`;

let release: string;
let machine: Machine;
const run = (script: string) => machine.run(script, "ada");
const attempt = (script: string) => machine.attempt(script, "ada");

beforeAll(async () => {
  release = copyRelease();
  machine = await startMachine(release);
  await machine.run("useradd --create-home ada");
});

afterAll(async () => {
  await machine.stop();
  rmSync(release, { recursive: true });
});

async function startServer() {
  await run("caxton server >server.log 2>&1 & echo $! >server.pid");
  await machine.until("grep '^caxton ready' server.log || { cat server.log; exit 1; }", "ada");
}

async function killServer() {
  await run("kill -9 $(cat server.pid)");
  await machine.until("! kill -0 $(cat server.pid)", "ada");
}

/** Returns shell commands that put a stand-in for a program first on PATH. */
function standIn(program: string, script: string) {
  return `PATH=$(mktemp -d):$PATH; printf '#!/bin/sh\\n%s\\n' '${script}' >\${PATH%%:*}/${program}; chmod +x \${PATH%%:*}/${program};`;
}

test("leaves no folder behind when the first installation fails", async () => {
  const { output } = await attempt(`${INSTALL} --url ${BASE_URL}/cut`);
  expect(output).toContain("code: DOWNLOAD_FAILED");
  expect(await run("ls -A")).not.toContain(".local");
});

test("does nothing if the script is cut off in a pipe", async () => {
  const bytes = readFileSync(join(release, "install.sh")).length;
  await run(`for n in $(seq 1 97 ${bytes - 40}) $(seq ${bytes - 40} ${bytes - 2}); do
    head -c $n /release/install.sh | sh -s -- --url ${BASE_URL} >/dev/null 2>&1 || true
  done`);
  expect(await run("ls -A")).not.toContain(".local");
});

test("installs without curl, wget and xz, and the quick start survives kill -9", async () => {
  expect(await run("for program in curl wget xz; do command -v $program || true; done")).toBe("");
  await run(`/usr/lib/apt/apt-helper download-file ${BASE_URL}/install.sh install.sh`);
  expect(await run(`sh -s -- --url ${BASE_URL} <install.sh`)).toContain(
    `Installed Caxton ${VERSION}`,
  );
  await startServer();
  await run("sh /support/quick-start.sh deploy; sh /support/quick-start.sh ask 1");
  await killServer();
  await startServer();
  await run("sh /support/quick-start.sh ask 2");
  expect(await run(`${INSTALL} --url /release`)).toContain("is installed already");
});

describe("with a later version", () => {
  beforeAll(() => publishLater(release, ["archive", "install-script"]));

  /** Makes a release folder whose archive is written by `command`. */
  const copyWith = (command: string) =>
    `cd $(mktemp -d); cp /release/VERSION /release/SHA256SUMS .; ${command} >${ARCHIVE};`;
  const truncated = copyWith(`head -c 2000000 /release/${ARCHIVE}`);

  test.each([
    [
      "a changed archive",
      `${copyWith(`{ cat /release/${ARCHIVE}; echo; }`)} ${INSTALL} --url .`,
      "CHECKSUM_MISMATCH",
    ],
    ["an incomplete archive", `${truncated} ${INSTALL} --url .`, "CHECKSUM_MISMATCH"],
    [
      "a damaged archive with its checksum",
      `${truncated} sha256sum ${ARCHIVE} >SHA256SUMS; ${INSTALL} --url .`,
      "UNPACK_FAILED",
    ],
    ["a download that is cut off", `${INSTALL} --url ${BASE_URL}/cut`, "DOWNLOAD_FAILED"],
    ["a wrong address", `${INSTALL} --url ${BASE_URL}/nothing`, "DOWNLOAD_FAILED"],
    ["an unknown version", `${INSTALL} --version 7.7.7`, "NOT_IN_RELEASE"],
    [
      "an unknown platform",
      `${standIn("uname", "echo riscv64")} ${INSTALL}`,
      "UNSUPPORTED_PLATFORM",
    ],
    ["musl", `${standIn("getconf", "exit 1")} ${INSTALL}`, "UNSUPPORTED_PLATFORM"],
    ["an old glibc", `${standIn("getconf", "echo glibc 2.17")} ${INSTALL}`, "UNSUPPORTED_PLATFORM"],
    ["a prefix of another user", `${INSTALL} --prefix /usr/local`, "CANNOT_WRITE"],
    [
      "another program of that name",
      `mkdir -p other/bin; touch other/bin/caxton; ${INSTALL} --prefix other`,
      "OTHER_INSTALLATION",
    ],
    ["an option without its value", `${INSTALL} --prefix --remove`, "USAGE"],
    ["a removal while the server runs", `${INSTALL} --remove`, "IN_USE"],
  ])("refuses %s, and changes nothing", async (_, script, code) => {
    const before = await run(FILES);
    const { status, output } = await attempt(script);
    expect(output).toMatch(new RegExp(`error: .+\\n  fix: .+\\n  code: ${code}$`, "s"));
    expect(status).toBe(code === "USAGE" ? 2 : 1);
    expect(await run(FILES)).toBe(before);
  });

  test.each([10, 100])(
    "reports a disk of %i MB as full, and leaves it empty",
    async (megabytes) => {
      const disk = `/mnt/${megabytes}`;
      await machine.run(`mkdir ${disk}; mount -t tmpfs -o size=${megabytes}m tmpfs ${disk}`);
      expect((await attempt(`${INSTALL} --prefix ${disk}`)).output).toContain("code: DISK_FULL");
      expect(await run(`ls -A ${disk}`)).toBe("");
    },
  );

  /** Sends a signal to the script and its programs during the download, as a terminal does. */
  async function interrupt(signal: string) {
    const ended = attempt(
      `exec setsid --wait sh -c 'echo $$ >install.pid; exec ${INSTALL} --url ${BASE_URL}/stalled'`,
    );
    await machine.until(`test -s .local/lib/caxton-versions/.work-*/${ARCHIVE}`, "ada");
    await run(`kill -${signal} -$(cat install.pid)`);
    return ended;
  }

  test("cleans up after an interrupt", async () => {
    const before = await run(FILES);
    expect(await interrupt("INT")).toMatchObject({ status: 130 });
    expect(await run(FILES)).toBe(before);
  });

  test("upgrades after a run that was killed, while the server keeps its files", async () => {
    await interrupt("KILL");
    expect(await run("caxton --version")).toBe(VERSION);
    // The release's address is the default of its script.
    expect(await run("sh </release/install.sh")).toContain(`${BASE_URL}/${ARCHIVE}`);
    expect(await run("caxton --version")).toBe(LATER);
    expect(await run(FILES)).not.toContain(".work");
    await run("caxton agent init late; caxton agent deploy late; sh /support/quick-start.sh ask 3");
  });

  test("keeps the previous version and those that run, and deletes others", async () => {
    const versions = () => run("ls .local/lib/caxton-versions | cut -d- -f1 | xargs");
    for (const version of ["100.0.0", "101.0.0"]) {
      const name = `caxton-${version}-linux-x64`;
      await run(`cd $(mktemp -d); mkdir -p ${name}/bin; cp /bin/true ${name}/bin/caxton
        tar -cf archive.tar ${name}; ${standIn("xz", 'cat "$2"')} mv archive.tar ${name}.tar.xz
        sha256sum ${name}.tar.xz >SHA256SUMS; ${INSTALL} --url . --version ${version}`);
    }
    expect(await versions()).toBe(`${VERSION.split("-")[0]} 100.0.0 101.0.0`);
  });

  test("installs a chosen version, which continues with the data", async () => {
    await killServer();
    await run(`${INSTALL} --version ${VERSION}`);
    expect(await run("caxton --version")).toBe(VERSION);
    await startServer();
    await run("sh /support/quick-start.sh ask 4");
    await killServer();
  });

  test("removes all versions, and keeps the data", async () => {
    await machine.until(`${INSTALL} --remove`, "ada");
    expect(await run("find .local ! -type d; ls .local/lib .caxton/FORMAT")).toBe(
      ".caxton/FORMAT\n\n.local/lib:",
    );
  });
});

describe("with the tools of other systems", () => {
  let other: Machine;
  beforeAll(async () => {
    other = await startMachine(release, SERVER);
    await other.run("rm /usr/lib/apt/apt-helper");
    return other.stop;
  });

  const withBsdTools = "cd /usr/bin; mv xz sha256sum /srv; ln -sf bsdtar tar";
  const withWget = "cd /usr/bin; mv curl /srv; mv /srv/xz .";
  test.each([
    ["curl, bsdtar and shasum, as on macOS", withBsdTools],
    ["wget and xz", withWget],
  ])("installs with %s, into a prefix with spaces", async (_, prepare) => {
    await other.run(prepare);
    const install = `${INSTALL} --prefix '/opt/my programs' --version ${VERSION}`;
    expect((await other.attempt(`${install} --url ${BASE_URL}/cut`)).output).toContain(
      "code: DOWNLOAD_FAILED",
    );
    await other.run(`${install} --url ${BASE_URL}`);
    expect(await other.run("'/opt/my programs/bin/caxton' --version")).toBe(VERSION);
    await other.run(`${install} --remove`);
  });
});
