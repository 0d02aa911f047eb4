/** The agents that the conformance suite and the replay property talk to, deployed as a node deploys them. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { SCRIPT_CALL_DEPTH_MAX } from "../../src/actors/agent/manifest.ts";
import { deployPipeline, type DeployOutcome } from "../../src/compile/pipeline/pipeline.ts";
import { compileTypeScript } from "../../src/compile/languages/typescript.ts";
import { readQuickJs } from "../../src/actors/wasm/quickjs/interpreter.ts";
import type { LoadedModule } from "../../src/actors/wasm/loaded-module.ts";
import { decodeDelta } from "../../src/actors/wasm/memory-delta.ts";
import { withStrictGrowth } from "../../src/actors/wasm/rewrite/memory-limit.ts";
import { BUNDLED, ROOT, committedModules } from "./modules.ts";

const NODE = { moduleBytesMax: 4 * 1024 * 1024 };

export const PROBES = [
  "probe",
  "probe-c",
  "probe-component",
  "probe-go",
  "probe-rust",
  "probe-typescript",
] as const;

const LIMITS = {
  memoryPagesMax: 256,
  tableElementsMax: 10_000,
  callDepthMax: 1000,
  fuelPerMessage: 100_000_000,
  fuelPerDeployment: 100_000_000,
};

/** Every committed module, and an agent in TypeScript: its name and how it is deployed. */
export function replayedAgents(): [string, () => Promise<LoadedModule>][] {
  const script = "test/agents/fixtures/probe-typescript";
  return [
    ...committedModules().map((path): [string, () => Promise<LoadedModule>] => {
      return [path, () => Promise.resolve(deployCommitted(path))];
    }),
    [script, () => deployTypeScript(script)],
  ];
}

export function deployProbe(name: string): Promise<LoadedModule> {
  const folder = `test/agents/fixtures/${name}`;
  return BUNDLED.includes(name)
    ? deployTypeScript(folder)
    : Promise.resolve(deployCommitted(`${folder}/agent.wasm`));
}

/** The committed module of that path, from the root of the repository. */
export function deployCommitted(path: string): LoadedModule {
  return loaded(deployPipeline(readFileSync(join(ROOT, path)), LIMITS, NODE));
}

/** The agent whose one file is `index.ts` of the folder. */
function deployTypeScript(folder: string): Promise<LoadedModule> {
  const text = readFileSync(join(ROOT, folder, "index.ts"), "utf8");
  return deployFiles(new Map([["index.ts", text]]));
}

export async function deployFiles(files: ReadonlyMap<string, string>): Promise<LoadedModule> {
  const bundled = await compileTypeScript(files, NODE.moduleBytesMax);
  if (bundled.kind === "failed") throw new Error(JSON.stringify(bundled.findings));
  const { program, sourceMap } = bundled;
  const limits = { ...LIMITS, callDepthMax: SCRIPT_CALL_DEPTH_MAX };
  const agent = { guestKind: "quickjs", text: program, sourceMap } as const;
  return { ...loaded(deployPipeline(readQuickJs(), limits, NODE, agent)), program };
}

function loaded(outcome: DeployOutcome): LoadedModule {
  if (!outcome.passed) throw outcome.refusal;
  const { module, guestKind, template, sourceMap } = outcome.code;
  const sha256 = createHash("sha256").update(module.bytes).digest("hex");
  return {
    module: new WebAssembly.Module(withStrictGrowth(module.bytes)),
    guestKind,
    globals: module.info.mutableGlobals.map(({ exportName }) => exportName),
    replayOnly: module.info.replayOnly,
    template: template && decodeDelta(template, sha256),
    sourceMap,
  };
}
