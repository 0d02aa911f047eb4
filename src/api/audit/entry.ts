/** Turns an access into an entry of the audit log. Callers choose most of its texts, so each is bounded and searched for tokens. */
import type { AuditEntry } from "../../base/audit/record.ts";
import { ERRORS, shorten } from "../../base/errors.ts";
import { pathOf } from "../auth/scope.ts";
import type { AuditedAccess } from "./port.ts";

/** The texts of an entry, without its result. */
export type AccessFacts = Pick<AuditEntry, keyof typeof LENGTHS_MAX>;

export const LENGTHS_MAX = {
  caller: 200,
  address: 64,
  protocol: 16,
  method: 64,
  namespace: 63,
  target: 300,
  grant: 300,
  detail: 1000,
  traceId: 32,
} as const;

/** Length of the text that is searched for tokens. It reaches beyond the cut, which could leave the start of a token. */
const SEARCHED_MORE = 512;
const JWT_START = /eyJ[\w-]{8,}\.eyJ/;
const HIDDEN = "(hidden: has a token)";

/** The codes with which a call is refused for its credentials or its rights. */
export const REFUSALS: ReadonlySet<string> = new Set(
  Object.entries(ERRORS)
    .filter(([, { grpc }]) => grpc === "UNAUTHENTICATED" || grpc === "PERMISSION_DENIED")
    .map(([code]) => code),
);

export function factsOf(access: AuditedAccess): AccessFacts {
  const { origin, caller, resource, grant, detail = "" } = access;
  return {
    caller,
    address: origin.address,
    protocol: origin.protocol,
    method: origin.method,
    namespace: resource.namespace ?? "",
    target: pathOf(resource),
    grant: grant === undefined ? "" : `${grant.subject} ${grant.role} ${grant.scope}`,
    detail,
    traceId: origin.traceId,
  };
}

export function boundedFacts(
  facts: AccessFacts,
  revealsToken: (text: string) => boolean,
): AccessFacts {
  const fields = Object.entries(LENGTHS_MAX).map(([field, lengthMax]) => {
    const text = facts[field as keyof AccessFacts].slice(0, lengthMax + SEARCHED_MORE);
    const isHidden = field !== "traceId" && (JWT_START.test(text) || revealsToken(text));
    // Protocol buffers change half of a surrogate pair, and an export would then fail its check.
    return [field, isHidden ? HIDDEN : shorten(text, lengthMax).toWellFormed()];
  });
  return Object.fromEntries(fields) as AccessFacts;
}
