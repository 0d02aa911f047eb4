import {
  BUILT_IN_ROLES,
  isPermission,
  type Permission,
  PERMISSIONS,
  REPLACEABLE_ROLES,
} from "../../base/access/permissions.ts";
import { canonicalSubject, SUBJECT_FORMS } from "../../base/access/subject.ts";
import { didYouMean } from "../../base/config/nearest.ts";
import { CaxtonError, type Finding } from "../../base/errors.ts";
import {
  type AccessServiceService,
  type CheckPermissionRequest,
  type CheckPermissionResponse,
  type CreateGrantRequest,
  type CreateGrantResponse,
  Grant as GrantMessage,
  type RevokeGrantRequest,
  type SetRoleRequest,
  type SetRoleResponse,
} from "../../gen/caxton/v1/access.ts";
import { grantId, type StoredGrant } from "../auth/policy.ts";
import type { Grant, Rights } from "../auth/rights.ts";
import { pathOf, resourceAt, SERVER } from "../auth/scope.ts";
import type { ApiContext } from "../request.ts";
import { checkedScope, permissionsOfRole, requireRoles, requireToGive } from "./granting.ts";
import type { Methods } from "./method.ts";
import { checkRequired, nameFindings, refusal, refuse } from "./validate.ts";

const ORIGIN_LENGTH_MAX = 2000;
/** All grants are one record of the storage, whose size is limited. A team can't use up the space of the others. */
const GRANT_BYTES_MAX = { inAll: 768 * 1024, inNamespace: 96 * 1024 };

export function accessService(api: ApiContext): Methods<AccessServiceService> {
  const { gate } = api;
  const { policy } = gate;
  return {
    getCaller: async (_, { caller }) => {
      const { subject, name: client, sub, memberOf, expiresAtMs = 0 } = caller;
      const grants = gate.rightsOf(caller).grants.map((grant) => GrantMessage.create(grant));
      return { subject, client, sub, memberOf: [...memberOf], expiresAtMs, grants };
    },
    checkPermission: async (request, { caller }) => check(api, request, gate.rightsOf(caller)),
    createGrant: (request, { caller }) => createGrant(api, request, gate.rightsOf(caller)),
    listGrants: async () => {
      await policy.grants.refresh();
      return { grants: [...policy.grants.all] };
    },
    revokeGrant: async (request, { caller }) => {
      await revokeGrant(api, request, gate.rightsOf(caller));
      return {};
    },
    setRole: (request, { caller }) => setRole(api, request, gate.rightsOf(caller)),
    listRoles: async () => {
      await policy.roles.refresh();
      const builtIn = [...BUILT_IN_ROLES]
        .filter(([name]) => policy.roles.find(name) === undefined)
        .map(([name, permissions]) => ({ name, permissions }));
      const roles = [...builtIn, ...policy.roles.all].map(({ name, permissions }, i) => ({
        name,
        permissions: [...permissions],
        builtIn: i < builtIn.length,
      }));
      return { roles };
    },
    deleteRole: async ({ name }) => {
      await deleteRole(api, name);
      return {};
    },
  };
}

function check(
  { gate }: ApiContext,
  { permission, resource: path, subjects }: CheckPermissionRequest,
  own: Rights,
): CheckPermissionResponse {
  refuse(permissionFindings("permission", permission));
  const resource = resourceAt(path);
  if (resource.key === undefined && path !== "") checkedScope(path);
  const isForOthers = subjects.length > 0;
  if (isForOthers && !own.allows("access.grant", resource)) {
    throw own.refusal("access.grant", resource);
  }
  const rights = isForOthers ? gate.rightsOfSubjects(subjects.map(checkedSubject)) : own;
  const grant = rights.grantFor(permission as Permission, resource);
  return { allowed: grant !== undefined, grant: grant && GrantMessage.create(grant) };
}

function permissionFindings(at: string, text: string): Finding[] {
  if (isPermission(text)) return [];
  const hint = didYouMean(text, PERMISSIONS) ?? `Known: ${PERMISSIONS.join(", ")}.`;
  return [{ at, message: `"${text}" is no permission`, hint }];
}

function checkedSubject(text: string): string {
  const subject = canonicalSubject(text);
  if (subject !== undefined) return subject;
  throw refusal({ at: "subject", message: `must be ${SUBJECT_FORMS}` });
}

/** Returns the grant of a request as it is stored. */
function checkedGrant({ subject, role, scope }: Grant): Grant {
  checkRequired("role", role);
  return { subject: checkedSubject(subject), role, scope: pathOf(checkedScope(scope)) };
}

async function createGrant(
  api: ApiContext,
  request: CreateGrantRequest,
  rights: Rights,
): Promise<CreateGrantResponse> {
  const { gate } = api;
  const { policy } = gate;
  const wanted = checkedGrant(request);
  if (request.origin.length > ORIGIN_LENGTH_MAX) {
    throw refusal({ at: "origin", message: `must have at most ${ORIGIN_LENGTH_MAX} characters` });
  }
  requireRoles(api, "A grant");
  await gate.refresh();
  permissionsOfRole(policy, wanted.role);
  requireToGive(policy, rights, wanted);
  const existing = policy.grants.find(grantId(wanted));
  const origin = request.origin || (existing?.origin ?? "");
  const made = { createdAtMs: Date.now(), isForLogins: gate.hasLogins || undefined };
  const grant = { ...made, ...existing, ...wanted, origin };
  const added = (all: readonly StoredGrant[]): StoredGrant[] =>
    checkedSize([...all.filter((each) => grantId(each) !== grantId(grant)), grant], grant);
  if (request.dryRun) added(policy.grants.all);
  else if (existing?.origin !== origin) await policy.grants.change(added);
  await gate.check();
  return { grant, changed: existing === undefined, warnings: warningsOf(api, grant) };
}

function checkedSize(all: StoredGrant[], added: Grant): StoredGrant[] {
  const namespaceOf = ({ scope }: Grant): string | undefined => resourceAt(scope).namespace;
  const namespace = namespaceOf(added);
  const beside = all.filter((each) => namespaceOf(each) === namespace);
  const limits = [
    { what: "All grants", grants: all, bytesMax: GRANT_BYTES_MAX.inAll },
    {
      what: `The grants for ${namespace ?? "everything"}`,
      grants: beside,
      bytesMax: GRANT_BYTES_MAX.inNamespace,
    },
  ];
  for (const { what, grants, bytesMax } of limits) {
    if (Buffer.byteLength(JSON.stringify(grants)) <= bytesMax) continue;
    const text = `${what} may have ${bytesMax} bytes, and ${grants.length} grants have more.`;
    throw new CaxtonError("TOO_MANY_GRANTS", text);
  }
  return all;
}

function warningsOf({ gate }: ApiContext, { subject }: Grant): string[] {
  if (!gate.needsToken) return ["The server needs no login yet, so every caller is an admin."];
  return gate.canLogIn(subject) ? [] : [`Nobody can log in as ${subject} now.`];
}

async function revokeGrant(
  { gate }: ApiContext,
  request: RevokeGrantRequest,
  rights: Rights,
): Promise<void> {
  const { policy } = gate;
  const grant = checkedGrant(request);
  await gate.refresh();
  requireToGive(policy, rights, grant);
  const removed = (all: readonly StoredGrant[]): StoredGrant[] => {
    const grants = all.filter((each) => grantId(each) !== grantId(grant));
    if (grants.length === all.length) {
      const text = `${grant.subject} has no stored grant of ${grant.role} for ${grant.scope}.`;
      throw new CaxtonError("GRANT_NOT_FOUND", text);
    }
    gate.requireAdminLeft({ grants });
    return grants;
  };
  if (request.dryRun) removed(policy.grants.all);
  else await policy.grants.change(removed);
  await gate.check();
}

async function setRole(
  api: ApiContext,
  { name, permissions: given, dryRun }: SetRoleRequest,
  rights: Rights,
): Promise<SetRoleResponse> {
  const { gate } = api;
  refuse([
    ...ownRoleFindings(name),
    ...given.flatMap((text, i) => permissionFindings(`permissions[${i}]`, text)),
  ]);
  requireRoles(api, "A role of one's own");
  await gate.refresh();
  const permissions = PERMISSIONS.filter((permission) => given.includes(permission));
  const before = gate.policy.permissionsOf(name);
  // The role may have grants for any scope already.
  const missing = rights.missingToGive([...permissions, ...(before ?? [])], SERVER);
  if (missing !== undefined) throw rights.refusal(missing, SERVER);
  const changed = before?.join() !== permissions.join();
  if (changed && !dryRun) {
    await gate.policy.roles.change((all) => [
      ...all.filter((each) => each.name !== name),
      { name, permissions },
    ]);
    await gate.check();
  }
  return { role: { name, permissions, builtIn: false }, changed };
}

function ownRoleFindings(name: string): Finding[] {
  if (!BUILT_IN_ROLES.has(name) || REPLACEABLE_ROLES.has(name)) return nameFindings("name", name);
  return [{ at: "name", message: "is a built-in role, which can't change" }];
}

async function deleteRole({ gate }: ApiContext, name: string): Promise<void> {
  const { policy, tokens } = gate;
  refuse(ownRoleFindings(name));
  await gate.refresh();
  permissionsOfRole(policy, name);
  const users = [...policy.grants.all, ...tokens.all].filter(({ role }) => role === name);
  if (users.length > 0) {
    throw new CaxtonError("ROLE_IN_USE", `${users.length} grants or tokens have the role ${name}.`);
  }
  await policy.roles.change((all) => all.filter((each) => each.name !== name));
}
