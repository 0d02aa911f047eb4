/** The routes in spec.http of a manifest: which HTTP requests from outside an agent answers. */
import * as z from "zod";
import type { Finding } from "../../base/errors.ts";
import { HEADER_NAME, SECRET_NAME } from "../egress/egress-rules.ts";
import { socketLimitsSchema } from "./socket-routes.ts";

const ROUTES_MAX = 100;
const STREAM_MS_DEFAULT = 600_000;
const TEXT_LENGTH_MAX = 500;
const LIST_LENGTH_MAX = 100;
const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "ANY"] as const;

/** Ways to sign requests. src/api/http/webhook-signature.ts checks them. */
const SIGNATURE_SCHEMES = ["github", "stripe", "slack", "standard"] as const;

/** Matches a path. Each part between slashes is either text or a parameter such as `{id}`. The last one may be `*`. */
const PATH = /^(?=.)(\/([A-Za-z0-9._~-]+|\{[a-z][a-z0-9-]*\}))*(\/\*)?$|^\/$/;
const WILDCARD = "/*";
/** Name of the parameter that holds the part of a path that the wildcard matched. */
const REST = "rest";
/** Name of the placeholder for the end user, in the key of a route with `users`. */
export const USER = "user";
/** Matches a placeholder for a parameter of the path, as in `{id}`, or for a header, as in `{headers.x-shop}`. */
const PLACEHOLDER = /\{(headers\.)?([a-z0-9-]+)\}/g;

const headerName = z.string().max(TEXT_LENGTH_MAX).regex(HEADER_NAME, "is no name of a header");

const issuerName = z.string().regex(/^[a-z0-9-]{1,63}$/, "must be the name of an issuer");

const origin = z
  .string()
  .max(TEXT_LENGTH_MAX)
  .refine((text) => text === "*" || (URL.parse(text)?.origin === text && !text.includes("*")), {
    error: 'must be an origin such as https://example.org, without a path or a wildcard, or "*"',
  });

const signatureSchema = z.strictObject({
  scheme: z.enum(SIGNATURE_SCHEMES).meta({
    description:
      "How the sender signs, always with HMAC-SHA256: as GitHub, Stripe or Slack do, or as the Standard Webhooks specification says.",
  }),
  secret: z
    .string()
    .regex(SECRET_NAME, "must be the name of a secret")
    .meta({ description: "Name of the secret that the node shares with the sender." }),
});

const routeSchema = z.strictObject({
  method: z.enum(METHODS).default("POST").meta({
    description: "Method of the requests. `GET` stands for `HEAD` too, and `ANY` for every method.",
  }),
  path: z
    .string()
    .max(TEXT_LENGTH_MAX)
    .regex(PATH, "must be a path such as /orders/{id} or /files/*")
    .meta({
      description:
        "Path below `/agents/<namespace>/<name>`, such as `/orders/{id}`. `{id}` stands for one part between slashes. A last part `*` stands for all the rest, which may be empty, and is the parameter `rest`.",
    }),
  key: z.string().min(1).max(TEXT_LENGTH_MAX).default("default").meta({
    description:
      "Key of the actor that gets the requests. It can have parameters of the path, such as `{id}`, and headers, such as `{headers.x-shop}`. With `users`, `{user}` is the name of the end user.",
  }),
  public: z.boolean().default(false).meta({
    description: "Whether callers need no token. A route with a `signature` never needs one.",
  }),
  signature: signatureSchema.optional(),
  users: z
    .union([z.boolean(), z.array(issuerName).min(1).max(LIST_LENGTH_MAX)], {
      error: "must be true, or a list of names in auth.issuers such as [default]",
    })
    .optional()
    .meta({
      description:
        "Makes it a route for end users, who need no grant. With `true` it takes the tokens of `caxton auth token for-user`, and with a list of names in `auth.issuers` also the tokens of these issuers. If the route is public, the token is optional.",
      valueText: "boolean, or list of issuers",
      defaultText: "false",
    }),
  origins: z.array(origin).max(LIST_LENGTH_MAX).optional().meta({
    description:
      "Origins of other web pages that may call the route, such as `https://example.org`, also with cookies. `*` allows all, without cookies. Other pages get the status 403.",
    defaultText: "api.rest.corsOrigins",
  }),
  idHeader: headerName.optional().meta({
    description:
      "Header by which repeated requests are recognised. They get the first reply again, and the agent does not see them.",
    defaultText: "the id of the event if the route has a `signature`, otherwise none",
  }),
  bodyBytesMax: z.int().min(0).optional().meta({
    description:
      "Size of a request's body. A value above `limits.messageBytesMax` needs TypeScript or Python, and memory for the body. See docs/agents/web.md.",
    defaultText: "limits.messageBytesMax",
  }),
  websocket: z.boolean().optional().meta({
    description:
      "Whether the route takes WebSockets, and no other requests. Its method is `GET`, and `bodyBytesMax` limits each message of a client. See docs/agents/rooms.md.",
    defaultText: "false",
  }),
  sockets: socketLimitsSchema.optional(),
  timeoutMs: z.int().min(1).max(600_000).default(30_000).meta({
    description: "Time for the agent to reply. After that the caller gets the status 504.",
  }),
  streamMs: z
    .int()
    .min(1)
    .max(86_400_000)
    .optional()
    .meta({
      description:
        "Time after which a response that streams is ended. `timeoutMs` is the time until it begins.",
      defaultText: String(STREAM_MS_DEFAULT),
    }),
  endsWithCaller: z.boolean().optional().meta({
    description:
      "Whether a response that streams is ended when its caller leaves. For feeds that never end by themselves.",
    defaultText: "false",
  }),
  cancellable: z.boolean().optional().meta({
    description:
      "Whether a caller of this route may cancel its own requests to the actor. See docs/agents/web.md.",
    defaultText: "false",
  }),
  requestsMax: z.int().min(1).max(100_000).default(100).meta({
    description:
      "Requests of this route that the agent has not answered yet or whose responses still stream, for each node. More get the status 429. If the route is public, also the number of requests in a second.",
  }),
});

export const httpRoutesSchema = z.array(routeSchema).max(ROUTES_MAX).default([]).meta({
  description:
    "HTTP requests that the agent answers: webhooks and browsers. The first route that fits applies. See docs/agents/web.md.",
});

export type HttpRoute = Readonly<z.output<typeof routeSchema>>;
export type RequestSignature = Readonly<z.output<typeof signatureSchema>>;

export function streamMsOf({ streamMs = STREAM_MS_DEFAULT }: HttpRoute): number {
  return streamMs;
}

/** Checks what the schema can't check. */
export function routeFindings(routes: readonly HttpRoute[]): Finding[] {
  return routes.flatMap((route, index) => {
    const { path, key } = route;
    const parameters = new Set(placeholdersIn(path).map(({ name }) => name));
    if (path.endsWith(WILDCARD)) {
      const message = `has {${REST}}, which is the name of the parameter for *`;
      if (parameters.has(REST)) return { at: `spec.http.${index}.path`, message };
      parameters.add(REST);
    }
    if (route.users) {
      const fault = faultOfUsers(route, parameters);
      if (fault !== undefined) return { ...fault, at: `spec.http.${index}.${fault.at}` };
      parameters.add(USER);
    }
    const unknown = placeholdersIn(key).filter(
      ({ name, isHeader }) => !isHeader && !parameters.has(name),
    );
    return unknown.map(({ name }) => ({
      at: `spec.http.${index}.key`,
      message: `{${name}} is no parameter of the path ${path}`,
      ...(name === USER && { hint: "For the name of the end user, add users: true to the route." }),
    }));
  });
}

/** Returns a finding if a setting of the route conflicts with `users`, or would let one end user reach the actor of another. */
function faultOfUsers(route: HttpRoute, parameters: ReadonlySet<string>): Finding | undefined {
  const { key } = route;
  if (route.signature !== undefined) {
    return { at: "users", message: "can't be combined with signature: make two routes" };
  }
  if (parameters.has(USER)) {
    return { at: "path", message: `has {${USER}}, which is the end user in a route with users` };
  }
  if (!key.includes(`{${USER}}`)) return undefined;
  if (route.public) {
    return { at: "key", message: `has {${USER}}, but the callers of a public route need no name` };
  }
  const first = key.search(PLACEHOLDER);
  if (placeholdersIn(key).length === 1 || key.startsWith(`{${USER}}/`, first)) return undefined;
  return {
    at: "key",
    message: `must have {${USER}}/ before its other placeholders, or two users could get the same key`,
    hint: `Write it like {${USER}}/{id}.`,
  };
}

/** Returns the names of the issuers whose users may call a route. */
export function issuersOf({ users }: HttpRoute): readonly string[] {
  return Array.isArray(users) ? users : [];
}

/** Returns the first setting that nodes without the feature `streams` would ignore or misread, if there is one. */
export function firstWebSetting(routes: readonly HttpRoute[]): string | undefined {
  for (const [index, route] of routes.entries()) {
    const isUsed = {
      method: route.method === "ANY" || route.method === "OPTIONS",
      path: route.path.endsWith(WILDCARD),
      users: route.users !== undefined,
      origins: route.origins !== undefined,
      streamMs: route.streamMs !== undefined,
      endsWithCaller: route.endsWithCaller !== undefined,
      websocket: route.websocket !== undefined,
    };
    const [key] = Object.entries(isUsed).find(([, used]) => used) ?? [];
    if (key !== undefined) return `spec.http.${index}.${key}`;
  }
  return undefined;
}

function placeholdersIn(text: string): { name: string; isHeader: boolean }[] {
  return [...text.matchAll(PLACEHOLDER)].map(([, header, name]) => ({
    name: name!,
    isHeader: header !== undefined,
  }));
}

/** Matches the path `asked` against the route. Returns its parameters, still percent-encoded, or undefined if it does not match. */
export function matchRoute({ path }: HttpRoute, asked: string): Map<string, string> | undefined {
  const hasRest = path.endsWith(WILDCARD);
  const wanted = path.split("/").slice(0, hasRest ? -1 : undefined);
  const parts = asked.split("/");
  if (hasRest ? parts.length < wanted.length : parts.length !== wanted.length) return undefined;
  const parameters = new Map<string, string>();
  if (hasRest) parameters.set(REST, parts.slice(wanted.length).join("/"));
  for (const [i, part] of wanted.entries()) {
    const given = parts[i]!;
    if (!part.startsWith("{")) {
      if (part !== given) return undefined;
    } else if (given === "") return undefined;
    else parameters.set(part.slice(1, -1), given);
  }
  return parameters;
}

/** Returns the key of the actor for a request. Placeholders without a value are empty. */
export function keyOf(
  { key }: HttpRoute,
  parameters: ReadonlyMap<string, string>,
  header: (name: string) => string | undefined,
): string {
  return key.replaceAll(PLACEHOLDER, (_, isHeader: string | undefined, name: string) => {
    return (isHeader === undefined ? parameters.get(name) : header(name)) ?? "";
  });
}
