/** Removes the keys of users from the data of a support bundle. */
import { HIDDEN, withoutUrlKeys } from "../src/base/hidden-keys.ts";
import type { Agent, Manifest } from "../src/gen/caxton/v1/agent.ts";

/** Shorter values of a manifest are likely to be ordinary words, which would be hidden all over the log. */
const KEY_LENGTH_MIN = 8;
/** Tokens of a node, JSON Web Tokens, credentials of HTTP, and the last segment of an event's path, with which anybody can settle it. */
const TOKEN =
  /caxton_[0-9a-f]{56}|caxton_user_[\w.-]+|(?<![\w-])e[wy][\w-]{10,}\.e[wy][\w-]{10,}(?:\.[\w-]*)?|(?<=\b(?:Bearer|Basic) )[\w.~+/=-]{8,}|(?<=\/events\/(?:[^\s/"]{1,800}\/){3})[^\s/"]+/g;

/** Returns an agent with the names and numbers of its manifest, but without the texts in which a key can stand. */
export function publicAgent({ manifest, ...agent }: Agent): object {
  if (manifest === undefined) return agent;
  const { config, egress, http, tools } = manifest;
  return {
    ...agent,
    manifest: {
      ...manifest,
      description: HIDDEN,
      config: Object.keys(config),
      egress: egress.map((rule) => ({
        ...rule,
        paths: rule.paths.map(() => HIDDEN),
        headers: Object.keys(rule.headers),
      })),
      // The path of a public route may be all that protects it.
      http: http.map((route) => ({ ...route, path: HIDDEN, key: HIDDEN })),
      tools: tools.map(({ name }) => name),
    },
  };
}

/**
 * Returns a function that hides keys in any text, such as a log line or the reason of a failure: tokens, the keys in URLs,
 * and the values that the manifests of these agents give to configuration and headers.
 */
export function keyHider(agents: readonly Agent[]): (text: string) => string {
  const values = agents.flatMap(({ manifest }) =>
    manifest === undefined ? [] : valuesOf(manifest),
  );
  // A value may contain another one, so the longest comes first.
  const keys = [...new Set(values)]
    .filter(({ length }) => length >= KEY_LENGTH_MIN)
    .sort((a, b) => b.length - a.length);
  // URLs come first: a value may be the start of one, without which it is not recognised.
  return (text) =>
    keys.reduce(
      (rest, key) => rest.replaceAll(key, HIDDEN),
      withoutUrlKeys(text).replace(TOKEN, HIDDEN),
    );
}

function valuesOf({ config, egress }: Manifest): string[] {
  // A header often has a word before its key, such as `Bearer`.
  const words = egress.flatMap(({ headers }) =>
    Object.values(headers).flatMap((v) => v.split(" ")),
  );
  return [...Object.values(config), ...words.filter((word) => !word.includes("{{"))];
}
