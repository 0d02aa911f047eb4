/** Holds the logged-in user, and finds their grants that cover only some keys of an agent. */
import type { GetCallerResponse } from "../../src/gen/caxton/v1/access.ts";
import type { Json } from "./json.ts";
import { activity } from "./live.ts";
import { fullName } from "./rates.ts";
import { Store, useStore } from "./store.ts";

export const caller = new Store<Json<GetCallerResponse> | undefined>(undefined);

export interface KeyScope {
  readonly namespace: string;
  readonly agent: string;
  readonly keyPrefix: string;
}

/** Returns the user's grants for some keys of an agent. The server has counts only for whole agents. */
export function useKeyScopes(): KeyScope[] {
  const { grants = [], sub = "" } = useStore(caller) ?? {};
  const counted = useStore(activity).data?.agents.map(fullName);
  return [...new Set(grants.map(({ scope = "" }) => scope))].flatMap((scope) => {
    const [namespace = "", agent = "", ...key] = scope.split("/");
    const keyPrefix = key
      .join("/")
      .replace(/\*$/, "")
      .replace("{sub}", () => sub);
    const isLeftOut = key.length > 0 && counted?.includes(`${namespace}/${agent}`) === false;
    return isLeftOut ? { namespace, agent, keyPrefix } : [];
  });
}
