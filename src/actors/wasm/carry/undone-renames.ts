/**
 * Follows variables back through the renames that a rollback undoes. Only the newest and the oldest program are known, and a line
 * may omit its files. So a line can fit several variables, or lead to a name that a newer variable has taken.
 */
import type { VariableChanges } from "../../agent/lineage.ts";

type Rename = Pick<VariableChanges["renames"][number], "from" | "to">;

export const nameIn = (key: string): string => key.slice(key.lastIndexOf(":") + 1);

/** Returns the id that a variable has under another name. It stays in its file unless the name has one. */
export const idAs = (id: string, name: string): string =>
  name.includes(":") ? name : id.slice(0, id.lastIndexOf(":") + 1) + name;

export interface Trace {
  readonly newestId: string;
  /** The id in the older program. */
  id: string;
  /** True if the last line has named no file, so that `id` only assumes one. */
  isFileAssumed: boolean;
  /** Set if this line leaves the variable without a counterpart. It must then have no data, or the same value as `rival`. */
  conflict: (Rename & { readonly rival?: string }) | undefined;
}

/** Returns the traces by the newest ids. `older` has the ids of the variables in the program that the rollback leads to. */
export function traceBack(
  ids: readonly string[],
  renames: readonly Rename[],
  older: ReadonlySet<string>,
): Map<string, Trace> {
  const traces = ids.map((id): Trace => ({
    newestId: id,
    id,
    isFileAssumed: false,
    conflict: undefined,
  }));
  const fitting = (key: string): Trace[] =>
    traces.filter(({ id, isFileAssumed }) => {
      const mayBeInAnyFile = !key.includes(":") || (isFileAssumed && !older.has(id));
      return mayBeInAnyFile ? nameIn(id) === nameIn(key) : id === key;
    });
  for (const rename of renames) {
    const { from, to } = rename;
    const sources = fitting(from).filter(({ conflict }) => conflict === undefined);
    const [source, second] = sources;
    if (source === undefined || second !== undefined) {
      // Without a source, the variable may have moved on to another file, which needs no line.
      const moved = fitting(nameIn(from)).filter(
        ({ id, isFileAssumed }) => isFileAssumed || !older.has(id),
      );
      const candidates = source === undefined ? moved : sources;
      if (candidates.length > 0)
        for (const one of [...candidates, ...fitting(to)]) one.conflict ??= rename;
      continue;
    }
    const holders = fitting(to).filter((one) => one !== source);
    const isInBoth = holders.length > 0 && [source, ...holders].every(({ id }) => older.has(id));
    // A line that found its new name in use has had no effect.
    if (isInBoth && renames.every((one) => one === rename || !shareName(one, rename))) continue;
    for (const holder of holders) {
      // A rollback to another branch may take the same line again, and so swap the two back.
      const isBack =
        holder.conflict?.from === to &&
        holder.conflict.to === from &&
        source.id === holder.newestId &&
        older.has(source.id);
      holder.id = source.id;
      holder.conflict = isBack ? undefined : { ...rename, rival: source.newestId };
    }
    source.id = idAs(source.id, to);
    source.isFileAssumed = !to.includes(":");
  }
  return new Map(traces.map((one) => [one.newestId, one]));
}

function shareName(a: Rename, b: Rename): boolean {
  return [a.from, a.to].some((key) => [b.from, b.to].map(nameIn).includes(nameIn(key)));
}
