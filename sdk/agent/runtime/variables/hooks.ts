/** Checks that `importState` takes over what `exportState` of the old version has returned. */
import { host } from "../host.ts";
import { type Fields, isObject } from "./contents.ts";
import { joined } from "./frames.ts";
import { renameKey, type Report } from "./report.ts";

const isPlain = (value: unknown): value is Fields =>
  isObject(value) && Reflect.getPrototypeOf(value) === Object.prototype;

/** Returns the exported state in one piece. */
export function readWhole(): Uint8Array {
  const parts = [host.carried()];
  while (parts.at(-1)!.length > 0) parts.push(host.carried());
  return joined(parts);
}

function holdsData(value: unknown): boolean {
  if (value instanceof Map || value instanceof Set) return value.size > 0;
  if (Array.isArray(value)) return value.length > 0;
  return isPlain(value) ? Object.values(value).some(holdsData) : Boolean(value);
}

/** Runs `take`, and reports the keys of the state that it has not read and that the new version does not export. */
export function importChecked(
  state: unknown,
  take: () => void,
  exportState: (() => unknown) | undefined,
  report: Report,
): void {
  if (!isPlain(state)) {
    take();
    return;
  }
  for (const rename of report.renames) renameKey(state, rename);
  const keys = Object.keys(state);
  const unread = new Map(Object.entries(state));
  const settle = (key: string, value: unknown): void => {
    Reflect.defineProperty(state, key, { value, writable: true });
  };
  for (const [key, value] of unread) {
    const get = (): unknown => {
      unread.delete(key);
      settle(key, value);
      return value;
    };
    const set = (other: unknown): void => {
      unread.delete(key);
      settle(key, other);
    };
    Reflect.defineProperty(state, key, { get, set });
  }
  take();
  for (const [key, value] of unread) if (Object.hasOwn(state, key)) settle(key, value);
  let exported: unknown;
  try {
    exported = exportState?.();
  } catch {
    // This does not concern the present upgrade. The next deployment tries the function on copies.
  }
  const now = isPlain(exported) ? Object.keys(exported) : [];
  for (const key of keys) {
    if (!unread.has(key) || now.includes(key)) report.kept.push(key);
    else if (report.isDropped(key) || report.isRollback || !holdsData(unread.get(key)))
      report.gone.push(key);
    else report.lose(key, "gone", "");
  }
  for (const key of now) if (!keys.includes(key)) report.added.push(key);
}
