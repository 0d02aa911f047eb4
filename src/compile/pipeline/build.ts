/** Builds an upload into code that a node can run. Runs in a build process, because its cost grows with the size of the upload. */
import { createHash, hash } from "node:crypto";
import { parse } from "acorn";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import type { ErrorCode, Finding } from "../../base/errors.ts";
import type { DeploySource, DeployStage } from "../../actors/contract/index.ts";
import type { AgentManifest } from "../../actors/agent/index.ts";
import { compileAssemblyScript } from "../languages/assemblyscript.ts";
import { wrapAwaits } from "../languages/awaits.ts";
import { Insertions } from "../languages/insertions.ts";
import { collectPython } from "../languages/python.ts";
import {
  hashOfFiles,
  LibraryDraft,
  type LibraryFiles,
  topOf,
} from "../languages/python-library.ts";
import { compileTypeScript } from "../languages/typescript.ts";
import { readQuickJs, type RewrittenModule } from "../../actors/wasm/index.ts";
import {
  chooseLimits,
  defaultPagesOf,
  type LimitChoice,
  withChosenLimits,
} from "./chosen-limits.ts";
import { type AgentProgram, type DeployedCode, deployPipeline } from "./pipeline.ts";
import { keepInterpreter } from "./static-stage.ts";

export interface BuildRequest {
  readonly source: DeploySource;
  readonly manifest: AgentManifest;
  readonly limits: NodeLimits;
  /** The version that the agent runs now. A build of the same version ends early. */
  readonly deployedVersion: string | undefined;
  /** Undefined if the manifest's limits are final. */
  readonly choice?: LimitChoice;
  /** Whether to return `BuiltCode.bundles`. True if the agent has revisions that an earlier release built. */
  readonly wantsBundles?: boolean;
  /** Keeps the bundler's function names instead of the author's. True until all nodes can check, in an upgrade, whether actors have stored such a name. */
  readonly keepsBundlerNames?: boolean;
  /** Set if all nodes can read a Python agent's packages from a separate blob, its library. `earlier` is the library of the agent's newest revision. */
  readonly library?: { readonly earlier: Uint8Array | undefined } | undefined;
  /** An interpreter that another build process has already rewritten. Sent only with a process's first request. */
  readonly interpreter?: Interpreter | undefined;
}

/** QuickJS or CPython, rewritten to count fuel and enforce `limits`. All agents in that language run in it. */
export interface Interpreter {
  /** Hash of the module before it was rewritten. */
  readonly plainSha256: string;
  readonly limits: AgentManifest["limits"];
  readonly module: RewrittenModule;
}

export interface BuiltCode {
  /** The uploaded module, or the result of compiling the uploaded source. */
  readonly original: Uint8Array;
  readonly code: DeployedCode;
  /** Hash of the author's code. Unlike `original`, it does not depend on the runtime or compiler of this release. */
  readonly sourceSha256: string;
  /** Hashes of this bundle in each form that earlier releases appended to a program. They identify old revisions with the same source. */
  readonly bundles: readonly { readonly bytes: number; readonly sha256: string }[];
  /** The hashes that a revision of this source would have if it was built without a Python library. Used to recognise such a revision as the same source. */
  readonly withoutLibrary?: readonly string[];
  /** Equal for revisions that can use each other's actor memory (see `memoryKeyOf`). The deployment sets it after the build. */
  readonly memoryKey?: string | undefined;
}

export type BuildOutcome =
  | { readonly kind: "unchanged" }
  | {
      readonly kind: "built";
      readonly built: BuiltCode;
      readonly stages: readonly DeployStage[];
      /** The manifest of the request, with the limits that the node has chosen. */
      readonly manifest: AgentManifest;
    }
  | {
      readonly kind: "refused";
      readonly code: ErrorCode;
      readonly findings: readonly Finding[];
    };

export async function build(request: BuildRequest): Promise<BuildOutcome> {
  const { manifest, limits, interpreter } = request;
  if (interpreter !== undefined) {
    keepInterpreter(interpreter.plainSha256, interpreter.limits, interpreter.module);
  }
  const compiled = await compile(request);
  if (compiled.kind === "failed") {
    return { kind: "refused", code: "COMPILE_FAILED", findings: compiled.findings };
  }
  const { original, module, program, bundle, files } = compiled;
  if (isDeployed(request, original, program !== undefined)) return { kind: "unchanged" };
  const codeSha256 = hash("sha256", bundle ?? contentOf(request.source));
  const hasData = files !== undefined && files.data.size > 0;
  const sourceSha256 = hasData ? hash("sha256", codeSha256 + hashOfFiles(files.data)) : codeSha256;
  const withoutLibrary = files ? hashesWithoutLibrary(request.source, files, codeSha256) : [];
  const hashes = [sourceSha256, ...withoutLibrary];
  const { fuelPerMessage, ...topLevel } = request.choice
    ? chooseLimits(request.choice, manifest.limits, limits, hashes)
    : { fuelPerMessage: manifest.limits.fuelPerMessage };
  const library = files && new LibraryDraft(files, module, request.library?.earlier);
  const outcome = deployPipeline(
    module,
    manifest.limits,
    { ...limits, ...topLevel },
    program && { ...program, library },
  );
  if (!outcome.passed) {
    const { code, findings } = outcome.refusal;
    return { kind: "refused", code, findings };
  }
  const forms = bundle !== undefined && request.wantsBundles === true ? earlierForms(bundle) : [];
  const bundles = forms.map((form) => ({
    bytes: Buffer.byteLength(form),
    sha256: hash("sha256", form),
  }));
  const code = { ...outcome.code, library: library?.finish() };
  const built = { original, code, sourceSha256, bundles, withoutLibrary };
  const { stages, memoryPagesMax } = outcome;
  const chosen = withChosenLimits(
    request.choice,
    manifest,
    { memoryPagesMax, fuelPerMessage },
    hashes,
  );
  return { kind: "built", built, stages, manifest: chosen };
}

/** Whether the agent runs this upload already, with the manifest's limits or with the node's usual memory. */
function isDeployed(request: BuildRequest, original: Uint8Array, isScript: boolean): boolean {
  const { manifest, limits, choice, deployedVersion } = request;
  if (versionOf(original, manifest) === deployedVersion) return true;
  if (!isScript || choice?.choosesMemory !== true) return false;
  const usual = { ...manifest.limits, memoryPagesMax: defaultPagesOf(choice, limits) };
  return versionOf(original, { ...manifest, limits: usual }) === deployedVersion;
}

/**
 * Returns the hashes (of the source and of the source map) that a release without Python libraries would have stored for this upload. Such
 * a release did not support data files, so the result is empty if the author has any. Data files of installed packages don't count.
 */
function hashesWithoutLibrary(
  source: DeploySource,
  { modules, data }: LibraryFiles,
  codeSha256: string,
): string[] {
  const tops = new Set(
    [...modules.keys(), ...[...data.keys()].filter((path) => path.endsWith(".py"))].map(topOf),
  );
  const isOfPackage = (top: string): boolean => tops.has(top) || top.endsWith(".dist-info");
  if (source.kind === "module" || ![...data.keys()].map(topOf).every(isOfPackage)) return [];
  return [codeSha256, hash("sha256", JSON.stringify(Object.fromEntries(source.files)))];
}

function earlierForms(bundle: string): string[] {
  const insertions = new Insertions(bundle);
  try {
    wrapAwaits(parse(bundle, { ecmaVersion: "latest" }), insertions);
  } catch {
    // Ignores the error: earlier releases left a bundle unchanged if they could not parse it, so both forms are then the same.
  }
  return [`${bundle}\n`, `${insertions.apply()}\n`];
}

function contentOf(source: DeploySource): Uint8Array | string {
  if (source.kind === "module") return source.bytes;
  return JSON.stringify([...source.files].sort(([a], [b]) => (a < b ? -1 : 1)));
}

type Compiled =
  | {
      readonly kind: "compiled";
      readonly original: Uint8Array;
      readonly module: Uint8Array;
      readonly program?: AgentProgram;
      /** The author's part of a program in TypeScript. */
      readonly bundle?: string;
      readonly files?: LibraryFiles | undefined;
    }
  | { readonly kind: "failed"; readonly findings: readonly Finding[] };

async function compile(request: BuildRequest): Promise<Compiled> {
  const { source, limits, library, keepsBundlerNames } = request;
  if (source.kind === "module") {
    return { kind: "compiled", original: source.bytes, module: source.bytes };
  }
  switch (source.language) {
    case "assemblyscript": {
      const result = await compileAssemblyScript(source.files);
      if (result.kind === "failed") return result;
      return { kind: "compiled", original: result.wasm, module: result.wasm };
    }
    case "typescript": {
      const bundled = await compileTypeScript(
        source.files,
        limits.bundleBytesMax,
        keepsBundlerNames,
      );
      if (bundled.kind === "failed") return bundled;
      const { program: text, sourceMap, bundle } = bundled;
      const program = { guestKind: "quickjs", text, sourceMap } as const;
      return { kind: "compiled", original: text, module: readQuickJs(), program, bundle };
    }
    case "python": {
      const dataFiles = library && (source.dataFiles ?? new Map<string, Uint8Array>());
      const collected = collectPython(
        source.files,
        limits.bundleBytesMax,
        source.ownFiles,
        dataFiles,
      );
      if (collected.kind === "failed") return collected;
      const { module, program: text, sourceMap, exports } = collected;
      const program = { guestKind: "python", text, sourceMap, exports } as const;
      return { kind: "compiled", original: text, module, program, files: collected.library };
    }
  }
}

export function versionOf(original: Uint8Array, manifest: AgentManifest): string {
  return createHash("sha256").update(original).update(JSON.stringify(manifest)).digest("hex");
}
