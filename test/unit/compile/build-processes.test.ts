import { mkdtempSync, rmdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { compileManifest } from "../../../src/actors/agent/manifest.ts";
import { BuildProcesses } from "../../../src/compile/pipeline/build-processes.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { VOID, agentBuilder, br, i32, loop, OPS } from "../../support/wasm-builder.ts";
import type { Code } from "../../support/wasm-builder.ts";
import { cgroupRoot } from "../../support/cgroup-root.ts";

const MIB = 1024 * 1024;
const { limits } = loadConfig({ sets: ["limits.buildsMax=1"] });
const folder = mkdtempSync(join(tmpdir(), "caxton-builds-"));
vi.stubEnv("TMPDIR", folder);
// Each has only one low limit, because filling the memory takes seconds of CPU time on a busy machine.
const shortOfTime = new BuildProcesses({ ...limits, buildCpuMsMax: 4000 });
const shortOfMemory = new BuildProcesses({ ...limits, buildMemoryBytesMax: 256 * MIB });

afterAll(async () => {
  await Promise.all([shortOfTime.stop(), shortOfMemory.stop()]);
  vi.unstubAllEnvs();
  // Fails unless the processes have removed their files.
  rmdirSync(folder);
});

/** Builds an agent whose initialisation is this. */
function build(builds: BuildProcesses, body: Code) {
  const builder = agentBuilder();
  builder.function({ body, exported: "_initialize" });
  const spec = { limits: { fuelPerDeployment: 1e12, memoryPagesMax: 4000 } };
  const manifest = compileManifest(
    JSON.stringify({ apiVersion: "caxton/v1", kind: "Agent", metadata: { name: "built" }, spec }),
    limits,
  );
  const source = { kind: "module", bytes: builder.build() } as const;
  return builds.run({ source, manifest, limits, deployedVersion: undefined });
}

test("a build that needs too much time or memory is ended, and those behind it are done", async () => {
  const outcomes = await Promise.all([
    build(shortOfTime, loop(VOID, br(0))),
    build(shortOfMemory, [
      ...i32(3000),
      ...OPS.memoryGrow,
      ...OPS.drop,
      ...i32(0),
      ...i32(1),
      ...i32(190_000_000),
      0xfc,
      0x0b,
      0,
    ]),
    build(shortOfMemory, []),
  ]);
  const message = (text: string): unknown => [
    expect.objectContaining({ message: expect.stringContaining(text) }),
  ];
  expect(outcomes).toEqual([
    { kind: "refused", code: "BUILD_FAILED", findings: message("limits.buildCpuMsMax (4000 ms") },
    { kind: "refused", code: "BUILD_FAILED", findings: message("limits.buildMemoryBytesMax") },
    expect.objectContaining({ kind: "built" }),
  ]);
});

test("kills a build when the server's cgroup is nearly full, and builds again afterwards", async () => {
  const full = { "pod/memory.max": 1024 * MIB, "pod/memory.current": 1000 * MIB };
  const root = cgroupRoot("0::/pod/node", full);
  const builds = new BuildProcesses(limits, root);
  expect(await build(builds, loop(VOID, br(0)))).toMatchObject({
    code: "BUILD_FAILED",
    findings: [{ message: expect.stringContaining("their limit of 1073741824 bytes") }],
  });
  writeFileSync(`${root}/sys/fs/cgroup/pod/memory.current`, String(500 * MIB));
  expect(await build(builds, [])).toMatchObject({ kind: "built" });
  await builds.stop();
});
