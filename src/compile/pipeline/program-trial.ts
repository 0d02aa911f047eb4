/**
 * Runs the top level of a TypeScript or Python program. If the program exceeds a limit of its manifest, runs it again
 * with higher limits, so that a single error can list all the limits that must be raised.
 */
import type { Finding } from "../../base/errors.ts";
import { manifestAdvice, nodeAdvice, roundUp } from "../../base/size-advice.ts";
import { withMemoryLimit } from "../../actors/wasm/index.ts";
import { runSandbox, type SandboxObservation, type SandboxRequest } from "./sandbox.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";

/**
 * How to treat the memory limit. `fixed`: the author has set it, so a program that needs more is refused. `needed`: raise it if the program needs more.
 * `ample`: also raise it to `defaultPages`, and further if the top level leaves little memory for the actor's own data.
 */
export type MemoryChoice = "fixed" | "needed" | "ample";

export interface TopLevelLimits {
  readonly memoryChoice?: MemoryChoice | undefined;
  readonly defaultPages?: number;
  /** The limit with which this source is deployed. It stays if it is what the program gets without `defaultPages`, as in earlier releases. */
  readonly deployedPages?: number | undefined;
  readonly buildMemoryBytesMax?: number;
}

export interface TopLevelRun {
  readonly seen: SandboxObservation;
  /** The memory limit that actors get, which may be higher than the manifest's. */
  readonly memoryPagesMax: number;
  /** Limits that must be raised. */
  readonly findings: readonly Finding[];
}

const PAGES_MOST = 16_384;
const BUILD_BYTES = 1024 ** 3;
const PAGES_STEP = 256;
const FUEL_MOST = 1_000_000_000_000;
/** The second run gets this multiple of the first run's fuel limit, and at least the default `fuelPerDeployment`. */
const FUEL_FACTOR = 4;
const FUEL_LEAST = 50_000_000_000;
/** With the memory choice `ample`, the limit is raised if the top level uses more than this fraction of it. */
const TIGHT_SHARE = 0.75;
/** Added to Python's default limit with `ample`. The interpreter has grown since earlier releases, and nearly full actors must still fit after an upgrade. */
export const PYTHON_PAGES_MORE = 64;
/** Pages not counted, to keep an empty program below TIGHT_SHARE. The runtime has grown by more than this since 0.1.0, so no limit is lower than in 0.1.0. */
const PYTHON_PAGES_UNCOUNTED = 8;
/** A build holds three copies of an actor's memory: the instance's own, a copy of the changed pages, and the encoded template. */
const COPIES = 3;
/** Programs of at least this size get more memory for compiling. Python needs more for the same amount of text. */
const LARGE_BYTES = { quickjs: 1 << 20, python: 1 << 18 };

export function tryProgram(request: SandboxRequest, limits: TopLevelLimits): TopLevelRun {
  const run = runTopLevel(request, limits);
  const { memoryChoice, defaultPages = 0, deployedPages } = limits;
  if (memoryChoice !== "ample" || run.memoryPagesMax === deployedPages) return run;
  return { ...run, memoryPagesMax: Math.max(run.memoryPagesMax, defaultPages) };
}

function runTopLevel(request: SandboxRequest, limits: TopLevelLimits): TopLevelRun {
  const { memoryPagesMax } = request;
  const { memoryChoice = "fixed", buildMemoryBytesMax = BUILD_BYTES } = limits;
  const buildPages = Math.floor(buildMemoryBytesMax / COPIES / PAGE_BYTES);
  const widePages = Math.max(memoryPagesMax, Math.min(buildPages, PAGES_MOST));
  const wide = (): Uint8Array => withMemoryLimit(request.bytes, memoryPagesMax, widePages);
  const isLarge =
    request.program!.length >= LARGE_BYTES[request.guestKind === "python" ? "python" : "quickjs"];
  // Compiles a large program with the higher memory limit, because the compiler holds the program's text and its bytecode at the same time.
  const compiler = isLarge ? wide() : undefined;
  const first = runSandbox({ ...request, compiler });
  const lacks = first.failure?.lacks;
  // A small program that runs out of fuel probably has an endless loop. A second run would only keep its author waiting.
  if (lacks === undefined || (lacks === "fuel" && !isLarge)) {
    const isPython = memoryChoice === "ample" && request.guestKind === "python";
    const pages = pagesOf(first) - (isPython ? PYTHON_PAGES_UNCOUNTED : 0);
    const isTight = memoryChoice === "ample" && pages > TIGHT_SHARE * memoryPagesMax;
    const usual = memoryPagesMax + (isPython ? PYTHON_PAGES_MORE : 0);
    return { seen: first, memoryPagesMax: isTight ? ample(first) : usual, findings: [] };
  }
  const fuel = Math.min(Math.max(FUEL_FACTOR * request.fuel, FUEL_LEAST), FUEL_MOST);
  const seen = runSandbox({
    ...request,
    bytes: compiler ?? wide(),
    memoryPagesMax: widePages,
    fuel,
    bytecode: first.bytecode,
  });
  if (seen.failure?.lacks === "fuel" && lacks === "fuel") {
    return { seen: first, memoryPagesMax, findings: [] };
  }
  if (seen.failure?.lacks === "memory") {
    const reason = `it used all its memory, also when it got ${widePages} pages of 64 KiB`;
    const hint = "Check it for a loop that never ends, or import less.";
    const more = nodeAdvice({ buildMemoryBytesMax: 2 * buildMemoryBytesMax });
    const findings = widePages < PAGES_MOST ? [more] : [];
    return { seen: { failure: { step: "program", reason, hint } }, memoryPagesMax, findings };
  }
  const lacksMemory = lacks === "memory" || pagesOf(seen) > memoryPagesMax;
  const fuelUsed = seen.fuelInitialize ?? 0;
  const values = {
    ...(lacksMemory && memoryChoice === "fixed" && { memoryPagesMax: ample(seen) }),
    ...(fuelUsed > request.fuel && { fuelPerDeployment: Math.min(2 * fuelUsed, FUEL_MOST) }),
  };
  const message = [
    `The program's top level takes ${pagesOf(seen)} pages of memory (the limit is ${memoryPagesMax})`,
    ...(fuelUsed > request.fuel ? [`${fuelUsed} fuel (the limit is ${request.fuel})`] : []),
  ].join(" and ");
  return {
    seen,
    memoryPagesMax: lacksMemory ? ample(seen) : memoryPagesMax,
    findings: Object.keys(values).length > 0 ? [manifestAdvice(message, values)] : [],
  };
}

function pagesOf({ memoryBytes = 0 }: SandboxObservation): number {
  return memoryBytes / PAGE_BYTES;
}

/** Returns a limit of about twice the pages in use, which leaves space for the actor's data and for anything that packages load lazily. */
function ample(seen: SandboxObservation): number {
  return Math.min(roundUp(2 * pagesOf(seen), PAGES_STEP), PAGES_MOST);
}
