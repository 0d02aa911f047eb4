/**
 * Keeps the live actors of a worker within the worker's part (its grant) of each `memoryBytesMax` quota. A `Meter` holds the usage of one
 * agent or namespace. Actors that wait for memory keep the phase `ready`, but are in no ready queue.
 * 1. When an actor needs memory, idle actors are unloaded first, in LRU order. If that does not free enough, the actor waits.
 * 2. If no other durable actor of the quota is live or admitted, a durable actor gets memory even if it exceeds the quota, so there is always progress.
 * 3. When actors have waited for SWAP_MS, a busy actor is unloaded after its turn to make space for them, so that no actor starves.
 */
import { Queue } from "../../../base/collections/queue.ts";
import type { Actor } from "../../partition/state/actor.ts";
import type { Meter } from "../../partition/state/meter.ts";
import type { MemoryQuotas } from "../../partition/turns/turn-host.ts";

/** Time for which actors wait for memory before a busy actor is unloaded to make space. */
const SWAP_MS = 100;
/** Size assumed for the first actor of an agent. */
const FIRST_ACTOR_BYTES = 65_536;

interface Waiter {
  readonly actor: Actor;
  readonly goOn: (actor: Actor) => void;
}

export class MemoryGate implements MemoryQuotas {
  private readonly unload: (actor: Actor) => void;
  /** Waiting actors by agent, in round-robin order: an agent moves to the end when one of its actors gets memory. */
  private readonly waiting = new Map<string, Queue<Waiter>>();
  /** Actors that were admitted but are not live yet, each with the bytes that are reserved for it. */
  private readonly admitted = new Map<Actor, number>();
  private readonly reservedBytes = new Map<Meter<Actor>, number>();
  /** The agents and namespaces whose quota has no space for a waiting actor. */
  private readonly full = new Set<Meter<Actor>>();
  /** For each quota in `full`, how long actors have waited without progress. Reset when one of its actors is admitted, or is unloaded after its turn. */
  private readonly stalledMs = new Map<Meter<Actor>, number>();

  constructor(unload: (actor: Actor) => void) {
    this.unload = unload;
  }

  admit(actor: Actor, goOn: (actor: Actor) => void): boolean {
    const { name, meters } = actor.agent;
    if (this.admitted.has(actor) || !meters.some(isLimited)) return true;
    if (!this.waiting.has(name) && this.tryAdmit(actor)) return true;
    const queue = this.waiting.get(name) ?? new Queue();
    this.waiting.set(name, queue);
    queue.push({ actor, goOn });
    return false;
  }

  withdraw(actor: Actor): void {
    const { name } = actor.agent;
    const others = new Queue<Waiter>();
    for (const waiter of this.waiting.get(name) ?? []) {
      if (waiter.actor === actor) waiter.goOn(actor);
      else others.push(waiter);
    }
    if (others.length > 0) this.waiting.set(name, others);
    else this.waiting.delete(name);
  }

  ran(actor: Actor): void {
    for (const meter of actor.agent.meters) {
      if (!isLimited(meter) || !meter.live.delete(actor)) continue;
      meter.live.add(actor);
      if (meter.memoryBytes > meter.grant.memoryBytes) {
        meter.memoryShortages++;
        this.free(meter, meter.grant.memoryBytes, actor);
      }
      const isOver = meter.memoryBytes > meter.grant.memoryBytes && meter.live.size > 1;
      const isSwapDue = (this.stalledMs.get(meter) ?? 0) >= SWAP_MS;
      if (!(isOver || isSwapDue) || !mayUnload(actor)) continue;
      this.stalledMs.delete(meter);
      this.unload(actor);
    }
  }

  advance(passedMs: number): void {
    for (const meter of this.full) {
      meter.waitedForMemoryMs += passedMs;
      this.stalledMs.set(meter, (this.stalledMs.get(meter) ?? 0) + passedMs);
    }
  }

  /** Gives free memory to the actors that wait. Called after each batch. */
  step(): void {
    if (this.admitted.size + this.waiting.size + this.full.size === 0) return;
    for (const [actor, bytes] of this.admitted) {
      if (needsMemory(actor)) continue;
      this.admitted.delete(actor);
      this.reserve(actor, -bytes);
    }
    this.full.clear();
    // Round-robin: an agent that is deleted and set again moves to the end of the map, so this loop visits it again.
    for (const [name, queue] of this.waiting) {
      const { actor, goOn } = queue.peek()!;
      if (needsMemory(actor) && !this.tryAdmit(actor)) continue;
      queue.shift();
      goOn(actor);
      this.waiting.delete(name);
      if (queue.length > 0) this.waiting.set(name, queue);
    }
    for (const meter of this.stalledMs.keys())
      if (!this.full.has(meter)) this.stalledMs.delete(meter);
  }

  /** Unloads idle actors other than `kept`, until the agent or namespace uses at most `bytesMax`. */
  free(meter: Meter<Actor>, bytesMax: number, kept?: Actor): void {
    for (const actor of meter.live) {
      if (meter.memoryBytes <= bytesMax) return;
      if (actor !== kept && mayUnload(actor)) this.unload(actor);
    }
  }

  private tryAdmit(actor: Actor): boolean {
    const { meters } = actor.agent;
    const own = meters[0]!;
    // Admits one actor at a time while the size of this agent's actors is still unknown.
    if (own.actorBytes === 0 && this.reservedBytes.has(own)) return false;
    const bytes = own.actorBytes || FIRST_ACTOR_BYTES;
    for (const meter of meters) {
      if (!isLimited(meter)) continue;
      const isBehind = this.full.has(meter) && !this.mustAdmit(meter, actor);
      if (isBehind || !this.makeSpace(meter, actor, bytes)) {
        this.full.add(meter);
        return false;
      }
    }
    for (const meter of meters) this.stalledMs.delete(meter);
    this.admitted.set(actor, bytes);
    this.reserve(actor, bytes);
    return true;
  }

  private makeSpace(meter: Meter<Actor>, actor: Actor, bytes: number): boolean {
    const reserved = this.reservedBytes.get(meter) ?? 0;
    const bytesMax = meter.grant.memoryBytes - reserved - bytes;
    if (meter.memoryBytes <= bytesMax) return true;
    meter.memoryShortages++;
    this.free(meter, bytesMax);
    return meter.memoryBytes <= bytesMax || this.mustAdmit(meter, actor);
  }

  /** Whether no unload could ever make space for the actor, which then gets memory although it does not fit. */
  private mustAdmit(meter: Meter<Actor>, { agent }: Actor): boolean {
    if (this.reservedBytes.has(meter)) return false;
    // Ephemeral actors are never unloaded, so a durable actor is admitted if only ephemeral ones are live. An ephemeral actor is admitted only if no actor is live.
    if (agent.isEphemeral) return meter.live.size === 0;
    return meter.live.values().every((live) => live.agent.isEphemeral);
  }

  private reserve({ agent }: Actor, bytes: number): void {
    for (const meter of agent.meters) {
      const reserved = (this.reservedBytes.get(meter) ?? 0) + bytes;
      if (reserved === 0) this.reservedBytes.delete(meter);
      else this.reservedBytes.set(meter, reserved);
    }
  }
}

function isLimited({ quota }: Meter<Actor>): boolean {
  return quota.memoryBytesMax !== undefined;
}

function needsMemory({ live, phase: { kind } }: Actor): boolean {
  return live === undefined && (kind === "ready" || kind === "recovering" || kind === "running");
}

function mayUnload({ phase: { kind }, agent, unwritten }: Actor): boolean {
  return (kind === "idle" || kind === "backoff") && !agent.isEphemeral && unwritten === 0;
}
