/** The deployed agents, as the main thread has announced them to this worker. */
import { invariant } from "../../base/assert.ts";
import { envelopeParts } from "../message/envelope.ts";
import { AgentSet } from "./agent-set.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import type { LoadedModule } from "../wasm/loaded-module.ts";

export type Announcement =
  | { readonly kind: "revision"; readonly revision: AgentRevision }
  | { readonly kind: "module"; readonly sha256: string; readonly module: LoadedModule }
  /** Lists the revisions and modules that still exist. All others were deleted. */
  | {
      readonly kind: "retain";
      readonly revisions: readonly number[];
      readonly modules: readonly string[];
    }
  /** Lists the ephemeral agents as `namespace/name`. Messages to ephemeral agents are not logged. */
  | { readonly kind: "ephemeral"; readonly agents: readonly string[] };

export class AnnouncedAgents {
  private readonly revisions = new Map<number, AgentRevision>();
  private readonly modules = new Map<string, LoadedModule>();
  private ephemeral = new AgentSet([]);

  take(announcement: Announcement): void {
    switch (announcement.kind) {
      case "revision":
        this.revisions.set(announcement.revision.id, announcement.revision);
        break;
      case "module":
        this.modules.set(announcement.sha256, announcement.module);
        break;
      case "retain":
        keepOnly(this.revisions, announcement.revisions);
        keepOnly(this.modules, announcement.modules);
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

  module(sha256: string): LoadedModule {
    const module = this.modules.get(sha256);
    invariant(module !== undefined, `module ${sha256} was announced`);
    return module;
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
