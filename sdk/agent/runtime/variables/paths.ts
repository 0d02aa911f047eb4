/** Paths name the parts of variables for the author, such as `carts.get("a").items[0]`. */
import { hasIdentity } from "./contents.ts";

export const variableIn = (path: string): string =>
  /^(.*?:)?(globalThis\.)?[^.[]*/.exec(path.replace(/["[].*/, ""))![0];

export function step(key: unknown, isOfMap = false): string {
  const shown =
    typeof key === "string"
      ? JSON.stringify(key.slice(0, 40))
      : hasIdentity(key)
        ? "…"
        : String(key);
  if (isOfMap) return `.get(${shown})`;
  return typeof key === "string" && /^#*[a-z_$][\w$]{0,39}$/i.test(key) ? `.${key}` : `[${shown}]`;
}
