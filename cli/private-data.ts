/** Removes the keys of users from the data of a support bundle. */
import { HIDDEN } from "../src/base/hidden-keys.ts";
import type { Agent } from "../src/gen/caxton/v1/agent.ts";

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
