/**
 * Chooses the memory and fuel of a program in TypeScript or Python whose manifest sets none. A source that is already deployed keeps the
 * defaults of an earlier release, because other limits would make a new version.
 */
import {
  type AgentLimits,
  type AgentManifest,
  FUEL_PER_MESSAGE,
} from "../../actors/agent/index.ts";
import { maxOf } from "../../base/collections/long-lists.ts";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";
import type { TopLevelLimits } from "./program-trial.ts";

/** A photo of 5 MB takes about 1,400 pages on its way through the AI SDK. */
const DEFAULT_PAGES = 4096;
/** An actor's undo copy and snapshot can each be as large as its memory. So one actor with a leak must stay well below the memory for live actors. */
const LIVE_BYTES_PER_ACTOR_BYTE = 4;

export interface LimitChoice {
  readonly choosesMemory: boolean;
  readonly choosesFuel: boolean;
  /** The agent's stable revision and its canary. The oldest releases stored no source hash, and their revisions are taken to have the same source. */
  readonly deployed?: readonly {
    readonly sourceSha256?: string;
    readonly manifest: AgentManifest;
  }[];
}

/** A smaller node does not lower the limit that a larger one has chosen. */
export function defaultPagesOf({ deployed = [] }: LimitChoice, node: NodeLimits): number {
  const affordable = node.liveActorBytesMax / LIVE_BYTES_PER_ACTOR_BYTE / PAGE_BYTES;
  const pages = 2 ** Math.floor(Math.log2(affordable));
  return Math.min(
    DEFAULT_PAGES,
    maxOf(
      deployed.map(({ manifest }) => manifest.limits.memoryPagesMax),
      pages,
    ),
  );
}

/** `limits` are the manifest's, and `sourceSha256s` the hashes that any release would have stored for the upload. */
export function chooseLimits(
  choice: LimitChoice,
  limits: AgentLimits,
  node: NodeLimits,
  sourceSha256s: readonly string[],
): TopLevelLimits & Pick<AgentLimits, "fuelPerMessage"> {
  const { choosesMemory, choosesFuel, deployed = [] } = choice;
  const same = deployed.findLast(
    ({ sourceSha256: known }) => known === undefined || sourceSha256s.includes(known),
  )?.manifest.limits;
  const keepsFuel = choosesFuel && same?.fuelPerMessage === FUEL_PER_MESSAGE;
  const keepsMemory = same?.memoryPagesMax === limits.memoryPagesMax;
  return {
    fuelPerMessage: Math.min(limits.fuelPerMessage, keepsFuel ? FUEL_PER_MESSAGE : Infinity),
    memoryChoice: choosesMemory ? (keepsMemory ? "needed" : "ample") : "fixed",
    defaultPages: defaultPagesOf(choice, node),
    deployedPages: same?.memoryPagesMax,
  };
}
