import { apiIssuers, DEFAULT_SCOPES } from "../../base/config/config-issuers.ts";
import { LoginServiceService } from "../../gen/caxton/v1/login.ts";
import type { ApiContext } from "../request.ts";
import type { Methods } from "./method.ts";

/** Returns true for the gRPC path of a method whose callers are not authenticated: they have no login yet, or a stale one. */
export function needsNoLogin(path: string): boolean {
  return path === LoginServiceService.listIssuers.path;
}

export function loginService({ config }: ApiContext): Methods<LoginServiceService> {
  return {
    listIssuers: async () => ({
      issuers: apiIssuers(config.current.auth.issuers).map(
        ({ name, url, audience, clientId = "", publicClientSecret = "", scopes }) => ({
          name,
          url,
          audience,
          clientId,
          scopes: scopes ?? DEFAULT_SCOPES,
          hasDefaultScopes: scopes === undefined,
          publicClientSecret,
        }),
      ),
    }),
  };
}
