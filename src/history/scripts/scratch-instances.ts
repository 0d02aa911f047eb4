/**
 * Owns the instances in which scripts run. Each gets a copy of an actor's memory before each script, so whatever an earlier
 * script has done to it, also in a trap, is gone.
 */
import {
  largerModule,
  type LoadedModule,
  PAGE_BYTES,
  WasmInstance,
} from "../../actors/wasm/index.ts";

/**
 * Pages by which a reused instance may be larger than the actor, because a memory can't shrink. The allocators of both
 * interpreters leave such pages alone, and ask for new ones after them.
 */
const SPARE_PAGES_MAX = 32;
/** A search meets the actors of a few revisions in turn. */
const INSTANCES_MAX = 4;

export class ScratchInstances {
  private readonly extraPages: number;
  private readonly instances = new Map<WebAssembly.Module, WasmInstance>();

  /** `extraBytes` is the memory that a script gets beyond the actor's limit. */
  constructor(extraBytes: number) {
    this.extraPages = Math.ceil(extraBytes / PAGE_BYTES) + SPARE_PAGES_MAX;
  }

  /** `pagesMax` is the limit that the module of `source` was rewritten with. */
  copyOf(source: WasmInstance, pagesMax: number, imports: WebAssembly.Imports): WasmInstance {
    const { instances } = this;
    const pages = source.memoryBytes / PAGE_BYTES;
    const module = this.moduleFor(source.loaded, pagesMax, pages);
    let instance = instances.get(module);
    if (instance === undefined || instance.memoryBytes / PAGE_BYTES > pages + SPARE_PAGES_MAX) {
      if (instances.size >= INSTANCES_MAX) instances.clear();
      instances.set(module, (instance = new WasmInstance(source.loaded, imports, module)));
    }
    instance.copyFrom(source);
    return instance;
  }

  private moduleFor(loaded: LoadedModule, pagesMax: number, pages: number): WebAssembly.Module {
    // An actor may be older than its limit. Rounds up, so that few modules are compiled.
    const own = pages > pagesMax ? 2 ** Math.ceil(Math.log2(pages)) : pagesMax;
    return largerModule(loaded, pagesMax, own + this.extraPages);
  }
}
