/** What a deployment does for existing actors: it tries copies of them, refuses a loss, and keeps memory that it can keep. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { CaxtonError } from "../../src/base/errors.ts";
import { AgentKernel } from "../support/agent-kernel.ts";

let node: AgentKernel;

beforeAll(async () => {
  node = await AgentKernel.start();
});

afterAll(async () => {
  await node.stop();
});

const refusalOf = (deployment: Promise<unknown>) =>
  deployment.then(
    () => expect.fail("the deployment was not refused"),
    (error: unknown) => error as CaxtonError,
  );

const MIB = 1024 * 1024;

test("other limits keep the whole memory: closures, an open handler, and more than a lower limit allows", async () => {
  const source = `
    const add = (() => { const rows = []; return (bytes) => rows.push(new Uint8Array(bytes).fill(1)); })();
    let release;
    export async function onMessage({ text }) {
      if (text === "wait") return new Promise((resolve) => { release = resolve; });
      if (text === "release") return release("released") ?? "done";
      return add(Number(text));
    }`;
  const deploy = (limits: object) => node.deploy("limits", source, { reentrant: true, limits });
  await deploy({ memoryPagesMax: 256 });
  expect(await node.ask("limits/a", `${10 * MIB}`)).toBe("1");
  expect(await node.ask("limits/a", `${20 * MIB}`)).toBe("AGENT_FAILED");
  const waiting = node.ask("limits/a", "wait");
  const { upgrade } = await deploy({ memoryPagesMax: 1024, callDepthMax: 5000 });
  expect(upgrade).toMatchObject({ keepsMemory: true, actorsTried: 0 });
  expect(await node.ask("limits/a", `${20 * MIB}`)).toBe("2");
  await node.ask("limits/a", "release");
  expect(await waiting).toBe("released");
  await deploy({ memoryPagesMax: 128 });
  await node.restart();
  expect(await node.ask("limits/a", "1")).toBe("3");
  expect(await node.ask("limits/a", `${5 * MIB}`)).toBe("AGENT_FAILED");
});

test("compiled code keeps its memory under other limits, and otherwise needs a pin", async () => {
  // The version that counts by ones imports no state.
  const deploy = (version: string, spec: object) =>
    node.deploy(
      "compiled",
      readFileSync(join(import.meta.dirname, `../agents/fixtures/counter-${version}/agent.wasm`)),
      spec,
    );
  await deploy("v2", {});
  await node.ask("compiled/a");
  await deploy("v2", { limits: { callDepthMax: 50, memoryPagesMax: 32 } });
  expect(await node.ask("compiled/a")).toBe("v2: 20");
  const { code, findings } = await refusalOf(deploy("v1", {}));
  expect(code).toBe("MEMORY_STATE_WOULD_BE_LOST");
  expect(findings[0]!.hint).toMatch(/upgrade: \{ existingActors: pin \}$/);
  await deploy("v1", { upgrade: { existingActors: "pin" } });
  expect([await node.ask("compiled/a"), await node.ask("compiled/b")]).toEqual(["v2: 30", "v1: 1"]);
});

test("a state that is larger than a frame, and than the actor's free memory, is exported and replayed", async () => {
  const source = (word: string) => `
    let text = "";
    export const onMessage = (message) => "${word} " + (text += "x".repeat(Number(message.text))).length;
    export const exportState = () => { new Uint8Array(${40 * MIB}); return text; };
    export const importState = (state) => { text = state; };`;
  await node.deploy("large", source("one"));
  await node.ask("large/a", `${2.5 * MIB}`);
  await node.deploy("large", source("two"));
  expect(await node.ask("large/a", "0")).toBe(`two ${2.5 * MIB}`);
  await node.restart();
  expect(await node.ask("large/a", "0")).toBe(`two ${2.5 * MIB}`);
});

const hooks = (word: string, { onExport = "", onImport = "" } = {}) => `
  let count = 0;
  export const onMessage = () => "${word} " + ++count;
  export const exportState = () => { const state = count++; ${onExport}; return state; };
  export const importState = (state) => { ${onImport}; count = state; };`;

test.each([
  [
    "throws",
    'throw new Error("odd state")',
    /AGENT_FAILED: Error: odd state\n +at importState \(index\.ts:5:\d+\)$/,
  ],
  ["loops", "for (;;);", /FUEL_EXHAUSTED/],
])(
  "new code that %s is refused, and its copy leaves the actor as it was",
  async (name, onImport, reason) => {
    await node.deploy(name, hooks("one"));
    await node.ask(`${name}/a`);
    await node.restart();
    const refusal = await refusalOf(
      node.deploy(name, hooks("two", { onImport }), { limits: { fuelPerMessage: 1e8 } }),
    );
    expect(refusal).toMatchObject({
      code: "UPGRADE_FAILED",
      findings: [{ at: `default/${name}/a`, message: expect.stringMatching(reason) }],
    });
    expect(await node.ask(`${name}/a`)).toBe("one 2");
  },
);

test("an actor whose export fails stays on its version, and blocks no deployment", async () => {
  await node.deploy(
    "export",
    hooks("one", { onExport: 'if (state === 2) throw new Error("no user")' }),
  );
  for (const key of ["a", "a", "b"]) await node.ask(`export/${key}`);
  const { upgrade } = await node.deploy("export", hooks("two"));
  expect(upgrade!.notes).toEqual([
    { name: "default/export/a", text: expect.stringContaining("no user") },
  ]);
  expect([await node.ask("export/a"), await node.ask("export/b")]).toEqual(["one 3", "two 2"]);
  expect(await node.kernel.actors.get("default/export/a")).toMatchObject({
    status: "idle",
    upgradeFailure: expect.stringContaining("the old version's export failed"),
  });
  const filter = { namespace: "default", name: "export", level: "error" } as const;
  expect(node.kernel.agentLogs.read(filter, 10)).toMatchObject([
    { text: expect.stringMatching(/^kept the actor on its version: UPGRADE_FAILED: .*no user/) },
  ]);
  await node.deploy("export", hooks("three"));
  expect(await node.ask("export/a")).toBe("three 4");
});
