/** Runs the migrations that an actor has not run yet. */
import type { Migration } from "caxton";
import { type Fields, isObject } from "./contents.ts";
import type { Target } from "./matching.ts";
import type { Rename, Report } from "./report.ts";
import { withoutReading } from "./unread.ts";
import { walk } from "./walk.ts";

/** Throws unless the list begins with the migrations that the actor has run. */
export function requirePrefix(
  ran: readonly string[],
  migrations: readonly Migration[],
  isRollback: boolean,
): void {
  const at = ran.findIndex((name, i) => migrations[i]?.name !== name);
  if (at < 0) return;
  const fix = isRollback
    ? "Roll back with --restore, or deploy new code with a migration that undoes it"
    : `Keep the list's beginning as it was (${ran.join(", ")}), and add new migrations at its end`;
  throw new Error(
    `the actor has run the migration "${ran[at]!}", which is not number ${at + 1} in the migrations of this version. ${fix}`,
  );
}

/** Runs the migrations from index `first` on. Calls `rename` for each rename when its turn has come. */
export function migrate(
  migrations: readonly Migration[],
  first: number,
  report: Report,
  run: (migration: Migration) => void,
  rename: (rename: Rename) => void,
): void {
  const renames = [...report.renames];
  for (let at = first; ; at++) {
    const migration = migrations[at];
    while (renames.length > 0 && (migration === undefined || renames[0]!.beforeMigration <= at))
      rename(renames.shift()!);
    if (migration === undefined) return;
    try {
      run(migration);
    } catch (error) {
      const prefix = `the migration "${migration.name}" failed: `;
      if (!(error instanceof Error)) throw new Error(prefix + String(error), { cause: error });
      error.message = prefix + error.message;
      throw error;
    }
    report.migrations.push(migration.name);
  }
}

/**
 * Runs one migration. It may also use the variables of the new code directly, or call functions that do. So these have what the
 * actor has changed while it runs, and what it assigns to them counts. `keys` has their keys in `variables`.
 * `placeholders` includes all that stand for values which were not carried. Returns the keys that it has used.
 */
export function runOn(
  variables: Fields,
  migration: Migration,
  keys: ReadonlyMap<Target, string>,
  isChanged: (key: string) => boolean,
  placeholders: readonly unknown[],
): string[] {
  if (migration.select !== undefined)
    throw new TypeError("its select needs a real actor, and cluster version 8");
  const bound = [...keys].map(([target, key]) => {
    const { get, set } = target.load();
    const [first, given] = [get(), variables[key]];
    const shown = Object.hasOwn(variables, key) && isChanged(key) ? given : first;
    if (!Object.is(shown, first)) set(shown);
    return { key, get, set, first, given, shown };
  });
  const used = new Set<PropertyKey>();
  const use = (key: PropertyKey): PropertyKey => {
    used.add(key);
    return key;
  };
  const watched = new Proxy(variables, {
    get: (_, key): unknown => variables[use(key)],
    set: (_, key, value) => Reflect.set(variables, use(key), value),
    deleteProperty: (_, key) => Reflect.deleteProperty(variables, use(key)),
  });
  const result = withoutReading(placeholders, variables, () =>
    migration.run(watched, undefined as never),
  );
  // Without its argument, it can only have changed the variables directly.
  if (used.size === 0) for (const { key } of bound) used.add(key);
  if (result instanceof Promise) throw new TypeError("it must not be async");
  for (const { key, get, set, first, given, shown } of bound) {
    const now = get();
    if (!Object.is(now, first)) set(first);
    if (Object.is(now, shown) || Object.is(now, variables[key])) continue;
    if (!Object.is(variables[key], given))
      throw new TypeError(
        `it assigns both ${key} and the field ${key} of its argument: use only one`,
      );
    variables[key] = now;
    used.add(key);
  }
  if (result !== watched) requireNoResult(result, variables, keys);
  return [...used].map(String);
}

function requireNoResult(
  result: unknown,
  variables: Fields,
  keys: ReadonlyMap<Target, string>,
): void {
  // A function without braces returns what it has assigned, which is part of the variables.
  const names = new Set([...Object.keys(variables), ...keys.values()]);
  if (!isObject(result) || Array.isArray(result)) return;
  if (!Object.keys(result).some((key) => names.has(key))) return;
  let isPart = false as boolean;
  walk(Object.entries(variables), new Map(), ({ value }) => !(isPart ||= value === result));
  if (!isPart)
    throw new TypeError(
      "it returns an object, which has no effect: change its argument, and return nothing",
    );
}
