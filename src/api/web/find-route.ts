/** Finds the agent and the route (spec.http of its manifest) for a request. */
import type { IncomingMessage } from "node:http";
import { unescape } from "node:querystring";
import { type HttpRoute, matchRoute } from "../../actors/agent/index.ts";
import { CaxtonError } from "../../base/errors.ts";
import { calledOrigin } from "../http/protected-resource.ts";
import type { ApiContext } from "../request.ts";
import { MethodNotAllowed, unescaped } from "../rest/router.ts";
import { refusal } from "../service/validate.ts";
import { agentAtHost } from "../agent-hosts.ts";
import { type LargeBodySizes, largeBodySizes } from "./body-sizes.ts";

const PREFIX = "/agents/";
const ROUTES_HINT =
  "The routes of an agent are in spec.http of its manifest, and their paths are below /agents/NAMESPACE/NAME. 'caxton agent inspect' shows its URL.";

/** The agent that a request is for, and the pieces of the request's URL. */
export interface AgentUrl {
  /** Name of the agent, in the form `namespace/name`. The agent may not exist. */
  readonly agent: string;
  /** Scheme, host and port by which the client has called the node. */
  readonly origin: string;
  /** Path of the agent, such as `/agents/shop/web`. Empty at a host name of the agent's own. */
  readonly base: string;
  /** Path below `base`. Begins with a slash. */
  readonly path: string;
  /** Query without the question mark. */
  readonly query: string;
}

export interface RouteTarget extends AgentUrl {
  readonly route: HttpRoute;
  /** Values of the path's parameters, by name. */
  readonly parameters: ReadonlyMap<string, string>;
  readonly bodyBytesMax: number;
  /** Undefined if each body goes to the actor at once, as one message. */
  readonly largeBodies: LargeBodySizes | undefined;
  /** False for an ephemeral agent. */
  readonly isDurable: boolean;
}

/** Returns undefined if a request is not for an agent. */
export function agentUrlOf(
  api: ApiContext,
  { pathname, search }: URL,
  request: IncomingMessage,
): AgentUrl | undefined {
  const ofHost = agentAtHost(api, request.headers.host ?? "");
  if (ofHost === undefined && !pathname.startsWith(PREFIX)) return undefined;
  const called = { origin: calledOrigin(request, api.config.current), query: search.slice(1) };
  // The agent's own paths below /agents mean the same at every host name.
  if (ofHost !== undefined && !`${pathname}/`.startsWith(`${PREFIX}${ofHost}/`)) {
    return { ...called, agent: ofHost, base: "", path: pathname };
  }
  const [namespace = "", name = "", ...rest] = pathname.slice(PREFIX.length).split("/");
  const agent = `${namespace}/${name}`;
  return { ...called, agent, base: PREFIX + agent, path: `/${rest.join("/")}` };
}

export function noSocketRoute(): CaxtonError {
  return new CaxtonError(
    "UNKNOWN_PATH",
    "No agent has a route with websocket: true for this path.",
    { hint: ROUTES_HINT },
  );
}

/** Returns undefined where `findRoute` throws. */
export function routeIfAny(...given: Parameters<typeof findRoute>): HttpRoute | undefined {
  try {
    return findRoute(...given).route;
  } catch {
    return undefined;
  }
}

/** Returns the first route that fits. Upgrades to WebSockets have routes of their own. Throws if there is none. */
export function findRoute(
  { kernel }: ApiContext,
  url: AgentUrl,
  verb: string,
  isUpgrade = false,
): RouteTarget {
  const manifest = kernel.agents.manifestOf(url.agent);
  const method = verb === "HEAD" ? "GET" : verb;
  const others: string[] = [];
  let hasSockets = false;
  // Frameworks percent-decode a path. A wildcard must not take /%61dmin past the checks of an earlier route for /admin.
  const decoded = unescape(url.path);
  let passed: HttpRoute | undefined;
  for (const route of manifest?.http ?? []) {
    const found = matchRoute(route, url.path);
    const hasMethod = route.method === method || route.method === "ANY";
    if (found === undefined) {
      if (hasMethod && decoded !== url.path && matchRoute(route, decoded)) passed = route;
      continue;
    }
    hasSockets ||= route.websocket === true;
    if ((route.websocket === true) !== isUpgrade) continue;
    if (hasMethod) {
      if (passed !== undefined && route.path.endsWith("*")) {
        throw refusal({ at: "path", message: "is that of another route, but percent-encoded" });
      }
      const bodyBytesMax = Math.min(
        route.bodyBytesMax ?? Infinity,
        manifest!.limits.messageBytesMax,
      );
      const parameters = new Map([...found].map(([key, value]) => [key, unescaped(value)]));
      return {
        ...url,
        route,
        parameters,
        bodyBytesMax,
        largeBodies:
          route.bodyBytesMax === undefined
            ? undefined
            : largeBodySizes(kernel, url.agent, bodyBytesMax),
        isDurable: manifest!.durability === "durable",
      };
    }
    others.push(route.method);
  }
  if (isUpgrade) throw noSocketRoute();
  if (hasSockets && method === "GET") throw new CaxtonError("WEBSOCKET_EXPECTED");
  if (hasSockets) others.push("GET");
  if (others.length > 0) throw new MethodNotAllowed(verb, "This route", others);
  throw new CaxtonError("UNKNOWN_PATH", "No agent has a route for this path.", {
    hint: ROUTES_HINT,
  });
}
