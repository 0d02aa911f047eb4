/** The checks for giving a role and for taking it away, which tokens and grants share. */
import { BUILT_IN_ROLES, type Permission } from "../../base/access/permissions.ts";
import { CLUSTER_VERSION, requireFeature } from "../../base/cluster-version.ts";
import { didYouMean } from "../../base/config/nearest.ts";
import { CaxtonError, shorten } from "../../base/errors.ts";
import type { Policy } from "../auth/policy.ts";
import type { Grant, Rights } from "../auth/rights.ts";
import { parseScope, type Scope } from "../auth/scope.ts";
import type { ApiContext } from "../request.ts";
import { refusal } from "./validate.ts";

const SHOWN_LENGTH_MAX = 100;

export function clusterVersionOf({ cluster, config }: ApiContext): number {
  return cluster?.status().clusterVersion ?? config.current.cluster.versionMax ?? CLUSTER_VERSION;
}

/** Throws CLUSTER_VERSION_TOO_OLD while nodes of an earlier release may run. They would take every token for an admin. */
export function requireRoles(api: ApiContext, feature: string): void {
  requireFeature(clusterVersionOf(api), "roles", feature);
}

export function checkedScope(text: string): Scope {
  const scope = parseScope(text);
  if (typeof scope === "string") throw refusal({ at: "scope", message: scope });
  return scope;
}

/** Throws ROLE_NOT_FOUND if there is no such role. */
export function permissionsOfRole(policy: Policy, role: string): readonly Permission[] {
  const permissions = policy.permissionsOf(role);
  if (permissions !== undefined) return permissions;
  const known = [...BUILT_IN_ROLES.keys(), ...policy.roles.all.map(({ name }) => name)];
  const text = `There is no role "${shorten(role, SHOWN_LENGTH_MAX)}".`;
  throw new CaxtonError("ROLE_NOT_FOUND", `${text} ${didYouMean(role, known) ?? ""}`.trimEnd());
}

/**
 * Throws PERMISSION_DENIED unless the caller has all that the grant gives. `shownAs` replaces the scope in the error, if the
 * caller has not named it.
 */
export function requireToGive(
  policy: Policy,
  rights: Rights,
  { role, scope: text }: Pick<Grant, "role" | "scope">,
  shownAs?: string,
): void {
  const scope = checkedScope(text);
  const missing = rights.missingToGive(policy.permissionsOf(role) ?? [], scope);
  if (missing === undefined) return;
  const reason = "A caller can give and take away only what it has itself.";
  throw rights.refusal(missing, shownAs ?? scope, reason);
}
