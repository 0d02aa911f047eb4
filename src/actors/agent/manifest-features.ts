/** The features that the keys of a manifest need. Nodes that lack one would ignore the key, so a deployment is refused. */
import type { ClusterFeature } from "../../base/cluster-version.ts";
import { firstWebSetting } from "./http-routes.ts";
import type { AgentManifest } from "./manifest.ts";

/** A feature, and the key that needs it. */
type Need = readonly [feature: ClusterFeature, key: string];

type Needs<T> = {
  readonly [Key in keyof T]-?: "always" | ((value: NonNullable<T[Key]>) => Need | undefined);
};

/** A new key does not compile without an entry here. "always" marks the keys that the first cluster version has. */
const NEEDS: Needs<AgentManifest> = {
  namespace: "always",
  name: "always",
  description: "always",
  durability: "always",
  reentrant: "always",
  limits: "always",
  attemptsMax: "always",
  backoff: "always",
  supervision: "always",
  config: "always",
  flags: "always",
  subscribe: "always",
  publish: "always",
  egress: "always",
  schedules: "always",
  tools: "always",
  // The other keys matter only if the agent has actors, and src/control/agents/rollouts/rollouts.ts checks them then.
  upgrade: ({ rehearse }) => rehearse && ["history", "spec.upgrade.rehearse"],
  variantFlags: () => ["rollouts", "A flag with variants (spec.flags)"],
  callers: () => ["namespaces", "spec.callers"],
  requestsTo: () => ["requestsTo", "spec.requestsTo"],
  quota: () => ["quotas", "spec.quota"],
  history: () => ["history", "spec.history"],
  http: (routes) => {
    const key = firstWebSetting(routes);
    return key === undefined ? undefined : ["streams", key];
  },
};

export function neededFeatures(manifest: AgentManifest): Need[] {
  return (Object.keys(NEEDS) as (keyof AgentManifest)[]).flatMap((key) => {
    const [needs, value] = [NEEDS[key], manifest[key]];
    const need = needs === "always" || value === undefined ? undefined : needs(value as never);
    return need === undefined ? [] : [need];
  });
}
