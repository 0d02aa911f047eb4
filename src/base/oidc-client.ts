/** Gets, refreshes and revokes tokens at an OpenID provider, for the command line and the console. */
import * as oidc from "openid-client";
import { fetch } from "undici";
import { CaxtonError } from "./errors.ts";
import { decodedPart, isMeantFor } from "./jwt-claims.ts";
import { openDispatcher } from "./network/dispatcher.ts";
import { issuerNetwork, type NetworkSettings } from "./network/network-settings.ts";
import { isLoopbackUrl, isSafeUrl } from "./safe-url.ts";

const TIMEOUT_SECONDS = 15;

export interface Provider {
  readonly url: string;
  readonly audience: string;
  readonly clientId: string;
  /** File with authorities for the provider's HTTPS. */
  readonly caFile?: string | undefined;
}

export interface Login {
  readonly provider: Provider;
  readonly user: string;
  readonly token: string;
  readonly refreshToken?: string | undefined;
  /** Both by the clock of this machine. */
  readonly refreshAtMs: number;
  readonly expiresAtMs: number;
}

/** Secrets that tie the browser's return to the login that it began. */
export interface LoginChecks {
  readonly pkceCodeVerifier: string;
  readonly expectedState: string;
}

export function newChecks(): LoginChecks {
  return { pkceCodeVerifier: oidc.randomPKCECodeVerifier(), expectedState: oidc.randomState() };
}

export class OidcClient {
  readonly provider: Provider;
  readonly configuration: oidc.Configuration;

  constructor(provider: Provider, configuration: oidc.Configuration) {
    this.provider = provider;
    this.configuration = configuration;
  }

  /** Returns the provider's page for a login. */
  async urlOfLogin(redirectUri: string, scope: string, checks: LoginChecks): Promise<string> {
    return oidc.buildAuthorizationUrl(this.configuration, {
      redirect_uri: redirectUri,
      scope,
      state: checks.expectedState,
      code_challenge: await oidc.calculatePKCECodeChallenge(checks.pkceCodeVerifier),
      code_challenge_method: "S256",
      // OpenID Connect gives a refresh token only with the user's consent.
      ...(scope.split(" ").includes("offline_access") && { prompt: "consent" }),
    }).href;
  }

  /** `url` is the one with which the browser has come back. */
  async finishLogin(url: URL, checks: LoginChecks): Promise<Login> {
    return loginOf(
      this.provider,
      await oidc.authorizationCodeGrant(this.configuration, url, checks),
    );
  }

  async refresh(refreshToken: string): Promise<Login> {
    const login = loginOf(
      this.provider,
      await oidc.refreshTokenGrant(this.configuration, refreshToken),
    );
    return { ...login, refreshToken: login.refreshToken ?? refreshToken };
  }

  /** Resolves with false if the provider can't revoke tokens. */
  async revoke(refreshToken: string): Promise<boolean> {
    if (this.configuration.serverMetadata().revocation_endpoint === undefined) return false;
    await oidc.tokenRevocation(this.configuration, refreshToken, {
      token_type_hint: "refresh_token",
    });
    return true;
  }
}

/** `ca` is the text of the provider's `caFile`. `failureOf` explains the errors. */
export async function withProvider<T>(
  provider: Provider,
  network: NetworkSettings,
  ca: string | undefined,
  work: (client: OidcClient) => Promise<T>,
): Promise<T> {
  const { url, clientId } = provider;
  if (!isSafeUrl(url)) throw new CaxtonError("LOGIN_FAILED", `The issuer ${url} has no HTTPS.`);
  const isLocal = isLoopbackUrl(url);
  const dispatcher = openDispatcher(issuerNetwork(network, url, ca), TIMEOUT_SECONDS * 1000);
  const send = (target: string, options: object): unknown =>
    fetch(target, { ...options, dispatcher });
  try {
    const client = await oidc.discovery(new URL(url), clientId, undefined, oidc.None(), {
      [oidc.customFetch]: send as oidc.CustomFetch,
      timeout: TIMEOUT_SECONDS,
      // oxlint-disable-next-line typescript/no-deprecated -- marked so only to stand out
      execute: isLocal ? [oidc.allowInsecureRequests] : [],
    });
    return await work(new OidcClient(provider, client));
  } finally {
    await dispatcher.destroy();
  }
}

/** Returns LOGIN_FAILED or ISSUER_UNAVAILABLE. */
export function failureOf(url: string, error: Error): Error {
  if (error instanceof CaxtonError) return error;
  if (error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError) {
    const reason = [error.error, error.error_description].filter(Boolean).join(": ");
    return new CaxtonError("LOGIN_FAILED", `The issuer ${url} refused the login (${reason}).`);
  }
  const reason =
    error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message;
  return new CaxtonError("ISSUER_UNAVAILABLE", `The issuer ${url} failed: ${reason}.`);
}

/** Takes the access token if the server can read it. Some providers give opaque ones, and then the ID token is used. */
export function loginOf(provider: Provider, answer: oidc.TokenEndpointResponse): Login {
  for (const token of [answer.access_token, answer.id_token ?? ""]) {
    const claims = decodedPart(token.split(".")[1]);
    if (claims === undefined || !isMeantFor(claims, provider)) continue;
    const nowMs = Date.now();
    // The lifetime does not depend on the clock of this machine, which may be wrong.
    const { exp = 0, iat = nowMs / 1000 } = claims as { exp?: number; iat?: number };
    const lifetimeMs = (exp - iat) * 1000;
    return {
      provider,
      user: String(claims["preferred_username"] ?? claims["email"] ?? claims["sub"]),
      token,
      refreshToken: answer.refresh_token,
      refreshAtMs: nowMs + lifetimeMs / 2,
      expiresAtMs: nowMs + lifetimeMs,
    };
  }
  const { url, audience, clientId } = provider;
  const text = `The issuer ${url} gave no JSON Web Token for the audience "${audience}". The operator can make the issuer do that, or add "${clientId}" to the audience in auth.issuers, so that ID tokens are accepted.`;
  throw new CaxtonError("LOGIN_FAILED", text);
}
