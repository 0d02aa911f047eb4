/** The files of a release that no test installs from, its signing key, and lintian's opinion of the .deb. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DIST, scratchFolder, VERSION } from "./support/installed.ts";

const work = scratchFolder();
const read = (...path: string[]) => readFileSync(join(...path), "utf8");

test("the formula is valid Ruby, and has the checksum of each archive", () => {
  expect(execFileSync("ruby", ["-c", join(DIST, "caxton.rb")], { encoding: "utf8" })).toBe(
    "Syntax OK\n",
  );
  const inFormula = [...read(DIST, "caxton.rb").matchAll(/url ".*\/(.+)"\s+sha256 "(\w+)"/g)];
  const archives = read(DIST, "SHA256SUMS")
    .split("\n")
    .filter(
      (line) => /-(linux|darwin)-\w+\.tar\.xz$/.test(line) && line.includes(`caxton-${VERSION}-`),
    );
  expect(archives).not.toEqual([]);
  expect(new Set(inFormula.map(([, name, sum]) => `${sum!}  ${name!}`))).toEqual(new Set(archives));
});

test("a release makes its key once, keeps it private, and refuses another", () => {
  const out = join(work, "out");
  mkdirSync(out);
  mkdirSync(join(work, "package/DEBIAN"), { recursive: true, mode: 0o755 });
  const control =
    "Package: caxton\nVersion: 1\nArchitecture: amd64\nMaintainer: a\nDescription: a\n";
  writeFileSync(join(work, "package/DEBIAN/control"), control);
  execFileSync("dpkg-deb", ["--build", join(work, "package"), out]);
  const release = (home: string, ...options: string[]) =>
    spawnSync(
      process.execPath,
      ["scripts/release.ts", "--out", out, ...options, "--only", "repositories"],
      {
        encoding: "utf8",
        env: { ...process.env, XDG_CONFIG_HOME: join(work, home) },
      },
    );
  const key = join(work, "first/caxton/release-key.asc");

  expect(release("first").stderr).toContain(`Made a new signing key in ${key}`);
  expect(statSync(key).mode & 0o777).toBe(0o600);
  const published = read(out, "caxton.asc");
  expect(published).toMatch(/^-----BEGIN PGP PUBLIC KEY BLOCK/);
  expect(release("first").status).toBe(0);
  expect(release("second", "--signing-key", key).status).toBe(0);
  for (const [options, error] of [
    [[], "were signed with another key"],
    [["--signing-key", join(work, "missing")], "is not a file with exactly one secret key"],
    [["--signing-key", join(out, "key.asc")], "would be published"],
  ] as const) {
    expect(release("second", ...options)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining(error),
    });
  }
  expect(read(out, "caxton.asc")).toBe(published);
});

test("lintian finds nothing that the overrides do not explain", () => {
  const deb = join(DIST, `caxton_${VERSION.replaceAll("-", "~")}_amd64.deb`);
  const { status, stdout } = spawnSync("lintian", ["--fail-on", "error,warning", deb], {
    encoding: "utf8",
  });
  expect({ status, stdout }).toEqual({ status: 0, stdout: "" });
});
