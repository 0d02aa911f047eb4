/** The method CreateUserToken. */
import { escapeAddress, plainAddress } from "../../actors/message/index.ts";
import { requireFeature } from "../../base/cluster-version.ts";
import type { Finding } from "../../base/errors.ts";
import type { CreateUserTokenRequest, CreateUserTokenResponse } from "../../gen/caxton/v1/token.ts";
import type { Caller } from "../auth/caller.ts";
import { isLoginName, NAME_LENGTH_MAX } from "../auth/login-name.ts";
import { actorAt } from "../auth/scope.ts";
import { USER_TOKEN_LIFETIME_MS_MAX } from "../auth/user-tokens.ts";
import type { ApiContext } from "../request.ts";
import { clusterVersionOf } from "./granting.ts";
import { refuse } from "./validate.ts";

const LIFETIME_MS_DEFAULT = 3_600_000;

export async function createUserToken(
  api: ApiContext,
  request: CreateUserTokenRequest,
  caller: Caller,
): Promise<CreateUserTokenResponse> {
  const { gate, kernel } = api;
  const { address, user, lifetimeMs } = request;
  refuse(findingsOf(request));
  const actor = plainAddress(escapeAddress(address));
  // Earlier nodes would not recognise the token, and pass it to public routes.
  requireFeature(clusterVersionOf(api), "userTokens", "A token for a user");
  const { namespace, agent } = actorAt(actor);
  const rights = gate.rightsOf(caller);
  if (caller.kind === "login" && !rights.allows("messages.send", { namespace, agent })) {
    const reason = "A login with a grant for keys is an end user itself, and can't name another.";
    throw rights.refusal("messages.send", { namespace, agent }, reason);
  }
  const routes = kernel.agents.manifestOf(`${namespace}/${agent}`)?.http ?? [];
  const warnings = routes.some(({ users }) => Boolean(users))
    ? []
    : [`No route of ${namespace}/${agent} takes the token yet. Give one 'users: true'.`];
  // Logins and the operator's token are not stored, so only stored tokens take their users' tokens with them.
  const stored = caller.kind === "token" ? gate.tokens.find(caller.sha256) : undefined;
  const maker = caller.kind === "anonymous" ? "" : stored?.sha256;
  const asked = Date.now() + (lifetimeMs || LIFETIME_MS_DEFAULT);
  const expiresAtMs = Math.min(asked, caller.expiresAtMs ?? Infinity);
  if (expiresAtMs < asked)
    warnings.push("The token expires together with the one that has made it.");
  const secret = await gate.userTokens.create({ actor, user, expiresAtMs, maker });
  return { secret, expiresAtMs, warnings };
}

function findingsOf({ address, user, lifetimeMs }: CreateUserTokenRequest): Finding[] {
  const findings: Finding[] = [];
  if (address === "") findings.push({ at: "address", message: "is required" });
  if (!isLoginName(user)) {
    findings.push({ at: "user", message: `must be 1 to ${NAME_LENGTH_MAX} printable characters` });
  }
  if (lifetimeMs < 0 || lifetimeMs > USER_TOKEN_LIFETIME_MS_MAX) {
    const message = `must be 0 to ${USER_TOKEN_LIFETIME_MS_MAX}, which is a day`;
    findings.push({ at: "lifetime_ms", message });
  }
  return findings;
}
