/**
 * Checks and rewrites an uploaded module in four stages: static checks, a run in a sandbox, checks of what its exports returned ("contract"), and
 * a report of the resources that it uses. Each stage reports all problems that it finds. Runs in a build process.
 */
import { createHash } from "node:crypto";
import { packageFindings } from "../../base/bundling/outside-packages.ts";
import { systemClock } from "../../base/clock.ts";
import { CaxtonError, type ErrorCode, type Finding } from "../../base/errors.ts";
import { FEATURE_PREFIX } from "../../actors/message/index.ts";
import type { DeployStage, DeployStageName } from "../../actors/contract/index.ts";
import type { AgentLimits, GuestKind } from "../../actors/agent/index.ts";
import {
  encodeDelta,
  type Library,
  mapTrace,
  type ModuleInfo,
  OPTIONAL_EXPORTS,
  DESTROY_FEATURE,
  OPTIONAL_FUNCTIONS,
  type RewrittenModule,
  VECTORS_FEATURE,
  withMemoryLimit,
} from "../../actors/wasm/index.ts";
import {
  PYTHON_PAGES_MORE,
  type TopLevelRun,
  type TopLevelLimits,
  tryProgram,
} from "./program-trial.ts";
import {
  runSandbox,
  SANDBOX_ALLOC_BYTES,
  type SandboxObservation,
  type SandboxRequest,
} from "./sandbox.ts";
import { plainSha256Of, runStaticStage } from "./static-stage.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";

export type DeployAgentLimits = Pick<
  AgentLimits,
  "memoryPagesMax" | "tableElementsMax" | "callDepthMax" | "fuelPerMessage" | "fuelPerDeployment"
>;

export interface DeployNodeLimits extends TopLevelLimits {
  readonly moduleBytesMax: number;
}

/** A module that has passed all checks, and the data that a node needs to run the module. */
export interface DeployedCode {
  readonly module: RewrittenModule;
  /** Hash of the module before it was rewritten, and of the patches that were applied to it. */
  readonly plainSha256: string | undefined;
  readonly guestKind: GuestKind;
  /** The initial memory of instances, as a blob. Undefined if each instance runs the module's initialisation. */
  readonly template: Uint8Array | undefined;
  /** Whether the code can export an actor's state for another version, and import it from another version. */
  readonly exportsState: boolean;
  readonly importsState: boolean;
  /** True if the code exports `importTimers`, which takes over the timers that the previous version has set. */
  readonly importsTimers: boolean;
  /** Features that the code's SDK declares. */
  readonly features?: readonly string[] | undefined;
  /** Names of the migrations, in order. Undefined unless the code's runtime can transfer variables in an upgrade. */
  readonly migrations?: readonly string[] | undefined;
  /** Source map from the program to the author's files. Undefined for a compiled module. */
  readonly sourceMap: string | undefined;
  /** The files of a Python program that stay outside of actors' memory, as a blob. */
  readonly library?: Uint8Array | undefined;
}

/** The program of an agent that runs in an interpreter. */
export interface AgentProgram {
  readonly guestKind: GuestKind;
  readonly text: Uint8Array;
  readonly sourceMap: string;
  readonly library?: Library | undefined;
  /** Names that the entry file exports. Undefined if the running program reports them. */
  readonly exports?: readonly string[];
}

export type DeployOutcome =
  | {
      readonly passed: true;
      readonly stages: readonly DeployStage[];
      readonly code: DeployedCode;
      /** The actors' memory limit: the manifest's, or a higher one that the node has chosen. */
      readonly memoryPagesMax: number;
    }
  | {
      readonly passed: false;
      /** The stages that ran. The last one failed. */
      readonly stages: readonly DeployStage[];
      readonly refusal: CaxtonError;
    };

/** Export names of the functions that export and import an actor's state. The names depend on the kind of guest. */
const EXPORTING = ["caxton_export_state", "export-state", "exportState"];
const IMPORTING = ["caxton_import_state", "import-state", "importState"];

/** Runs all stages. If the module is an interpreter, `program` is the agent's program for it. */
export function deployPipeline(
  bytes: Uint8Array,
  agent: DeployAgentLimits,
  node: DeployNodeLimits,
  program?: AgentProgram,
): DeployOutcome {
  const stages: DeployStage[] = [];
  let sinceMs = systemClock.monotonicMs();
  const finish = (
    stage: DeployStageName,
    findings: readonly Finding[],
    facts: Readonly<Record<string, string>>,
    passed = findings.length === 0,
  ): boolean => {
    const nowMs = systemClock.monotonicMs();
    stages.push({ stage, passed, durationMs: nowMs - sinceMs, findings, facts });
    sinceMs = nowMs;
    return passed;
  };

  const limits = { ...agent, ...node };
  const {
    findings,
    module: checked,
    guestKind,
  } = runStaticStage(bytes, limits, program?.guestKind);
  finish("static", findings, staticFacts(bytes, checked));
  if (checked === undefined) {
    const code = bytes.length > node.moduleBytesMax ? "MODULE_TOO_LARGE" : "INVALID_MODULE";
    return refuse(stages, code, findings);
  }
  const { seen, memoryPagesMax, ...trial } = trialOf(checked, guestKind, limits, program);
  const sandbox = [...sandboxFindings(seen, program), ...trial.findings];
  if (!finish("sandbox", sandbox, sandboxFacts(seen))) {
    return refuse(
      stages,
      seen.failure === undefined ? "LIMITS_TOO_LOW" : "INVALID_MODULE",
      sandbox,
    );
  }
  const module = withPages(checked, agent.memoryPagesMax, memoryPagesMax);
  const contract = contractFindings(seen);
  if (!finish("contract", contract, contractFacts(module.info, guestKind))) {
    return refuse(stages, "INVALID_MODULE", contract);
  }
  const usualPages = Math.max(agent.memoryPagesMax + PYTHON_PAGES_MORE, node.defaultPages ?? 0);
  const notes = memoryNotes(usualPages, memoryPagesMax, seen);
  finish("resources", notes, resourceFacts(module.info, seen), true);
  const exported = seen.exports ?? program?.exports ?? module.info.exports.map(({ name }) => name);
  return {
    passed: true,
    stages,
    memoryPagesMax,
    code: {
      module,
      guestKind,
      template: templateOf(module, seen),
      sourceMap: program?.sourceMap,
      exportsState: EXPORTING.some((name) => exported.includes(name)),
      importsState: IMPORTING.some((name) => exported.includes(name)),
      plainSha256: plainSha256Of(bytes, guestKind),
      migrations: seen.migrations,
      importsTimers: exported.includes("importTimers"),
      features: featuresOf(exported, module.info),
    },
  };
}

const FEATURES_OF_IMPORTS: ReadonlyMap<string, string> = new Map([
  ["nearest", VECTORS_FEATURE],
  ["destroy", DESTROY_FEATURE],
]);

function featuresOf(exported: readonly string[], { imports }: ModuleInfo): string[] {
  const named = exported.filter((name) => name.startsWith(FEATURE_PREFIX));
  return [...named, ...imports.flatMap(({ name }) => FEATURES_OF_IMPORTS.get(name) ?? [])];
}

/** Changes an interpreter's memory limit without rewriting the module again. */
function withPages(
  { bytes, info }: RewrittenModule,
  before: number,
  pagesMax: number,
): RewrittenModule {
  if (pagesMax === before) return { bytes, info };
  const memory = { ...info.memory!, pagesMax };
  return { bytes: withMemoryLimit(bytes, before, pagesMax), info: { ...info, memory } };
}

/** Returns a note for the author if the node has raised the memory limit above its usual one. */
function memoryNotes(usualPages: number, pagesMax: number, seen: SandboxObservation): Finding[] {
  if (pagesMax <= usualPages) return [];
  const message = `is ${pagesMax}, because the manifest sets none and the program starts with ${seen.memoryBytes! / PAGE_BYTES} pages`;
  return [{ at: "limits.memoryPagesMax", message }];
}

function trialOf(
  { bytes, info }: RewrittenModule,
  guestKind: GuestKind,
  limits: DeployAgentLimits & DeployNodeLimits,
  program: AgentProgram | undefined,
): TopLevelRun {
  // If an actor's memory can't be restored from a snapshot (`replayOnly`), each instance runs the module's
  // initialisation itself, with the fuel of one message.
  const fuelLimit = info.replayOnly ? "fuelPerMessage" : "fuelPerDeployment";
  const { callDepthMax, memoryPagesMax } = limits;
  const request: SandboxRequest = {
    bytes,
    guestKind,
    callDepthMax,
    memoryPagesMax,
    fuelLimit,
    program: program?.text,
    library: program?.library,
    globals: info.mutableGlobals.map(({ exportName }) => exportName),
    fuel: limits[fuelLimit],
  };
  if (program !== undefined) return tryProgram(request, limits);
  return { seen: runSandbox(request), memoryPagesMax, findings: [] };
}

function templateOf(
  { info, bytes }: RewrittenModule,
  { template }: SandboxObservation,
): Uint8Array | undefined {
  if (info.replayOnly || template === undefined) return undefined;
  return encodeDelta(template, createHash("sha256").update(bytes).digest("hex"));
}

function refuse(
  stages: readonly DeployStage[],
  code: ErrorCode,
  findings: readonly Finding[],
): DeployOutcome {
  return { passed: false, stages, refusal: new CaxtonError(code, undefined, { findings }) };
}

function staticFacts(
  bytes: Uint8Array,
  module: RewrittenModule | undefined,
): Readonly<Record<string, string>> {
  const moduleBytes = String(bytes.length);
  if (module === undefined) return { moduleBytes };
  return {
    moduleBytes,
    rewrittenBytes: String(module.bytes.length),
    imports: module.info.imports.map(({ module: from, name }) => `${from}.${name}`).join(", "),
    exports: module.info.exports.map(({ name }) => name).join(", "),
  };
}

const STEP_TEXTS = {
  compile: "The module can't be compiled",
  instantiate: "The module can't be instantiated",
  initialize: "The module's initialisation failed",
  program: "The program's top level failed",
  alloc: "caxton_alloc failed",
  health: "The health check failed",
  migrations: "The list of migrations is not valid",
} as const;

function sandboxFindings(
  { failure }: SandboxObservation,
  program: AgentProgram | undefined,
): Finding[] {
  if (failure === undefined) return [];
  const { step, reason, hint } = failure;
  const text =
    program === undefined ? `${reason}.` : mapTrace(program.guestKind, reason, program.sourceMap);
  // Such packages often fail as they load, with an error that does not say why.
  const packages = program?.guestKind === "quickjs" ? packageFindings(program.sourceMap) : [];
  return [{ at: step, message: `${STEP_TEXTS[step]}: ${text}`, hint }, ...packages];
}

function sandboxFacts({ fuelInitialize }: SandboxObservation): Readonly<Record<string, string>> {
  return fuelInitialize === undefined ? {} : { fuelInitialize: String(fuelInitialize) };
}

function contractFindings(seen: SandboxObservation): Finding[] {
  const { allocated, health, complaint, memoryBytes } = seen;
  const findings: Finding[] = [];
  if (allocated !== undefined && allocated + SANDBOX_ALLOC_BYTES > (memoryBytes ?? 0)) {
    findings.push({
      at: "export caxton_alloc",
      message: `caxton_alloc(${SANDBOX_ALLOC_BYTES}) gave address ${allocated}, which lies outside the ${memoryBytes ?? 0} bytes of memory.`,
      hint: "Return the address of a buffer inside memory that is at least as long as asked for.",
    });
  }
  if (health !== undefined && health !== 0) {
    findings.push({
      at: "export caxton_health",
      message: `caxton_health answers ${health} before the first message; 0 is healthy.`,
      hint: "Answer 0 unless the agent really can't work.",
    });
  }
  if (complaint !== undefined) {
    findings.push({
      at: "export health",
      message: `The agent says that it is not healthy: ${complaint}`,
      hint: "Complain only when the agent really can't work.",
    });
  }
  return findings;
}

function contractFacts(
  { exports }: ModuleInfo,
  guestKind: GuestKind,
): Readonly<Record<string, string>> {
  const names = exports.map(({ name }) => name);
  const known = guestKind === "component" ? OPTIONAL_FUNCTIONS : OPTIONAL_EXPORTS;
  const optional = Object.keys(known).filter((name) => names.includes(name));
  return { optionalExports: optional.join(", ") };
}

function resourceFacts(
  info: ModuleInfo,
  { memoryBytes, fuelInitialize, template }: SandboxObservation,
): Readonly<Record<string, string>> {
  return {
    memoryPages: String((memoryBytes ?? 0) / PAGE_BYTES),
    memoryPagesMax: String(info.memory?.pagesMax ?? 0),
    tableElements: String(info.tables.reduce((sum, table) => sum + table.min, 0)),
    functions: String(info.functions),
    loops: String(info.loops),
    mutableGlobals: String(info.mutableGlobals.length),
    fuelInitialize: String(fuelInitialize ?? 0),
    snapshots: info.replayOnly
      ? `replay only: ${info.replayOnlyReasons.join(", ")}`
      : `memory image, ${template?.content.length ?? 0} bytes from the start`,
  };
}
