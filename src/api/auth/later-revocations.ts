/** Takes from restored records the access that was revoked after their time. Nothing that was granted later is added. */
import { randomBytes } from "node:crypto";
import { decodeJson, encodeJson, type RecordKey } from "../../storage/index.ts";
import { grantId, type StoredGrant, type StoredRole } from "./policy.ts";
import { hasExpired, type StoredToken } from "./token-list.ts";

type Values = ReadonlyMap<string, Uint8Array>;

interface Lists {
  readonly tokens: readonly StoredToken[];
  readonly grants: readonly StoredGrant[];
  readonly roles: readonly StoredRole[];
}

function listsIn(records: Values): Lists {
  const read = <N extends keyof Lists>(name: N): Lists[N] => {
    const value = records.get(`auth/${name}` satisfies RecordKey);
    return value === undefined ? [] : decodeJson<Lists>(value)[name];
  };
  return { tokens: read("tokens"), grants: read("grants"), roles: read("roles") };
}

/** Whether a node refuses anonymous callers because of these lists, whatever its settings say. */
function keepsClosed({ tokens, grants }: Lists): boolean {
  return tokens.length > 0 || grants.some(({ isForLogins }) => isForLogins === true);
}

/** Adds to the later lists of another timeline the items that it has never had, and so can't have revoked. */
function withUnknown(after: Lists, first: Lists, before: Lists): Lists {
  const unknown = <T>(items: readonly T[], known: readonly T[], idOf: (item: T) => string): T[] => {
    const ids = new Set(known.map(idOf));
    return items.filter((item) => !ids.has(idOf(item)));
  };
  const roles = before.roles.map(({ name, permissions }) => {
    const of = ({ roles: all }: Lists) => all.find((role) => role.name === name)?.permissions;
    const isDeleted = of(first) !== undefined && of(after) === undefined;
    const left = [...(of(after) ?? []), ...unknown(permissions, of(first) ?? [], String)];
    return isDeleted ? [] : { name, permissions: left };
  });
  return {
    tokens: [...after.tokens, ...unknown(before.tokens, first.tokens, ({ sha256 }) => sha256)],
    grants: [...after.grants, ...unknown(before.grants, first.grants, grantId)],
    roles: roles.flat(),
  };
}

/** Changes `records`, and returns a line for each revocation. `first` is given if `later` does not descend from `records`. */
export function carryRevocations(
  records: Map<string, Uint8Array>,
  later: Values,
  first?: Values,
): string[] {
  const before = listsIn(records);
  const after = first ? withUnknown(listsIn(later), listsIn(first), before) : listsIn(later);
  const revoked: string[] = [];
  const unless = (stays: boolean, text: string): boolean => {
    if (!stays) revoked.push(text);
    return stays;
  };
  const hashes = new Set(after.tokens.map(({ sha256 }) => sha256));
  const tokens = before.tokens.filter((token) =>
    unless(hashes.has(token.sha256) || hasExpired(token), `token ${token.name}`),
  );
  const ids = new Set(after.grants.map(grantId));
  const grants = before.grants.filter((grant) =>
    unless(ids.has(grantId(grant)), `role ${grant.role} of ${grant.subject} in ${grant.scope}`),
  );
  const roles = before.roles.flatMap((role) => {
    const left = after.roles.find(({ name }) => name === role.name)?.permissions;
    if (!unless(left !== undefined, `role ${role.name}`)) return [];
    const permissions = role.permissions.filter((each) =>
      unless(left!.includes(each), `permission ${each} of role ${role.name}`),
    );
    return [{ ...role, permissions }];
  });
  if (revoked.length === 0) return [];
  const lists = { tokens, grants, roles };
  if (keepsClosed(before) && !keepsClosed(lists)) {
    // Nobody has this token. Without it, the revocations would open the server to everybody.
    const sha256 = randomBytes(32).toString("hex");
    tokens.push({ name: "restore", sha256, createdAtMs: Date.now(), expiresAtMs: Date.now() });
  }
  for (const [name, items] of Object.entries(lists)) {
    records.set(`auth/${name}`, encodeJson({ [name]: items }));
  }
  return revoked;
}
