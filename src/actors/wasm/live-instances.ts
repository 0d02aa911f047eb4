/**
 * Limits the memory that the actors of one worker use, and evicts idle actors from memory.
 *
 * Owns the list of actors with live memory, and the pool of instances for reuse.
 * 1. An actor is in the list exactly while it has live memory.
 * 2. Only idle actors are evicted, and only if they can be restored from their image and the log. Actors that were not
 *    used recently are evicted first.
 * 3. The instances in the list and in the pool together stay within the worker's limits, as long as actors can be
 *    evicted. The number of instances is limited, too, because the operating system limits how many memories a process
 *    can map. V8 ends the process at that limit.
 * 4. To free space, actors of a namespace that uses a small share of the limits are evicted only if the larger namespaces had no actor to evict.
 */
import { Counts } from "../../base/collections/counts.ts";
import { RESERVED_SHARE } from "../../base/reserved-share.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import type { Actor } from "../partition/state/actor.ts";
import { countMemory } from "../partition/state/quota-use.ts";
import type { WasmInstance } from "./instance.ts";
import { InstancePool } from "./instance-pool.ts";
import { instanceBytes } from "./loaded-module.ts";
import type { LoadedModule } from "./loaded-module.ts";
import { systemCalls } from "./sharing/system-calls.ts";

/** Limits for the live instances of one worker. They are the worker's share of the node's limits. */
export interface LiveInstanceBounds {
  readonly actorsMax: number;
  readonly bytesMax: number;
}

export interface LiveInstancePorts {
  /** Called before an actor is evicted from memory. */
  leaving(actor: Actor): void;
  /** Calls `work` once when the worker has nothing to do. If absent, actors are evicted only when their space is needed. */
  whenIdle?: ((work: () => void) => void) | undefined;
}

/** The share of `bytesMax` that the pool may use when idle actors are evicted. */
const POOL_SHARE = 0.125;
/**
 * Dropped memory may grow to this share of `bytesMax` before the garbage is collected. V8 itself would collect it too
 * late on a small machine.
 */
const GARBAGE_SHARE = 0.25;
/**
 * A sweep runs the garbage collector if the garbage exceeds this size, because V8 itself collects nothing while the node is idle.
 * The garbage must also exceed the size of the live instances, because a collection takes long when they are large.
 */
const IDLE_GARBAGE_BYTES = 64 * 1024 * 1024;
/** The share of the used bytes that is freed when the process is short of memory. */
const RELIEF_SHARE = 0.25;
/** `relieve` never lowers the memory limit below this share of `bytesMax`. */
const LIMIT_SHARE_MIN = 0.125;
/** After `relieve` has lowered the memory limit, each actor that gets an instance raises the limit again by this share of the instance's size. */
const RISE_SHARE = 0.125;
/** From this size on, evicting an actor takes several times as long as waking one. So such actors are evicted in advance, while the worker is idle. */
const EARLY_EVICTION_BYTES = 1024 * 1024;
/**
 * An instance that shares its template has its written pages recounted when it may have gained this many pages, plus one for each
 * UNCOUNTED_STEP_BYTES of its memory. At that rate, recounting takes less time than the operating system needed to allocate the new pages.
 */
const UNCOUNTED_PAGES_MAX = 8;
const UNCOUNTED_STEP_BYTES = 256 * 1024;
const NONE: ReadonlySet<string> = new Set();

export class LiveInstances {
  private readonly bounds: LiveInstanceBounds;
  private readonly ports: LiveInstancePorts;
  private readonly actors: Actor[] = [];
  readonly pool = new InstancePool();
  /** For each module whose template is shared, the size of the instance that was recounted last. Serves as the estimate for the next instance. */
  private readonly expectedBytes = new WeakMap<LoadedModule, number>();
  /** Bytes of all instances in the list. */
  private bytes = 0;
  private readonly actorsByNamespace = new Counts();
  private readonly bytesByNamespace = new Counts();
  /**
   * The current limit for the bytes of the instances. `relieve` lowers it, because the process then needs more memory for other things
   * than expected. The limit rises again as actors get instances, up to `bounds.bytesMax`.
   */
  private bytesMax: number;
  /** Bytes of the instances and buffers that were dropped since the last garbage collection. */
  private garbageBytes = 0;
  /** Index at which the next search for an actor to evict begins. */
  private hand = 0;
  /** Number of evictions left that don't spare small namespaces. Set when the large ones had no actor to evict, as finding that out scans all actors. */
  private unsparedEvictions = 0;
  /** The module for whose next instance `expect` will free space when the worker is idle. */
  private awaited: LoadedModule | undefined;

  constructor(bounds: LiveInstanceBounds, ports: LiveInstancePorts) {
    this.bounds = bounds;
    this.bytesMax = bounds.bytesMax;
    this.ports = ports;
  }

  /** Adds an actor that has got live memory. If the actor is already in the list, updates the size of its memory. */
  add(actor: Actor): void {
    const instance = actor.live as WasmInstance | undefined;
    if (instance === undefined) return;
    const { usedBytes } = instance;
    if (instance.place < 0) {
      if (this.garbageBytes > this.bounds.bytesMax * GARBAGE_SHARE) this.collectGarbage();
      instance.place = this.actors.push(actor) - 1;
      instance.countedBytes = 0;
      this.actorsByNamespace.add(actor.agent.namespace, 1);
      this.bytesMax = Math.min(this.bounds.bytesMax, this.bytesMax + usedBytes * RISE_SHARE);
    }
    if (usedBytes !== instance.countedBytes) this.count(actor, usedBytes - instance.countedBytes);
    instance.countedBytes = usedBytes;
    countMemory(actor, instance.memoryBytes);
  }

  /** Like `add`, after guest code has run. `ranElsewhere` forces a recount of written pages, because the page faults of another thread are unknown. */
  ran(actor: Actor, ranElsewhere = false): void {
    const instance = actor.live as WasmInstance | undefined;
    if (instance?.isShared === true) {
      instance.uncountedPages += ranElsewhere ? Infinity : systemCalls().newFaults();
      const pagesMax = UNCOUNTED_PAGES_MAX + instance.memoryBytes / UNCOUNTED_STEP_BYTES;
      if (instance.uncountedPages > pagesMax) {
        instance.recount();
        this.expectedBytes.set(instance.loaded, instance.usedBytes);
      }
    }
    this.add(actor);
  }

  /** Drops the actor's memory. */
  drop(actor: Actor): void {
    const instance = actor.live as WasmInstance | undefined;
    actor.live = undefined;
    countMemory(actor, 0);
    if (instance === undefined || instance.place < 0) return;
    const last = this.actors.pop()!;
    if (last !== actor) {
      this.actors[instance.place] = last;
      (last.live as WasmInstance).place = instance.place;
    }
    instance.place = -1;
    this.actorsByNamespace.add(actor.agent.namespace, -1);
    this.count(actor, -instance.countedBytes);
    this.garbageBytes += instance.countedBytes;
  }

  private count({ agent }: Actor, bytes: number): void {
    this.bytes += bytes;
    this.bytesByNamespace.add(agent.namespace, bytes);
  }

  /** Drops the actor's memory, and keeps its instance for another actor. */
  recycle(actor: Actor): void {
    const instance = actor.live as WasmInstance | undefined;
    this.drop(actor);
    if (instance !== undefined && this.pool.give(instance))
      this.garbageBytes -= instance.countedBytes;
  }

  /** Called after buffers of this size were dropped. */
  dropped(bytes: number): void {
    this.garbageBytes += bytes;
  }

  /**
   * Frees space for one more instance of the module, whose memory will have `memoryBytes` or the size of the template.
   * Returns false if no actor can be evicted.
   */
  makeSpace(loaded: LoadedModule, memoryBytes = 0): boolean {
    if (!this.fits(1, this.bytesOfNew(loaded))) this.expect(loaded);
    return this.evictFor(loaded, memoryBytes);
  }

  /** Makes space for another actor of the module when the worker is idle. */
  private expect(loaded: LoadedModule): void {
    if (this.bytesOfNew(loaded) < EARLY_EVICTION_BYTES) return;
    const isWaiting = this.awaited !== undefined;
    this.awaited = loaded;
    if (isWaiting) return;
    this.ports.whenIdle?.(() => {
      this.evictFor(this.awaited!, 0);
      this.awaited = undefined;
    });
  }

  private evictFor(loaded: LoadedModule, memoryBytes: number): boolean {
    if (this.hasSpace(loaded, memoryBytes)) return true;
    const { actorsByNamespace, bytesByNamespace } = this;
    const names = [...actorsByNamespace.names()];
    const small = new Set(
      names.filter(
        (name) =>
          actorsByNamespace.of(name) <= this.bounds.actorsMax * RESERVED_SHARE &&
          bytesByNamespace.of(name) <= this.bytesMax * RESERVED_SHARE,
      ),
    );
    if (small.size > 0 && small.size < names.length && --this.unsparedEvictions < 0) {
      if (this.evictExcept(small, loaded, memoryBytes)) return true;
      this.unsparedEvictions = this.actors.length * RESERVED_SHARE;
    }
    return this.evictExcept(NONE, loaded, memoryBytes);
  }

  private evictExcept(
    spared: ReadonlySet<string>,
    loaded: LoadedModule,
    memoryBytes: number,
  ): boolean {
    const { pool } = this;
    for (let looks = 2 * this.actors.length; !this.hasSpace(loaded, memoryBytes); looks--) {
      if (pool.count > 1 || (pool.count === 1 && !pool.has(loaded, memoryBytes))) {
        this.clearPool();
      } else if (looks <= 0 || this.actors.length === 0) return false;
      else this.letNextLeave((left) => left === loaded && pool.count === 0, spared);
    }
    return true;
  }

  private hasSpace(loaded: LoadedModule, memoryBytes: number): boolean {
    if (this.pool.has(loaded, memoryBytes)) return this.fits(0, 0);
    return this.fits(1, this.bytesOfNew(loaded));
  }

  private fits(moreInstances: number, moreBytes: number): boolean {
    const { actors, pool, bounds } = this;
    const count = actors.length + pool.count + moreInstances;
    return count <= bounds.actorsMax && this.bytes + pool.bytes + moreBytes <= this.bytesMax;
  }

  private bytesOfNew(loaded: LoadedModule): number {
    try {
      return this.expectedBytes.get(loaded) ?? instanceBytes(loaded);
    } catch {
      // `instanceBytes` creates an instance the first time. If the system refuses that, it will refuse the actor's instance too, and that error is reported.
      return loaded.template?.memoryBytes ?? 0;
    }
  }

  /**
   * Drops the pooled instances that no actor needed since the last sweep, and evicts the actors that were not used. Called
   * regularly.
   */
  sweep(): void {
    this.unsparedEvictions = 0;
    this.clearPool();
    const poolBytesMax = this.bounds.bytesMax * POOL_SHARE;
    const isPooled = (): boolean => this.pool.bytes < poolBytesMax;
    for (const actor of [...this.actors]) this.tryLeave(actor, isPooled);
    if (this.garbageBytes > Math.max(IDLE_GARBAGE_BYTES, this.bytes)) this.collectGarbage();
  }

  clearPool(): void {
    this.garbageBytes += this.pool.bytes;
    this.pool.clear();
  }

  /** Frees part of the memory that live and pooled instances use. Called when the process is short of memory. */
  relieve(): void {
    this.clearPool();
    this.bytesMax = Math.max(
      this.bounds.bytesMax * LIMIT_SHARE_MIN,
      this.bytes * (1 - RELIEF_SHARE),
    );
    for (let looks = 2 * this.actors.length; looks > 0 && this.bytes > this.bytesMax; looks--) {
      this.letNextLeave(() => false);
    }
    this.collectGarbage();
  }

  /** The modules of the live instances. */
  get modules(): ReadonlySet<LoadedModule> {
    return new Set(this.actors.map(({ live }) => (live as WasmInstance).loaded));
  }

  /** The revisions of the actors with live memory. */
  get revisions(): AgentRevision[] {
    return this.actors.map(({ revision }) => revision);
  }

  collectGarbage(): void {
    this.garbageBytes = 0;
    globalThis.gc?.();
  }

  private letNextLeave(isPooled: (loaded: LoadedModule) => boolean, spared = NONE): void {
    if (this.hand >= this.actors.length) this.hand = 0;
    const actor = this.actors[this.hand]!;
    if (spared.has(actor.agent.namespace) || !this.tryLeave(actor, isPooled)) this.hand++;
  }

  private tryLeave(actor: Actor, isPooled: (loaded: LoadedModule) => boolean): boolean {
    const instance = actor.live as WasmInstance;
    const { phase, agent, unwritten } = actor;
    const mayLeave = phase.kind === "idle" && !agent.isEphemeral && unwritten === 0;
    if (instance.isUsed || !mayLeave) {
      instance.isUsed = false;
      return false;
    }
    this.ports.leaving(actor);
    if (isPooled(instance.loaded)) this.recycle(actor);
    else this.drop(actor);
    return true;
  }
}
