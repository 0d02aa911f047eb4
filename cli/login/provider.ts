/** Logs the command line in at an OpenID provider. Fails with LOGIN_FAILED or ISSUER_UNAVAILABLE. */
import * as oidc from "openid-client";
import { CaxtonError, ensureError } from "../../src/base/errors.ts";
import { FROM_ENVIRONMENT } from "../../src/base/network/network-settings.ts";
import {
  failureOf,
  type Login,
  loginOf,
  newChecks,
  type OidcClient,
  type Provider,
  withProvider,
} from "../../src/base/oidc-client.ts";
import { isSafeUrl } from "../../src/base/safe-url.ts";
import { note } from "../output.ts";
import { textOf } from "../text-file.ts";
import { UsageError } from "../usage-error.ts";
import { openBrowser, withRedirect } from "./browser.ts";

export function logInWithBrowser(provider: Provider, scope: string, port: number): Promise<Login> {
  const checks = newChecks();
  return at(provider, (client) =>
    withRedirect({
      port,
      state: checks.expectedState,
      start: async (redirectUri) => {
        const url = await client.urlOfLogin(redirectUri, scope, checks);
        note("Log in with your browser. If none opens, visit this address, or use --device:");
        note(url);
        if (isSafeUrl(url)) openBrowser(url);
      },
      finish: (url) => client.finishLogin(url, checks),
    }),
  );
}

export function logInWithDevice(provider: Provider, scope: string): Promise<Login> {
  return at(provider, async ({ configuration: client }) => {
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

export async function at<T>(
  provider: Provider,
  work: (client: OidcClient) => Promise<T>,
): Promise<T> {
  const { url, caFile } = provider;
  try {
    const ca = caFile === undefined ? undefined : textOf(caFile);
    return await withProvider(provider, FROM_ENVIRONMENT, ca, work);
  } catch (error) {
    throw error instanceof UsageError ? error : failureOf(url, ensureError(error));
  }
}
