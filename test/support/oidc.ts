/**
 * A real OpenID provider on loopback, and a browser that logs in there.
 *
 *     const provider = await startProvider({ users: { "shop-dev": ["shop"] } });
 *     const server = await startServerProcess({ sets: [issuersSetting(provider.issuer)] });
 *     const token = await provider.mint({ sub: "shop-dev", groups: ["shop"] }); // any claims: exp, aud, ...
 *     await browse(urlThatCaxtonLoginPrinted, "shop-dev");
 *     await provider.stop();
 *
 * As a script:
 *
 *     node test/support/oidc.ts serve PORT shop-dev=shop,staff pay-dev=pay   # prints its URL; PORT may be 0
 *     BROWSER="node test/support/oidc.ts browse shop-dev" caxton login
 *
 * The audience is `caxton`, and the client of the command line is `caxton-cli`. A program gets a token for the group `programs`
 * with the client credentials `program` and `secret`.
 */
import { generateKeyPairSync, type KeyObject, randomUUID } from "node:crypto";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { SignJWT } from "jose";

const AUDIENCE = "caxton";
const CLIENT_ID = "caxton-cli";
const DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code";

export interface ProviderOptions {
  readonly port?: number;
  /** Groups by user. Other users can log in too, and have no groups. */
  readonly users?: Readonly<Record<string, readonly string[]>>;
  /** Lifetime of the tokens of a login. */
  readonly lifetimeSeconds?: number;
  /** Gives access tokens that are no JWTs. The audience of `issuer` is then the client, as in ID tokens. */
  readonly isOpaque?: boolean;
  readonly tls?: { readonly cert: string; readonly key: string };
}

export interface SigningKey {
  readonly kid: string;
  readonly privateKey: KeyObject;
}

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

/** The parts of oidc-provider that are used here. The package has no types. */
interface Library {
  callback(): Handler;
  interactionDetails(request: IncomingMessage, response: ServerResponse): Promise<Interaction>;
  interactionFinished(request: IncomingMessage, response: ServerResponse, result: object): unknown;
  readonly Grant: new (owner: object) => {
    addOIDCScope(scope: string): void;
    addResourceScope(resource: string, scope: string): void;
    save(): Promise<string>;
  };
}

interface Interaction {
  readonly params: { client_id: string; scope?: string; resource?: string };
}

export type TestProvider = Awaited<ReturnType<typeof startProvider>>;

/** Returns the `--set` pair that makes a server accept these issuers. */
export function issuersSetting(...issuers: readonly object[]): string {
  return `auth.issuers=${JSON.stringify(issuers)}`;
}

export function newSigningKey(): SigningKey {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  return { kid: randomUUID(), privateKey };
}

export async function startProvider(options: ProviderOptions = {}) {
  const { port = 0, isOpaque = false, tls } = options;
  const server = tls === undefined ? createServer() : createTlsServer(tls);
  await new Promise<void>((listening) => server.listen(port, "127.0.0.1", listening));
  const url = `http${tls ? "s" : ""}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const audience = isOpaque ? CLIENT_ID : AUDIENCE;
  let keys = [newSigningKey()];
  let answer = await handlerOf(url, keys, options);
  const provider = {
    url,
    /** The entry for `auth.issuers`. */
    issuer: { url, audience, clientId: CLIENT_ID },
    /** Paths of the requests so far. */
    requests: [] as string[],
    /** `down` closes each connection, and `silent` never answers. */
    state: "up" as "up" | "down" | "silent",
    /** Signs a token that is valid for an hour. A claim with the value undefined is left out. */
    mint(claims: Record<string, unknown> = {}, { kid, privateKey } = keys[0]!): Promise<string> {
      const iat = Math.floor(Date.now() / 1000);
      const usual = { iss: url, aud: audience, sub: "tester", iat, exp: iat + 3600 };
      return new SignJWT({ ...usual, jti: randomUUID(), ...claims })
        .setProtectedHeader({ alg: "RS256", kid })
        .sign(privateKey);
    },
    /** Signs with a new key from now on. */
    async rotateKeys({ keepsOld = true } = {}): Promise<void> {
      keys = [newSigningKey(), ...(keepsOld ? keys : [])];
      answer = await handlerOf(url, keys, options);
    },
    async stop(): Promise<void> {
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
  server.on("request", (request: IncomingMessage, response: ServerResponse) => {
    provider.requests.push(request.url!.split("?")[0]!);
    if (provider.state === "up") answer(request, response);
    else if (provider.state === "down") request.socket.destroy();
  });
  return provider;
}

async function handlerOf(
  url: string,
  keys: readonly SigningKey[],
  options: ProviderOptions,
): Promise<Handler> {
  // @ts-expect-error The package has no types.
  const loaded = (await import("oidc-provider")) as {
    default: new (...args: unknown[]) => Library;
  };
  const library = new loaded.default(url, settingsOf(keys, options));
  const answer = library.callback();
  return (request, response) => {
    if (!request.url!.startsWith("/interaction/")) answer(request, response);
    else logIn(library, request, response).catch(() => response.writeHead(400).end());
  };
}

function settingsOf(keys: readonly SigningKey[], options: ProviderOptions): object {
  const { users = {}, lifetimeSeconds = 3600, isOpaque = false } = options;
  const cli = {
    client_id: CLIENT_ID,
    application_type: "native",
    token_endpoint_auth_method: "none",
    grant_types: ["authorization_code", "refresh_token", DEVICE_GRANT],
    redirect_uris: ["http://127.0.0.1/callback", "http://127.0.0.1/ops/caxton/callback"],
  };
  const program = {
    client_id: "program",
    client_secret: "secret",
    grant_types: ["client_credentials"],
    response_types: [],
    redirect_uris: [],
  };
  const long = [
    "ClientCredentials",
    "DeviceCode",
    "Grant",
    "Interaction",
    "RefreshToken",
    "Session",
  ];
  return {
    clients: [cli, program],
    jwks: {
      keys: keys.map(({ kid, privateKey }) => ({ ...privateKey.export({ format: "jwk" }), kid })),
    },
    cookies: { keys: [randomUUID()] },
    claims: { openid: ["sub", "groups"], profile: [], email: [] },
    conformIdTokenClaims: false,
    findAccount: (_: unknown, sub: string) => ({
      accountId: sub,
      claims: () => ({ sub, groups: users[sub] ?? [] }),
    }),
    extraTokenClaims: (_: unknown, { accountId }: { accountId?: string }) => ({
      groups: accountId === undefined ? ["programs"] : (users[accountId] ?? []),
    }),
    ttl: {
      ...Object.fromEntries(long.map((name) => [name, 3600])),
      AccessToken: lifetimeSeconds,
      IdToken: lifetimeSeconds,
    },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      deviceFlow: { enabled: true },
      revocation: { enabled: true },
      resourceIndicators: {
        enabled: !isOpaque,
        defaultResource: () => "urn:caxton",
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({ scope: "", audience: AUDIENCE, accessTokenFormat: "jwt" }),
      },
    },
  };
}

/** Logs in the user that the browser names, with consent to all that the client asks for. Without a user, declines. */
async function logIn(library: Library, request: IncomingMessage, response: ServerResponse) {
  const { params } = await library.interactionDetails(request, response);
  const accountId = request.headers["test-user"];
  if (accountId === "") {
    const declined = { error: "access_denied", error_description: "The user declined." };
    return library.interactionFinished(request, response, declined);
  }
  const grant = new library.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope ?? "");
  if (params.resource !== undefined) grant.addResourceScope(params.resource, "");
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  return library.interactionFinished(request, response, result);
}

/**
 * Opens a URL as a browser would, logs in, and submits each form. Works for the URL of a device login too. An empty user
 * declines. Resolves with the text of the last page.
 */
export async function browse(start: string, user: string): Promise<string> {
  const cookies = new Map<string, string>();
  let url = new URL(start);
  let form: URLSearchParams | undefined;
  for (;;) {
    const response = await fetch(url, {
      redirect: "manual",
      headers: { "test-user": user, cookie: [...cookies.values()].join("; ") },
      ...(form && { method: "POST", body: form }),
    });
    for (const cookie of response.headers.getSetCookie()) {
      cookies.set(cookie.split("=")[0]!, cookie.split(";")[0]!);
    }
    const page = await response.text();
    const location = response.headers.get("location");
    const fields = [...page.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g)];
    const action = fields.length > 1 ? /<form[^>]* action="([^"]+)"/.exec(page)?.[1] : undefined;
    const next = location ?? action;
    if (next === undefined) return page;
    url = new URL(next, url);
    const pairs = fields.map(([, name, value]): [string, string] => [name!, value!]);
    form = location === null ? new URLSearchParams(pairs) : undefined;
  }
}

if (import.meta.main) {
  const [command, first = "", ...rest] = process.argv.slice(2);
  if (command === "browse") await browse(rest[0]!, first);
  else {
    const pairs = rest.map((pair) => pair.split("="));
    const users = Object.fromEntries(pairs.map(([user, list]) => [user!, list?.split(",") ?? []]));
    process.stdout.write(`${(await startProvider({ port: Number(first), users })).url}\n`);
  }
}
