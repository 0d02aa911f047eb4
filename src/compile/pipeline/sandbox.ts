/** Runs a module for the first time, before it is deployed. The run is limited by fuel and by the limits of the build process. */
import { createHash } from "node:crypto";
import { setFlagsFromString } from "node:v8";
import { ensureError } from "../../base/errors.ts";
import type { GuestKind } from "../../actors/agent/index.ts";
import {
  deltaOf,
  DESCRIBE,
  type Library,
  type MemoryDelta,
  parseDescription,
  requireGuestFailure,
  START_FUEL,
  WasmInstance,
  withStrictGrowth,
  isStackOverflow,
} from "../../actors/wasm/index.ts";
import { sandboxHost, type SandboxHost } from "./sandbox-imports.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";

export interface SandboxRequest {
  /** The rewritten module. */
  readonly bytes: Uint8Array;
  readonly guestKind: GuestKind;
  /** Export names of the module's mutable globals. */
  readonly globals: readonly string[];
  /** The program that an interpreter runs; undefined if the module is the agent. */
  readonly program: Uint8Array | undefined;
  readonly library?: Library | undefined;
  /** A copy of the interpreter with a higher memory limit, used only to compile the program. If undefined, the module in `bytes` compiles it. */
  readonly compiler?: Uint8Array | undefined;
  /** The compiled program from an earlier run. */
  readonly bytecode?: Uint8Array | undefined;
  readonly fuel: number;
  /** Name of the limit in the manifest from which `fuel` is taken. */
  readonly fuelLimit: "fuelPerDeployment" | "fuelPerMessage";
  readonly callDepthMax: number;
  readonly memoryPagesMax: number;
}

type SandboxStep =
  | "compile"
  | "instantiate"
  | "initialize"
  | "program"
  | "alloc"
  | "health"
  | "migrations";

interface SandboxFailure {
  readonly step: SandboxStep;
  readonly reason: string;
  readonly hint: string;
  /** The resource that ran out, if a higher limit may let the step succeed. */
  readonly lacks?: "memory" | "fuel" | undefined;
}

/** Results of running the module. If a step fails, the results of later steps are missing. */
export interface SandboxObservation {
  readonly failure?: SandboxFailure;
  readonly bytecode?: Uint8Array | undefined;
  readonly fuelInitialize?: number;
  /** The changes that initialisation made to the memory of a new instance. */
  readonly template?: MemoryDelta;
  /** The address that `caxton_alloc(SANDBOX_ALLOC_BYTES)` returned, unsigned. */
  readonly allocated?: number | undefined;
  /** The result of `caxton_health`, if the module exports it. */
  readonly health?: number | undefined;
  /** The problem that the guest's health check reported. */
  readonly complaint?: string | undefined;
  /** Names that the program exports, if the interpreter knows them. */
  readonly exports?: readonly string[] | undefined;
  readonly migrations?: readonly string[] | undefined;
  readonly memoryBytes?: number;
}

export const SANDBOX_ALLOC_BYTES = 16;

/**
 * Fuel for the start of an interpreter, and for compiling a program in it. It is practically unlimited, because
 * limits.bundleBytesMax and the limits of the build process already limit the work.
 */
const INTERPRETER_FUEL = 10n ** 15n;

const FULL_SHARE = 0.85;

/** Compiled interpreters, keyed by their bytes. Many programs run in the same interpreter. */
const compiled = new WeakMap<Uint8Array, WebAssembly.Module>();

type Numeric = (...args: number[]) => number;

/** Initialises the module and runs its health checks. If the module fails, the failure is returned in the result, not thrown. */
export function runSandbox(request: SandboxRequest): SandboxObservation {
  return new Sandbox(request).run();
}

class StepFailed extends Error {
  readonly failure: SandboxFailure;

  constructor(failure: SandboxFailure) {
    super(failure.reason);
    this.failure = failure;
  }
}

class Sandbox {
  private readonly request: SandboxRequest;
  private readonly fuel: bigint;
  private instance: WasmInstance | undefined;

  constructor(request: SandboxRequest) {
    this.request = request;
    this.fuel = BigInt(request.fuel);
  }

  run(): SandboxObservation {
    let seen: SandboxObservation = {};
    try {
      const { request } = this;
      const module = this.step("compile", () => compileModule(request));
      const program =
        request.bytecode ?? (request.program && this.compileProgram(module, request.program));
      seen = { bytecode: program };
      const [instance, host] = this.instantiate(module);
      const fresh = instance.image().pages;
      this.step("initialize", () => {
        instance.initialize(program === undefined ? this.fuel : INTERPRETER_FUEL);
      });
      const templateOf = (): MemoryDelta => {
        instance.refresh();
        return deltaOf(fresh, instance.bytes, instance.globalValues());
      };
      let template: MemoryDelta | undefined;
      let fuelStart = 0;
      if (program !== undefined) {
        instance.begin(this.fuel);
        this.step("program", () => instance.adapter.prepare?.(program));
        const unstarted = templateOf();
        const seed = createHash("sha256").update(program).digest().readUInt32LE();
        const isRandom = host.drawsRandom(seed, () => {
          fuelStart = this.step("program", () => instance.adapter.start?.(request.fuel) ?? 0);
        });
        // Random numbers drawn at the top level should differ between actors. So actors start from the memory before the top level ran, and
        // each runs the top level with its first message. If that would take too much fuel, all actors share the numbers drawn in this build.
        if (isRandom && fuelStart < START_FUEL / 2) template = unstarted;
      }
      const fuelInitialize = request.fuel - instance.fuelLeft() + fuelStart;
      if (program !== undefined && template === undefined) this.finishTemplate(instance);
      template ??= templateOf();
      seen = { fuelInitialize, template };
      seen = { ...seen, allocated: this.call("alloc", "caxton_alloc", SANDBOX_ALLOC_BYTES) };
      seen = { ...seen, health: this.call("health", "caxton_health") };
      instance.begin(this.fuel);
      seen = { ...seen, complaint: this.step("health", () => instance.adapter.complaint?.()) };
      const exports = instance.adapter.exports?.();
      seen = { ...seen, exports, memoryBytes: instance.memoryBytes };
      if (program === undefined) return seen;
      instance.begin(this.fuel);
      const described = this.step("migrations", () => instance.adapter.exportState(DESCRIBE));
      return { ...seen, migrations: described && parseDescription(described) };
    } catch (error) {
      if (!(error instanceof StepFailed)) throw error;
      return { memoryBytes: this.instance?.memoryBytes ?? 0, ...seen, failure: error.failure };
    }
  }

  private finishTemplate(instance: WasmInstance): void {
    if (2 * instance.memoryBytes > this.request.memoryPagesMax * PAGE_BYTES) return;
    instance.begin(INTERPRETER_FUEL);
    this.step("program", () => instance.adapter.finishTemplate?.());
  }

  /** Compiles the program in a separate instance, so that the compiler's data does not end up in the initial memory of every actor. */
  private compileProgram(module: WebAssembly.Module, program: Uint8Array): Uint8Array | undefined {
    const { compiler } = this.request;
    const [instance] = this.instantiate(
      compiler ? compileModule({ ...this.request, bytes: compiler }) : module,
    );
    return this.step("program", () => {
      instance.initialize(INTERPRETER_FUEL);
      return instance.adapter.compile?.(program);
    });
  }

  private instantiate(module: WebAssembly.Module): [WasmInstance, SandboxHost] {
    const { request } = this;
    const host = sandboxHost(request.guestKind);
    const made = this.step(
      "instantiate",
      () => new WasmInstance({ ...request, module }, host.imports),
    );
    host.attach(made);
    this.instance = made;
    return [made, host];
  }

  /** Calls an exported function and returns its result, unsigned; undefined if the module does not export it. */
  private call(step: SandboxStep, name: string, ...args: number[]): number | undefined {
    const call = this.instance?.exports[name] as Numeric | undefined;
    if (call === undefined) return undefined;
    this.instance?.begin(this.fuel);
    return this.step(step, () => call(...args)) >>> 0;
  }

  private step<T>(name: SandboxStep, work: () => T): T {
    try {
      return work();
    } catch (error) {
      const isInvalid =
        error instanceof WebAssembly.CompileError || error instanceof WebAssembly.LinkError;
      if (!isInvalid) requireGuestFailure(error, this.instance);
      throw new StepFailed({ step: name, ...this.explain(name, ensureError(error)) });
    }
  }

  private explain(step: SandboxStep, error: Error): Omit<SandboxFailure, "step"> {
    const { request, instance } = this;
    if (instance !== undefined && instance.fuelLeft() < 0) {
      const limit = `limits.${request.fuelLimit}`;
      return {
        reason: `it used all its fuel (${limit} is ${request.fuel})`,
        hint: `Do less before the first message, or raise ${limit} in the manifest.`,
        lacks: "fuel",
      };
    }
    if ((instance?.depth() ?? 0) > request.callDepthMax) {
      return {
        reason: `it nested more calls than limits.callDepthMax (${request.callDepthMax})`,
        hint: "Recurse less, or raise limits.callDepthMax in the manifest.",
      };
    }
    if (isStackOverflow(error)) {
      const hint = "Recurse less at the top level, or move that work into a handler.";
      return { reason: "it nested more calls than fit on the stack of a build", hint };
    }
    if (/out of memory|MemoryError/.test(error.message)) {
      const hint = "Import less, or raise limits.memoryPagesMax in the manifest.";
      return { reason: "it used all its memory", hint, lacks: "memory" };
    }
    if (step === "migrations")
      return { reason: error.message, hint: "See docs/agents/upgrades.md." };
    if (request.program !== undefined) {
      const isSyntax = /^(Syntax|Indentation|Tab)Error:/.test(error.message);
      const hint = "The top level runs once, at deployment: without a message, state or effects.";
      // With nearly full memory, any error but a syntax error counts as out of memory: packages report failed allocations in their own ways, or trap.
      const isFull =
        (instance?.memoryBytes ?? 0) > FULL_SHARE * request.memoryPagesMax * PAGE_BYTES;
      const lacks = isFull && !isSyntax ? "memory" : undefined;
      return { reason: error.message, hint: isSyntax ? "" : hint, lacks };
    }
    return {
      reason: error.message,
      hint: "Run the module's initialisation on your machine; without a message it must succeed.",
    };
  }
}

/**
 * Compiles a module. All functions of an uploaded module are compiled at once, so that a module that is too costly to
 * compile fails here and not at its first message.
 */
function compileModule({ bytes, program }: SandboxRequest): WebAssembly.Module {
  const known = compiled.get(bytes);
  if (known !== undefined) return known;
  if (program === undefined) setFlagsFromString("--no-wasm-lazy-compilation");
  try {
    const module = new WebAssembly.Module(withStrictGrowth(bytes));
    if (program !== undefined) compiled.set(bytes, module);
    return module;
  } finally {
    setFlagsFromString("--wasm-lazy-compilation");
  }
}
