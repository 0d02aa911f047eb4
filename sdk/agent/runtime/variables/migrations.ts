/** Runs the migrations that an actor has not run yet. */
import type { Migration } from "caxton";
import type { Fields } from "./contents.ts";
import type { Rename, Report } from "./report.ts";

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
  variables: Fields,
  migrations: readonly Migration[],
  first: number,
  report: Report,
  rename: (rename: Rename) => void,
): void {
  const renames = [...report.renames];
  for (let at = first; ; at++) {
    const migration = migrations[at];
    while (renames.length > 0 && (migration === undefined || renames[0]!.beforeMigration <= at))
      rename(renames.shift()!);
    if (migration === undefined) return;
    try {
      const result = migration.run(variables);
      if (result instanceof Promise) throw new TypeError("it must not be async");
    } catch (error) {
      const prefix = `the migration "${migration.name}" failed: `;
      if (!(error instanceof Error)) throw new Error(prefix + String(error), { cause: error });
      error.message = prefix + error.message;
      throw error;
    }
    report.migrations.push(migration.name);
  }
}
