/**
 * Scopes say how far a grant reaches: `*`, `shop`, `shop/cart`, `shop/cart/KEY` or `shop/cart/PREFIX*`. In a key, `{sub}`
 * stands for the caller.
 */
import { EVERYTHING } from "../../base/access/permissions.ts";

/** The server, a namespace, an agent or an actor. A part is set only if those before it are. The key has no escapes. */
export interface Resource {
  readonly namespace?: string | undefined;
  readonly agent?: string | undefined;
  readonly key?: string | undefined;
}

export interface Scope extends Resource {
  /** True if the scope has all keys that begin with `key`. */
  readonly isPrefix?: boolean;
}

export const SERVER: Resource = {};
const SUB = "{sub}";
const NAME = /^[a-z0-9-]{1,63}$/;
const KEY_LENGTH_MAX = 256;

/** Returns the resource for a namespace, for `namespace/agent` or for a plain address. Checks nothing. */
export function resourceAt(path: string): Resource {
  if (path === "" || path === EVERYTHING) return SERVER;
  const first = path.indexOf("/");
  if (first < 0) return { namespace: path };
  const [namespace, second] = [path.slice(0, first), path.indexOf("/", first + 1)];
  if (second < 0) return { namespace, agent: path.slice(first + 1) };
  return { namespace, agent: path.slice(first + 1, second), key: path.slice(second + 1) };
}

/** Returns the actor that the kernel finds for a plain address: without a key, it is the one with the key `default`. */
export function actorAt(address: string): Resource {
  const { namespace = "", agent = "", key = "default" } = resourceAt(address);
  return { namespace, agent, key };
}

export function pathOf({ namespace, agent, key, isPrefix = false }: Scope): string {
  if (namespace === undefined) return EVERYTHING;
  const path = [namespace, agent, key].filter((part) => part !== undefined).join("/");
  return isPrefix ? `${path}*` : path;
}

/** Returns the scope for a text, or what is wrong with it. `shop/*` is the same scope as `shop`. */
export function parseScope(text: string): Scope | string {
  if (text === "")
    return "is required: * for everything, a namespace, NAMESPACE/AGENT or an address";
  const whole = text.replace(/^([^/]+)(?:\/\*){1,2}$|^([^/]+\/[^/]+)\/\*$/, "$1$2");
  const { namespace, agent, key } = resourceAt(whole);
  if (![namespace, agent].every((name) => name === undefined || NAME.test(name))) {
    return "must be *, NAMESPACE, NAMESPACE/AGENT or NAMESPACE/AGENT/KEY, with names of a-z, 0-9 and -";
  }
  if (key === undefined) return { namespace, agent };
  const isPrefix = key.endsWith("*");
  const pattern = isPrefix ? key.slice(0, -1) : key;
  return faultOf(pattern, isPrefix) ?? { namespace, agent, key: pattern, isPrefix };
}

function faultOf(key: string, isPrefix: boolean): string | undefined {
  if (key === "" || key.length > KEY_LENGTH_MAX || /\p{Cc}/u.test(key)) {
    return `must have a key of 1 to ${KEY_LENGTH_MAX} printable characters`;
  }
  if (key.includes("*")) return "may have * only at its end";
  if (/[{}]/.test(key.replace(SUB, ""))) return `may have ${SUB} once, and no other braces`;
  if (isPrefix && key.endsWith(SUB)) {
    return `needs a separator between ${SUB} and *, as in ${SUB}/*: otherwise "al" would reach the keys of "alice"`;
  }
  return undefined;
}

/** Returns the scope with the caller's name in place of `{sub}`, or undefined if that would reach the keys of others. */
export function scopeFor(scope: Scope, sub: string): Scope | undefined {
  const [before = "", after] = scope.key?.split(SUB) ?? [];
  if (after === undefined) return scope;
  // With `{sub}/*`, the keys of the user "a/b" would be among those of the user "a".
  if (sub === "" || (scope.isPrefix === true && sub.includes(after[0]!))) return undefined;
  return { ...scope, key: before + sub + after };
}

/** Returns the scope that has the keys of all callers for whom `{sub}` may stand. */
export function reachOf(scope: Scope): Scope {
  const [before = "", after] = scope.key?.split(SUB) ?? [];
  return after === undefined ? scope : { ...scope, key: before, isPrefix: true };
}

/** Whether all of `inner` is within the scope. */
export function covers(scope: Scope, inner: Scope): boolean {
  if (scope.namespace === undefined) return true;
  if (scope.namespace !== inner.namespace) return false;
  if (scope.agent === undefined) return true;
  if (scope.agent !== inner.agent) return false;
  if (scope.key === undefined) return true;
  if (inner.key === undefined) return false;
  if (scope.isPrefix === true) return inner.key.startsWith(scope.key);
  return inner.key === scope.key && inner.isPrefix !== true;
}
