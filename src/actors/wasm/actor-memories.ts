/**
 * Gives actors their instances, and keeps the copies from which their memories are restored.
 *
 * 1. After a failed turn, the actor's memory is restored from a copy that was made before the turn, or by replay.
 * 2. From the start of a turn on another thread until its result is applied, the instance is lent, and the actor's memory
 *    is the copy from before the turn. A caller that needs an instance meanwhile gets a new one, and the turn's result is then discarded.
 */
import {
  type AgentRevision,
  type GuestKind,
  hasSameMemory,
  templateKeyOf,
} from "../agent/agent-revision.ts";
import type { Actor } from "../partition/state/actor.ts";
import { workbenchOf } from "./upgrade/carry/index.ts";
import { GUEST_ADAPTERS } from "./guest-adapters.ts";
import type { TurnContext } from "./host/turn-context.ts";
import { type TravellingMemory, WasmInstance } from "./instance.ts";
import type { LiveInstances } from "./live-instances.ts";
import { largerModule, type LoadedModule } from "./loaded-module.ts";
import { DeltaEncoder, decodeDelta } from "./memory-delta.ts";
import type { MemoryDelta, MemoryImage } from "./memory-delta.ts";
import type { SharedTemplates } from "./sharing/shared-templates.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";

/**
 * After a failed turn, the actor's memory is copied before each of this many turns. If one of them fails as well, the memory is
 * restored from the copy instead of by a replay.
 */
const GUARDED_TURNS = 16;

export interface MemoryPorts {
  readonly turn: TurnContext;
  readonly live: LiveInstances;
  /** Undefined if each instance gets a copy of its template. */
  readonly templates: SharedTemplates | undefined;
  module(revision: AgentRevision): LoadedModule;
}

export class ActorMemories {
  private readonly ports: MemoryPorts;
  private readonly live: LiveInstances;
  private readonly imports = new Map<GuestKind, WebAssembly.Imports>();
  private readonly encoder = new DeltaEncoder();
  /** Buffer that is reused for the undo copy of the next lent instance. For a new buffer, the operating system would have to allocate pages. */
  private spare: ArrayBufferLike | undefined;

  constructor(ports: MemoryPorts) {
    this.ports = ports;
    this.live = ports.live;
    for (const [kind, adapter] of Object.entries(GUEST_ADAPTERS)) {
      this.imports.set(kind as GuestKind, adapter.imports(ports.turn));
    }
  }

  moduleOf(revision: AgentRevision): LoadedModule {
    return this.ports.module(revision);
  }

  /** Frees space before an actor gets memory. Returns false if no other actor can be evicted. */
  makeSpace(revision: AgentRevision, memoryBytes = 0): boolean {
    return this.live.makeSpace(this.moduleOf(revision), memoryBytes);
  }

  /** Returns the actor's instance for a turn of this revision. */
  instanceOf(actor: Actor, revision: AgentRevision): WasmInstance {
    const live = actor.live as WasmInstance | undefined;
    if (live === undefined) return this.create(actor, revision);
    if (live.isLent) return this.replace(actor, revision, live.undo!);
    if (live.checkedRevision === revision.id || revision.replayOnly) return live;
    // A revision with the same code but other limits has a different module, so the memory must move to an instance of that module.
    if (live.loaded !== this.moduleOf(revision)) this.recreate(actor, revision, live.image());
    const instance = actor.live as WasmInstance;
    instance.checkedRevision = revision.id;
    return instance;
  }

  /** If the actor's instance is lent for a turn on another thread, gives the actor a new instance with its memory from before that turn. */
  recall(actor: Actor): void {
    if ((actor.live as WasmInstance | undefined)?.isLent) this.instanceOf(actor, actor.revision);
  }

  create(actor: Actor, revision: AgentRevision): WasmInstance {
    // A `replayOnly` memory can't be copied to a module with other limits later. So the replay uses the actor's current revision from the start.
    const isEarlier = revision.replayOnly && hasSameMemory(revision, actor.revision);
    return this.assign(actor, this.initialised(isEarlier ? actor.revision : revision));
  }

  private assign(actor: Actor, instance: WasmInstance): WasmInstance {
    this.live.drop(actor);
    actor.live = instance;
    this.live.ran(actor);
    return instance;
  }

  /** Returns an instance with the state of the template. Zeros may extend its memory up to `memoryBytes`. */
  initialised(revision: AgentRevision, memoryBytes = 0): WasmInstance {
    const { templates, turn } = this.ports;
    const loaded = this.moduleOf(revision);
    const pages = Math.max(memoryBytes, loaded.template?.memoryBytes ?? 0) / PAGE_BYTES;
    const fits = pages <= revision.manifest.limits.memoryPagesMax;
    const pooled = fits ? this.live.pool.take(loaded, memoryBytes) : undefined;
    if (pooled !== undefined) return pooled;
    const instance = this.instantiate(revision, pages);
    if (loaded.template === undefined) {
      turn.beginInitialisation(instance);
      instance.initialize(BigInt(revision.manifest.limits.fuelPerMessage));
    } else if (templates?.accepts(loaded) === true) {
      const donor = this.live.pool.takeDonor(loaded);
      this.live.dropped(donor?.countedBytes ?? 0);
      if (templates.share(instance, donor)) return instance;
      const copy = this.instantiate(revision, pages);
      copy.advance(loaded.template);
      return copy;
    } else instance.advance(loaded.template);
    return instance;
  }

  /** Creates an instance that can grow to `pages`, even above the revision's limit: the actor may have grown before the limit was lowered. */
  instantiate(revision: AgentRevision, pages: number): WasmInstance {
    const loaded = this.moduleOf(revision);
    const { memoryPagesMax } = revision.manifest.limits;
    const module =
      pages > memoryPagesMax ? largerModule(loaded, memoryPagesMax, pages) : loaded.module;
    return new WasmInstance(loaded, this.imports.get(loaded.guestKind)!, module);
  }

  /** Like `instantiate`, but the instance starts with the template's memory and has extra exports, with which an upgrade builds objects in it. */
  workbench(revision: AgentRevision, pages: number): WasmInstance {
    const loaded = this.moduleOf(revision);
    const ofModule = revision.manifest.limits.memoryPagesMax;
    const wanted = Math.max(pages, ofModule);
    return workbenchOf(loaded, this.imports.get(loaded.guestKind)!, { ofModule, wanted });
  }

  /** Returns an instance with `changes` applied to its template. Runs no guest code, because only modules without a template run their initialisation. */
  private withChanges(revision: AgentRevision, changes: MemoryDelta): WasmInstance {
    const instance = this.initialised(revision, changes.memoryBytes);
    instance.advance(changes);
    return instance;
  }

  private replace(actor: Actor, revision: AgentRevision, changes: MemoryDelta): WasmInstance {
    return this.assign(actor, this.withChanges(revision, changes));
  }

  /** Gives the actor a new instance with this whole memory. */
  recreate(actor: Actor, revision: AgentRevision, image: MemoryImage): void {
    const instance = this.initialised(revision, image.pages.length);
    instance.restore(image);
    this.assign(actor, instance);
  }

  /** Called before a turn in a batch. Makes an undo copy if the actor has guarded turns left and is not `replayOnly`. Otherwise drops the previous copy. */
  guard(actor: Actor, instance: WasmInstance, revision: AgentRevision): void {
    if (actor.guardedTurns === 0 || revision.replayOnly) {
      instance.undo = undefined;
      return;
    }
    actor.guardedTurns--;
    instance.undo = instance.changes(instance.undo?.content.buffer);
  }

  /**
   * Restores the memory that an actor had before its failed turn. Returns false if this needs a replay, because no copy
   * of the memory exists.
   */
  rollBack(actor: Actor): boolean {
    const instance = actor.live as WasmInstance | undefined;
    const undo = instance?.undo;
    actor.guardedTurns = GUARDED_TURNS;
    if (instance === undefined || undo === undefined) {
      this.live.drop(actor);
      return false;
    }
    if (instance.memoryBytes === undo.memoryBytes) instance.receive({ rest: undo });
    else {
      try {
        this.replace(actor, actor.revision, undo);
      } catch {
        // The operating system has refused a new instance. Falls back to a replay, which waits until an instance can be created.
        this.live.drop(actor);
        return false;
      }
    }
    // Keeps the undo copy, so that the next copy can reuse its buffer.
    (actor.live as WasmInstance).undo = undo;
    return true;
  }

  /**
   * Hands out the actor's memory for a turn on another thread. The caller must pass the memory that this thread sends back to
   * `returned`, even if the actor has got another instance meanwhile.
   */
  lend(actor: Actor, revision: AgentRevision): [WasmInstance, TravellingMemory] {
    if (actor.live === undefined) this.makeSpace(revision);
    const instance = this.instanceOf(actor, revision);
    instance.undo = instance.changes(instance.undo?.content.buffer ?? this.spare);
    this.spare = undefined;
    instance.isLent = instance.isUsed = true;
    this.live.add(actor);
    return [instance, instance.isShared ? instance.send() : { rest: instance.undo }];
  }

  /** Receives the memory after a turn on another thread. If the turn failed, restores the undo copy and ends the loan, as there is no result to apply. */
  returned(instance: WasmInstance, memory: TravellingMemory | undefined, hasFailed: boolean): void {
    if (memory !== undefined) instance.receive(memory);
    if (memory?.moved === undefined) this.live.dropped(2 * (memory?.rest.content.length ?? 0));
    if (!hasFailed) return;
    instance.receive({ rest: instance.undo! });
    this.keep(instance);
  }

  /** Makes the result of a turn on another thread the actor's memory. */
  keep(instance: WasmInstance): void {
    this.live.dropped(this.spare?.byteLength ?? 0);
    this.spare = instance.undo!.content.buffer;
    instance.undo = undefined;
    instance.isLent = false;
  }

  /** Frees the pool, the spare buffer, and the templates that no live actor shares. */
  dropUnused(): void {
    const { live, templates } = this.ports;
    live.dropped(this.spare?.byteLength ?? 0);
    this.spare = undefined;
    live.clearPool();
    if (templates?.keepOnly(live.modules) === true) live.collectGarbage();
  }

  /** See `TurnExecutor.image`. */
  image({ live, revision }: Actor): Uint8Array | undefined {
    const instance = live as WasmInstance | undefined;
    if (instance?.loaded.template === undefined) return undefined;
    const key = templateKeyOf(revision);
    instance.lentFuel = 0;
    if (!instance.isLent) return instance.encodeChanges(this.encoder, key);
    let before: WasmInstance;
    try {
      before = this.withChanges(revision, instance.undo!);
    } catch {
      // The system has refused another instance. The log keeps the actor's turns until a later image.
      return undefined;
    }
    const image = before.encodeChanges(this.encoder, key);
    this.live.pool.give(before);
    return image;
  }

  /** Like `image`, for an instance that belongs to no actor. The result is valid only until the next image is encoded, which reuses the buffer. */
  imageOf(instance: WasmInstance, revision: AgentRevision): Uint8Array {
    return instance.encodeChanges(this.encoder, templateKeyOf(revision));
  }

  /** Gives the actor the memory of an image. */
  load(actor: Actor, revision: AgentRevision, image: Buffer): void {
    const changes = decodeDelta(image, templateKeyOf(revision));
    this.makeSpace(revision, changes.memoryBytes);
    this.replace(actor, revision, changes);
  }
}
