/** Gets, refreshes and revokes tokens at an OpenID provider. Fails with LOGIN_FAILED or ISSUER_UNAVAILABLE. */
import { getCACertificates } from "node:tls";
import * as oidc from "openid-client";
import { Agent, EnvHttpProxyAgent, fetch } from "undici";
import { CaxtonError, ensureError } from "../../src/base/errors.ts";
import { decodedPart, isMeantFor } from "../../src/base/jwt-claims.ts";
import { isLoopbackUrl, isSafeUrl } from "../../src/base/safe-url.ts";
import { note } from "../output.ts";
import { textOf } from "../text-file.ts";
import { UsageError } from "../usage-error.ts";
import { openBrowser, withRedirect } from "./browser.ts";
import type { Login, Provider } from "./contexts.ts";

const TIMEOUT_SECONDS = 15;

export function logInWithBrowser(provider: Provider, scope: string, port: number): Promise<Login> {
  return at(provider, (client) => {
    const [pkceCodeVerifier, state] = [oidc.randomPKCECodeVerifier(), oidc.randomState()];
    return withRedirect({
      port,
      state,
      start: async (redirectUri) => {
        const { href } = oidc.buildAuthorizationUrl(client, {
          redirect_uri: redirectUri,
          scope,
          state,
          code_challenge: await oidc.calculatePKCECodeChallenge(pkceCodeVerifier),
          code_challenge_method: "S256",
          // OpenID Connect gives a refresh token only with the user's consent.
          ...(scope.split(" ").includes("offline_access") && { prompt: "consent" }),
        });
        note("Log in with your browser. If none opens, visit this address, or use --device:");
        note(href);
        if (isSafeUrl(href)) openBrowser(href);
      },
      finish: async (url) => {
        const checks = { pkceCodeVerifier, expectedState: state };
        return loginOf(provider, await oidc.authorizationCodeGrant(client, url, checks));
      },
    });
  });
}

export function logInWithDevice(provider: Provider, scope: string): Promise<Login> {
  return at(provider, async (client) => {
    if (client.serverMetadata().device_authorization_endpoint === undefined) {
      throw new CaxtonError("LOGIN_FAILED", `${provider.url} offers no login with --device.`);
    }
    const started = await oidc.initiateDeviceAuthorization(client, { scope });
    note(`Visit this address on any device, and confirm the code ${started.user_code}:`);
    note(started.verification_uri_complete ?? started.verification_uri);
    const signal = AbortSignal.timeout(started.expires_in * 1000);
    try {
      return loginOf(
        provider,
        await oidc.pollDeviceAuthorizationGrant(client, started, {}, { signal }),
      );
    } catch (error) {
      throw signal.aborted ? new CaxtonError("LOGIN_FAILED", "The code has expired.") : error;
    }
  });
}

export function refresh(provider: Provider, refreshToken: string): Promise<Login> {
  return at(provider, async (client) => {
    const login = loginOf(provider, await oidc.refreshTokenGrant(client, refreshToken));
    return { ...login, refreshToken: login.refreshToken ?? refreshToken };
  });
}

/** Resolves with false if the provider can't revoke tokens. */
export function revoke(provider: Provider, refreshToken: string): Promise<boolean> {
  return at(provider, async (client) => {
    if (client.serverMetadata().revocation_endpoint === undefined) return false;
    await oidc.tokenRevocation(client, refreshToken, { token_type_hint: "refresh_token" });
    return true;
  });
}

async function at<T>(
  provider: Provider,
  work: (client: oidc.Configuration) => Promise<T>,
): Promise<T> {
  const { url, clientId, caFile } = provider;
  if (!isSafeUrl(url)) throw new CaxtonError("LOGIN_FAILED", `The issuer ${url} has no HTTPS.`);
  const connect =
    caFile === undefined ? {} : { ca: [...getCACertificates("default"), textOf(caFile)] };
  const isLocal = isLoopbackUrl(url);
  const dispatcher = isLocal
    ? new Agent({ connect })
    : new EnvHttpProxyAgent({ connect, requestTls: connect });
  const send = (target: string, options: object): unknown =>
    fetch(target, { ...options, dispatcher });
  try {
    const client = await oidc.discovery(new URL(url), clientId, undefined, oidc.None(), {
      [oidc.customFetch]: send as oidc.CustomFetch,
      timeout: TIMEOUT_SECONDS,
      // oxlint-disable-next-line typescript/no-deprecated -- marked so only to stand out
      execute: isLocal ? [oidc.allowInsecureRequests] : [],
    });
    return await work(client);
  } catch (error) {
    throw failureOf(url, ensureError(error));
  } finally {
    await dispatcher.destroy();
  }
}

function failureOf(url: string, error: Error): Error {
  if (error instanceof CaxtonError || error instanceof UsageError) return error;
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
