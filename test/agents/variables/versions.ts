/** Builds versions of an agent in TypeScript, and upgrades an actor from one to the next in real QuickJS instances. */
import { createHash } from "node:crypto";
import { compileManifest } from "../../../src/actors/agent/manifest.ts";
import type { VariablesReport } from "../../../src/actors/contract/upgrades.ts";
import { compileTypeScript } from "../../../src/compile/languages/typescript.ts";
import { readQuickJs } from "../../../src/actors/wasm/quickjs/interpreter.ts";
import { deployPipeline } from "../../../src/compile/pipeline/pipeline.ts";
import { FLAG_WANTS_REPLY } from "../../../src/actors/message/envelope-codes.ts";
import { type Carried, carry } from "../../../src/actors/wasm/upgrade/carry/index.ts";
import type { LoadedModule } from "../../../src/actors/wasm/loaded-module.ts";
import { decodeDelta } from "../../../src/actors/wasm/memory-delta.ts";
import { withMemoryLimit } from "../../../src/actors/wasm/rewrite/memory-limit.ts";
import { EXPORT_VARIABLES, parseReport } from "../../../src/actors/wasm/upgrade/upgrade-form.ts";
import { runBundler } from "../../../src/base/bundling/bundling.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { LruCache } from "../../../src/base/collections/lru-cache.ts";
import { manifest } from "../../support/wire.ts";
import { Solo } from "../solo.ts";
import { checked, migrationsOf } from "./checked.ts";

const { limits } = loadConfig({});
const AGENT_LIMITS = compileManifest(manifest("script"), limits, true).limits;
const SPEC = `limits: { fuelPerMessage: ${limits.fuelPerMessageMax} }`;
const EXPORT_PAGES = 4096;

/** The text of index.ts, or all files by their paths. */
export type Files = string | Readonly<Record<string, string>>;

/** The interpreter, by its memory limit. */
const modules = new Map<number, WebAssembly.Module>();
const pagesOf = new WeakMap<LoadedModule, number>();

/** Tests return to earlier versions, and neighbouring tests often begin with the same one. */
const versions = new LruCache<string, Promise<LoadedModule>>(16);

// Keeps the bundler's process alive with a build that never ends. It would otherwise restart for each version.
void runBundler({
  stdin: { contents: "" },
  plugins: [{ name: "waits", setup: (bundler) => bundler.onStart(() => new Promise(() => {})) }],
});

/** For tests that spoil the results which the host caches with a version. */
export function forgetVersions(): void {
  for (const key of versions.keys()) versions.delete(key);
}

export function build(
  files: Files,
  memoryPagesMax = AGENT_LIMITS.memoryPagesMax,
): Promise<LoadedModule> {
  return versions.load(JSON.stringify([files, memoryPagesMax]), () =>
    deploy(files, memoryPagesMax),
  );
}

async function deploy(files: Files, memoryPagesMax: number): Promise<LoadedModule> {
  const sources = new Map(
    Object.entries(typeof files === "string" ? { "index.ts": files } : files),
  );
  const bundled = await compileTypeScript(sources, limits.bundleBytesMax);
  if (bundled.kind === "failed") throw new Error(JSON.stringify(bundled.findings));
  const { program: text, sourceMap } = bundled;
  const outcome = deployPipeline(readQuickJs(), { ...AGENT_LIMITS, memoryPagesMax }, limits, {
    guestKind: "quickjs",
    text,
    sourceMap,
  });
  if (!outcome.passed)
    throw new Error(JSON.stringify(outcome.stages.flatMap(({ findings }) => findings)));
  const { module, guestKind, template } = outcome.code;
  const compiled = (pages: number): WebAssembly.Module =>
    modules.getOrInsertComputed(
      pages,
      () =>
        new WebAssembly.Module(
          Uint8Array.from(withMemoryLimit(module.bytes, memoryPagesMax, pages)),
        ),
    );
  compiled(EXPORT_PAGES);
  const loaded = {
    module: compiled(memoryPagesMax),
    bytes: module.bytes,
    guestKind,
    globals: module.info.mutableGlobals.map(({ exportName }) => exportName),
    replayOnly: false,
    template: decodeDelta(template!, createHash("sha256").update(module.bytes).digest("hex")),
    sourceMap,
    program: text,
  };
  pagesOf.set(loaded, memoryPagesMax);
  return loaded;
}

export interface Changes {
  /** By default, the host carries the variables. */
  readonly kind?: "host" | "variables" | "hooks";
  readonly keep?: readonly string[];
  readonly renames?: readonly { from: string; to: string; beforeMigration: number }[];
  readonly drop?: readonly string[];
  readonly isRollback?: boolean;
  readonly caches?: readonly string[];
}

/** The program carries its variables itself below cluster version 8. */
export const CARRIERS = ["host", "variables"] as const;

let seed = 0;

export class Running {
  readonly solo: Solo;
  report: VariablesReport | undefined;
  blockedTimers: ReadonlyMap<bigint, string> | undefined;
  readonly code: LoadedModule;

  constructor(code: LoadedModule) {
    this.code = code;
    this.solo = new Solo(code, { spec: SPEC });
  }

  /** Returns the text of the reply. */
  ask(content = ""): string {
    this.solo.seed = ++seed;
    this.solo.nowMs += seed;
    const reply = this.solo
      .deliver({ content, flags: FLAG_WANTS_REPLY })
      .effects.find(({ kind }) => kind === "reply");
    return reply !== undefined && "message" in reply
      ? Buffer.from(reply.message.content).toString()
      : "";
  }

  /** Returns a copy with more memory, as a node uses it for an export. */
  copy(): Solo {
    const copy = new Solo({ ...this.code, module: modules.get(EXPORT_PAGES)! }, { spec: SPEC });
    copy.load(this.solo.save(), "image");
    return copy;
  }

  exported(): Buffer {
    return this.copy().exportState(EXPORT_VARIABLES);
  }

  /** Returns the upgraded actor. This one stays as it is. */
  upgrade(code: LoadedModule, changes: Changes = {}): Running {
    const { kind = "host" } = changes;
    const next = new Running(code);
    next.solo.nowMs = this.solo.nowMs;
    let stages: Carried["stages"];
    if (kind === "host") stages = next.carry(this, changes);
    else next.take(kind === "hooks" ? this.copy().exportState() : this.exported(), changes);
    next.report = checked(this.solo, next.solo, next.report!, { ...changes, kind, stages });
    return next;
  }

  /** Takes the memory of the old actor, without the check. */
  carry(
    old: Running,
    { caches = [], ...changes }: Changes = {},
    bytes = old.solo.image().pages,
  ): Carried["stages"] {
    const [from, to] = [old, this].map(({ code }) =>
      new Solo(code, { spec: SPEC }).carryCode(migrationsOf(code), pagesOf.get(code)!),
    );
    const { instance, report, blockedTimers, stages } = carry({
      carriesTimers: true,
      from: from!,
      to: to!,
      bytes,
      changes: { renames: [], drop: [], isRollback: false, ...changes },
      caches,
      seed: ++seed,
      nowMs: old.solo.nowMs,
    });
    this.solo.load({ ...this.solo.save(), image: instance.image() }, "image");
    this.report = report;
    this.blockedTimers = blockedTimers;
    return stages;
  }

  take(exported: Buffer, changes: Changes = {}): void {
    this.solo.seed = ++seed;
    const instructions = {
      kind: "variables",
      renames: [],
      drop: [],
      isRollback: false,
      ...changes,
    };
    const request = Buffer.from(`\x02${JSON.stringify(instructions)}`);
    this.report = parseReport(this.solo.importCarried(request, exported));
  }
}

/** The message "go" runs `change`. Every message is answered with the JSON of `shown`. */
export const agent = (topLevel: string, change: string, shown: string): string => `${topLevel}
export async function onMessage(m, ctx) {
  if (m.text === "go") { ${change} }
  return JSON.stringify(${shown}, (_, v) => (v instanceof Map || v instanceof Set ? [...v] : v));
}`;

export async function changed(files: Files): Promise<Running> {
  const actor = new Running(await build(files));
  actor.ask("go");
  return actor;
}

export const upgrade = async (actor: Running, files: Files, changes?: Changes): Promise<Running> =>
  actor.upgrade(await build(files), changes);
export const shown = (actor: Running, text = ""): unknown => JSON.parse(actor.ask(text));
export const rename = (from: string, to: string, beforeMigration = 0) => ({
  from,
  to,
  beforeMigration,
});
