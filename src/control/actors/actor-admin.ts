import { requireFeature } from "../../base/cluster-version.ts";
import { CaxtonError } from "../../base/errors.ts";
import {
  activityKeyOf,
  type ActorFilter,
  type ActorInfo,
  type ActorOperations,
  type ActorWait,
  type FilteredPageRequest,
  type ListedSocket,
  type Page,
  type PageRequest,
  type Stall,
  type StallLimits,
  type StateEntry,
} from "../../actors/contract/index.ts";
import { escapeKey, formatAddress, parsePlainAddress } from "../../actors/message/index.ts";
import type { AgentAnnouncer } from "../agents/agent-announcer.ts";
import type { AgentRegistry } from "../agents/agent-registry.ts";
import { addressFilter, type PartitionAccess } from "../../actors/pool/index.ts";

const NO_PAGE_TOKEN = "";

export class ActorAdmin implements ActorOperations {
  private readonly registry: AgentRegistry;
  private readonly partitions: PartitionAccess;
  private readonly announcer: AgentAnnouncer;
  private readonly clusterVersion: () => number;

  constructor(
    registry: AgentRegistry,
    partitions: PartitionAccess,
    announcer: AgentAnnouncer,
    clusterVersion: () => number,
  ) {
    this.clusterVersion = clusterVersion;
    this.registry = registry;
    this.partitions = partitions;
    this.announcer = announcer;
  }

  async list(filter: ActorFilter, page: FilteredPageRequest<ActorInfo>): Promise<Page<ActorInfo>> {
    const {
      status,
      hasFailedUpgrade = false,
      isNearMemoryLimit = false,
      keyPrefix = "",
      order,
    } = filter;
    if (order !== undefined)
      requireFeature(this.clusterVersion(), "sleepers", "Sorting actors by their last activity");
    const { prefix, agent } = addressFilter(filter);
    const wanted = {
      prefix: prefix + escapeKey(keyPrefix),
      agent,
      status,
      hasFailedUpgrade,
      isNearMemoryLimit,
      order,
    };
    const read = (partition: number, after: string, max: number): Promise<ActorInfo[]> =>
      this.partitions.query({ kind: "actors", partition, ...wanted, after, max });
    // Filters the results here too, because nodes of earlier releases ignore these two filters.
    const shows = (actor: ActorInfo): boolean =>
      (!hasFailedUpgrade || actor.upgradeFailure !== undefined) &&
      (!isNearMemoryLimit || actor.isNearMemoryLimit === true) &&
      page.shows?.(actor) !== false;
    const shown = hasFailedUpgrade || isNearMemoryLimit ? { ...page, shows } : page;
    if (order !== undefined)
      return this.partitions.sortedPage(shown, read, activityKeyOf, order === "newest");
    const method = filter.isSorted === true ? "sortedPage" : "page";
    return this.partitions[method](shown, read, ({ address }) => address);
  }

  async waits(address: string): Promise<ActorWait[]> {
    const query = { kind: "waits", ...this.locate(address) } as const;
    return (await this.partitions.query(query)) ?? [];
  }

  stall(address: string, limits: StallLimits): Promise<Stall | undefined> {
    const partition = this.partitions.of(address);
    return this.partitions.query({ kind: "stall", partition, address, limits, allowsStale: true });
  }

  sockets(partition: number, process = "", allowsStale = false): Promise<ListedSocket[]> {
    return this.partitions.query({ kind: "sockets", partition, process, allowsStale });
  }

  async get(address: string): Promise<ActorInfo> {
    const actor = await this.partitions.query({
      kind: "actor",
      ...this.locate(address),
    });
    if (actor !== undefined) return actor;
    // Reports AGENT_NOT_FOUND if the agent is missing too. Refreshes first, in case another node has changed the agent.
    const { namespace, agent } = parsePlainAddress(address);
    await this.announcer.refresh();
    this.registry.get(namespace, agent);
    throw new CaxtonError("ACTOR_NOT_FOUND", `There is no actor ${address}.`);
  }

  private locate(text: string): { address: string; partition: number } {
    const address = formatAddress(parsePlainAddress(text));
    return { address, partition: this.partitions.of(address) };
  }

  release(address: string): Promise<ActorInfo> {
    return this.changeActor(address, "release");
  }

  reset(address: string): Promise<ActorInfo> {
    return this.changeActor(address, "reset");
  }

  private async changeActor(address: string, kind: "release" | "reset"): Promise<ActorInfo> {
    const { address: actor, partition } = await this.get(address);
    await this.partitions.control(partition, { kind, actor });
    return this.get(address);
  }

  async getState(address: string, key: string): Promise<StateEntry> {
    const entry = await this.partitions.query({
      kind: "state",
      ...this.locate(address),
      key,
    });
    if (entry !== undefined) return entry;
    // If the actor itself is missing, `get` rejects, which gives the caller the more precise error.
    await this.get(address);
    throw new CaxtonError("STATE_NOT_FOUND", `${address} has no state with the key "${key}".`);
  }

  async listState(address: string, prefix: string, page: PageRequest): Promise<Page<StateEntry>> {
    const after = Buffer.from(page.pageToken ?? NO_PAGE_TOKEN, "base64url").toString("utf8");
    const items = await this.partitions.query({
      kind: "states",
      ...this.locate(address),
      prefix,
      after,
      max: page.pageSize,
    });
    const last = items.at(-1);
    // Rejects if the page is empty because the actor is missing.
    if (last === undefined) await this.get(address);
    if (last === undefined || items.length < page.pageSize) return { items };
    return { items, nextPageToken: Buffer.from(last.key).toString("base64url") };
  }
}
