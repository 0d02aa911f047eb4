/** The image under Podman, Docker Compose and a kubelet. The scripts in containers/ have the steps and their checks. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { DIST, sh } from "./support/installed.ts";

function inSandbox(...scripts: string[]): string {
  // No space in the name, because container tools put it into the options of mounts.
  const folder = mkdtempSync(join(tmpdir(), "caxton-containers-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const command = scripts.map((name) => `"$SUPPORT/../containers/${name}.sh"`).join(" ");
  const env = { CAXTON_DIST: DIST, NODE: process.execPath };
  const output = sh(folder, `"$SUPPORT/sandbox.sh" ${command}`, env);
  console.log(output);
  return output;
}

test("the image runs the quick start under Podman, with a kill", () => {
  expect(inSandbox("image")).toContain("python: Hello Ada, you are number 2.");
});

test("three nodes run the quick start under Docker Compose, with a kill", () => {
  expect(inSandbox("compose")).toContain("python: Hello Ada, you are number 3.");
});

test("a client counts exactly while Kubernetes replaces a pod and Helm upgrades all", () => {
  expect(inSandbox("kubernetes", "chart")).toMatch(/\d+ exact answers/);
});
