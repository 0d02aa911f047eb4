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
  /** The variables that migrations have used. The host's check leaves them to the author. */
  readonly migrated = new Set<string>();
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

  /**
   * Called if the two names of a rename have different values. Fails a rollback, whose old code would take the data of a version
   * that has reused its name for its own. Renames that cancel out do no harm.
   */
  refuseReusedName(from: string, to: string): void {
    const count = (old: string, name: string): number =>
      this.renames.filter((one) => one.from === old && one.to === name).length;
    if (!this.isRollback || count(from, to) === count(to, from)) return;
    throw new Error(
      `the rename of ${to} to ${from} can't be undone, because the newer code uses ${to} for other data. Deploy a fix, or roll back with --restore`,
    );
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
      migrated: [...this.migrated],
      lost: [...this.lost.values()],
      notes: [...this.notes.values()],
    };
  }
}

/** Renames a key, if it exists and the new one does not. */
export function renameKey(object: object, { from, to }: Rename): boolean {
  if (!Object.hasOwn(object, from) || Object.hasOwn(object, to)) return false;
  Reflect.defineProperty(object, to, Reflect.getOwnPropertyDescriptor(object, from)!);
  return Reflect.deleteProperty(object, from);
}
