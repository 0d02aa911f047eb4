/** Logs the command line in at an OpenID provider. Fails with LOGIN_FAILED or ISSUER_UNAVAILABLE. */
import { ensureError } from "../../src/base/errors.ts";
import { FROM_ENVIRONMENT } from "../../src/base/network/network-settings.ts";
import {
  failureOf,
  type Login,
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

export function logInWithBrowser(
  provider: Provider,
  scopes: string | undefined,
  port: number,
): Promise<Login> {
  const checks = newChecks();
  return at(provider, (client) =>
    withRedirect({
      port,
      state: checks.expectedState,
      start: async (redirectUri) => {
        const url = await client.urlOfLogin(redirectUri, scopes, checks);
        note("Log in with your browser. If none opens, visit this address, or use --device:");
        note(url);
        if (isSafeUrl(url)) openBrowser(url);
      },
      finish: (url) => client.finishLogin(url, checks),
    }),
  );
}

export function logInWithDevice(provider: Provider, scopes: string | undefined): Promise<Login> {
  return at(provider, (client) =>
    client.logInWithDevice(scopes, (code, url) => {
      note(`Visit this address on any device, and confirm the code ${code}:`);
      note(url);
    }),
  );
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
