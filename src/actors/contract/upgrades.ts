/** Results of upgrades, as the runtimes of agents and the kernel report them. */

/** Data that an upgrade would lose. */
export interface LostData {
  /** Name of the variable, or of the class. */
  readonly name: string;
  /**
   * - `gone`: the new code has no such variable.
   * - `class`: the new code has no such class.
   * - `value`: the variable holds something that can't be carried, such as a promise.
   * - `changed`: an edit would change or remove something that a handler has written or stored.
   * - `package`: the variables of a package have changed, and can't be carried. The name is the package's.
   * - `unreadable`: the check can't read the actor's memory.
   */
  readonly reason: "gone" | "class" | "value" | "changed" | "package" | "unreadable";
  readonly detail?: string | undefined;
  /** The edited variable that the data refers to. If that is dropped, the data follows the edit. */
  readonly constant?: string | undefined;
  /** The name that it seems to have in the new code. "" if nothing there could take its data. */
  readonly newName?: string | undefined;
  /** Names the rolled-back version that has written the data, if the actor's present code knows nothing of it. */
  readonly rolledBack?: string | undefined;
}

/** A written value whose first value an edit changes. */
export interface MissedEdit {
  /** Name of the variable. */
  readonly name: string;
  readonly path: string;
}

/** Says what happens to the variables of actors. All lists have names. */
export interface VariablesReport {
  /** Variables with data that actors have changed. */
  readonly kept: readonly string[];
  /** Variables that only the new code has. */
  readonly added: readonly string[];
  /** Variables that are dropped, or that the new code lacks and actors have not changed. */
  readonly gone: readonly string[];
  /** Migrations that have run. */
  readonly migrations: readonly string[];
  /** Variables that these have used. Runtimes of earlier releases don't tell. */
  readonly migrated?: readonly string[] | undefined;
  /** Variables that a rollback has parked, and that the new code has again. */
  readonly returned?: readonly string[] | undefined;
  /** Variables with data that are parked after the upgrade. */
  readonly parked?: readonly string[] | undefined;
  /** The parked state of packages that the new code lacks: whole packages, or in Python variables such as `<lib.db>.rows`. */
  readonly parkedPackages?: readonly string[] | undefined;
  /** Whether the actor has anything that the new code lacks, such as a parked constant or a written row of a table. */
  readonly hasParked?: boolean | undefined;
  readonly missedEdits?: readonly MissedEdit[] | undefined;
  readonly lost: readonly LostData[];
  /** Remarks that don't prevent the upgrade. */
  readonly notes: readonly { readonly name: string; readonly text: string }[];
}

/** Result of upgrading copies of some actors before a deployment. */
export interface UpgradePreview extends Pick<
  VariablesReport,
  "kept" | "added" | "gone" | "migrations" | "notes"
> {
  readonly actorsTried: number;
  /** True if the source is the same, so that actors keep their whole memory. */
  readonly keepsMemory: boolean;
}
