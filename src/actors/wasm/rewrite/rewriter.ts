/**
 * Rewrites an agent's module before it is run. The rewritten module has limits for its memory and tables, counts fuel
 * and call depth, and exports what the host needs under names with a reserved prefix.
 *
 * 1. The original module is validated before anything is appended. Otherwise the module could access the fuel counter
 *    by an index that does not exist in the original.
 * 2. New functions, globals and types are appended after the existing ones, so that no index in the original changes.
 * 3. The same module with the same limits always gives the same bytes, because replay depends on it.
 */
import { CaxtonError, ensureError, type Finding } from "../../../base/errors.ts";
import { planAdditions, type Additions } from "./additions.ts";
import { BOUNDS } from "./bounds.ts";
import { FormatError } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { countedCalls } from "./counted-calls.ts";
import { encodeModule } from "./encode-module.ts";
import { FEATURES, FeatureRefused } from "./features.ts";
import { Findings } from "./findings.ts";

import { blockTypeOf, writeMeteredBody } from "./meter-body.ts";
import { describeModule, type ModuleInfo } from "./module-info.ts";
import type { ModuleModel } from "./module-model.ts";
import { parseModule } from "./parse-module.ts";
import { BodyScanner, type BodyScan, type InterpreterOptions } from "./scan-body.ts";
import { checkStructure, type RewriteLimits } from "./structure.ts";

export interface RewrittenModule {
  readonly bytes: Uint8Array;
  readonly info: ModuleInfo;
}

/** The parsed module, all findings, and the rewritten module if there are no findings. */
export interface RewriteOutcome {
  readonly model: ModuleModel;
  readonly findings: readonly Finding[];
  readonly module: RewrittenModule | undefined;
}

/** Rewrites a module. Throws INVALID_MODULE with all findings if the module has faults. */
export function rewriteModule(bytes: Uint8Array, limits: RewriteLimits): RewrittenModule {
  const { module, findings } = tryRewriteModule(bytes, limits);
  if (module === undefined) throw new CaxtonError("INVALID_MODULE", undefined, { findings });
  return module;
}

/** Rewrites a module. Returns faults of the module as findings and does not throw them. */
export function tryRewriteModule(
  bytes: Uint8Array,
  limits: RewriteLimits,
  interpreter?: InterpreterOptions,
): RewriteOutcome {
  const findings = new Findings();
  const valid = validate(bytes, findings);
  const model = parseModule(bytes, findings);
  checkStructure(model, limits, findings);
  const module =
    valid && model.complete ? rewrite(model, limits, findings, interpreter) : undefined;
  return { model, findings: findings.list(), module };
}

function validate(bytes: Uint8Array, findings: Findings): boolean {
  if (WebAssembly.validate(bytes)) return true;
  findings.add(
    "module",
    `The module is not valid: ${engineMessage(bytes)}.`,
    "Build the module again with a current compiler; the file may be damaged.",
  );
  return false;
}

/** Returns the engine's reason for rejecting the bytes, without the name of the call. */
function engineMessage(bytes: Uint8Array): string {
  try {
    new WebAssembly.Module(bytes);
    return "unknown reason";
  } catch (error) {
    return ensureError(error).message.replace(/^WebAssembly\.Module\(\): /, "");
  }
}

function rewrite(
  model: ModuleModel,
  limits: RewriteLimits,
  findings: Findings,
  interpreter: InterpreterOptions | undefined,
): RewrittenModule | undefined {
  const replayOnly = new Set<string>();
  const additions = planAdditions(model, limits, interpreter?.marksWrites === true);
  const code = rewriteCode(model, additions, replayOnly, findings, interpreter);
  if (!findings.empty) return undefined;
  const exports = model.exports.filter(({ name }) => interpreter?.exports.includes(name) ?? true);
  return {
    bytes: encodeModule({ ...model, exports }, limits, additions, code.bodies),
    info: describeModule(model, limits, code.loops, replayOnly),
  };
}

interface RewrittenCode {
  /** All function bodies. Each body comes after its length. */
  readonly bodies: Uint8Array;
  readonly loops: number;
}

function rewriteCode(
  model: ModuleModel,
  additions: Additions,
  replayOnly: Set<string>,
  findings: Findings,
  interpreter: InterpreterOptions | undefined,
): RewrittenCode {
  const scanner = new BodyScanner(model, replayOnly, interpreter);
  const scanAt = (position: number): BodyScan | undefined =>
    scanBody(scanner, model, position, findings);
  // An upload is scanned one function at a time, because the edits of all its functions could fill the memory.
  const scans = interpreter && model.bodies.map((_, position) => scanAt(position)!);
  const counted = scans && countedCalls(scans, model.functionsImported);
  const bodies = new ByteWriter(model.bytes.length + 1024);
  const body = new ByteWriter(4096);
  let loops = 0;
  for (const [position, span] of model.bodies.entries()) {
    const index = model.functionsImported + position;
    const typeIndex = model.functions[index]!;
    const scan = scans?.[position] ?? scanAt(position);
    if (scan === undefined || bodies.length > BOUNDS.codeBytesMax) continue;
    loops += scan.costs.length - 1;
    const blockType = blockTypeOf(model.types[typeIndex]!.results, additions.typeIndexOf);
    body.clear();
    writeMeteredBody(body, model.bytes, span, scan, blockType, additions.indices, counted);
    if (body.length > BOUNDS.functionBytesMax) {
      findings.add(
        `function ${index}`,
        `A function is too large: ${body.length} bytes with its metering, ${BOUNDS.functionBytesMax} are allowed.`,
        "Split the function.",
      );
    }
    bodies.u32(body.length);
    bodies.copy(body.written);
  }
  if (bodies.length > BOUNDS.codeBytesMax) {
    findings.add(
      "code section",
      `The code is larger than ${BOUNDS.codeBytesMax} bytes with its metering.`,
      "Split the agent into several, or compile for size.",
    );
  }
  return { bodies: bodies.written, loops };
}

function scanBody(
  scanner: BodyScanner,
  model: ModuleModel,
  position: number,
  findings: Findings,
): BodyScan | undefined {
  const index = model.functionsImported + position;
  const at = `function ${index}`;
  try {
    const scan = scanner.scan(model.bodies[position]!, model.functions[index]!);
    if (scan.slots <= BOUNDS.slotsMax) {
      if (scan.blocks * scan.slots <= BOUNDS.blockSlotsMax) return scan;
      findings.add(
        at,
        `A function has ${scan.blocks} blocks over ${scan.slots} parameters, locals and operands; their product may be ${BOUNDS.blockSlotsMax}.`,
        "Split the function.",
      );
      return undefined;
    }
    findings.add(
      at,
      `A function holds ${scan.slots} parameters, locals and operands at once; ${BOUNDS.slotsMax} are allowed.`,
      "Split the function, or compile with optimisation.",
    );
  } catch (error) {
    if (error instanceof FeatureRefused) {
      findings.add(at, error.message, FEATURES[error.feature].hint);
    } else if (error instanceof FormatError) {
      findings.add(
        at,
        `A function ${error.message} (at byte ${error.offset}).`,
        "Compile for the WebAssembly 2.0 feature set.",
      );
    } else throw error;
  }
  return undefined;
}
