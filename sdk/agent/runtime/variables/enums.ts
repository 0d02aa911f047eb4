/** Keeps the values of enums in an actor's data from changing their meaning. */
import { type EnumMember, program } from "./program.ts";
import type { Report } from "./report.ts";

const SHOWN_MAX = 3;

/** Throws if a member has another value in this version. */
export function requireSameEnums(before: readonly EnumMember[], report: Report): void {
  const byName = Map.groupBy(program.enums, ([name]) => name);
  const changes = before.flatMap(([name, value, file]) => {
    const renamed = name.replace(/^[^.]*/, (one) => report.renamed(one));
    const named = byName.get(name) ?? byName.get(renamed) ?? [];
    const inFile = named.filter((one) => one[2] === file);
    const values = (inFile.length > 0 ? inFile : named).map((one) => one[1]);
    return values.length === 0 || values.includes(value)
      ? []
      : [`${name} from ${value} to ${values[0]!}`];
  });
  if (changes.length === 0) return;
  const shown = changes.slice(0, SHOWN_MAX).join(", ") + (changes.length > SHOWN_MAX ? ", …" : "");
  const fix = report.isRollback
    ? "Roll back with --restore, or deploy new code with a migration that converts them"
    : "Give the members their old values, or convert the data in a new migration";
  throw new Error(
    `an enum has changed (${shown}), so the actor's stored values may get another meaning. ${fix}`,
  );
}
