import { TIMERS_FEATURE } from "../message/large-bodies.ts";
import type { Descendant } from "./lineage.ts";
import type { AgentManifest } from "./manifest.ts";
import type { Waypoint } from "./waypoints.ts";

/**
 * Code, limits and configuration with which an agent's turns run. A revision never changes. Each turn in the log has
 * the id of its revision, and a replay runs the turn with the same revision. A revision is kept as long as a partition
 * references it.
 */
export interface AgentRevision extends Descendant {
  readonly id: number;
  /** Name of the agent, in the form `namespace/name`. */
  readonly agent: string;
  readonly version: string;
  /** Name of the ABI adapter that runs the code (see guest-adapters.ts). */
  readonly guestKind?: string;
  /** Hash of the blob with the rewritten module. */
  readonly moduleSha256: string;
  /** Hash of the blob with the initial memory of instances (see `LoadedModule`). */
  readonly templateSha256: string | undefined;
  /** In Python: hash of the blob with the files of packages, and the key that covers it and the initial memory. */
  readonly library?: { readonly sha256: string; readonly templateKey: string } | undefined;
  readonly manifest: AgentManifest;
  /** Whether an actor's memory can be restored only by replay, and not from an image. */
  readonly replayOnly: boolean;
  /**
   * Whether the agent's code sets the timers of the previous version again after an upgrade. The upgrade then need not
   * wait until these timers have ended.
   */
  readonly importsTimers?: boolean;
  /** Set if the cluster had the feature `upgradedMemories` at its deployment. Then every node sets write marks in it, and checks names. */
  readonly hasHeapUpgrades?: boolean | undefined;
  /** Features that the code's kit has declared (see src/actors/message/large-bodies.ts). */
  readonly features?: readonly string[] | undefined;
  /**
   * Whether messages carry the trace context of the turn that sent them. Not set in old revisions, because a replay of
   * their turns must give the same bytes as before.
   */
  readonly carriesTrace?: boolean;
  /**
   * Whether turns may send to clients and WebSockets. Set if the cluster has the feature `streams`, because a replay of such a turn would trap on
   * an older node.
   */
  readonly sendsOutside?: boolean | undefined;
  /** Set if the previous revision gave requests to its handler (see request-receiver.ts). */
  readonly keepsHandler?: boolean | undefined;
  /** Whether the code has its own functions that export and import an actor's state. */
  readonly exportsState?: boolean;
  readonly importsState?: boolean;
  /** The earlier revisions that a sleeping actor passes, the oldest first. */
  readonly waypoints?: readonly Waypoint[] | undefined;
  /** Set if the code is that of an earlier revision with other limits, or if `dropOnce` must act on actors of the same code. See `memoryKeyOf`. */
  readonly memoryKey?: string | undefined;
}

/** Returns a key that identifies the module of a revision together with the initial memory of its instances. */
export function templateKeyOf(revision: AgentRevision): string {
  return revision.library?.templateKey ?? revision.templateSha256 ?? revision.moduleSha256;
}

/** Returns a key that is equal for revisions of which each can continue with the memory of the other's actors. */
export function memoryKeyOf(revision: AgentRevision): string {
  return revision.memoryKey ?? templateKeyOf(revision);
}

export function hasSameMemory(a: AgentRevision, b: AgentRevision): boolean {
  return memoryKeyOf(a) === memoryKeyOf(b);
}

type CodeFacts = Pick<AgentRevision, "guestKind" | "exportsState" | "importsState" | "migrations">;

/**
 * Returns how an actor's state gets from one code to the other, or undefined if there is no way. Only code whose runtime
 * carries variables has a list of migrations.
 */
export function wayBetween(from: CodeFacts, to: CodeFacts): "hooks" | "variables" | undefined {
  if (from.exportsState === true && to.importsState === true) return "hooks";
  const haveRuntime = from.migrations !== undefined && to.migrations !== undefined;
  return haveRuntime && from.guestKind === to.guestKind ? "variables" : undefined;
}

/** Whether its runtime goes on with the timers that the host carries. */
export function carriesTimers({ hasHeapUpgrades, features }: AgentRevision): boolean {
  return hasHeapUpgrades === true && features?.includes(TIMERS_FEATURE) === true;
}

/** Whether an upgrade passes on the timers of `setTimeout` and `setInterval`, so that it need not wait for their end. */
export function passesTimers(from: AgentRevision, to: AgentRevision): boolean {
  return to.importsTimers === true || (carriesTimers(to) && wayBetween(from, to) === "variables");
}

export type GuestKind = "core" | "component" | "quickjs" | "quickjs-first-runtime" | "python";
