/** The request to deploy an agent, and its result. */
import type { Finding } from "../../base/errors.ts";
import type { RehearsalReport } from "../../gen/caxton/v1/rehearsal.ts";
import type { UpgradePreview } from "./upgrades.ts";
import type { RolloutInfo } from "./releases.ts";
import type { AgentInfo } from "./agents.ts";

export const SOURCE_LANGUAGES = ["assemblyscript", "python", "typescript"] as const;

export type SourceLanguage = (typeof SOURCE_LANGUAGES)[number];

export type DeploySource =
  | { readonly kind: "module"; readonly bytes: Uint8Array }
  | {
      readonly kind: "source";
      readonly language: SourceLanguage;
      /**
       * Contents of the source files, by their paths inside the agent's folder. The entry file is `index.ts`, or the
       * only file. In Python it is the file with the function `handle`.
       */
      readonly files: ReadonlyMap<string, string>;
      /** In Python, the paths that do not belong to packages. Earlier clients send none. */
      readonly ownFiles?: readonly string[] | undefined;
      /** In Python, files that the program can read. */
      readonly dataFiles?: ReadonlyMap<string, Uint8Array> | undefined;
    };

export interface DeployRequest {
  /** Text of the manifest, in YAML or JSON. */
  readonly manifest: string;
  readonly source: DeploySource;
  /** Whether the memory of the agent's actors is deleted. Their key-value state is kept in any case. */
  readonly resetMemory: boolean;
  /** True to deploy a version that was rolled back. */
  readonly again?: boolean | undefined;
  /** True to build and check the version, and to answer as if it were deployed, without deploying it. */
  readonly isDryRun?: boolean | undefined;
  /** A manifest of the agent's namespace, which a dry run uses instead of the stored one. */
  readonly assumedNamespace?: string | undefined;
  /** Longest history that the caller may ask for, unless the agent has it already. */
  readonly keepMsMax?: number | undefined;
  /** Names the file that declares the agent. Only clients interpret it. */
  readonly origin?: string | undefined;
}

export type DeployStageName = "static" | "sandbox" | "contract" | "resources";

export interface DeployStage {
  readonly stage: DeployStageName;
  readonly passed: boolean;
  readonly durationMs: number;
  readonly findings: readonly Finding[];
  /** Details for the user: sizes, exports, fuel of the sandbox run. */
  readonly facts: Readonly<Record<string, string>>;
}

/** Effect of a deployment on actors that had open handlers or timers. */
export interface DeployImpact {
  /** Number of actors that keep the previous version until their open handlers end. */
  readonly actorsWithOpenHandlers: number;
  /** Number of actors that keep the previous version until their timers end. */
  readonly actorsWithTimers: number;
  /** Number of messages whose open handlers were ended because the actors' memory was deleted. */
  readonly messagesEnded: number;
}

export interface DeployResult {
  /** Has the version and manifest of this deployment, also during its rollout. */
  readonly agent: AgentInfo;
  readonly rollout: RolloutInfo | undefined;
  /** Routes that may not work as their author expects. */
  readonly warnings: readonly Finding[];
  /** Whether the agent was changed. False if this version was already deployed. */
  readonly changed: boolean;
  readonly stages: readonly DeployStage[];
  readonly impact: DeployImpact;
  /** Undefined if no existing actor gets the version. */
  readonly upgrade?: UpgradePreview | undefined;
  readonly rehearsal?: RehearsalReport | undefined;
  /** Only a dry run has them. */
  readonly differences?: readonly Difference[] | undefined;
}

/** A part of an agent that a deployment changes. Both texts are empty if they are left out. */
export interface Difference {
  readonly name: string;
  readonly before: string;
  readonly after: string;
}
