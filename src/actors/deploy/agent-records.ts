/**
 * The records of agents and of their revisions as JSON, in the forms of all releases. In the JSON, a revision has the
 * older name `environment`, and a kind of guest has the older name `door`.
 */
import { decodeJson, encodeJson } from "../../storage/index.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import type { AgentLimits, AgentManifest } from "../agent/manifest.ts";
import type { GuestKind } from "../wasm/guest-adapters.ts";
import type { LoggedAgent } from "./agent-entries.ts";

export interface AgentRecord extends LoggedAgent {
  readonly namespace: string;
  readonly name: string;
  /** True if the node suspended the agent, not an operator. The deployment of a new version then resumes the agent. */
  readonly isSuspendedByNode?: boolean;
  readonly language: string;
  readonly moduleBytes: number;
  /** The versions that the agent ran before, the one that it left last first. Their revisions are kept. */
  readonly earlier?: readonly KeptVersion[];
}

/** A version that an agent's record lists besides the stable one. */
export interface KeptVersion extends Pick<
  AgentRecord,
  "revision" | "deployedAtMs" | "language" | "moduleBytes"
> {
  /** Why the version was taken back, if it was. */
  readonly rolledBack?: string;
}

/**
 * Stands for a generation that begins with this write of the record. The generation is the number that the storage gives to
 * the write, which is never used twice for a name.
 */
export const NEXT_GENERATION = 0;

export function fullName({ namespace, name }: Pick<AgentRecord, "namespace" | "name">): string {
  return `${namespace}/${name}`;
}

/** Returns the ids of all revisions that the record references. */
export function revisionsOf({ revision, canary, earlier = [] }: AgentRecord): number[] {
  return [revision, ...[...(canary ? [canary] : []), ...earlier].map((each) => each.revision)];
}

/** A revision as it is stored. It includes the data that is needed to create instances of the revision's module. */
export interface RevisionRecord extends AgentRevision {
  readonly exportsState: boolean;
  readonly importsState: boolean;
  readonly guestKind: GuestKind;
  readonly globals: readonly string[];
  readonly originalSha256: string;
  readonly sourceMapSha256: string | undefined;
  /** See `BuiltCode` and `DeployedCode`. Earlier releases wrote neither. */
  readonly sourceSha256?: string;
  readonly plainSha256?: string | undefined;
}

/** Keys of manifests that earlier releases did not have. */
const NEWER_KEYS = { egress: [], schedules: [], http: [] } as const;

type StoredManifest = Omit<AgentManifest, keyof typeof NEWER_KEYS | "limits"> & {
  /** Only the release 4974169 wrote no `fuelPerDeployment`. */
  readonly limits: Omit<AgentLimits, "fuelPerDeployment"> & Partial<AgentLimits>;
};

type StoredRevision = Omit<RevisionRecord, "guestKind" | "manifest"> & {
  readonly door: GuestKind;
  readonly manifest: StoredManifest;
};

export function writeAgent({ revision: environment, ...record }: AgentRecord): Buffer {
  return encodeJson({ ...record, environment });
}

export function readAgent(bytes: Uint8Array): AgentRecord {
  const { environment: revision, ...record } = decodeJson<
    Omit<AgentRecord, "revision"> & { readonly environment: number }
  >(bytes);
  return { ...record, revision };
}

export function writeRevision({ guestKind: door, ...record }: RevisionRecord): Buffer {
  return encodeJson({ ...record, door });
}

export function readRevision(bytes: Uint8Array): RevisionRecord {
  const { door, manifest, ...record } = decodeJson<StoredRevision>(bytes);
  const hasFirstRuntime = door === "quickjs" && manifest.limits.fuelPerDeployment === undefined;
  const limits = { fuelPerDeployment: manifest.limits.fuelPerMessage, ...manifest.limits };
  return {
    ...record,
    guestKind: hasFirstRuntime ? "quickjs-first-runtime" : door,
    manifest: { ...NEWER_KEYS, ...manifest, limits },
  };
}
