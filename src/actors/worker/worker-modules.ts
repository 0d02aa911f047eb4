/**
 * The modules that a worker has in memory. The main thread sends those of the stable and canary revisions in advance, and any other on request.
 *
 * Owns the modules, and the requests in flight with their waiters.
 * 1. Each waiter is called once: when the module has arrived, when it can't be loaded, or when its revision was deleted.
 * 2. A module stays the same object while it is in memory, because instances and caches are matched with it by identity.
 */
import { type AgentRevision, memoryKeyOf, templateKeyOf } from "../agent/agent-revision.ts";
import { HostFailure } from "../partition/turns/host-failures.ts";
import type { LoadedModule } from "../wasm/loaded-module.ts";

export type ModuleMessage =
  /** `sha256` is a result of `templateKeyOf`. */
  | { readonly kind: "module"; readonly sha256: string; readonly module: LoadedModule }
  /** Answer to `load-module` if the module can't be read. */
  | { readonly kind: "module-failed"; readonly revision: number; readonly reason: string }
  /** Lists the keys of the modules of all stable and canary revisions. These modules are never released. */
  | { readonly kind: "current-modules"; readonly keys: readonly string[] };

interface KeptModule {
  readonly module: LoadedModule;
  /** Whether the module has arrived or was needed since the last call of `release`. */
  isUsed: boolean;
}

interface ModuleRequest {
  readonly key: string;
  readonly missing: HostFailure;
  readonly waiters: ((failure?: string) => void)[];
}

export class WorkerModules {
  readonly #request: (revision: number) => void;
  readonly #modules = new Map<string, KeptModule>();
  /** By the id of the revision. */
  readonly #requests = new Map<number, ModuleRequest>();
  #current: ReadonlySet<string> = new Set();

  /** `request` asks the main thread for the module of a revision. */
  constructor(request: (revision: number) => void) {
    this.#request = request;
  }

  take(message: ModuleMessage): void {
    switch (message.kind) {
      case "module": {
        const { sha256, module } = message;
        this.#modules.getOrInsert(sha256, { module, isUsed: true }).isUsed = true;
        for (const [id, { key }] of [...this.#requests]) if (key === sha256) this.#end(id);
        break;
      }
      case "module-failed":
        this.#end(message.revision, message.reason);
        break;
      case "current-modules":
        this.#current = new Set(message.keys);
        break;
    }
  }

  #end(revision: number, failure?: string): void {
    const { waiters = [] } = this.#requests.get(revision) ?? {};
    this.#requests.delete(revision);
    for (const goOn of waiters) goOn(failure);
  }

  has(revision: AgentRevision): boolean {
    return this.#modules.has(templateKeyOf(revision));
  }

  /** Returns the revision's module. If it is not in memory, requests it, and returns a failure with which the caller can wait for it. */
  find(revision: AgentRevision): LoadedModule | HostFailure {
    const key = templateKeyOf(revision);
    const kept = this.#modules.get(key);
    if (kept === undefined) return (this.#requests.get(revision.id) ?? this.#ask(revision)).missing;
    kept.isUsed = true;
    return kept.module;
  }

  #ask(revision: AgentRevision): ModuleRequest {
    const waiters: ModuleRequest["waiters"] = [];
    const text = `the module of revision ${revision.id} is not loaded`;
    const missing = new HostFailure(text, (goOn) => void waiters.push(goOn));
    const request = { key: templateKeyOf(revision), missing, waiters };
    this.#requests.set(revision.id, request);
    this.#request(revision.id);
    return request;
  }

  /** Called after a deletion of revisions. Drops their modules, and lets their waiters continue, because an upgrade skips deleted intermediate versions. */
  forget(before: readonly AgentRevision[], existing: readonly AgentRevision[]): void {
    const keys = new Set(existing.map(templateKeyOf));
    for (const key of this.#modules.keys()) if (!keys.has(key)) this.#modules.delete(key);
    for (const { id } of new Set(before).difference(new Set(existing))) this.#end(id);
  }

  /**
   * Drops the modules that were not needed since the last call, except the current ones and those that actors on the revisions `live` may use:
   * an actor's instance and replay may be of any revision with the same memory. Returns false if no module was dropped.
   */
  release(live: readonly AgentRevision[], existing: readonly AgentRevision[]): boolean {
    const memories = new Set(live.map(memoryKeyOf));
    const needed = new Set(
      existing.filter((one) => memories.has(memoryKeyOf(one))).map(templateKeyOf),
    );
    const { size } = this.#modules;
    for (const [key, kept] of this.#modules) {
      if (!kept.isUsed && !needed.has(key) && !this.#current.has(key)) this.#modules.delete(key);
      kept.isUsed = false;
    }
    return this.#modules.size < size;
  }
}
