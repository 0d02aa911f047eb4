import { createHash } from "node:crypto";
import type { Finding } from "../../base/errors.ts";
import { nearest } from "../../base/config/nearest.ts";
import {
  COMPONENT_ABI,
  CORE_ABI,
  formatFunctionType,
  type FunctionType,
  GUEST_ADAPTERS,
  type ImportEntry,
  MEMORY_EXPORT,
  type ModuleAbi,
  type ModuleModel,
  type RewriteLimits,
  type RewrittenModule,
  tryRewriteModule,
  unwrapComponent,
  patchQuickJs,
  QUICKJS_PATCHES_TEXT,
} from "../../actors/wasm/index.ts";
import type { GuestKind } from "../../actors/agent/index.ts";

export interface StaticLimits extends RewriteLimits {
  readonly moduleBytesMax: number;
}

export interface StaticOutcome {
  /** The problems that were found. The module may run only if there are none. */
  readonly findings: readonly Finding[];
  readonly module: RewrittenModule | undefined;
  readonly guestKind: GuestKind;
}

const MAGIC = [0x00, 0x61, 0x73, 0x6d];
const COMPONENT_LAYER = 1;
const CORE_VERSION = 1;
const COMPONENT_VERSION = 13;

/**
 * Checks and rewrites a module without running it. An interpreter is only rewritten and not checked, because it comes
 * from the server and not from an upload.
 */
export function runStaticStage(
  bytes: Uint8Array,
  limits: StaticLimits,
  guestKind: GuestKind = "core",
): StaticOutcome {
  const { ownExports } = GUEST_ADAPTERS[guestKind];
  if (ownExports !== undefined) return rewriteInterpreter(bytes, limits, guestKind, ownExports);
  const wrong = checkHeader(bytes, limits.moduleBytesMax);
  if (wrong !== undefined) return { findings: [wrong], module: undefined, guestKind: "core" };
  if (layerOf(bytes) !== COMPONENT_LAYER)
    return { ...checkModule(bytes, CORE_ABI, limits), guestKind: "core" };
  const { findings, module } = unwrapComponent(bytes);
  if (module === undefined) return { findings, module, guestKind: "component" };
  const checked = checkModule(module, COMPONENT_ABI, limits);
  const all = [...findings, ...checked.findings];
  const passed = all.length === 0 ? checked.module : undefined;
  return { findings: all, module: passed, guestKind: "component" };
}

export function plainSha256Of(bytes: Uint8Array, guestKind: GuestKind): string {
  const patches = guestKind === "quickjs" ? QUICKJS_PATCHES_TEXT : "";
  return createHash("sha256").update(bytes).update(patches).digest("hex");
}

/**
 * Cache of rewritten interpreters. Most agents have the same limits, and rewriting takes longer than the rest of a
 * deployment. The key includes the interpreter's hash, because `npm run python` can replace the interpreter while the node runs.
 */
const interpreters = new Map<string, RewrittenModule>();
const INTERPRETERS_MAX = 4;

function interpreterKey(plainSha256: string, limits: RewriteLimits): string {
  const { memoryPagesMax, tableElementsMax, callDepthMax } = limits;
  return [plainSha256, memoryPagesMax, tableElementsMax, callDepthMax].join(" ");
}

/** Caches an interpreter that this or another build process of the node has rewritten. */
export function keepInterpreter(
  plainSha256: string,
  limits: RewriteLimits,
  module: RewrittenModule,
): void {
  if (interpreters.size >= INTERPRETERS_MAX) interpreters.clear();
  interpreters.set(interpreterKey(plainSha256, limits), module);
}

function rewriteInterpreter(
  bytes: Uint8Array,
  limits: RewriteLimits,
  guestKind: GuestKind,
  exports: readonly string[],
): StaticOutcome {
  const plainSha256 = plainSha256Of(bytes, guestKind);
  const known = interpreters.get(interpreterKey(plainSha256, limits));
  if (known !== undefined) return { findings: [], module: known, guestKind };
  const isQuickJs = guestKind === "quickjs";
  const code = isQuickJs ? patchQuickJs(bytes) : bytes;
  const { findings, module } = tryRewriteModule(code, limits, { exports, marksWrites: isQuickJs });
  if (module !== undefined) keepInterpreter(plainSha256, limits, module);
  return { findings, module, guestKind };
}

function checkModule(
  bytes: Uint8Array,
  abi: ModuleAbi,
  limits: RewriteLimits,
): Omit<StaticOutcome, "guestKind"> {
  const { model, findings, module } = tryRewriteModule(bytes, limits);
  const all = [...findings, ...checkImports(model, abi), ...checkExports(model, abi)];
  return { findings: all, module: all.length === 0 ? module : undefined };
}

function layerOf(bytes: Uint8Array): number {
  return bytes[6]! | (bytes[7]! << 8);
}

/** Checks the module's size and header. If this fails, no other check runs: its findings would be meaningless. */
function checkHeader(bytes: Uint8Array, bytesMax: number): Finding | undefined {
  const at = "module";
  if (bytes.length > bytesMax) {
    return {
      at,
      message: `The module has ${bytes.length} bytes; limits.moduleBytesMax is ${bytesMax}.`,
      hint: "Strip debug sections, or raise limits.moduleBytesMax in the server's configuration.",
    };
  }
  if (MAGIC.some((byte, index) => bytes[index] !== byte)) {
    return {
      at,
      message: "Not WebAssembly: the file does not begin with the bytes 00 61 73 6d.",
      hint: "Deploy a compiled .wasm file; text (.wat) and other object files have to be compiled first.",
    };
  }
  if (bytes.length < 8) {
    return { at, message: "The module is truncated.", hint: "Build or copy the file again." };
  }
  const version = bytes[4]! | (bytes[5]! << 8);
  const isComponent = layerOf(bytes) === COMPONENT_LAYER;
  const known = isComponent ? COMPONENT_VERSION : CORE_VERSION;
  if (version === known && (isComponent || layerOf(bytes) === 0)) return undefined;
  const what = isComponent ? "component" : "module";
  return {
    at,
    message: `The ${what} has version ${version} of the binary format; version ${known} is known.`,
    hint: `Build the ${what} with a released compiler.`,
  };
}

/** Finds imported functions that the server does not provide, or provides with a different signature. */
export function checkImports(model: ModuleModel, abi: ModuleAbi): Finding[] {
  return model.imports.flatMap((entry) => {
    const finding = entry.kind === "function" ? checkImport(entry, abi) : undefined;
    return finding ? [finding] : [];
  });
}

function checkImport({ module, name, type }: ImportEntry, abi: ModuleAbi): Finding | undefined {
  const at = `import ${module}.${name}`;
  if (!Object.hasOwn(abi.imports, module)) {
    const guess = nearest(module, Object.keys(abi.imports));
    return {
      at,
      message: `The module imports ${module}.${name}, but there is no module ${module} to import from.`,
      hint: guess === undefined ? abi.hint : `Did you mean ${guess}? ${abi.hint}`,
    };
  }
  const table = abi.imports[module]!;
  if (!Object.hasOwn(table, name)) {
    const guess = nearest(name, Object.keys(table));
    return {
      at,
      message: `The module imports ${module}.${name}, which the server does not have.`,
      hint: guess === undefined ? abi.hint : `Did you mean ${module}.${guess}? ${abi.hint}`,
    };
  }
  return checkType(at, `imports ${module}.${name}`, type, table[name]!, abi);
}

function checkExports(model: ModuleModel, abi: ModuleAbi): Finding[] {
  const findings: Finding[] = [];
  const add = (finding: Finding | undefined): void => {
    if (finding) findings.push(finding);
  };
  const memory = model.exports.find(({ name }) => name === MEMORY_EXPORT);
  if (memory?.kind !== "memory") {
    add({
      at: `export ${MEMORY_EXPORT}`,
      message: `The module does not export its memory as ${MEMORY_EXPORT}.`,
      hint: abi.hint,
    });
  }
  for (const [name, type] of Object.entries(abi.required)) {
    const found = hasExport(model, name);
    add(found ? checkExport(model, name, type, abi) : missingExport(model, name, type, abi));
  }
  const isComplete = Object.keys(abi.required).every((name) => hasExport(model, name));
  if (isComplete && hasExport(model, "_start") && !hasExport(model, "_initialize")) add(COMMAND);
  for (const [name, type] of Object.entries(abi.optional)) {
    if (hasExport(model, name)) add(checkExport(model, name, type, abi));
  }
  return findings;
}

/** WASI commands are rejected: each call of one runs all constructors and destructors, so C++ global variables would lose their values between calls. */
const COMMAND: Finding = {
  at: "export _start",
  message:
    "The module is a command: linkers let each call of it run all constructors and destructors.",
  hint: "Build a reactor without a main function. With clang: -mexec-model=reactor.",
};

function hasExport(model: ModuleModel, name: string): boolean {
  return model.exports.some((entry) => entry.name === name);
}

function missingExport(
  model: ModuleModel,
  name: string,
  type: FunctionType,
  abi: ModuleAbi,
): Finding {
  const others = model.exports
    .filter((entry) => entry.kind === "function" && !Object.hasOwn(abi.required, entry.name))
    .map((entry) => entry.name);
  const guess = nearest(name, others);
  const command = others.includes("_start")
    ? "This is a WASI command: build a reactor (clang: -mexec-model=reactor). "
    : "";
  return {
    at: `export ${name}`,
    message: `The module does not export ${name} ${formatFunctionType(type)}.`,
    hint: guess === undefined ? `${command}${abi.hint}` : `Is it the export ${guess}? ${abi.hint}`,
  };
}

function checkExport(
  model: ModuleModel,
  name: string,
  type: FunctionType,
  abi: ModuleAbi,
): Finding | undefined {
  const entry = model.exports.find((one) => one.name === name)!;
  const at = `export ${name}`;
  if (entry.kind !== "function") {
    const message = `The module exports ${name} as a ${entry.kind}; it must be a function.`;
    return { at, message, hint: abi.hint };
  }
  return checkType(at, `exports ${name}`, model.types[model.functions[entry.index]!], type, abi);
}

/**
 * Returns a finding if a function does not have the wanted type. Returns undefined if the type could not be read,
 * because the parser has already reported that.
 */
function checkType(
  at: string,
  what: string,
  found: FunctionType | undefined,
  wanted: FunctionType,
  abi: ModuleAbi,
): Finding | undefined {
  if (found === undefined || formatFunctionType(found) === formatFunctionType(wanted)) {
    return undefined;
  }
  const message = `The module ${what} as ${formatFunctionType(found)}; it must be ${formatFunctionType(wanted)}.`;
  return { at, message, hint: abi.hint };
}
