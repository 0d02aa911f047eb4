/** The cluster features that manifest keys need. A node without the feature would ignore the key, so a deployment is refused until all nodes have it. */
import type { ClusterFeature } from "../../base/cluster-version.ts";
import { firstWebSetting } from "./http-routes.ts";
import type { AgentManifest } from "./manifest.ts";

/** A feature, and the key that needs it. */
type Need = readonly [feature: ClusterFeature, key: string];

type Needs<T> = {
  readonly [Key in keyof T]-?: "always" | ((value: NonNullable<T[Key]>) => Need | undefined);
};

/** The type forces an entry here for each key of a manifest. "always" marks the keys that every cluster version supports. */
const NEEDS: Needs<AgentManifest> = {
  namespace: "always",
  name: "always",
  description: "always",
  durability: "always",
  reentrant: "always",
  limits: ({ sentBytesMax }) =>
    sentBytesMax === undefined ? undefined : ["largeContents", "A limit for large contents"],
  attemptsMax: "always",
  backoff: "always",
  supervision: "always",
  config: "always",
  flags: "always",
  subscribe: "always",
  publish: "always",
  egress: "always",
  schedules: "always",
  tools: (tools) => firstCancellable(tools, "spec.tools"),
  // The other keys of `spec.upgrade` matter only if the agent has actors. In that case src/control/agents/rollouts/rollouts.ts checks them.
  upgrade: ({ rehearse }) => rehearse && ["history", "spec.upgrade.rehearse"],
  variantFlags: () => ["rollouts", "A flag with variants (spec.flags)"],
  expireAfterIdleMs: () => ["actorEnds", "spec.expireAfterIdleMs"],
  cancelGraceMs: () => ["cancellation", "spec.cancelGraceMs"],
  callers: () => ["namespaces", "spec.callers"],
  requestsTo: () => ["requestsTo", "spec.requestsTo"],
  quota: () => ["quotas", "spec.quota"],
  history: () => ["history", "spec.history"],
  http: (routes) => {
    const key = firstWebSetting(routes);
    return (
      firstCancellable(routes, "spec.http") ?? (key === undefined ? undefined : ["streams", key])
    );
  },
};

function firstCancellable(
  items: readonly { readonly cancellable?: boolean | undefined }[],
  key: string,
): Need | undefined {
  const index = items.findIndex(({ cancellable }) => cancellable);
  return index < 0 ? undefined : ["cancellation", `${key}.${index}.cancellable`];
}

export function neededFeatures(manifest: AgentManifest): Need[] {
  return (Object.keys(NEEDS) as (keyof AgentManifest)[]).flatMap((key) => {
    const [needs, value] = [NEEDS[key], manifest[key]];
    const need = needs === "always" || value === undefined ? undefined : needs(value as never);
    return need === undefined ? [] : [need];
  });
}
