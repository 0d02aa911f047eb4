/** Masks the paths of events in answers. A path lets anybody settle its event, which reading must not allow. */
import { plainAddress } from "../../actors/message/index.ts";
import type { Rights } from "../auth/rights.ts";
import { SERVER } from "../auth/scope.ts";

/** A slash as it is, in JSON, or percent-encoded. */
const SLASH = String.raw`(?:\\{0,7}/|%2[Ff])`;
/** The second form of the token is one that a shortened text has cut. */
const EVENT_PATH = new RegExp(
  String.raw`(events${SLASH}([a-z\d-]{1,63})${SLASH}([a-z\d-]{1,63})${SLASH}([\w~%-]{1,2400}?)${SLASH}\d{1,16}-)([\w-]{22}(?![\w-])|[\w-]{12,21}(?=$|\.\.\.| ?…))`,
  "g",
);

/** Returns the key of an address as scopes have it. */
function plainKey(agent: string, key: string): string | undefined {
  try {
    return plainAddress(`${agent}/${decodeURIComponent(key)}`).slice(agent.length + 1);
  } catch {
    return undefined;
  }
}

/**
 * Returns the answer without the tokens of events whose actors the caller may not send to. Lengths stay the same. A path that
 * names no deployed agent is some other URL, and stays.
 */
export function withoutEventPaths<A>(
  answer: A,
  rights: Rights,
  isDeployed: (namespace: string, agent: string) => boolean,
): A {
  if (rights.allows("messages.send", SERVER)) return answer;
  const mask = (text: string): string =>
    text.replace(EVENT_PATH, (path, ...groups: string[]) => {
      const [start = "", namespace = "", agent = "", escaped = "", token = ""] = groups;
      if (!isDeployed(namespace, agent)) return path;
      const key = plainKey(`${namespace}/${agent}`, escaped);
      const maySend = rights.allows("messages.send", { namespace, agent, key });
      return maySend ? path : start + "hidden".padEnd(token.length, "_");
    });
  const masked = (value: unknown): unknown => {
    if (typeof value === "string") return mask(value);
    if (typeof value !== "object" || value === null) return value;
    if (value instanceof Uint8Array) {
      const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
      return bytes.includes("events")
        ? Buffer.from(mask(bytes.toString("latin1")), "latin1")
        : value;
    }
    if (Array.isArray(value)) return value.map(masked);
    return Object.fromEntries(
      Object.entries(value).map(([key, inner]) => [mask(key), masked(inner)]),
    );
  };
  return masked(answer) as A;
}
