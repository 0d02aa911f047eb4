/**
 * Starts the console's listener: its page, and the methods of the REST API.
 *
 * Agents serve nothing here, and no other origin may call. The login is no cookie, because browsers share cookies between ports.
 */
import { hasCode } from "../../base/errors.ts";
import { listenHttp } from "../http/listen.ts";
import { refusePagesBesideConsole } from "../http/web-pages.ts";
import type { ApiContext } from "../request.ts";
import { ApiMethods } from "../rest/api-methods.ts";
import type { Exchange } from "../rest/routes.ts";
import { closeWhen, type RestListener, serverOf } from "../rest/server.ts";
import type { ApiService } from "../service/services.ts";
import { loginRoute } from "./login.ts";
import { filesRoute } from "./page-files.ts";

const POLICY = [
  "default-src 'none'",
  ...["script", "style", "img", "connect"].map((kind) => `${kind}-src 'self'`),
  ...["base-uri", "form-action", "frame-ancestors", "trusted-types"].map(
    (name) => `${name} 'none'`,
  ),
  "require-trusted-types-for 'script'",
];
const HEADERS = new Map([
  ["content-security-policy", POLICY.join("; ")],
  ["cross-origin-opener-policy", "same-origin"],
  ["cross-origin-resource-policy", "same-origin"],
  ["referrer-policy", "same-origin"],
  ["x-content-type-options", "nosniff"],
]);

export async function startConsole(
  api: ApiContext,
  services: readonly ApiService[],
): Promise<RestListener> {
  const { config, log } = api;
  const routes = () => [admit, filesRoute, loginRoute(), new ApiMethods(api, services).route];
  const listen = async (port: number): Promise<RestListener> => {
    const server = serverOf(api, routes);
    const { host } = config.current.api.console;
    api.consolePort = await listenHttp(server, "api.console", { host, port });
    return { port: api.consolePort, stop: (drained) => closeWhen(drained, server, api) };
  };
  const { port } = config.current.api.console;
  try {
    return await listen(port);
  } catch (error) {
    const { source } = config.settings().find(({ key }) => key === "api.console.port")!;
    if (source !== "default" || !hasCode(error, "LISTEN_FAILED")) throw error;
    const listener = await listen(0);
    const facts = { taken: port, port: listener.port, setting: "api.console.port" };
    log.warn(facts, "moved the console to a free port, because its default port is in use");
    return listener;
  }
}

function admit({ api, url, request, response }: Exchange): undefined {
  const config = api.config.current;
  response.setHeaders(HEADERS);
  refusePagesBesideConsole(request, config, api.gate.needsToken);
  // A proxy may or may not remove the path below which it serves the console.
  const base = URL.parse(config.api.console.url)?.pathname ?? "/";
  if (url.pathname.startsWith(base)) url.pathname = url.pathname.slice(base.length - 1);
}
