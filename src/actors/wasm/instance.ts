/** One live WebAssembly instance of an actor: its rewritten module's exports and its memory. */
import { invariant } from "../../base/assert.ts";
import type { LiveMemory } from "../partition/state/actor.ts";
import { GUEST_ADAPTERS } from "./guest-adapters.ts";
import type { GuestAdapter } from "./host/guest-adapter.ts";
import type { LoadedModule } from "./loaded-module.ts";
import { copyChanges, writeDelta } from "./memory-delta.ts";
import type { DeltaEncoder, GlobalValue, MemoryDelta, MemoryImage } from "./memory-delta.ts";
import type { GuestMemory } from "./host/turn-context.ts";
import { HOST_EXPORT, globalSetter } from "./rewrite/host-exports.ts";

export const PAGE_BYTES = 65536;

export class WasmInstance implements LiveMemory, GuestMemory {
  readonly loaded: LoadedModule;
  /** Revision whose module the instance is known to have. It spares a look-up in each turn. */
  checkedRevision = 0;
  bytes: Buffer;
  /** A copy of the memory before the latest turn. It exists only if a turn of the actor has failed recently. */
  undo: MemoryImage | undefined;
  /** Index of the instance in the list of LiveInstances; -1 if the instance is not in the list. */
  place = -1;
  /**
   * Bytes that LiveInstances counts for this instance. `countedMemoryBytes` is the size of the memory at the time of
   * this count.
   */
  countedBytes = 0;
  countedMemoryBytes = 0;
  /** True if the instance was used since LiveInstances last considered evicting it. */
  isUsed = true;
  readonly exports: WebAssembly.Exports;
  private readonly globals: readonly string[];
  private readonly memory: WebAssembly.Memory;
  readonly adapter: GuestAdapter;
  /** Refills the fuel. Called before each turn. */
  readonly begin: (fuel: bigint) => void;
  readonly fuelLeft: () => number;
  readonly depth: () => number;
  /** Undefined for modules that the release 4974169 has rewritten: their host calls cost no fuel. */
  readonly spend: ((fuel: number) => void) | undefined;

  /** `module` differs from that of `loaded` if the instance has another memory limit. */
  constructor(loaded: LoadedModule, imports: WebAssembly.Imports, module = loaded.module) {
    this.loaded = loaded;
    this.globals = loaded.globals;
    this.exports = new WebAssembly.Instance(module, imports).exports;
    this.memory = this.exports[HOST_EXPORT.memory] as WebAssembly.Memory;
    this.begin = this.exports[HOST_EXPORT.begin] as (fuel: bigint) => void;
    this.fuelLeft = this.exports[HOST_EXPORT.fuel] as () => number;
    this.depth = this.exports[HOST_EXPORT.depth] as () => number;
    this.spend = this.exports[HOST_EXPORT.spend] as typeof this.spend;
    this.bytes = Buffer.from(this.memory.buffer);
    this.adapter = GUEST_ADAPTERS[loaded.guestKind].open(this.exports, this);
  }

  get memoryBytes(): number {
    if (this.bytes.length === 0) this.refresh();
    return this.bytes.length;
  }

  /** Renews `bytes`. Growing the memory detaches the old buffer, whose length becomes 0. */
  refresh(): void {
    this.bytes = Buffer.from(this.memory.buffer);
  }

  /** Runs the start function and `_initialize`. Only for new instances that are not restored from an image. */
  initialize(fuel: bigint): void {
    (this.exports[HOST_EXPORT.initialize] as (fuel: bigint) => void)(fuel);
  }

  image(): MemoryImage {
    return {
      pages: Buffer.from(new Uint8Array(this.memory.buffer).slice().buffer),
      globals: this.globalValues(),
    };
  }

  /** Copies the memory to `undo`. An older copy there makes this fast, because only the differences are copied. */
  keepUndo(): void {
    const pages = this.undo?.pages;
    if (pages === undefined || pages.length !== this.memoryBytes) {
      this.undo = this.image();
      return;
    }
    copyChanges(this.bytes, pages);
    this.undo = { pages, globals: this.globalValues() };
  }

  globalValues(): GlobalValue[] {
    return this.globals.map((name) => {
      const global = this.exports[name] as WebAssembly.Global | (() => GlobalValue);
      return typeof global === "function" ? global() : (global.value as GlobalValue);
    });
  }

  /** Restores an image into this instance, which must be new. */
  restore(image: MemoryImage): void {
    this.growTo(image.pages.length);
    this.bytes.set(image.pages);
    this.setGlobals(image.globals);
  }

  /** Encodes the difference between the memory image `base` and the current memory, see DeltaEncoder. */
  encodeChanges(encoder: DeltaEncoder, base: MemoryImage, baseSha256: string): Uint8Array {
    this.refresh();
    return encoder.encode(base.pages, this.bytes, this.globalValues(), baseSha256);
  }

  /** Applies a delta. The instance's memory must equal the delta's base. */
  advance(delta: MemoryDelta): void {
    this.growTo(delta.memoryBytes);
    writeDelta(delta, this.bytes);
    this.setGlobals(delta.globals);
  }

  /** Resets memory and globals to an image, whatever they were before. Returns false if the memory has another size. */
  resetTo(image: MemoryImage): boolean {
    this.refresh();
    if (this.bytes.length !== image.pages.length) return false;
    copyChanges(image.pages, this.bytes);
    this.setGlobals(image.globals);
    this.undo = undefined;
    this.isUsed = true;
    return true;
  }

  /** Takes the memory and globals of another instance of the same code. Memory beyond the other's stays as it is. */
  copyFrom(other: WasmInstance): void {
    const { memoryBytes } = other;
    this.growTo(Math.max(memoryBytes, this.memoryBytes));
    copyChanges(other.bytes, this.bytes.subarray(0, memoryBytes));
    this.setGlobals(other.globalValues());
  }

  private growTo(bytes: number): void {
    const missing = bytes - this.memoryBytes;
    invariant(missing >= 0, "a fresh instance is not larger than an image of one");
    if (missing > 0) this.memory.grow(missing / PAGE_BYTES);
    this.refresh();
  }

  private setGlobals(values: readonly GlobalValue[]): void {
    this.globals.forEach((name, i) => {
      const global = this.exports[name] as WebAssembly.Global | (() => GlobalValue);
      if (typeof global === "function") {
        (this.exports[globalSetter(name)] as (bits: GlobalValue) => void)(values[i]!);
      } else {
        global.value = values[i];
      }
    });
  }
}
