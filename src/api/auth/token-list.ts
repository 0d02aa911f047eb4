/** The tokens of clients. All nodes of a storage share them. */
import { ADMIN, EVERYTHING } from "../../base/access/permissions.ts";
import { SharedList, type Storage } from "../../storage/index.ts";
import type { Grant } from "./rights.ts";

export interface StoredToken {
  readonly name: string;
  readonly sha256: string;
  readonly createdAtMs: number;
  /** Undefined if the token does not expire. */
  readonly expiresAtMs?: number | undefined;
  /** A token without a role and a scope is an admin of everything. Both need cluster version 4. */
  readonly role?: string | undefined;
  readonly scope?: string | undefined;
}

export type TokenHolder = Omit<StoredToken, "sha256" | "createdAtMs">;

export function grantOf({ name, role = ADMIN, scope = EVERYTHING }: TokenHolder): Grant {
  return { subject: `token:${name}`, role, scope };
}

export function hasExpired({ expiresAtMs = Infinity }: Pick<TokenHolder, "expiresAtMs">): boolean {
  return expiresAtMs <= Date.now();
}

/** Tokens by their hashes, oldest first. Includes expired tokens. */
export type TokenList = SharedList<StoredToken>;

export function tokenList(records: Storage["records"]): TokenList {
  return new SharedList({ records, key: "auth/tokens", idOf: ({ sha256 }) => sha256 });
}
