/** The settings in api.rest for web pages: which origins may call, and the host names of agents. */
import * as z from "zod";
import { itemsOf } from "./setting-types.ts";

/** Browsers resolve every name below this domain to their own machine. */
export const LOCAL_DOMAIN = "localhost";

const HOST = String.raw`[a-z0-9-]+(?:\.[a-z0-9-]+)*`;
const DOMAIN = new RegExp(`^(?:${HOST})?$`);
const MAPPING = new RegExp(`^(${HOST})=([a-z0-9-]{1,63}/[a-z0-9-]{1,63})$`);

export const webSettings = {
  corsOrigins: z
    .string()
    .refine((text) => text === "" || text.split(",").every(isOrigin), {
      error: "must be origins such as https://example.org, separated by commas, or *",
    })
    .default("")
    .meta({
      description:
        "Web origins that may call the REST API, separated by commas. * allows all, empty allows none.",
      reloadable: true,
    }),
  agentDomain: z
    .string()
    .regex(DOMAIN, "must be a domain in lower case, such as apps.example.org, or empty")
    .default(LOCAL_DOMAIN)
    .meta({
      description:
        "Domain below which each agent has a host name of its own, `<name>.<namespace>.<domain>`, with its routes at the root and without the API. Empty for none.",
      reloadable: true,
    }),
  agentHosts: z
    .string()
    .refine((text) => agentHostsOf(text).size === itemsOf(text).length, {
      error:
        "must be pairs such as chat.example.org=shop/chat, in lower case and separated by commas, with each host once",
    })
    .default("")
    .meta({
      description:
        "Further host names of agents, such as `chat.example.org=shop/chat`, separated by commas.",
      reloadable: true,
    }),
};

function isOrigin(text: string): boolean {
  const origin = text.trim();
  return origin === "*" || URL.parse(origin)?.origin === origin;
}

/** Returns the agents in api.rest.agentHosts, by host name. Leaves out invalid pairs. */
export function agentHostsOf(text: string): Map<string, string> {
  const pairs = itemsOf(text).map((item) => MAPPING.exec(item));
  return new Map(pairs.flatMap((pair) => (pair === null ? [] : [[pair[1]!, pair[2]!]])));
}
