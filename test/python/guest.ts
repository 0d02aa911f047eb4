/**
 * Actors in the real interpreter, without a server. The runtime is compiled once, so that a version of a program costs
 * only its own files and its top level.
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect } from "vitest";
import { collectPython } from "../../src/compile/languages/python.ts";
import { sandboxHost } from "../../src/compile/pipeline/sandbox-imports.ts";
import { runStaticStage } from "../../src/compile/pipeline/static-stage.ts";
import type { VariableChanges } from "../../src/actors/agent/lineage.ts";
import type { VariablesReport } from "../../src/actors/contract/upgrades.ts";
import { FLAG_WANTS_REPLY } from "../../src/actors/message/envelope-codes.ts";
import { requireGuestFailure } from "../../src/actors/wasm/explain-failure.ts";
import { WasmInstance } from "../../src/actors/wasm/instance.ts";
import { largerModule, type LoadedModule } from "../../src/actors/wasm/loaded-module.ts";
import {
  changedPages,
  deltaOfPages,
  type MemoryDelta,
  type MemoryImage,
} from "../../src/actors/wasm/memory-delta.ts";
import {
  type ControlKeys,
  EXPORT_ALL_VARIABLES,
  EXPORT_VARIABLES,
  type Instructions,
  parseReport,
  splitInstructions,
  withInstructions,
} from "../../src/actors/wasm/upgrade/upgrade-form.ts";
import { Counts } from "../../src/base/collections/counts.ts";
import { LruCache } from "../../src/base/collections/lru-cache.ts";
import { Solo } from "../agents/solo.ts";
import { checked } from "../agents/variables/checked.ts";

/** The code of agent.py, or files by their paths. Those that OWN_FILES does not list belong to packages. */
export type Program = string | Readonly<Record<string, string>>;

const RUNTIME = join(import.meta.dirname, "../../sdk/python/runtime");
const OWN_FILES = [
  "agent.py",
  "state.py",
  "other.py",
  "moved/__init__.py",
  "moved/state.py",
  "moved/other.py",
];
/** The memory of an agent whose manifest sets none. */
const PAGES = 320;
const FUEL = 10n ** 12n;

/** Runs each message as code in agent.py, and answers with the value of its last line. */
const HANDLER = `
def handle(message, ctx):
    *statements, last = message.text.split("\\n")
    exec("\\n".join(statements), globals(), scope := {"ctx": ctx, "message": message})
    return repr(eval(last, globals() | scope))
`;

/** All programs share one runtime, so it needs the files that only some programs get. */
const OPTIONAL_PARTS = "import caxton.vectors\nmigrations = []";

function collected(hasApp: boolean) {
  const others = OPTIONAL_PARTS + (hasApp ? "\napp = None" : "");
  const files = new Map(OWN_FILES.map((path) => [path, path === "agent.py" ? HANDLER : others]));
  const runtime = collectPython(files, Infinity);
  if (runtime.kind === "failed") throw new Error(runtime.findings[0]!.message);
  return runtime;
}

const limits = {
  memoryPagesMax: PAGES,
  tableElementsMax: 100_000,
  callDepthMax: 10_000,
  moduleBytesMax: Infinity,
};
const { bytes, info } = runStaticStage(collected(false).module, limits, "python").module!;
const interpreter: LoadedModule = {
  module: new WebAssembly.Module(bytes),
  bytes,
  guestKind: "python",
  globals: info.mutableGlobals.map(({ exportName }) => exportName),
};
const host = sandboxHost("python");

function instantiate(module = interpreter): WasmInstance {
  const instance = new WasmInstance(module, host.imports);
  host.attach(instance);
  instance.begin(FUEL);
  return instance;
}

const fresh = instantiate().image().pages;
const compiler = instantiate();
compiler.initialize(FUEL);
const initialised = compiler.image();
const preparedImages = new Map<string, MemoryImage>();

/** Returns the memory with the runtime of an earlier commit, or with today's. */
function prepared(commit: string | undefined, hasApp: boolean): MemoryImage {
  return preparedImages.getOrInsertComputed(JSON.stringify([commit, hasApp]), () => {
    // Later files of a program replace earlier ones.
    const earlier = (commit ? runtimeAt(commit) : [])
      .filter(([path]) => !path.endsWith("library.py"))
      .map(([path, text]) => {
        const own = path.endsWith("own.py") ? `OWN = {*${JSON.stringify(OWN_FILES)}}\n` : "";
        return [path, text + own] as const;
      });
    const compiled = compile(Buffer.concat([collected(hasApp).program, packed(earlier)]));
    const instance = instantiate();
    instance.restore(initialised);
    instance.adapter.prepare!(compiled);
    return instance.image();
  });
}

/** Reads all files with one command, because a process of this size is slow to fork. */
function runtimeAt(commit: string): (readonly [path: string, text: string])[] {
  const git = (...args: string[]): Buffer =>
    execFileSync("git", args, { cwd: RUNTIME, maxBuffer: Infinity });
  const listed = git("ls-tree", "-r", "--long", commit).toString();
  const files = [...listed.matchAll(/(\d+)\t(.+)/g)];
  const contents = git("show", ...files.map(([, , path]) => `${commit}:./${path!}`));
  let at = 0;
  return files.map(([, bytes, path]) => [
    path!,
    contents.toString("utf8", at, (at += Number(bytes))),
  ]);
}

function packed(files: readonly (readonly [path: string, text: string])[]): Buffer {
  return Buffer.from(
    files.map(([path, text]) => `${path} ${Buffer.byteLength(text)}\n${text}`).join(""),
  );
}

function compile(files: Buffer): Uint8Array {
  host.attach(compiler);
  compiler.begin(FUEL);
  return compiler.adapter.compile!(files);
}

/** The instances that run top levels, by module. One is reused while its memory fits the image, because a new one copies the whole memory. */
const builders = new Map<WebAssembly.Module, WasmInstance>();

function builderWith(module: LoadedModule, image: MemoryImage): WasmInstance {
  const known = builders.get(module.module);
  const fits = known !== undefined && known.memoryBytes <= image.pages.length;
  const builder = fits ? known : instantiate(module);
  builders.set(module.module, builder);
  host.attach(builder);
  builder.restore(image);
  builder.begin(FUEL);
  return builder;
}

/** Whole pages give the same memory as a delta of words, which would take half of a build's time. */
function templateOf(instance: WasmInstance): MemoryDelta {
  instance.refresh();
  const pages = changedPages(fresh, instance.bytes);
  return deltaOfPages(instance.bytes, pages, instance.globalValues());
}

type Version = LoadedModule & { readonly isRandom: boolean };

/** Tests return to earlier versions, and neighbouring tests often begin with the same one. */
const versions = new LruCache<string, Version>(8);

function versionOf(program: Program, pages: number, commit?: string): Version {
  const key = JSON.stringify([program, pages, commit]);
  return versions.get(key) ?? versions.set(key, build(program, pages, commit));
}

/** Does what a deployment does. Throws if the top level fails. */
function build(program: Program, pages: number, commit: string | undefined): Version {
  const module =
    pages === PAGES
      ? interpreter
      : { ...interpreter, module: largerModule(interpreter, PAGES, pages) };
  const files = typeof program === "string" ? { "agent.py": program } : program;
  const image = prepared(commit, /\bapp\b/.test(files["agent.py"]!));
  const compiled = compile(
    packed(Object.entries({ ...files, "agent.py": HANDLER + files["agent.py"]! })),
  );
  const unstarted = (): WasmInstance => {
    const builder = builderWith(module, image);
    builder.adapter.prepare!(compiled);
    return builder;
  };
  const instance = unstarted();
  const isRandom = host.drawsRandom(1, () => instance.adapter.start!(Number(FUEL)));
  const template = templateOf(isRandom ? unstarted() : instance);
  return { ...module, isRandom, sourceMap: JSON.stringify(files), template };
}

/** The last seed of each test file, so that a file gets the same seeds when it runs alone. */
const seeds = new Counts();

export class PythonActor {
  /** Whether the top level of the first version drew random numbers, so that each actor runs it again. */
  readonly drewRandom: boolean;
  private readonly pages: number;
  solo: Solo;
  /** The fuel that the import of the last upgrade has used. */
  importFuel = 0;
  private version: LoadedModule;

  /** With `commit`, the first version has the runtime of that release. */
  constructor(program: Program, pages = PAGES, commit?: string) {
    this.pages = pages;
    const version = versionOf(program, pages, commit);
    this.version = version;
    this.drewRandom = version.isRandom;
    this.solo = start(this.version);
  }

  /** Returns a new actor of the same version. */
  sibling(): PythonActor {
    return Object.assign(Object.create(PythonActor.prototype) as PythonActor, this, {
      solo: start(this.version),
    });
  }

  get memoryBytes(): number {
    return this.solo["instance"].memoryBytes;
  }

  /** Statements assign globals only after `global`. Returns `repr` of the last line. */
  run(...lines: string[]): string {
    const { effects } = this.solo.deliver({ content: lines.join("\n"), flags: FLAG_WANTS_REPLY });
    const reply = effects.find((effect) => effect.kind === "reply")!;
    return "message" in reply ? Buffer.from(reply.message.content).toString() : "";
  }

  /** Exports from a copy with more memory. */
  export(kind: "variables" | "hooks" = "variables", fuel = FUEL, asked = EXPORT_VARIABLES): Buffer {
    const copy = start({ ...this.version, module: largerModule(interpreter, PAGES, 16 * PAGES) });
    copy["instance"].copyFrom(this.solo["instance"]);
    return control(copy, fuel).exportState(kind === "variables" ? asked : undefined)!;
  }

  /** As on a node, the actor keeps its version if the import fails or would lose data. */
  upgrade(
    program: Program,
    changes: Partial<VariableChanges> & {
      caches?: string[];
      commit?: string;
    } = {},
    kind: "variables" | "hooks" = "variables",
  ): VariablesReport {
    const version = versionOf(program, this.pages, changes.commit);
    const all = { renames: [], drop: [], isRollback: false, caches: [], ...changes };
    const migrates = JSON.stringify(program).includes("migrations =");
    const readsAll = "keep" in changes || migrates;
    const exported = this.export(kind, FUEL, readsAll ? EXPORT_ALL_VARIABLES : EXPORT_VARIABLES);
    const importInto = (code: LoadedModule, instructions: Instructions) => {
      const state = withInstructions(kind, { ...instructions, caches: all.caches }, exported);
      const solo = start(code);
      return { solo, report: parseReport(importCarried(solo, state)), bytes: solo.memory };
    };
    const controlKeys =
      migrates && kind === "variables" ? this.controlRun(version, all) : undefined;
    const { solo: next, report: imported } = importInto(version, { ...all, controlKeys });
    this.importFuel = Number(FUEL) - next["instance"].fuelLeft();
    const reimport = (own: VariableChanges) => importInto(this.version, own);
    const report = checked(this.solo, next, imported, { ...changes, kind, reimport });
    if (report.lost.length === 0) [this.solo, this.version] = [next, version];
    return report;
  }

  private controlRun(version: LoadedModule, changes: Instructions): ControlKeys | undefined {
    try {
      const exported = this.sibling().export("variables", FUEL, EXPORT_ALL_VARIABLES);
      const state = withInstructions("variables", { ...changes, isControl: true }, exported);
      return parseReport(importCarried(start(version), state)).controlKeys;
    } catch (thrown) {
      requireGuestFailure(thrown, undefined);
      return undefined;
    }
  }
}

function importCarried(solo: Solo, state: Buffer): Buffer {
  const { request, carried } = splitInstructions(state)!;
  const adapter = control(solo);
  solo["turn"].carried = carried;
  return adapter.importCarried!(request);
}

/** Returns an actor that has run these statements. */
export function actorAfter(program: Program, ...lines: string[]): PythonActor {
  const actor = new PythonActor(program);
  actor.run(...lines, "0");
  return actor;
}

export const rename = (from: string, to: string, beforeMigration = 0) => ({
  renames: [{ from, to, beforeMigration }],
});

function start(version: LoadedModule): Solo {
  const solo = new Solo(version, { spec: "limits: {fuelPerMessage: 5000000000}" });
  const file = expect.getState().testPath ?? "";
  seeds.add(file, 1);
  solo.seed = seeds.of(file);
  solo.nowMs += 1000 * solo.seed;
  return solo;
}

function control(solo: Solo, fuel = FUEL): WasmInstance["adapter"] {
  solo["beginControl"]();
  solo["instance"].begin(fuel);
  return solo["instance"].adapter;
}
