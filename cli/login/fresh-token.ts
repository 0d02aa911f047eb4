/** Gives the token of a context's login, and refreshes it when half of its time is over. */
import { CaxtonError } from "../../src/base/errors.ts";
import type { Login } from "../../src/base/oidc-client.ts";
import { changeContexts, type Context } from "./contexts.ts";

/** Time for which a valid token is used without another try, after the provider has failed. */
const RETRY_MS = 10_000;

/** Returns the function that the client library calls before each call. */
export function freshToken(
  name: string,
  { endpoint }: Context,
  first: Login,
): () => Promise<string> {
  let login = Promise.resolve(first);
  // The chain lets concurrent calls share one refresh, and keeps their order.
  return async () => {
    const before = login;
    const next = before.then((last) => (isDue(last) ? refreshed(name, endpoint) : last));
    login = next.catch(() => before);
    return (await next).token;
  };
}

function isDue({ refreshAtMs }: Login): boolean {
  return Date.now() >= refreshAtMs;
}

function refreshed(name: string, endpoint: string): Promise<Login> {
  return changeContexts(async ({ all }) => {
    const context = all.get(name);
    // The context may have been given to another server since this command began.
    if (context?.login === undefined || context.endpoint !== endpoint) {
      throw new CaxtonError("LOGIN_FAILED", `The context "${name}" was logged out.`);
    }
    // Another command may have refreshed it.
    const login = isDue(context.login) ? await renewed(name, context.login) : context.login;
    all.set(name, { ...context, login });
    return login;
  });
}

async function renewed(name: string, login: Login): Promise<Login> {
  const { refreshToken, expiresAtMs } = login;
  try {
    if (refreshToken !== undefined) {
      const { at } = await import("./provider.ts");
      return await at(login.provider, (client) => client.refresh(refreshToken));
    }
    const text = `The login of the context "${name}" expired at ${new Date(expiresAtMs).toISOString()}, and the issuer gave no refresh token.`;
    throw new CaxtonError("LOGIN_FAILED", text);
  } catch (error) {
    if (Date.now() >= expiresAtMs) throw error;
    return { ...login, refreshAtMs: Math.min(Date.now() + RETRY_MS, expiresAtMs) };
  }
}
