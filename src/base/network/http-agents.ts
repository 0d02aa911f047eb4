/** Applies the network settings to libraries that use `node:http`, as dispatcher.ts does for those that use undici. */
import http from "node:http";
import https from "node:https";
import { itemsOf } from "../config/setting-types.ts";
import { type NetworkSettings, trustedAuthorities } from "./network-settings.ts";

/** Returns a pool of connections for each scheme. The caller destroys both. */
export function openHttpAgents(
  network: NetworkSettings,
  maxSockets: number,
): { httpAgent: http.Agent; httpsAgent: https.Agent } {
  const options = { keepAlive: true, maxSockets, proxyEnv: proxyVariables(network) };
  return {
    httpAgent: new http.Agent(options),
    httpsAgent: new https.Agent({ ...options, ca: trustedAuthorities(network) }),
  };
}

function proxyVariables({ proxy, noProxy, proxyLogin }: NetworkSettings): NodeJS.ProcessEnv {
  if (proxy === undefined) return process.env;
  if (proxy === "") return {};
  const url = new URL(proxy);
  const [user = "", ...password] = (proxyLogin ?? "").split(":");
  url.username = encodeURIComponent(user);
  url.password = encodeURIComponent(password.join(":"));
  // For Node.js, only a name with a leading dot stands for the names below it.
  const direct = itemsOf(noProxy ?? "").flatMap((item) => {
    const host = item.replace(/^\*?\./, "");
    return [host, `.${host}`];
  });
  return { http_proxy: url.href, https_proxy: url.href, no_proxy: direct.join(",") };
}
