/** The agents of a run and their manifests. */
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import type { AgentManifest, SupervisionGroup } from "../../src/actors/agent/manifest.ts";
import type { Schedule } from "../../src/actors/agent/schedules.ts";
import { ACTORS_MAX, quotaOf } from "./quotas.ts";
import type { Swarm } from "./swarm.ts";

export const WORK = "sim/work";
export const REENTRANT = "sim/loop";
export const EPHEMERAL = "sim/eph";
const GROUPED = "sim/group";
/** Agent that is sometimes removed and deployed again. */
export const TEMPORARY = "sim/temp";
export const DRIFTING = "sim/drift";
/** Agent that is never deployed. */
export const MISSING = "sim/none";

/** Agent of another namespace, in runs that have one. */
export const FOREIGN = "other/work";

export const AGENTS = [WORK, REENTRANT, EPHEMERAL, GROUPED, TEMPORARY, DRIFTING] as const;

const MEMBERS = 3;

/** Name of the schedule of the agent WORK. */
export const TICK = "tick";
/** The message of a schedule needs so much space in a frame, at most. */
const SCHEDULE_FRAME_BYTES = 24_576;

export function addressOf(agent: string, key: number): string {
  // Makes some keys long, so that answers to their actors need more space.
  return `${agent}/k${key}${key % 5 === 4 ? "~20".repeat(200) : ""}`;
}

/** Returns keys whose actors are in the same partition. */
function groupMembers(partitions: number): string[] {
  const home = partitionOf(hashAddressText(`${GROUPED}/k0`), partitions);
  const members: string[] = [];
  for (let key = 0; members.length < MEMBERS; key++) {
    const isHere = partitionOf(hashAddressText(`${GROUPED}/k${key}`), partitions) === home;
    if (isHere && key % 5 !== 4) members.push(`k${key}`);
  }
  return members;
}

function schedule(): Schedule {
  const content = { ops: [{ op: "put", key: "s0", bytes: 10 }, { op: "log" }] };
  const timing = { cron: "* * * * *", timezone: "UTC", missed: "once", missedRunsMax: 1 } as const;
  return { name: TICK, key: "k0", content, ...timing };
}

function manifestOf(id: number, agent: string, swarm: Swarm): AgentManifest {
  const [namespace, name] = agent.split("/") as [string, string];
  const groups: SupervisionGroup[] = [];
  if (agent === GROUPED) {
    const strategy = swarm.seed % 2 === 0 ? "one_for_all" : "rest_for_one";
    groups.push({ name: "all", strategy, members: groupMembers(swarm.partitions) });
  }
  const quota =
    agent === REENTRANT ? { actorsMax: ACTORS_MAX } : quotaOf(id + swarm.seed, agent === EPHEMERAL);
  return {
    namespace,
    name,
    description: "",
    durability: agent === EPHEMERAL ? "ephemeral" : "durable",
    reentrant: agent === REENTRANT,
    cancelGraceMs: 150,
    expireAfterIdleMs: swarm.hasEnds ? swarm.loadMs / 10 : undefined,
    limits: {
      memoryPagesMax: 1,
      tableElementsMax: 1,
      fuelPerMessage: 1,
      fuelPerDeployment: 1,
      callDepthMax: 10,
      mailboxMessagesMax: swarm.mailboxMessagesMax,
      mailboxBytesMax: swarm.mailboxBytesMax,
      messageBytesMax: 2048,
      effectsBytesMax: 6000,
      ...(swarm.hasLarge && { messageBytesMax: 800_000, sentBytesMax: 4_000_000 }),
      stateBytesMax: 3000,
      timersMax: 4,
      asksPendingMax: 4,
    },
    attemptsMax: swarm.attemptsMax,
    backoff: { initialMs: 10, maxMs: 100, factor: 2 },
    supervision: { restartsMax: swarm.restartsMax, windowMs: 1000, groups },
    upgrade: {
      drainMs: swarm.drainMs,
      existingActors: id % 11 === 10 ? "pin" : undefined,
      keepPreviousMs: id % 7 === 0 ? 50 : undefined,
    },
    callers: swarm.hasNamespaces && id % 4 === 3 ? [id % 8 === 3 ? "other" : WORK] : undefined,
    config: {},
    flags: {},
    egress: [],
    schedules:
      agent === WORK && swarm.limits.frameBytesMax >= SCHEDULE_FRAME_BYTES ? [schedule()] : [],
    http: [],
    quota: swarm.hasQuotas ? quota : undefined,
  };
}

export function environmentOf(id: number, agent: string, swarm: Swarm): AgentRevision {
  return {
    id,
    agent,
    version: `v${id}`,
    // Up to three revisions in a row have the same code.
    moduleSha256: `m${Math.floor(id / 3)}`,
    templateSha256: undefined,
    manifest: manifestOf(id, agent, swarm),
    replayOnly: false,
    carriesTrace: true,
  };
}

/** Names of the flags that operators set and that all agents read. */
export const FLAGS = ["one", "two"] as const;
