/** The instructions of the host for an import, and the report that the import returns. */

export interface Rename {
  readonly from: string;
  readonly to: string;
  /** Index of the migration before which it applies. */
  readonly beforeMigration: number;
}

export interface Instructions {
  readonly kind: "variables" | "hooks";
  readonly renames: readonly Rename[];
  readonly drop: readonly string[];
  readonly isRollback: boolean;
}

export class Report {
  readonly renames: readonly Rename[];
  readonly isRollback: boolean;
  readonly kept: string[] = [];
  readonly added: string[] = [];
  readonly gone: string[] = [];
  readonly migrations: string[] = [];
  private readonly drop: readonly string[];
  private readonly lost = new Map<string, { name: string; reason: string; detail: string }>();
  private readonly notes = new Map<string, { name: string; text: string }>();

  constructor({ renames, drop, isRollback }: Instructions) {
    this.renames = renames;
    this.drop = drop;
    this.isRollback = isRollback;
  }

  isDropped(name: string): boolean {
    return this.drop.includes(name);
  }

  /** Returns a name after all renames. */
  renamed(name: string): string {
    return this.renames.reduce((now, { from, to }) => (now === from ? to : now), name);
  }

  /** Only the first loss and the first note of each name are told. */
  lose(name: string, reason: "gone" | "class" | "value", detail: string): void {
    if (!this.lost.has(name)) this.lost.set(name, { name, reason, detail });
  }

  note(name: string, text: string): void {
    if (!this.notes.has(name)) this.notes.set(name, { name, text });
  }

  toJSON(): object {
    const { kept, added, gone, migrations } = this;
    return {
      kept,
      added,
      gone,
      migrations,
      lost: [...this.lost.values()],
      notes: [...this.notes.values()],
    };
  }
}

/** Returns the error for a rename whose new name has other data. */
export function nameTaken(from: string, to: string): Error {
  return new Error(
    `${from} can't be renamed to ${to}, because the actor has both. Use a migration, or roll back with --restore`,
  );
}

/**
 * Renames a key, if it exists. With `maySwap`, the value that has the new name gets the old one. So a version that reuses a
 * renamed name can be rolled back, and deployed again.
 */
export function renameKey(object: object, { from, to }: Rename, maySwap: boolean): void {
  const [moved, other] = [from, to].map((key) => Reflect.getOwnPropertyDescriptor(object, key));
  if (moved === undefined) return;
  if (other !== undefined && !maySwap) throw nameTaken(from, to);
  Reflect.deleteProperty(object, from);
  Reflect.defineProperty(object, to, moved);
  if (other !== undefined) Reflect.defineProperty(object, from, other);
}
