/** Makes the functions that handlers have made again, with their new code and with the variables that they had captured. */
import { AUTHOR } from "../heap/heap.ts";
import { withoutNumber } from "../heap/program-outline.ts";
import { own, type Word } from "./builder.ts";
import { sourceOf } from "./code-matches.ts";
import { CONTEXT } from "./first-uses.ts";
import { type Held, isEmpty, type Item, type Ref, type Slot } from "./items.ts";
import type { Objects } from "./objects.ts";
import { isPackage } from "./owners.ts";
import { contentOf } from "./rows.ts";
import type { Code } from "./scopes.ts";
import type { Sides } from "./sides.ts";
import { sourcesOf } from "./sources.ts";
import { packageOf } from "../upgrade-check/known-caches.ts";

/** Parts of patterns for the bundler's output: `.name` or `[key]`, ` += ` or `++`, and a method that changes its object. */
const STEP = String.raw`(\??\.#?[\w$]+|\.get\([^()]*\)|\[[^\]]*\])`;
const ASSIGNMENT = String.raw`( ([-+*/%^]|\|\|?|&&?|\?\?)?= |\+\+|--)`;
const CHANGE = String.raw`\??\.(push|pop|shift|unshift|splice|delete|add|set|put|append|insert|update|remove)([A-Z]\w*)?\(`;

export class Closures {
  readonly #sides: Sides;
  readonly #save: (bytecode: number) => string;
  readonly #loaded = new Map<number, number>();
  #cells: ReadonlyMap<string, number> | undefined;

  /** `save` returns the serialised form of a bytecode of the old memory. */
  constructor(sides: Sides, save: (bytecode: number) => string) {
    this.#sides = sides;
    this.#save = save;
  }

  /**
   * Returns the end of the sentence "PATH is …" if the function can't be made. `keptName` returns the name by which a manifest
   * drops a captured variable, or undefined if it does.
   */
  shellOf(
    item: Item,
    prototype: Word,
    cellFor: (slot: Slot) => Word,
    keptName: (slot: Slot) => string | undefined,
  ): Word | string {
    const { actor, first, next, pairs, builder } = this.#sides;
    const stored = item.slots.filter(({ kind }) => kind === "cell");
    if (!actor.values.isOfProgram(item.bytecode)) {
      // Code from `new Function` has no new version.
      const copy = this.#loaded.getOrInsertComputed(item.bytecode, (one) =>
        builder.loadBytecode(this.#save(one)),
      );
      return builder.closure(prototype, copy, stored.map(cellFor));
    }
    const isKnown = first.objects.positionOf(item.bytecode) === actor.positionOf(item.bytecode);
    const bytecode = isKnown ? pairs.code.of(item.bytecode) : undefined;
    const what = this.#describe(isKnown ? item.bytecode : 0);
    if (bytecode === undefined) return `${what}, whose new code can't be identified`;
    const cells: Word[] = [];
    const unused = new Set(stored);
    const oldNames = pairs.code.cellsOf(item.bytecode, bytecode);
    const code = next.objects.scopes.codeOf(bytecode);
    for (const [i, captured] of code.captured.entries()) {
      const old =
        typeof captured === "string" &&
        (oldNames.get(captured) ??
          pairs.code.renamedCell(item.bytecode, bytecode, code.identifiers[i]!));
      const slot = stored.find(({ name }) => name === old);
      const top = typeof captured === "string" ? undefined : this.#topCell(captured.id);
      const cell = top === undefined ? slot && cellFor(slot) : own(top);
      const name =
        typeof captured === "string" ? code.identifiers[i]! : withoutNumber(captured.identifier);
      if (cell === undefined)
        return `${what}, whose new code uses ${name}, which the stored function has not captured`;
      cells.push(cell);
      unused.delete(slot!);
    }
    const lost = unused.values().find((slot) => keptName(slot) && this.#hasData(item, slot, code));
    if (lost !== undefined)
      return `${what}, whose new code no longer uses the data in its variable ${lost.name}. Read that in a migration with select and internals, and list ${keptName(lost)!} in spec.upgrade.dropOnce`;
    return builder.closure(prototype, bytecode, cells);
  }

  /**
   * Takes a captured variable that the new code does not use. It has data if the function changes it, or if a variable of the top
   * level with another value has taken its name. Otherwise it was an input, and the edit has done without it.
   */
  #hasData(item: Item, slot: Slot, code?: Code, seen = new Set<Held>()): boolean {
    const { actor, first, next, writes } = this.#sides;
    const [old, source] = [actor.scopes.codeOf(item.bytecode), sourceOf(first, item.bytecode)];
    const value = actor.cellValue(slot.value as Ref);
    const isFirst = (held: Held): boolean =>
      typeof held === "number" && writes.numberOf(held) !== undefined;
    if (source?.origin !== AUTHOR || isFirst(slot.value) || isEmpty(value)) return false;
    const identifier = old.identifiers[old.captured.indexOf(slot.name)]!;
    const [text, word] = [sourcesOf(first.program).textOf(source), RegExp.escape(identifier)];
    const has = (pattern: string): boolean => new RegExp(pattern).test(text);
    if (has(`(?<![\\w$.])${word}${ASSIGNMENT}|(\\+\\+|--)${word}(?![\\w$.[])`)) return true;
    if (isFirst(value) || CONTEXT.test(identifier) || seen.has(value)) return false;
    if (typeof value === "number" && actor.isCode(value)) {
      const inner = actor.read(value);
      seen.add(value);
      return inner.slots.some(
        (one) => one.kind === "cell" && this.#hasData(inner, one, undefined, seen),
      );
    }
    if (has(`(?<![\\w$.])${word}(${STEP}+${ASSIGNMENT}|${STEP}*${CHANGE})|(\\+\\+|--)${word}[.[]`))
      return true;
    const heir = code?.captured.find((one) => typeof one !== "string" && one.name === slot.name);
    const cell = typeof heir === "object" ? this.#topCell(heir.id) : undefined;
    const shown = (objects: Objects, held: Held): string =>
      typeof held === "number" ? contentOf(objects, held) : objects.show(held);
    return (
      cell !== undefined &&
      shown(actor, value) !== shown(next.objects, next.objects.cellValue(cell))
    );
  }

  #topCell(id: string): Ref | undefined {
    const { scopes } = this.#sides.next.objects;
    this.#cells ??= new Map(scopes.variables().map((one) => [one.id, one.cell]));
    return this.#cells.get(id);
  }

  #describe(bytecode: number): string {
    const source = sourceOf(this.#sides.first, bytecode);
    if (isPackage(source?.origin)) return `a function of the package ${packageOf(source.origin)}`;
    const name = [source?.parent?.label, source?.label].filter(Boolean).join(" > ");
    return name === "" ? "a function" : `a function (${name})`;
  }
}
