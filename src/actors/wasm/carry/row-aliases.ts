/** Notices when a further reference to a row, such as `chosen = ROWS[0]`, leads to another row in the new version. */
import { CLASS } from "../heap/quickjs-layout.ts";
import type { Held, Ref } from "./items.ts";
import type { Objects } from "./objects.ts";
import { contentOf, identifierOf } from "./rows.ts";

/** A list in one of the two first states. */
interface List {
  readonly objects: Objects;
  readonly rows: ReadonlySet<Ref>;
  contents?: ReadonlySet<string>;
}

export class RowAliases {
  readonly #old: Objects;
  readonly #next: Objects;
  /** The first pair of lists for each old row. */
  readonly #lists = new Map<Held, readonly [was: List, fresh: List]>();

  constructor(old: Objects, next: Objects) {
    this.#old = old;
    this.#next = next;
  }

  /** Takes each pair of objects when it is found. */
  add(was: Ref, fresh: Ref): void {
    if (this.#old.classId(was) !== CLASS.array) return;
    const lists = [listOf(this.#old, was), listOf(this.#next, fresh)] as const;
    for (const row of lists[0].rows) this.#lists.getOrInsert(row, lists);
  }

  /** Takes the old and the new value of a variable or field. Without a sign of another row, a difference is an edit of the row. */
  isOtherRow(was: Held, fresh: Held | undefined): boolean {
    const [before, after] = this.#lists.get(was) ?? [];
    if (!before || !after || typeof fresh !== "number" || !after.rows.has(fresh)) return false;
    const [content, newContent] = [contentOf(this.#old, was as Ref), contentOf(this.#next, fresh)];
    return (
      content !== newContent &&
      (before.rows.size !== after.rows.size ||
        identifierOf(this.#old, was as Ref) !== identifierOf(this.#next, fresh) ||
        (contentsOf(after).has(content) && contentsOf(before).has(newContent)))
    );
  }
}

function listOf(objects: Objects, list: Ref): List {
  return {
    objects,
    rows: new Set(objects.read(list).items.filter((row) => typeof row === "number")),
  };
}

function contentsOf(list: List): ReadonlySet<string> {
  return (list.contents ??= new Set(list.rows.values().map((row) => contentOf(list.objects, row))));
}
