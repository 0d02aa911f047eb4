/** Decides which differences between an actor's old and new memory are losses, and names them for the author. */
import type { VariableChanges } from "../../agent/lineage.ts";
import type { LostData } from "../../contract/upgrades.ts";
import { AUTHOR, type Heap, KEY, nameOfKey, type Variable } from "../heap/heap.ts";
import { Caches } from "./caches.ts";
import { Comparison, type Difference, type Findings } from "./comparison.ts";
import { variableId } from "./contents.ts";
import { DeclaredChanges } from "./declared-changes.ts";
import type { FirstState } from "./first-state.ts";
import { packageOf } from "./known-caches.ts";
import { type Place, stepsText, wayTo } from "./place.ts";

/** Number of losses that a result has at most. */
const LOSSES_MAX = 20;

export interface CheckedUpgrade {
  readonly first: FirstState;
  readonly old: Heap;
  readonly next: Heap;
  readonly changes: VariableChanges;
  /** The packages in `spec.upgrade.caches`. */
  readonly caches: readonly string[];
  /** Returns the author's code of the old version. */
  readonly source: () => string;
  /** Names of the variables that migrations have used. "all" if migrations have run, and their runtime does not tell. */
  readonly migrated: readonly string[] | "all";
  /** The first state of the new memory, if the program's own functions have carried the state. */
  readonly beforeImport: FirstState | undefined;
}

export class UpgradeCheck implements Findings {
  readonly #upgrade: CheckedUpgrade;
  readonly #declared: DeclaredChanges;
  readonly #caches: Caches;
  readonly #losses = new Map<string, LostData>();
  readonly #settled = new Set<Variable>();
  /** The new code's variables that its `importState` has changed. */
  readonly #imported: ReadonlySet<string> | undefined;

  constructor(upgrade: CheckedUpgrade) {
    const { first, old, next, changes, caches, source, beforeImport } = upgrade;
    this.#upgrade = upgrade;
    this.#declared = new DeclaredChanges(changes, old.variables(), next.variables());
    this.#caches = new Caches({ first, old, listed: caches, source });
    this.#imported =
      beforeImport &&
      new Set(beforeImport.changes().map(({ place }) => variableId(place.variable)));
  }

  /** Returns at most one loss for each variable and each package. Throws UnreadableMemory. */
  run(): LostData[] {
    const { first, old, next } = this.#upgrade;
    const packages = new Set(next.variables().map(({ origin }) => packageOf(origin)));
    // A package that only a handler has loaded has no first state to compare with. One that the new code lacks needs no state.
    const changes = first.changes().filter(({ place: { variable } }) => {
      const { origin } = variable;
      return origin === AUTHOR || (first.hadRun(variable) && packages.has(packageOf(origin)));
    });
    new Comparison({ first, old, next, declared: this.#declared }, this).compare(changes);
    return [...this.#losses.values()];
  }

  isSettled({ variable }: Place): boolean {
    return this.#losses.size >= LOSSES_MAX || this.#settled.has(variable);
  }

  add(difference: Difference): void {
    const { place } = difference;
    if (this.isSettled(place) || this.#isLeftToAuthor(place) || this.#caches.contains(difference))
      return;
    const loss = this.#lossOf(difference);
    this.#settled.add(place.variable);
    this.#losses.getOrInsert(loss.name, loss);
  }

  /** Whether the author's own code has decided what becomes of the place, or the new memory has it where the check does not look. */
  #isLeftToAuthor({ variable, isHidden, isOfPackage }: Place): boolean {
    if (isOfPackage) return false;
    const { first, changes, migrated } = this.#upgrade;
    const successor = this.#declared.successorOf(variable);
    const names = new Set([variable.name, this.#declared.renamed(variable.name), successor?.name]);
    const isMigrated =
      migrated === "all" || migrated.some((key) => names.has(key.replace(/.*:/, "")));
    if (
      successor === undefined
        ? isMigrated || this.#imported
        : this.#imported?.has(variableId(successor))
    )
      return true;
    // A rollback keeps a variable that the earlier code lacks out of sight. A file that a handler has loaded has no first state.
    const isParked = successor === undefined && changes.isRollback;
    return !isHidden && (isMigrated || isParked || !first.hadRun(variable));
  }

  #lossOf({ place, problem, now }: Difference): LostData {
    const { variable, origin, isOfPackage } = place;
    const { type = "" } = typeof now === "number" ? this.#upgrade.old.read(now) : {};
    const what = {
      missing: "would be lost",
      changed: "would get another value",
      shared: "would change whether it is the same object as another",
      unreadable: `is an object of the class ${type}, whose content can't be read`,
    }[problem];
    const name = this.#declared.nameOf(variable);
    const detail = `${name}${stepsText(place)} ${what}`;
    if (isOfPackage)
      return {
        name: packageOf(variable.origin === AUTHOR ? origin : variable.origin),
        reason: "package",
        detail,
      };
    if (this.#declared.successorOf(variable) === undefined) return { name, reason: "gone", detail };
    return { name: name + fieldsTo(place), reason: "changed", detail };
  }
}

/** Returns the longest part of the way that `drop` can name and that all actors have, such as `.settings.model`. */
function fieldsTo(place: Place): string {
  let text = "";
  const way = wayTo(place).slice(1);
  for (const [i, { step, origin, hasFirstValue, variable }] of way.entries()) {
    const key = String(step);
    // Several functions of an object share what they have captured.
    if (text + variable.file !== "" && String(way[i + 1]?.step).startsWith(KEY.cell)) break;
    const isField = key.startsWith(KEY.field) || key.startsWith('["');
    const isCommon = hasFirstValue || (variable.file === "" && text === "");
    if (!isField || origin !== AUTHOR || !isCommon || !/^#?[\w$]+$/.test(nameOfKey(key))) break;
    text += `.${nameOfKey(key)}`;
  }
  return text;
}
