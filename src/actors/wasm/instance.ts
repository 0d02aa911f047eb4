/** One live WebAssembly instance of an actor: its rewritten module's exports and its memory. */
import { invariant } from "../../base/assert.ts";
import type { LiveMemory } from "../partition/state/actor.ts";
import { GUEST_ADAPTERS } from "./guest-adapters.ts";
import type { GuestAdapter } from "./host/guest-adapter.ts";
import { INSTANCE_BYTES, instanceBytes, templateImage } from "./loaded-module.ts";
import type { LoadedModule } from "./loaded-module.ts";
import {
  changedAmong,
  changedPages,
  copyChanges,
  DELTA_PAGE_BYTES,
  deltaOfPages,
  resetPages,
  writeDelta,
} from "./memory-delta.ts";
import type { DeltaEncoder, GlobalValue, MemoryDelta, MemoryImage } from "./memory-delta.ts";
import { type MovedPages, SharedPages } from "./sharing/shared-pages.ts";
import type { GuestMemory } from "./host/turn-context.ts";
import { HOST_EXPORT, globalSetter } from "./rewrite/host-exports.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";

/** Bytes of memory for each byte of the system's page tables. */
const BYTES_PER_TABLE_BYTE = 512;

/** A memory on its way to an instance on another thread. Plain data. */
export interface TravellingMemory {
  /** Absent if the instance did not share its template. */
  readonly moved?: MovedPages;
  /** Copies of the changed pages that were not moved, the size and the globals. */
  readonly rest: MemoryDelta;
}

export class WasmInstance implements LiveMemory, GuestMemory {
  readonly loaded: LoadedModule;
  readonly module: WebAssembly.Module;
  /** Id of the revision whose module this instance is known to run. Saves looking up the module in each turn. */
  checkedRevision = 0;
  bytes: Buffer;
  /**
   * The undo copy: the memory before the latest turn, as a delta from the template. Kept only if one of the actor's recent turns has
   * failed or was long, and during a turn on another thread.
   */
  undo: MemoryDelta | undefined;
  /** True from the start of a turn on another thread until its result is applied. The actor's memory is `undo` then. */
  isLent = false;
  /** Fuel that turns on other threads have used since the actor's last snapshot. */
  lentFuel = 0;
  /** Index of the instance in the list of LiveInstances; -1 if the instance is not in the list. */
  place = -1;
  /** Bytes that LiveInstances or its pool count for this instance. */
  countedBytes = 0;
  /** Upper bound for the number of pages that were written to for the first time since the last `recount`. */
  uncountedPages = 0;
  /** True if the instance was used since LiveInstances last considered evicting it. */
  isUsed = true;
  readonly exports: WebAssembly.Exports;
  private readonly globals: readonly string[];
  private readonly memory: WebAssembly.Memory;
  private sharedPages: SharedPages | undefined;
  /** Bytes that the instance uses while its memory has the size `baseMemoryBytes`. `usedBytes` adds any growth, and the undo copy. */
  private baseBytes = 0;
  private baseMemoryBytes = 0;
  readonly adapter: GuestAdapter;
  /** Refills the fuel. Called before each turn. */
  readonly begin: (fuel: bigint) => void;
  readonly fuelLeft: () => number;
  readonly depth: () => number;
  /** Charges fuel for a host call. Undefined for modules that release 4974169 has rewritten: their host calls cost no fuel. */
  readonly spend: ((fuel: number) => void) | undefined;

  /** `module` differs from that of `loaded` if the instance has another memory limit. */
  constructor(loaded: LoadedModule, imports: WebAssembly.Imports, module = loaded.module) {
    this.loaded = loaded;
    this.module = module;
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

  /** Bytes of the process's memory that the instance uses, as of the last `recount`. Counts all growth since then as used. */
  get usedBytes(): number {
    if (this.baseBytes === 0) this.recount();
    const undoBytes = this.undo?.content.buffer.byteLength ?? 0;
    return this.baseBytes + this.memoryBytes - this.baseMemoryBytes + undoBytes;
  }

  /** Bytes that an undo copy has to read. */
  get copiedBytes(): number {
    return this.isShared ? this.usedBytes : this.memoryBytes;
  }

  get hasGrown(): boolean {
    return this.memoryBytes > (this.loaded.template?.memoryBytes ?? 0);
  }

  get isShared(): boolean {
    return this.sharedPages !== undefined;
  }

  /** Counts the pages that were written to, if the instance shares its template. */
  recount(): void {
    const { shared, memoryBytes, loaded } = this;
    this.uncountedPages = 0;
    if (shared !== undefined) {
      const ownBytes = shared.own(memoryBytes).length * DELTA_PAGE_BYTES;
      this.baseBytes = INSTANCE_BYTES + ownBytes + memoryBytes / BYTES_PER_TABLE_BYTE;
      this.baseMemoryBytes = memoryBytes;
    } else {
      this.baseBytes = instanceBytes(loaded);
      this.baseMemoryBytes = loaded.template?.memoryBytes ?? (this.baseMemoryBytes || memoryBytes);
    }
  }

  private get shared(): SharedPages | undefined {
    if (this.bytes.length === 0) this.refresh();
    if (this.sharedPages?.isAt(this.bytes) === false) this.sharedPages = undefined;
    return this.sharedPages;
  }

  private get template(): MemoryImage {
    return templateImage(this.loaded, this.loaded.template!);
  }

  /** Returns the offsets of the pages that may differ from the template. All other pages are equal to it. */
  private writtenPages(): number[] {
    return this.shared?.own(this.memoryBytes) ?? changedPages(this.template.pages, this.bytes);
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

  /** Returns the difference from the template, in whole pages. May overwrite the buffer `spare`. */
  changes(spare?: ArrayBufferLike): MemoryDelta {
    const pages = this.writtenPages();
    return deltaOfPages(this.bytes, pages, this.globalValues(), spare);
  }

  globalValues(): GlobalValue[] {
    return this.globals.map((name) => {
      const global = this.exports[name] as WebAssembly.Global | (() => GlobalValue);
      return typeof global === "function" ? global() : (global.value as GlobalValue);
    });
  }

  /** Restores an image. The instance's memory must not be larger than the image. */
  restore(image: MemoryImage): void {
    this.growTo(image.pages.length);
    copyChanges(image.pages, this.bytes);
    this.setGlobals(image.globals);
  }

  /** Gives a new instance the state of its template. `map` replaces the memory's pages by those of the template. */
  share(bytes: number, globals: readonly GlobalValue[], map: (to: Buffer) => SharedPages): void {
    this.growTo(bytes);
    this.sharedPages = map(this.bytes);
    this.setGlobals(globals);
  }

  /** Encodes the difference from the template, see DeltaEncoder. */
  encodeChanges(encoder: DeltaEncoder, templateKey: string): Uint8Array {
    const base = this.template.pages;
    const written = this.writtenPages();
    const pages = this.isShared ? changedAmong(base, this.bytes, written) : written;
    return encoder.encode(base, this.bytes, pages, this.globalValues(), templateKey);
  }

  /**
   * Hands over the memory, for `receive` on another thread. Pages that can't be moved are copied. Afterwards, the content of this
   * instance's memory must not be relied on.
   */
  send(): TravellingMemory {
    const { shared, memoryBytes } = this;
    if (shared === undefined) return { rest: this.changes() };
    const { movableBytes } = shared;
    const written = memoryBytes > movableBytes ? this.writtenPages() : [];
    const grown = written.filter((page) => page >= movableBytes);
    const rest = deltaOfPages(this.bytes, grown, this.globalValues());
    const moved = shared.moveOut(memoryBytes);
    return moved === undefined ? { rest: this.changes() } : { moved, rest };
  }

  /** Like `send`, for a failed turn: returns only the pages that `receive` moved here, without later growth. Undefined if no pages can be moved. */
  sendBack(): TravellingMemory | undefined {
    const moved = this.shared?.moveOut(this.memoryBytes);
    const kept = this.bytes.subarray(0, moved?.bytes);
    return moved && { moved, rest: deltaOfPages(kept, [], this.globalValues()) };
  }

  /** Replaces this instance's memory with one that another instance has sent. This instance's memory must not be larger than the sent one. */
  receive({ moved, rest }: TravellingMemory): void {
    this.growTo(rest.memoryBytes);
    if (moved === undefined) this.reset();
    else this.sharedPages = SharedPages.of(this.bytes, moved);
    this.advance(rest);
  }

  /** Applies a delta. The instance's memory must equal the delta's base. */
  advance(delta: MemoryDelta): void {
    this.growTo(delta.memoryBytes);
    writeDelta(delta, this.bytes);
    this.setGlobals(delta.globals);
  }

  /** Resets memory and globals to the template. Memory beyond the template becomes zeros, because it can't shrink. */
  reset(): void {
    const { pages, globals } = this.template;
    const written = this.writtenPages();
    resetPages(pages, this.bytes, written);
    this.setGlobals(globals);
  }

  /** Zeroes the free pages after the template. Snapshots and undo copies omit zeros, and a shared memory needs no space for them. */
  clearFreePages(): void {
    const { shared, loaded } = this;
    for (const [start, to] of this.adapter.freePages?.() ?? []) {
      const from = Math.max(start, loaded.template?.memoryBytes ?? 0);
      if (from >= to) continue;
      if (shared === undefined) this.bytes.fill(0, from, to);
      else shared.discard(from, to);
    }
    this.uncountedPages = Infinity;
  }

  /** Copies the memory and globals from another instance of the same code. If this memory is larger, its extra pages stay unchanged. */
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
