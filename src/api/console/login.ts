/**
 * Talks to OpenID providers for the console's page. So the page calls no other origin, and providers need no CORS.
 *
 * The node keeps nothing: the page holds the secrets of a login and its tokens, and any node can do the next step.
 */
import { readFile } from "node:fs/promises";
import * as z from "zod";
import { apiIssuers } from "../../base/config/config-issuers.ts";
import { checkWith } from "../../base/config/schema.ts";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import { FROM_ENVIRONMENT, readNetworkSettings } from "../../base/network/network-settings.ts";
import { JSON_TYPE } from "../rest/api-methods.ts";
import { answerHeaders } from "../rest/refusal.ts";
import { readJsonBody } from "../rest/request-body.ts";
import { type Exchange, recorded, type Route } from "../rest/routes.ts";
import type { ApiContext } from "../request.ts";

/** Anybody may call these steps, and each makes requests to a provider. */
const STEPS_MAX = 16;
const BODY_BYTES_MAX = 64 * 1024;

const issuer = z.string();
const url = z.url({ protocol: /^https?$/ });
const checks = z.strictObject({
  pkceCodeVerifier: z.string().min(1),
  expectedState: z.string().min(1),
});
const stepSchema = z.discriminatedUnion("step", [
  z.strictObject({ step: z.literal("begin"), issuer, url }),
  z.strictObject({ step: z.literal("finish"), issuer, url, checks }),
  z.strictObject({ step: z.enum(["refresh", "revoke"]), issuer, refreshToken: z.string().min(1) }),
]);

export function loginRoute(): Route {
  let running = 0;
  return (exchange) => {
    const { api, request, response } = exchange;
    if (exchange.url.pathname !== "/login" || request.method !== "POST") return undefined;
    return recorded(exchange, "ConsoleLogin", async (record) => {
      const step = await readStep(exchange);
      if (running === STEPS_MAX) {
        throw new CaxtonError("OVERLOADED", `${STEPS_MAX} logins are running already.`);
      }
      running++;
      const answer = await run(api, step).finally(() => running--);
      response.writeHead(200, { ...answerHeaders(api, record), "content-type": JSON_TYPE });
      response.end(JSON.stringify(answer));
    });
  };
}

async function readStep({ api, request }: Exchange): Promise<z.output<typeof stepSchema>> {
  const body = await readJsonBody(request, {
    receiving: api.receiving,
    checkBytes: (bytes) => {
      if (bytes <= BODY_BYTES_MAX) return;
      throw new CaxtonError("REQUEST_TOO_LARGE", `A login has at most ${BODY_BYTES_MAX} bytes.`);
    },
    checkValues: () => undefined,
    takesForms: false,
  });
  const checked = checkWith(stepSchema, body?.value);
  if (checked.ok) return checked.value;
  throw new CaxtonError("INVALID_ARGUMENT", undefined, { findings: checked.findings });
}

async function run({ config }: ApiContext, step: z.output<typeof stepSchema>): Promise<object> {
  const found = apiIssuers(config.current.auth.issuers).find(({ name }) => name === step.issuer);
  if (found?.clientId === undefined) {
    throw new CaxtonError("LOGIN_FAILED", "auth.issuers has no such issuer with a clientId.");
  }
  const { clientId, publicClientSecret, caFile, audience, scopes } = found;
  // Loaded late, because a start should be short.
  const { failureOf, newChecks, withProvider } = await import("../../base/oidc-client.ts");
  const ca = caFile === undefined ? undefined : await readFile(caFile, "utf8");
  const own = readNetworkSettings(config.current.egress);
  // Without egress.proxy, the variables of the environment name the proxy.
  const network = own.proxy === "" ? { ...FROM_ENVIRONMENT, ca: own.ca } : own;
  const provider = { url: found.url, clientId, publicClientSecret, audience };
  return withProvider(provider, network, ca, async (client) => {
    switch (step.step) {
      case "begin": {
        const made = newChecks();
        return { checks: made, url: await client.urlOfLogin(step.url, scopes, made) };
      }
      case "finish":
        return client.finishLogin(new URL(step.url), step.checks);
      case "refresh":
        return client.refresh(step.refreshToken);
      case "revoke":
        return { revoked: await client.revoke(step.refreshToken) };
    }
  }).catch((error: unknown) => {
    throw failureOf(found.url, ensureError(error));
  });
}
