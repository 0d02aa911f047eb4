/** The logins that the configuration adds to the node's own tokens: tokens of issuers, and client certificates. */
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { issuerOf } from "../../base/access/subject.ts";
import { apiIssuers, type IssuerConfig } from "../../base/config/config-issuers.ts";
import type { Config } from "../../base/config/config-schema.ts";
import { CaxtonError } from "../../base/errors.ts";
import { decodedPart, isJwt, isMeantFor } from "../../base/jwt-claims.ts";
import type { Logger } from "../../base/log/log.ts";
import type { ServerCertificate } from "../../base/tls/server-certificate.ts";
import type { Caller } from "./caller.ts";
import { ClientCertificates } from "./client-certificates.ts";
import type { OidcLogins } from "./oidc-logins.ts";
import { sha256Of } from "./token.ts";

/** Each part of a text that could be the payload of a JSON Web Token. */
const PAYLOAD = /(?<=\.)[\w-]{20,}/g;

export interface Credentials {
  /** Value of the request's header with that name. */
  readonly authorization: string | undefined;
  /** The connection, which may have a client certificate. Needed only if there is no `authorization`. */
  readonly socket?: Socket | undefined;
  readonly isFromBrowser?: boolean;
}

export class Logins {
  readonly #issuers: readonly IssuerConfig[];
  /** Names of the issuers whose users may call the API. */
  readonly #apiIssuers: ReadonlySet<string>;
  readonly #oidc: OidcLogins | undefined;
  readonly #certificates: ClientCertificates | undefined;

  private constructor(
    config: Config,
    oidc: OidcLogins | undefined,
    own: ServerCertificate | undefined,
  ) {
    this.#issuers = config.auth.issuers;
    this.#apiIssuers = new Set(apiIssuers(this.#issuers).map(({ name }) => name));
    this.#oidc = oidc;
    this.#certificates = own?.paths.ca === undefined ? undefined : new ClientCertificates(own);
  }

  /** `own` is the certificate of the listeners, with the authorities of clients. */
  static async open(
    config: Config,
    own: ServerCertificate | undefined,
    log: Logger,
  ): Promise<Logins> {
    const loaded = config.auth.issuers.length > 0 ? await import("./oidc-logins.ts") : undefined;
    return new Logins(config, loaded && new loaded.OidcLogins(config, log), own);
  }

  get isEmpty(): boolean {
    return this.#apiIssuers.size === 0 && this.#certificates === undefined;
  }

  /** Returns true if the issuer or the authority of a subject is configured. */
  offers(subject: string): boolean {
    if (subject.startsWith("cert:")) return this.#certificates !== undefined;
    return this.#apiIssuers.has(issuerOf(subject));
  }

  /** Returns undefined for a token that is no JSON Web Token. Fails with UNAUTHENTICATED or ISSUER_UNAVAILABLE. */
  admitToken(token: string, sha256: string): Caller | Promise<Caller> | undefined {
    if (!isJwt(token)) return undefined;
    const forApi = (caller: Caller): Caller => {
      if (this.offers(caller.subject)) return caller;
      const text = `The issuer "${issuerOf(caller.subject)}" has routesOnly, so its tokens count only at routes that name it in users.`;
      throw new CaxtonError("UNAUTHENTICATED", text);
    };
    const caller = this.verify(token, sha256);
    return caller instanceof Promise ? caller.then(forApi) : forApi(caller);
  }

  /** Returns the user of a JSON Web Token of any issuer, also of one that is only for routes. Fails like `admitToken`. */
  verify(token: string, sha256 = sha256Of(token)): Caller | Promise<Caller> {
    if (this.#oidc !== undefined) return this.#oidc.admit(token, sha256);
    const text = "The token is a JSON Web Token, but the node has no issuers in auth.issuers.";
    throw new CaxtonError("UNAUTHENTICATED", text);
  }

  /** Returns the caller of a request without a token. Throws UNAUTHENTICATED if it has no valid certificate. */
  admitConnection({ socket, isFromBrowser }: Credentials): Caller {
    if (this.#certificates === undefined)
      throw new CaxtonError("UNAUTHENTICATED", "The call has no token.");
    const caller = socket instanceof TLSSocket ? this.#certificates.admit(socket) : undefined;
    if (caller !== undefined && isFromBrowser !== true) return caller;
    const text =
      caller === undefined
        ? "The call has no token and no client certificate of an authority in api.tls.clientCa."
        : "The call has no token. The certificate of a browser does not count, because it is sent for any page.";
    throw new CaxtonError("UNAUTHENTICATED", text);
  }

  /** Returns the reason why a caller that was admitted no longer is. */
  refusalOf(caller: Caller): CaxtonError | undefined {
    return this.#oidc?.refusalOf(caller) ?? this.#certificates?.refusalOf(caller);
  }

  /** Returns true if a text has a token of an issuer for this node, valid or not. Webhooks may bring other tokens. */
  isTokenIn(text: string): boolean {
    if (this.#oidc === undefined) return false;
    return (text.match(PAYLOAD) ?? []).some((part) => {
      const claims = decodedPart(part);
      return claims !== undefined && this.#issuers.some((issuer) => isMeantFor(claims, issuer));
    });
  }

  /** Reads the keys of issuers when it is time. Does not wait for them. */
  check(): void {
    this.#oidc?.check();
  }

  stop(): void {
    this.#oidc?.stop();
  }
}
