/** Loads the modules of revisions from their blobs, and caches them. */
import { invariant } from "../../base/assert.ts";
import { templateKeyOf } from "../agent/agent-revision.ts";
import type { LoadedModule } from "./loaded-module.ts";
import { decodeDelta } from "./memory-delta.ts";
import { withStrictGrowth } from "./rewrite/memory-limit.ts";
import type { RevisionRecord } from "../agent/agent-records.ts";

type CompiledModule = Pick<LoadedModule, "module" | "bytes">;

export class ModuleCache {
  readonly #blob: (sha256: string) => Promise<Uint8Array>;
  readonly #compiled = new Map<string, Promise<CompiledModule>>();
  readonly #modules = new Map<string, LoadedModule>();
  readonly #loading = new Map<string, Promise<LoadedModule>>();
  /** The revisions that were passed to `load` since the last call of `releaseUnused`. */
  readonly #used = new Map<number, RevisionRecord>();

  /** `blob` loads a blob by its hash, and rejects if the blob is missing. */
  constructor(blob: (sha256: string) => Promise<Uint8Array>) {
    this.#blob = blob;
  }

  /** The loaded modules. The key is the result of templateKeyOf. */
  get all(): ReadonlyMap<string, LoadedModule> {
    return this.#modules;
  }

  get(key: string): LoadedModule {
    const module = this.#modules.get(key);
    invariant(module !== undefined, `module ${key} is loaded`);
    return module;
  }

  /** Returns the revision's module. Concurrent calls share one read. */
  async load(record: RevisionRecord): Promise<LoadedModule> {
    const key = templateKeyOf(record);
    this.#used.set(record.id, record);
    const read = (): Promise<LoadedModule> =>
      this.#read(record).finally(() => this.#loading.delete(key));
    return this.#modules.get(key) ?? this.#loading.getOrInsertComputed(key, read);
  }

  async #read(record: RevisionRecord): Promise<LoadedModule> {
    const { moduleSha256, templateSha256, sourceMapSha256, guestKind, globals, replayOnly } =
      record;
    const { module, bytes } = await this.#compiledModule(moduleSha256);
    const template =
      templateSha256 === undefined
        ? undefined
        : decodeDelta(shared(await this.#blob(templateSha256)), moduleSha256);
    const sourceMap =
      sourceMapSha256 === undefined
        ? undefined
        : Buffer.from(await this.#blob(sourceMapSha256)).toString();
    const library = record.library && shared(await this.#blob(record.library.sha256));
    const program =
      guestKind === "quickjs" ? shared(await this.#blob(record.originalSha256)) : undefined;
    const code = { module, bytes, template, sourceMap, library, program };
    const loaded = { ...code, guestKind, globals, replayOnly };
    this.#modules.set(templateKeyOf(record), loaded);
    return loaded;
  }

  /** Drops the modules that were not asked for since the last call, except those of `kept`. Returns false if none was dropped. */
  releaseUnused(kept: readonly RevisionRecord[]): boolean {
    const { size } = this.#modules;
    this.keepOnly([...kept, ...this.#used.values()]);
    this.#used.clear();
    return this.#modules.size < size;
  }

  /** Drops the modules that none of these revisions needs. */
  keepOnly(revisions: readonly RevisionRecord[]): void {
    const templates = new Set(revisions.map(templateKeyOf));
    const modules = new Set(revisions.map(({ moduleSha256 }) => moduleSha256));
    for (const key of this.#modules.keys()) if (!templates.has(key)) this.#modules.delete(key);
    for (const key of this.#compiled.keys()) if (!modules.has(key)) this.#compiled.delete(key);
  }

  /**
   * Returns the compiled module with this hash, from a cache if possible. Several agents can share a module: agents in
   * TypeScript run in the same interpreter and differ only in their initial memory.
   */
  async #compiledModule(sha256: string): Promise<CompiledModule> {
    try {
      return await this.#compiled.getOrInsertComputed(sha256, async () => {
        const stored = await this.#blob(sha256);
        const bytes = shared(stored);
        // Compiles the module on other threads, because a large module takes seconds.
        return { module: await WebAssembly.compile(withStrictGrowth(stored)), bytes };
      });
    } catch (error) {
      this.#compiled.delete(sha256);
      throw error;
    }
  }
}

/** Copies the bytes into shared memory, which all threads can read. */
function shared(bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(new SharedArrayBuffer(bytes.length));
  copy.set(bytes);
  return copy;
}
