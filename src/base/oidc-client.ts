/** Gets, refreshes and revokes tokens at an OpenID provider, for the command line and the console. */
import * as oidc from "openid-client";
import { fetch } from "undici";
import { DEFAULT_SCOPES } from "./config/config-issuers.ts";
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
  readonly publicClientSecret?: string | undefined;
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

  /** Returns the provider's page for a login. `scopes` are those that the operator has chosen, if any. */
  async urlOfLogin(
    redirectUri: string,
    scopes: string | undefined,
    checks: LoginChecks,
  ): Promise<string> {
    const scope = scopes ?? this.#defaultScopes();
    // OpenID Connect gives a refresh token only with the user's consent. Entra ID, which alone has this field, needs no prompt
    // for that, and would refuse users for whom an admin has consented.
    const isEntra = "cloud_instance_name" in this.configuration.serverMetadata();
    return oidc.buildAuthorizationUrl(this.configuration, {
      redirect_uri: redirectUri,
      scope,
      state: checks.expectedState,
      ...(await challengeOf(checks.pkceCodeVerifier)),
      ...(!isEntra && scope.split(" ").includes("offline_access") && { prompt: "consent" }),
    }).href;
  }

  /** `confirm` shows the code to the user. Keycloak demands PKCE here too if the client has it. */
  async logInWithDevice(
    scopes: string | undefined,
    confirm: (code: string, url: string) => void,
  ): Promise<Login> {
    const { configuration, provider } = this;
    const metadata = configuration.serverMetadata();
    if (metadata.device_authorization_endpoint === undefined) {
      throw new CaxtonError("LOGIN_FAILED", `${provider.url} offers no login with --device.`);
    }
    const verifier = metadata.supportsPKCE() ? oidc.randomPKCECodeVerifier() : undefined;
    const started = await oidc.initiateDeviceAuthorization(configuration, {
      scope: scopes ?? this.#defaultScopes(),
      ...(verifier !== undefined && (await challengeOf(verifier))),
    });
    confirm(started.user_code, started.verification_uri_complete ?? started.verification_uri);
    const signal = AbortSignal.timeout(started.expires_in * 1000);
    const proof = verifier === undefined ? {} : { code_verifier: verifier };
    try {
      return loginOf(
        provider,
        await oidc.pollDeviceAuthorizationGrant(configuration, started, proof, { signal }),
      );
    } catch (error) {
      throw signal.aborted ? new CaxtonError("LOGIN_FAILED", "The code has expired.") : error;
    }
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

  /** Google refuses offline_access, and gives desktop applications a refresh token without it. */
  #defaultScopes(): string {
    const isRefused =
      this.configuration.serverMetadata().scopes_supported?.includes("offline_access") === false;
    return isRefused ? DEFAULT_SCOPES.replace(" offline_access", "") : DEFAULT_SCOPES;
  }
}

async function challengeOf(verifier: string): Promise<Record<string, string>> {
  return {
    code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
    code_challenge_method: "S256",
  };
}

/** `ca` is the text of the provider's `caFile`. `failureOf` explains the errors. */
export async function withProvider<T>(
  provider: Provider,
  network: NetworkSettings,
  ca: string | undefined,
  work: (client: OidcClient) => Promise<T>,
): Promise<T> {
  const { url, clientId, publicClientSecret: secret } = provider;
  if (!isSafeUrl(url)) throw new CaxtonError("LOGIN_FAILED", `The issuer ${url} has no HTTPS.`);
  const isLocal = isLoopbackUrl(url);
  const dispatcher = openDispatcher(issuerNetwork(network, url, ca), TIMEOUT_SECONDS * 1000);
  const send = (target: string, options: object): unknown =>
    fetch(target, { ...options, dispatcher });
  const authentication = secret === undefined ? oidc.None() : oidc.ClientSecretPost(secret);
  try {
    const client = await oidc.discovery(new URL(url), clientId, undefined, authentication, {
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
function loginOf(provider: Provider, answer: oidc.TokenEndpointResponse): Login {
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
