/** Table of a partition's actors. Finds an actor by the bytes of its address, without decoding the address to text. */
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { Actor } from "./actor.ts";
import type { AgentShare } from "./agent-share.ts";
import { TurnLog } from "./turn-index.ts";

export class ActorTable {
  /** The keys are hashes as signed 32-bit integers. V8 would allocate half of all unsigned hashes on the heap, which makes a look-up slower. */
  private readonly byHash = new Map<number, Actor>();
  private readonly turnLog = new TurnLog();
  private count = 0;

  get size(): number {
    return this.count;
  }

  find(hash: number, bytes: Buffer, offset: number, length: number): Actor | undefined {
    let actor = this.byHash.get(hash | 0);
    while (actor !== undefined && !actor.hasAddress(bytes, offset, offset + length)) {
      actor = actor.nextSameHash;
    }
    if (actor !== undefined) actor.isUsed = true;
    return actor;
  }

  create(address: string, hash: number, agent: AgentShare): Actor {
    const actor = new Actor(address, hash, agent, this.turnLog);
    actor.nextSameHash = this.byHash.get(hash | 0);
    this.byHash.set(hash | 0, actor);
    agent.actors.add(actor);
    agent.index.changed(actor);
    this.count++;
    return actor;
  }

  /** Creates the `Actor` that holds a restore point's saved state (see restore-point.ts). It is not added to the table, and is never upgraded. */
  createSaved({ address, hash, agent, flags }: Actor, revision: AgentRevision): Actor {
    const saved = new Actor(address, hash, agent, this.turnLog);
    saved.revision = revision;
    saved.flags = flags;
    saved.pin = { revision, isByManifest: false };
    return saved;
  }

  /** Yields each actor, followed by the saved actor of its restore point if it has one. */
  *withSaved(): IterableIterator<Actor> {
    for (const actor of this) {
      yield actor;
      if (actor.restorePoint !== undefined) yield actor.restorePoint.saved;
    }
  }

  /**
   * Deletes the log positions of all turns with a number below `below`. The caller has checked that no actor needs
   * these turns.
   */
  forgetTurns(below: number): void {
    this.turnLog.forget(below);
  }

  remove(actor: Actor): void {
    const first = this.byHash.get(actor.hash | 0);
    if (first === actor) {
      if (actor.nextSameHash === undefined) this.byHash.delete(actor.hash | 0);
      else this.byHash.set(actor.hash | 0, actor.nextSameHash);
    } else {
      let before = first;
      while (before !== undefined && before.nextSameHash !== actor) before = before.nextSameHash;
      if (before !== undefined) before.nextSameHash = actor.nextSameHash;
    }
    actor.agent.actors.delete(actor);
    actor.agent.index.changed(actor);
    actor.agent.classify(actor);
    this.count--;
  }

  *[Symbol.iterator](): IterableIterator<Actor> {
    for (const first of this.byHash.values()) {
      for (let actor: Actor | undefined = first; actor; actor = actor.nextSameHash) yield actor;
    }
  }
}
