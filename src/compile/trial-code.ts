import { hash } from "node:crypto";
import { invariant } from "../base/assert.ts";
import type { NodeLimits } from "../base/config/config-schema.ts";
import { unnamedLimits } from "../base/config/named-limits.ts";
import {
  type AgentManifest,
  type AgentRevision,
  compileManifest,
  fullName,
  withoutLargeContents,
} from "../actors/agent/index.ts";
import type { DeployRequest } from "../actors/contract/index.ts";
import { decodeDelta, type LoadedModule, withStrictGrowth } from "../actors/wasm/index.ts";
import { BuildProcesses } from "./pipeline/build-processes.ts";
import { buildRefusal } from "./size-refusals.ts";
import type { BuiltCode } from "./pipeline/build.ts";
import type { DeployedCode } from "./pipeline/pipeline.ts";

/** Higher than any stored revision id, so that an upgrade to this code does not count as a rollback. */
const TRIAL_ID = 2 ** 32;

/** Code that is built but not deployed. It is plain data, so it can be sent to another thread. */
export interface TrialCode {
  readonly revision: AgentRevision;
  readonly module: LoadedModule;
}

/** New code, and the details of its deployment that a shadow replay needs. */
export interface Trial {
  readonly code: TrialCode;
  /** The agent's stable revision, then its newest one, which is the canary during a rollout. */
  readonly current: readonly AgentRevision[];
  readonly resetsMemory: boolean;
}

/** Builds an upload without a node. Rejects with the same errors as a deployment. */
export async function buildAlone(
  request: Pick<DeployRequest, "manifest" | "source">,
  limits: NodeLimits,
): Promise<TrialCode> {
  const builds = new BuildProcesses(limits);
  try {
    const outcome = await builds.run({
      source: request.source,
      manifest: manifestOf(request, limits),
      limits,
      deployedVersion: undefined,
      library: { earlier: undefined },
      choice: unnamedLimits(request.manifest),
    });
    if (outcome.kind === "refused") throw buildRefusal(request, limits, outcome);
    invariant(outcome.kind === "built", "a build without a deployed version has changed");
    return await trialCodeOf({
      ...outcome.built,
      manifest: outcome.manifest,
      version: "",
      hasHeapUpgrades: true,
    });
  } finally {
    await builds.stop();
  }
}

export function manifestOf(
  { manifest, source }: Pick<DeployRequest, "manifest" | "source">,
  limits: NodeLimits,
): AgentManifest {
  return compileManifest(manifest, limits, isScript(source));
}

/** See `withoutLargeContents`. */
export function earlierManifestOf(
  { manifest, source }: Pick<DeployRequest, "manifest" | "source">,
  limits: NodeLimits,
): AgentManifest | undefined {
  return withoutLargeContents(manifest, limits, isScript(source));
}

function isScript(source: DeployRequest["source"]): boolean {
  return source.kind === "source" && source.language !== "assemblyscript";
}

export async function trialCodeOf(added: NewVersion): Promise<TrialCode> {
  const { version, manifest, lineage, memoryKey, code } = added;
  const { guestKind, exportsState, importsState, importsTimers, migrations, library } = code;
  const { bytes, info } = code.module;
  const { replayOnly } = info;
  const moduleSha256 = hash("sha256", bytes);
  const revision: AgentRevision = {
    id: TRIAL_ID,
    agent: fullName(manifest),
    version,
    manifest,
    lineage,
    memoryKey,
    guestKind,
    exportsState,
    importsState,
    importsTimers,
    migrations,
    replayOnly,
    moduleSha256,
    templateSha256: code.template && hash("sha256", code.template),
    library: library && { sha256: hash("sha256", library), templateKey: templateKeyOfCode(code) },
    carriesTrace: true,
    sendsOutside: true,
    features: code.features,
    hasHeapUpgrades: added.hasHeapUpgrades,
    keepsHandler: added.keepsHandler,
  };
  const module: LoadedModule = {
    bytes,
    guestKind,
    replayOnly,
    library,
    sourceMap: code.sourceMap,
    program: guestKind === "quickjs" ? added.original : undefined,
    module: await WebAssembly.compile(withStrictGrowth(bytes)),
    globals: info.mutableGlobals.map(({ exportName }) => exportName),
    template: code.template && decodeDelta(code.template, moduleSha256),
  };
  return { revision, module };
}

export interface NewVersion
  extends
    BuiltCode,
    Pick<
      AgentRevision,
      | "version"
      | "manifest"
      | "lineage"
      | "waypoints"
      | "sendsOutside"
      | "hasHeapUpgrades"
      | "keepsHandler"
    > {}

/** Returns what `templateKeyOf` will return for a revision with this code. The key covers the library, because a replay must read the same library. */
export function templateKeyOfCode({ template, module, library }: DeployedCode): string {
  const key = hash("sha256", template ?? module.bytes);
  return library === undefined ? key : hash("sha256", key + hash("sha256", library));
}
