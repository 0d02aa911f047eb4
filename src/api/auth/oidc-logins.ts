/**
 * Admits the tokens of the issuers in auth.issuers. The gate loads this file only if there are any.
 *
 * Owns the tokens that were verified, by their hashes.
 * 1. A token is verified once. Later calls get the same caller at once, until the token expires or its key is withdrawn.
 * 2. Calls that arrive with a token while it is verified get the same promise, and so keep their order.
 * 3. The memory is bounded. When it is full, the oldest token is forgotten, and verified again when it returns.
 */
import type { Config } from "../../base/config/config-schema.ts";
import type { CaxtonError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { readNetworkSettings } from "../../base/network/network-settings.ts";
import type { Caller } from "./caller.ts";
import { IssuerKeys } from "./issuer-keys.ts";
import { type JwtLogin, lapseOf, verifyJwt } from "./jwt-login.ts";

/** Length of all verified tokens together. Their callers take about as much memory. */
const KEPT_LENGTH_MAX = 16 * 1024 * 1024;

export class OidcLogins {
  readonly #issuers: readonly IssuerKeys[];
  /** Oldest first. */
  readonly #verified = new Map<string, { readonly login: JwtLogin; readonly length: number }>();
  readonly #verifying = new Map<string, Promise<Caller>>();
  /** Outlives `#verified` for the callers of open streams. */
  readonly #logins = new WeakMap<Caller, JwtLogin>();
  #keptLength = 0;

  /** Does not wait for the providers. Throws INVALID_CONFIG if a file can't be used. */
  constructor({ auth, egress }: Config, log: Logger) {
    const network = readNetworkSettings(egress);
    this.#issuers = auth.issuers.map((issuer) => new IssuerKeys(issuer, network, log));
    this.check();
  }

  /** Fails with UNAUTHENTICATED or ISSUER_UNAVAILABLE. `sha256` is the hash of the token. */
  admit(token: string, sha256: string): Caller | Promise<Caller> {
    const login = this.#verified.get(sha256)?.login;
    if (login === undefined) return this.#verifying.get(sha256) ?? this.#verify(token, sha256);
    const lapse = lapseOf(login);
    if (lapse !== undefined) throw lapse;
    return login.caller;
  }

  /** Returns the reason for which a caller is no longer admitted. Undefined for callers of other kinds. */
  refusalOf(caller: Caller): CaxtonError | undefined {
    const login = this.#logins.get(caller);
    return login && lapseOf(login);
  }

  check(): void {
    for (const issuer of this.#issuers) issuer.check();
  }

  stop(): void {
    for (const issuer of this.#issuers) issuer.stop();
  }

  #verify(token: string, sha256: string): Promise<Caller> {
    const verifying = verifyJwt(token, this.#issuers).then(
      (login) => {
        this.#verifying.delete(sha256);
        this.#keep(sha256, login, token.length);
        return login.caller;
      },
      (error: unknown) => {
        this.#verifying.delete(sha256);
        throw error;
      },
    );
    this.#verifying.set(sha256, verifying);
    return verifying;
  }

  #keep(sha256: string, login: JwtLogin, length: number): void {
    this.#logins.set(login.caller, login);
    this.#verified.set(sha256, { login, length });
    this.#keptLength += length;
    for (const [oldest, kept] of this.#verified) {
      if (this.#keptLength <= KEPT_LENGTH_MAX && lapseOf(kept.login) === undefined) return;
      this.#verified.delete(oldest);
      this.#keptLength -= kept.length;
    }
  }
}
