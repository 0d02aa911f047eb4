/**
 * Chooses the limits that a manifest leaves open and that depend on the upload. A source that is already deployed keeps the
 * defaults of an earlier release, because other limits would make a new version.
 */
import { isDeepStrictEqual } from "node:util";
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
  /** The manifest as a release without large contents has compiled it. */
  readonly earlier?: AgentManifest | undefined;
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

function deployedWith(
  { deployed = [] }: LimitChoice,
  sourceSha256s: readonly string[],
): AgentManifest | undefined {
  return deployed.findLast(
    ({ sourceSha256: known }) => known === undefined || sourceSha256s.includes(known),
  )?.manifest;
}

/** Returns the manifest with the chosen memory and fuel. It stays without large contents if nothing else differs from the deployed one. */
export function withChosenLimits(
  choice: LimitChoice | undefined,
  manifest: AgentManifest,
  chosen: Pick<AgentLimits, "memoryPagesMax" | "fuelPerMessage">,
  sourceSha256s: readonly string[],
): AgentManifest {
  const complete = (open: AgentManifest): AgentManifest => ({
    ...open,
    limits: { ...open.limits, ...chosen },
  });
  if (choice?.earlier === undefined) return complete(manifest);
  const [earlier, deployed] = [complete(choice.earlier), deployedWith(choice, sourceSha256s)];
  // A manifest that was read from storage has its keys in another order, and no undefined values.
  const stored = (one: AgentManifest): unknown => JSON.parse(JSON.stringify(one));
  const isSame = deployed !== undefined && isDeepStrictEqual(stored(earlier), stored(deployed));
  return isSame ? earlier : complete(manifest);
}

/** `limits` are the manifest's, and `sourceSha256s` the hashes that any release would have stored for the upload. */
export function chooseLimits(
  choice: LimitChoice,
  limits: AgentLimits,
  node: NodeLimits,
  sourceSha256s: readonly string[],
): TopLevelLimits & Pick<AgentLimits, "fuelPerMessage"> {
  const { choosesMemory, choosesFuel } = choice;
  const same = deployedWith(choice, sourceSha256s)?.limits;
  const keepsFuel = choosesFuel && same?.fuelPerMessage === FUEL_PER_MESSAGE;
  const keepsMemory = same?.memoryPagesMax === limits.memoryPagesMax;
  return {
    fuelPerMessage: Math.min(limits.fuelPerMessage, keepsFuel ? FUEL_PER_MESSAGE : Infinity),
    memoryChoice: choosesMemory ? (keepsMemory ? "needed" : "ample") : "fixed",
    defaultPages: defaultPagesOf(choice, node),
    deployedPages: same?.memoryPagesMax,
  };
}
