/**
 * Owns the login. It is in the storage of the tab, which no other origin can read and which ends with the tab. Tabs pass it on to each
 * other.
 */
import { ApiError, asApiError, BASE, jsonRequest, request } from "./http.ts";
import { Store } from "./store.ts";

interface Login {
  readonly token: string;
  /** The other fields are those of a login at an issuer. */
  readonly issuer?: string;
  readonly user?: string;
  readonly refreshToken?: string;
  readonly refreshAtMs?: number;
}

interface BegunLogin {
  readonly issuer: string;
  readonly checks: unknown;
  readonly hash: string;
}

const [LOGIN_KEY, BEGUN_KEY] = ["caxton-login", "caxton-begun-login"];
const ASKING = "asking";
const OTHER_TABS_MS = 60;

export const login = new Store(stored<Login>(LOGIN_KEY));
/** Set while the server wants a login. Has the reason if a login has failed or ended. */
export const loginNeeded = new Store<{ readonly error?: ApiError } | undefined>(undefined);

const tabs = new BroadcastChannel(`caxton ${BASE.pathname}`);
tabs.addEventListener("message", ({ data }: MessageEvent<Login | null | typeof ASKING>) => {
  if (data !== ASKING) keep(data ?? undefined);
  else if (login.value !== undefined) tabs.postMessage(login.value);
});

function stored<T>(key: string): T | undefined {
  return (JSON.parse(sessionStorage.getItem(key) ?? "null") as T | null) ?? undefined;
}

function keep(next: Login | undefined): void {
  sessionStorage.setItem(LOGIN_KEY, JSON.stringify(next ?? null));
  login.value = next;
  // Loads the page again, so that nothing stays of what the user has seen.
  if (next === undefined) location.reload();
  else loginNeeded.value = undefined;
}

export function logIn(next: Login): void {
  tabs.postMessage(next);
  keep(next);
}

export async function logOut(): Promise<void> {
  const { issuer, refreshToken } = login.value ?? {};
  if (refreshToken !== undefined)
    await step({ step: "revoke", issuer, refreshToken }).catch(() => undefined);
  tabs.postMessage(null);
  keep(undefined);
}

async function step<T>(body: object): Promise<T> {
  return (await request("login", jsonRequest(body))).json() as Promise<T>;
}

export async function beginLogin(issuer: string): Promise<void> {
  const back = new URL("callback", BASE).href;
  const { url, checks } = await step<{ url: string; checks: unknown }>({
    step: "begin",
    issuer,
    url: back,
  });
  const begun: BegunLogin = { issuer, checks, hash: location.hash };
  sessionStorage.setItem(BEGUN_KEY, JSON.stringify(begun));
  location.assign(url);
}

/** Requests wait for this. It replaces a callback URL before its first `await`, so route.ts reads the URL of the view. */
const restored = restoreLogin();

/** Finishes a login from which the browser has come back, or asks other tabs for theirs. */
async function restoreLogin(): Promise<void> {
  const { href: url, pathname } = location;
  if (!pathname.endsWith("/callback")) {
    if (login.value !== undefined) return;
    tabs.postMessage(ASKING);
    await new Promise((resolve) => setTimeout(resolve, OTHER_TABS_MS));
    return;
  }
  const begun = stored<BegunLogin>(BEGUN_KEY);
  sessionStorage.removeItem(BEGUN_KEY);
  history.replaceState(null, "", BASE.href + (begun?.hash ?? ""));
  if (begun === undefined) return;
  const { issuer, checks } = begun;
  try {
    logIn({ ...(await step<Login>({ step: "finish", issuer, url, checks })), issuer });
  } catch (error) {
    loginNeeded.value = { error: asApiError(error) };
  }
}

let refreshing: Promise<void> | undefined;

/** Returns the token, after a refresh if that is due. */
export async function freshToken(nowMs: number): Promise<string | undefined> {
  await restored;
  if ((login.value?.refreshAtMs ?? Infinity) <= nowMs) {
    await (refreshing ??= refresh(login.value!, nowMs).finally(() => (refreshing = undefined)));
  }
  return login.value?.token;
}

async function refresh(due: Login, nowMs: number): Promise<void> {
  const { issuer, refreshToken } = due;
  if (issuer === undefined || refreshToken === undefined) return;
  const alone = async (): Promise<void> => {
    if (login.value !== due) return;
    logIn({ ...(await step<Login>({ step: "refresh", issuer, refreshToken })), issuer });
  };
  // A refresh token may be valid only once. Pages without HTTPS have no locks.
  await (isSecureContext ? navigator.locks.request(LOGIN_KEY, alone) : alone()).catch(() => {
    // The token may still be valid, and the issuer may come back.
    login.value = { ...due, refreshAtMs: nowMs + 10_000 };
  });
}

/** Called when the server has refused this token. */
export function refused(token: string | undefined, { code, message }: ApiError): void {
  if (token !== login.value?.token) return;
  // The server's hint is for programs.
  const hint = "Log in again, or ask an administrator for a new token.";
  const error = new ApiError({ code, detail: message, hint });
  loginNeeded.value ??= token === undefined ? {} : { error };
}
