/**
 * A compiled module with the data that its instances need. This is plain data, which the main thread sends to every
 * worker.
 */
import type { GuestKind } from "../agent/agent-revision.ts";
import { writeDelta } from "./memory-delta.ts";
import type { MemoryDelta, MemoryImage } from "./memory-delta.ts";
import type { Library } from "./python/library.ts";
import { withMemoryLimit, withStrictGrowth } from "./rewrite/memory-limit.ts";
import { HOST_EXPORT } from "./rewrite/host-exports.ts";

export interface LoadedModule {
  readonly module: WebAssembly.Module;
  /** The bytes of the module, in shared memory. Needed to compile it with another memory limit. */
  readonly bytes?: Uint8Array | undefined;
  readonly guestKind: GuestKind;
  /** Export names of the mutable globals. */
  readonly globals: readonly string[];
  /** True if an actor's memory can be restored only by replay and not from an image. */
  readonly replayOnly?: boolean;
  /**
   * The difference between the memory of a new instance and the memory of an initialised one. Undefined for modules
   * with `replayOnly`, because each of their instances runs the initialisation.
   */
  readonly template?: MemoryDelta | undefined;
  /** The source map from the program to its author's files; undefined for a module without a program. */
  readonly sourceMap?: string | undefined;
  /** The text of a program in JavaScript. The check of an upgrade reads the names of its variables from it. */
  readonly program?: Uint8Array | undefined;
  /** The files of a program in Python: a blob in shared memory, or the library itself during a deployment. */
  readonly library?: Uint8Array | Library | undefined;
}

/** Caches modules that were compiled with a higher memory limit, keyed by the original module and then by the limit. */
const larger = new WeakMap<WebAssembly.Module, Map<number, WebAssembly.Module>>();

/** Returns the module with the memory limit `pagesMax` instead of `before`. The result is cached per thread. */
export function largerModule(
  loaded: LoadedModule,
  before: number,
  pagesMax: number,
): WebAssembly.Module {
  const compile = (): WebAssembly.Module =>
    new WebAssembly.Module(withStrictGrowth(withMemoryLimit(loaded.bytes!, before, pagesMax)));
  return larger.getOrInsert(loaded.module, new Map()).getOrInsertComputed(pagesMax, compile);
}

const images = new WeakMap<MemoryDelta, MemoryImage>();

/**
 * Returns the whole memory of an initialised instance. An actor's image contains only the differences from this memory.
 * The result is cached per thread.
 */
export function templateImage(loaded: LoadedModule, template: MemoryDelta): MemoryImage {
  let image = images.get(template);
  if (image === undefined) {
    const pages = Buffer.alloc(template.memoryBytes);
    pages.set(freshMemory(loaded.module));
    writeDelta(template, pages);
    image = { pages, globals: template.globals };
    images.set(template, image);
  }
  return image;
}

/** Replaces the cached result of `templateImage`. `pages` must have the same content as the buffer that it replaces. */
export function replaceTemplateImage(template: MemoryDelta, pages: Buffer): void {
  images.set(template, { pages, globals: template.globals });
}

export function forgetTemplateImage(template: MemoryDelta): void {
  images.delete(template);
}

const SYSTEM_PAGE_BYTES = 4096;
/**
 * Bytes that one instance uses in addition to its WebAssembly memory, for tables, compiled wrappers and objects.
 * Measured with QuickJS.
 */
export const INSTANCE_BYTES = 128 * 1024;

const sizes = new WeakMap<LoadedModule, number>();

/**
 * Returns the number of bytes that a new instance with a copy of its template uses. Counts only memory pages that were written to, because the
 * operating system allocates no others. Later growth is counted separately.
 */
export function instanceBytes(loaded: LoadedModule): number {
  let bytes = sizes.get(loaded);
  if (bytes === undefined) {
    const { template } = loaded;
    const pages =
      template === undefined ? freshMemory(loaded.module) : templateImage(loaded, template).pages;
    bytes = INSTANCE_BYTES + usedPages(pages) * SYSTEM_PAGE_BYTES;
    sizes.set(loaded, bytes);
  }
  return bytes;
}

function usedPages(memory: Uint8Array): number {
  const zeros = Buffer.alloc(SYSTEM_PAGE_BYTES);
  let used = 0;
  for (let at = 0; at < memory.length; at += SYSTEM_PAGE_BYTES)
    if (zeros.compare(memory, at, at + SYSTEM_PAGE_BYTES) !== 0) used++;
  return used;
}

/**
 * Returns the memory of a new instance, which contains only the module's data segments. Instantiation runs no guest
 * code.
 */
function freshMemory(module: WebAssembly.Module): Uint8Array {
  const imports: Record<string, Record<string, () => void>> = {};
  for (const { module: from, name } of WebAssembly.Module.imports(module)) {
    (imports[from] ??= {})[name] = () => undefined;
  }
  const { exports } = new WebAssembly.Instance(module, imports);
  return new Uint8Array((exports[HOST_EXPORT.memory] as WebAssembly.Memory).buffer);
}
