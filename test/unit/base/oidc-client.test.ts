/** Logins at a provider with the habits of Entra ID, Keycloak, Google and Cognito. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { isMeantFor } from "../../../src/base/jwt-claims.ts";
import { FROM_ENVIRONMENT } from "../../../src/base/network/network-settings.ts";
import { newChecks, type OidcClient, withProvider } from "../../../src/base/oidc-client.ts";
import { makeCertificate } from "../../support/certificates.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-provider-"));
const tls = makeCertificate(folder, "provider");
let habits: object;
const forms: Record<string, Record<string, string>> = {};
const server = createServer(tls, (request, response) => {
  void text(request).then((body) => {
    forms[request.url!] = Object.fromEntries(new URLSearchParams(body));
    const claims = Buffer.from(JSON.stringify({ iss: url, aud: "app", sub: "ada" }));
    const answers: Record<string, object> = {
      "/device": {
        device_code: "d",
        user_code: "u",
        verification_uri: url,
        expires_in: 60,
        interval: 0.01,
      },
      "/token": { token_type: "Bearer", access_token: `e30.${claims.toString("base64url")}.` },
    };
    const discovery = {
      issuer: url,
      authorization_endpoint: url,
      token_endpoint: `${url}/token`,
      device_authorization_endpoint: `${url}/device`,
      ...habits,
    };
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify(answers[request.url!] ?? discovery));
  });
});
await once(server.listen(0, "127.0.0.1"), "listening");
const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

function at<T>(own: object, work: (client: OidcClient) => Promise<T>, publicClientSecret?: string) {
  habits = own;
  const provider = { url, audience: "app", clientId: "app", publicClientSecret };
  return withProvider(provider, { ...FROM_ENVIRONMENT, ca: tls.cert }, undefined, work);
}

const USUAL = "openid profile email";
const OFFLINE = `${USUAL} offline_access`;
test.each([
  ["lists no scopes", {}, undefined, [OFFLINE, "consent"]],
  [
    "lists offline_access",
    { scopes_supported: ["offline_access"] },
    undefined,
    [OFFLINE, "consent"],
  ],
  ["lacks offline_access", { scopes_supported: ["openid"] }, undefined, [USUAL, null]],
  ["lacks a chosen scope", { scopes_supported: ["openid"] }, OFFLINE, [OFFLINE, "consent"]],
  ["is Entra ID", { cloud_instance_name: "microsoftonline.com" }, undefined, [OFFLINE, null]],
])("chooses scopes and prompt for a provider that %s", async (_, own, scopes, expected) => {
  const page = await at(own, (client) => client.urlOfLogin(url, scopes, newChecks()));
  const { searchParams } = new URL(page);
  expect([searchParams.get("scope"), searchParams.get("prompt")]).toEqual(expected);
});

test("logs a device in with PKCE only if the provider has it", async () => {
  const logIn = (client: OidcClient) => client.logInWithDevice(undefined, () => undefined);
  expect(await at({ code_challenge_methods_supported: ["S256"] }, logIn)).toMatchObject({
    user: "ada",
  });
  const hash = createHash("sha256").update(forms["/token"]!["code_verifier"]!).digest("base64url");
  expect(forms["/device"]).toMatchObject({ code_challenge: hash, code_challenge_method: "S256" });
  await at({}, logIn);
  expect(forms["/device"]).toEqual({ client_id: "app", scope: OFFLINE });
});

test("sends the secret of a public client, and keeps it for the next refresh", async () => {
  const { provider } = await at({}, (client) => client.refresh("r"), "known");
  expect(forms["/token"]).toMatchObject({ client_id: "app", client_secret: "known" });
  expect(provider.publicClientSecret).toBe("known");
});

test("takes the audience from another claim only on request, and only without aud", () => {
  const isFor = (claims: object, audienceClaim?: string) =>
    isMeantFor({ iss: url, ...claims }, { url, audience: "app", audienceClaim });
  expect(isFor({ client_id: "app" }, "client_id")).toBe(true);
  expect(isFor({ aud: "app" }, "client_id")).toBe(true);
  expect(isFor({ client_id: "app" })).toBe(false);
  expect(isFor({ client_id: "other" }, "client_id")).toBe(false);
  expect(isFor({ client_id: "app", aud: "other" }, "client_id")).toBe(false);
});
