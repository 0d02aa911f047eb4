import type { AgentRevision } from "../../agent/agent-revision.ts";
import { isInCanary } from "../../agent/canary.ts";
import { agentOf, namespaceOf } from "../../message/address.ts";
import type { AgentSleepers, Deployment } from "./agent-sleepers.ts";
import type { TurnMetrics } from "./turn-metrics.ts";
import type { TurnPeaks } from "./turn-peaks.ts";
import type { Actor } from "./actor.ts";
import { ActorIndex } from "./actor-index.ts";
import type { Meter } from "./meter.ts";
import type { RestoreOutcome } from "./restore-outcome.ts";
import { Usage } from "./usage.ts";
import type { AgentFlags } from "./flags/agent-flags.ts";
import { envelopeParts } from "../../message/envelope.ts";

const SLASH = 0x2f;

/** Counts an agent's sends and asks by receiving agent. Runs for every such message, so it compares bytes instead of allocating a string. */
class SentCounts {
  /** `mayWait`: a sender may be waiting for this receiver's answer. Deployments don't reset it, because pinned actors and open handlers outlast them. */
  readonly receivers: { readonly agent: string; messages: number; mayWait: boolean }[] = [];

  /** Lists `agent` as a receiver without counting a message. Called when an actor must wait for credit before it can send to that agent. */
  note(agent: string): void {
    if (!this.receivers.some((each) => each.agent === agent))
      this.receivers.push({ agent, messages: 0, mayWait: false });
  }

  /** Counts a message and returns the receiver's agent. Lists only `deployed` agents, to keep the list short. `mayWait`: the sender may await an answer. */
  count(
    bytes: Buffer,
    offset: number,
    deployed: ReadonlyMap<string, unknown>,
    mayWait: boolean,
  ): string {
    const { receiver, extensions } = envelopeParts(bytes, offset);
    for (const counted of this.receivers) {
      const { agent } = counted;
      if (bytes[receiver + agent.length] !== SLASH) continue;
      let at = agent.length - 1;
      while (at >= 0 && agent.charCodeAt(at) === bytes[receiver + at]) at--;
      if (at >= 0) continue;
      counted.messages++;
      counted.mayWait ||= mayWait;
      return agent;
    }
    const agent = agentOf(bytes.toString("latin1", receiver, extensions));
    if (deployed.has(agent)) this.receivers.push({ agent, messages: 1, mayWait });
    return agent;
  }
}

/**
 * Progress of a schedule. Every partition stores it, but only the partition of the schedule's actor runs the schedule. The progress is logged in
 * the same frame as the run's message. So each run has exactly one message, even after a crash or when another node takes over.
 */
export interface ScheduleProgress {
  /** Time up to which all runs are done: each one has its message, was skipped, or was due before the schedule began. */
  readonly doneMs: number;
  /** Time of the newest message, or 0 if there was none. */
  readonly lastRunMs: number;
  readonly isPaused: boolean;
}

/** The part of an agent that is in one partition: the agent's actors there, and their use of the agent's limits. */
export class AgentShare {
  readonly name: string;
  readonly namespace: string;
  /** Stable revision of the agent. Actors whose memory belongs to another revision keep that until they are upgraded. */
  revision: AgentRevision;
  /** Revision that a rollout gives to a share of the keys. */
  canary: { readonly revision: AgentRevision; readonly percent: number } | undefined = undefined;
  /** Generation of the newest deployment. */
  generation = 0;
  /** Time of the newest deployment, if it was a rollback that restores actors. */
  restoreAtMs: number | undefined = undefined;
  restoreOutcome: RestoreOutcome | undefined = undefined;
  /** Counts for comparing the two revisions of a rollout. They start at the newest deployment, or when this node took over the partition. */
  usage = { stable: new Usage(), canary: new Usage() };
  /**
   * Deadline after which actors are upgraded even if they have open handlers. Measured with the partition's `servedMs`
   * clock.
   */
  drainUntilMs = 0;
  /** Whether a rollback's wait for an actor's work has a deadline. False until a deployment or pin with `boundedWayBack`, so a Caxton upgrade adds none. */
  boundsWayBack = false;
  /** Whether an actor has ever expired or destroyed itself in this partition. */
  hasEndedActors = false;
  suspended: string | undefined = undefined;
  /** Undefined unless the agent has, or had, flags with variants. */
  flags: AgentFlags | undefined = undefined;
  /** The actors that are awake. */
  readonly actors = new Set<Actor>();
  /** Undefined until an actor falls asleep. The totals below include the sleepers. */
  sleepers: AgentSleepers | undefined = undefined;
  /** Set on the owner while no actor may fall asleep, and no mail may move to pages. */
  keepsAwake = false;
  readonly index = new ActorIndex(this.actors);
  /** Subsets of `actors`, which `classify` keeps up to date. */
  readonly quarantined = new Set<Actor>();
  readonly failedUpgrades = new Set<Actor>();
  /** Also has those whose limit was raised since their last turn. */
  readonly nearMemoryLimit = new Set<Actor>();
  readonly restarted = new Set<Actor>();
  /** Total size of the live instances' linear memory. */
  memoryBytes = 0;
  /** Messages sent by the agent's actors, counted since the checkpoint from which this node has recovered the partition. */
  readonly sent = new SentCounts();
  /** Total size of the messages in the actors' mailboxes. */
  pendingBytes = 0;
  /** Total size of the messages whose handlers are open, and of the HTTP requests that wait for a response. */
  openBytes = 0;
  /** Total size of the actors' durable images and key-value state. */
  dataBytes = 0;
  /** The worker's meters for the agent and for its namespace, in this order. Empty during recovery. */
  meters: readonly Meter<Actor>[] = [];
  messagesHandled = 0;
  messagesFailed = 0;
  /** Progress of the agent's schedules, by name. */
  schedules: ReadonlyMap<string, ScheduleProgress> = new Map();
  /** Metrics of the agent's turns. Undefined until the agent's first turn since this node took over the partition. */
  metrics: TurnMetrics | undefined = undefined;
  peaks: TurnPeaks | undefined = undefined;

  constructor(name: string, revision: AgentRevision) {
    this.name = name;
    this.namespace = namespaceOf(name);
    this.revision = revision;
  }

  get actorCount(): number {
    return this.actors.size + (this.sleepers?.count ?? 0);
  }

  get deployment(): Deployment {
    const { revision, canary, restoreAtMs } = this;
    return { revision, canary, restoreAtMs, resetsMemory: false };
  }

  take({ revision, canary, restoreAtMs }: Deployment): void {
    this.revision = revision;
    this.canary = canary;
    this.restoreAtMs = restoreAtMs;
  }

  get newest(): AgentRevision {
    return newestOf(this);
  }

  /** Returns the revision for an actor that is not pinned. */
  assignedTo({ hash }: Pick<Actor, "hash">): AgentRevision {
    return assignedBy(this, hash);
  }

  /** Returns the counts of a revision, or undefined if no rollout compares it. */
  usageOf(revision: number): Usage | undefined {
    if (this.canary === undefined) return undefined;
    if (revision === this.canary.revision.id) return this.usage.canary;
    return revision === this.revision.id ? this.usage.stable : undefined;
  }

  /** Counts an actor that is created or has ended, for the quotas `actorsMax`. */
  countActor(partition: number, sign: 1 | -1): void {
    for (const { actors } of this.meters) if (actors !== undefined) actors[partition]! += sign;
  }

  /** Adds a size change of an actor's image or key-value state to `dataBytes`. The saved actors of restore points don't count. */
  countData(actor: Actor, bytes: number): void {
    if (bytes !== 0 && this.actors.has(actor)) this.dataBytes += bytes;
  }

  /** Updates the subsets of `actors`. Called when an actor is removed, or when a field that decides its membership changes. */
  classify(actor: Actor): void {
    const keep = (part: Set<Actor>, belongs: boolean): void => {
      if (belongs && this.actors.has(actor)) part.add(actor);
      else part.delete(actor);
    };
    keep(this.quarantined, actor.phase.kind === "quarantined");
    keep(this.failedUpgrades, actor.failedUpgrade !== undefined);
    keep(this.nearMemoryLimit, actor.nearLimitPages > 0);
    keep(this.restarted, actor.restartsTotal > 0);
  }

  resetUsage(): void {
    this.usage = { stable: new Usage(), canary: new Usage() };
  }

  /**
   * Total size of the messages that are unhandled or whose handlers are open. This size is compared with
   * `limits.mailboxBytesMax` to refuse messages from clients and to slow down sending agents.
   */
  get heldBytes(): number {
    return this.pendingBytes + this.openBytes;
  }

  get isEphemeral(): boolean {
    return this.revision.manifest.durability === "ephemeral";
  }
}

type Versions = Pick<AgentShare, "revision" | "canary">;

export function newestOf({ revision, canary }: Versions): AgentRevision {
  return canary?.revision ?? revision;
}

export function assignedBy({ revision, canary }: Versions, hash: number): AgentRevision {
  if (canary === undefined) return revision;
  return isInCanary(hash, canary.revision.id, canary.percent) ? canary.revision : revision;
}
