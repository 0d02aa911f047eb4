/**
 * Authenticates the end users of routes: by a token for one actor, or by a token of an issuer that the route names. They need
 * no grant, and their callers have no rights.
 */
import { DEFAULT_ISSUER, issuerOf } from "../../base/access/subject.ts";
import { CaxtonError } from "../../base/errors.ts";
import { isJwt } from "../../base/jwt-claims.ts";
import { type Caller, loginCaller } from "./caller.ts";
import type { Logins } from "./logins.ts";
import { resourceAt } from "./scope.ts";
import { USER_TOKEN_PREFIX } from "./token.ts";
import { hasExpired, type TokenList } from "./token-list.ts";
import type { UserClaims, UserTokens } from "./user-tokens.ts";

export interface EndUser {
  /** Name that the agent gets. */
  readonly name: string;
  readonly caller: Caller;
  /** Plain address of the only actor that the user may call. Undefined for the user of an issuer. */
  readonly actor?: string;
}

export interface EndUserParts {
  readonly logins: Logins;
  readonly userTokens: UserTokens;
  readonly tokens: TokenList;
  needsToken(): boolean;
}

export class EndUsers {
  readonly #parts: EndUserParts;
  /** Functions that say why a caller is no longer admitted. */
  readonly #lapses = new WeakMap<Caller, () => CaxtonError | undefined>();

  constructor(parts: EndUserParts) {
    this.#parts = parts;
  }

  /** Rejects with UNAUTHENTICATED or ISSUER_UNAVAILABLE. `issuers` has the names that the route accepts. */
  async admit(token: string, issuers: readonly string[]): Promise<EndUser> {
    if (token.startsWith(USER_TOKEN_PREFIX)) return this.#admitForActor(token);
    const { logins } = this.#parts;
    const login = issuers.length > 0 && isJwt(token) ? await logins.verify(token) : undefined;
    const issuer = login && issuerOf(login.subject);
    if (login === undefined || issuer === undefined || !issuers.includes(issuer)) {
      const others = issuers.map((name) => `, or one of the issuer "${name}"`).join("");
      const text = `The route is for end users, and does not take this token. It takes one of 'caxton auth token for-user'${others}.`;
      throw new CaxtonError("UNAUTHENTICATED", text);
    }
    const caller = this.#callerOf(login, () => logins.refusalOf(login));
    return { name: userName(issuer, login.sub), caller };
  }

  /** Returns the reason why an end user that was admitted no longer is. */
  refusalOf(caller: Caller): CaxtonError | undefined {
    return this.#lapses.get(caller)?.();
  }

  async #admitForActor(token: string): Promise<EndUser> {
    const { userTokens, tokens } = this.#parts;
    const claims = await userTokens.read(token);
    const { actor, user, expiresAtMs, maker = "" } = claims;
    // Another node may have stored the maker a moment ago.
    if (maker !== "" && !hasExpired(claims) && !tokens.find(maker)) await tokens.refresh();
    const lapse = this.#lapseOf(claims);
    if (lapse !== undefined) throw lapse;
    // The name of an issuer has no dot, so a backend can't use up the rate of a login or pass for it as a sender.
    const { namespace, agent } = resourceAt(actor);
    const subject = `user@${namespace}.${agent}:${user}`;
    const login = loginCaller({ subject, sub: user, memberOf: [], expiresAtMs });
    return { name: user, caller: this.#callerOf(login, () => this.#lapseOf(claims)), actor };
  }

  #lapseOf(claims: UserClaims): CaxtonError | undefined {
    const { expiresAtMs, maker } = claims;
    if (hasExpired(claims)) {
      const at = new Date(expiresAtMs).toISOString();
      return new CaxtonError("UNAUTHENTICATED", `The user's token expired at ${at}.`);
    }
    if (maker === undefined) return undefined;
    const parts = this.#parts;
    const isRevoked = maker === "" ? parts.needsToken() : parts.tokens.find(maker) === undefined;
    const text = "The user's token was made by a caller that the node no longer accepts.";
    return isRevoked ? new CaxtonError("UNAUTHENTICATED", text) : undefined;
  }

  #callerOf(login: Caller, lapse: () => CaxtonError | undefined): Caller {
    const caller: Caller = { ...login, kind: "end-user" };
    this.#lapses.set(caller, lapse);
    return caller;
  }
}

/** Returns a name that no other user of any issuer has. It has no slash, so it can be one part of a key. */
function userName(issuer: string, sub: string): string {
  const escaped = sub.replaceAll(/[%/:]/g, encodeURIComponent);
  return issuer === DEFAULT_ISSUER ? escaped : `${issuer}:${escaped}`;
}
