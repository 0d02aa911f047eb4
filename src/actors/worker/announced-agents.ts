import { invariant } from "../../base/assert.ts";
import { envelopeParts } from "../message/envelope.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";

const SLASH = 0x2f;

/** A set of agents (`namespace/name`) that can be tested against the bytes of an actor's address, without decoding them. */
class AgentSet {
  private readonly names: readonly Buffer[];

  constructor(names: readonly string[]) {
    this.names = names.map((name) => Buffer.from(name, "latin1"));
  }

  get isEmpty(): boolean {
    return this.names.length === 0;
  }

  /** Whether the actor address in the bytes [from, to) belongs to one of the agents. */
  has(bytes: Buffer, from: number, to: number): boolean {
    for (const name of this.names) {
      const end = from + name.length;
      if (end < to && bytes[end] === SLASH && startsWith(bytes, from, name)) return true;
    }
    return false;
  }
}

function startsWith(bytes: Buffer, from: number, name: Buffer): boolean {
  // Compares backwards, because the names of agents in the same namespace differ at their end.
  for (let i = name.length - 1; i >= 0; i--) if (bytes[from + i] !== name[i]) return false;
  return true;
}

export type Announcement =
  | { readonly kind: "revision"; readonly revision: AgentRevision }
  /** Lists the revisions that still exist. All others were deleted. */
  | { readonly kind: "retain"; readonly revisions: readonly number[] }
  /** Lists the ephemeral agents as `namespace/name`. Messages to ephemeral agents are not logged. */
  | { readonly kind: "ephemeral"; readonly agents: readonly string[] };

export class AnnouncedAgents {
  private readonly revisions = new Map<number, AgentRevision>();
  private ephemeral = new AgentSet([]);

  take(announcement: Announcement): void {
    switch (announcement.kind) {
      case "revision":
        this.revisions.set(announcement.revision.id, announcement.revision);
        break;
      case "retain":
        keepOnly(this.revisions, announcement.revisions);
        break;
      case "ephemeral":
        this.ephemeral = new AgentSet(announcement.agents);
        break;
    }
  }

  revision(id: number): AgentRevision {
    const revision = this.revisions.get(id);
    invariant(revision !== undefined, `revision ${String(id)} was announced`);
    return revision;
  }

  findRevision(id: number): AgentRevision | undefined {
    return this.revisions.get(id);
  }

  allRevisions(): AgentRevision[] {
    return [...this.revisions.values()];
  }

  /** Whether the receiver of the message at `offset` is an ephemeral actor. */
  isForEphemeral(bytes: Buffer, offset: number): boolean {
    if (this.ephemeral.isEmpty) return false;
    const { receiver, extensions } = envelopeParts(bytes, offset);
    return this.ephemeral.has(bytes, receiver, extensions);
  }
}

function keepOnly<K>(map: Map<K, unknown>, kept: readonly K[]): void {
  const keep = new Set(kept);
  for (const key of map.keys()) if (!keep.has(key)) map.delete(key);
}
