/**
 * Copies the values that handlers have stored into the new memory, with all objects that they reference.
 *
 * Remembers the copy of each object, so that a shared object stays shared.
 * 1. An object is made empty first and filled later, so cycles and long chains need no recursion.
 * 2. A reference to an initial object becomes a reference to its counterpart in the new version, unless an edit would change the referenced data.
 */
import { UnreadableMemory } from "../../../heap/bounded-memory.ts";
import { AUTHOR, RUNTIME } from "../../../heap/heap.ts";
import {
  CLASS,
  IS_CONSTRUCTOR,
  IS_EXTENSIBLE,
  PROPERTY_FLAG,
  TAG,
} from "../../../heap/quickjs-layout.ts";
import { own, ownKey, type Word } from "../objects/builder.ts";
import type { CacheWrites } from "../writes/cache-writes.ts";
import { Closures } from "./closures.ts";
import type { Edits } from "../initial/edits.ts";
import { FormChanges } from "../refusals/form-changes.ts";
import { Instances } from "./instances.ts";
import {
  CELL,
  type Held,
  innerOf,
  IS_SYMBOL,
  type Item,
  LAZY,
  type Plain,
  type Ref,
  type Slot,
  slotsById,
  SYMBOL,
} from "../objects/items.ts";
import type { Losses } from "../refusals/losses.ts";
import type { Manifests } from "../manifest/manifests.ts";
import { mayBeChanged } from "./mutable-rows.ts";
import { fieldNoter } from "./missed-edits.ts";
import type { Owners } from "../writes/owners.ts";
import { ParkedPackages } from "../rollbacks/parked-packages.ts";
import { Parking } from "../rollbacks/parking.ts";
import { type Place, pathOf, placeIn, stepName, upFrom } from "../places.ts";
import type { Replacements } from "./replacements.ts";
import { describeUncarried, NULL, setInner, shellOf } from "../objects/shells.ts";
import type { Sides } from "../sides.ts";
import { movedArgument } from "../refusals/stored-arguments.ts";

export interface CopierParts {
  readonly edits: Edits;
  readonly owners: Owners;
  readonly manifests: Manifests;
  readonly cacheWrites: CacheWrites;
  readonly losses: Losses;
  readonly replacements: Replacements;
  /** Returns the serialised form of a bytecode of the old memory. */
  saveBytecode(bytecode: number): string;
}

/** Limits the recursion that creates prototypes and the targets of proxies and bound functions. A longer chain of these means that the memory is damaged. */
const NESTING_MAX = 500;

/** Matches the files with the streams of this runtime and of earlier ones. Their objects have nothing in common. */
const STREAM_FILE = /^caxton:(node_modules\/web-streams-polyfill$|web\/streams\/)/;
const STREAM_PART =
  'part of a stream that the new code lacks: it is of another Caxton release, or the code no longer uses streams of this kind (byte streams need the word "bytes"). Remove the stream in a migration, or drop its variable';

export class Copier {
  /** Maps old objects to their values in the new memory, usually copies. Omits an object if its new value differs from one reference to another. */
  readonly made = new Map<Ref, Word>();
  /** The numbers of the initial objects that the copied data references. */
  readonly referenced = new Set<number>();
  /** Initial objects that the new code edits, but that were copied so that data in `keep` sees their old content. Maps object number to a referencing place. */
  readonly keptCopies = new Map<number, Place>();
  readonly instances: Instances;
  readonly parking: Parking;
  readonly packages: ParkedPackages;
  readonly #sides: Sides;
  readonly #parts: CopierParts;
  readonly #closures: Closures;
  readonly #forms: FormChanges;
  readonly #noteFields: (item: Item, place: Place) => void;
  readonly #strings = new Map<number, Word>();
  readonly #due: { readonly ref: Ref; readonly item: Item; readonly place: Place }[] = [];
  readonly #order: Ref[] = [];
  readonly #areMutable = new Map<Ref, boolean>();
  readonly #arePrototypes = new Map<Ref, boolean>();
  #nesting = 0;

  constructor(sides: Sides, parts: CopierParts) {
    this.#sides = sides;
    this.#parts = parts;
    this.#forms = new FormChanges(sides);
    this.#noteFields = fieldNoter(sides);
    this.parking = new Parking(sides, this.made);
    this.packages = new ParkedPackages(sides, this);
    this.instances = new Instances(sides, { ...parts, parking: this.parking });
    this.#closures = new Closures(sides, (bytecode) => parts.saveBytecode(bytecode));
  }

  /** Converts a value that the actor has at `place` into a value of the new memory. Copied objects stay empty until `finish`. */
  word(held: Held, place: Place): Word {
    this.#forms.check(held, place);
    if (typeof held !== "number") return this.plain(held);
    const number = this.#sides.writes.numberOf(held);
    if (number !== undefined) this.referenced.add(number);
    const found =
      number === undefined ? this.#ofHead(held, place) : this.#ofTopLevel(held, number, place);
    return found ?? this.made.get(held) ?? this.#make(held, place);
  }

  plain(held: Plain): Word {
    const { actor, builder } = this.#sides;
    if (held.isRegistered === true) return builder.symbol(held.text!, "registered");
    if (held.tag === TAG.bigInt)
      return builder.bigInt((actor.values.value(held.at) as { value: string }).value);
    if (held.tag !== TAG.string && held.tag !== TAG.rope) return own(held);
    if (held.at === 0) return builder.string(held.text!);
    return this.#strings.getOrInsertComputed(held.low, () => builder.string(actor.text(held)!));
  }

  /** `list = [...list, x]` gets the new initial rows. If `ref` is an old row or part of one, returns its new value, or undefined if it must be copied. */
  #ofHead(ref: Ref, place: Place): Word | undefined {
    const { pairs, writes } = this.#sides;
    const { edits, replacements } = this.#parts;
    const { number, row } = replacements.inHeads.get(ref) ?? {};
    if (number === undefined || pairs.of(number) === 0) return undefined;
    if (edits.isDefinition(number) || edits.within(number, "stored") === undefined)
      return own(pairs.of(number));
    // Under an `isWhole` root, the edited row is copied with its old content, unless a timer holds it and handlers may change it later.
    // A row that is the root's own value (no parent) is not copied either: if the removed variable `first` holds `list[0]`, a migration gets the row itself.
    if (place.parent !== undefined && place.root.isWhole === true && !this.#isLive(ref, place))
      return undefined;
    writes.reattach(number, ref, row!);
    return this.#ofTopLevel(ref, number, place);
  }

  /** Returns the new value for a reference to an initial object, usually its counterpart. Returns undefined if the object has to be copied. */
  #ofTopLevel(ref: Ref, number: number, place: Place): Word | undefined {
    const { actor, pairs, writes, report } = this.#sides;
    const { edits, manifests } = this.#parts;
    const counterpart = this.#counterpart(number);
    if (counterpart === undefined) return this.made.get(ref) ?? this.#missing(ref, number, place);
    // A state library may use a reactive value, such as `computed(() => a + b)`, as the key of its cached result. Editing the formula makes that result stale.
    const formula = (place.step as Slot | undefined)?.key === ref && edits.formulas.get(number);
    if (formula) report.conflict(place, `has a result of ${formula}, whose formula is edited`);
    const isPrototype = place.step === undefined && place.parent !== undefined;
    if (pairs.of(number) === 0 || (isPrototype && !this.#isPlainBase(ref, number)))
      return counterpart;
    const home = writes.placeOf(number);
    // A cell (negative class id) is treated like code: it is a variable, so a closure that has captured it is meant to see its edits.
    const isCode = actor.classId(ref) < 0 || edits.isDefinition(number);
    if (home.root.variable !== undefined && this.#isApart(number, place, isCode)) return undefined;
    if (isCode) return counterpart;
    const stale = edits.within(number, "compiled");
    if (stale !== undefined && this.#isCompiled(ref, number, place) && !manifests.isKept(home))
      report.conflict(
        place,
        `is a package's result for ${pathOf(home)}, and the edit changes ${pathOf(home)}${stale}. Drop the result to have it computed again`,
        number,
      );
    const edit = place.parent === undefined ? undefined : edits.within(number, "stored");
    if (edit === undefined) return counterpart;
    const isAround = upFrom(place).some(({ holder }) => holder === ref);
    if (
      isAround ||
      manifests.isDropped(home) ||
      ((manifests.isKept(home) || manifests.isReachedByKept(number)) && !manifests.isRigid(number))
    )
      return counterpart;
    const isWhole = manifests.isKept(place);
    // If handlers never change the object, data in `keep` can get a copy with the old content: only `===` could tell it from the original.
    // A key of a Map or Set is not copied for this purpose, because `map.get(original)` would no longer find the entry.
    const isKey = (place.step as Slot | undefined)?.key === ref;
    const isCopied =
      manifests.isRigid(number) ||
      (isWhole && !isKey && !writes.leadsToChange(number) && !this.#isLive(ref, place));
    if (isWhole && isCopied && place.root.isWhole !== true && !manifests.isRigid(number))
      this.keptCopies.getOrInsert(number, place);
    if (!isWhole || !isCopied)
      report.conflict(
        place,
        `refers to ${pathOf(home)}, and the edit changes ${pathOf(home)}${edit}`,
        isCopied ? undefined : number,
        home.root,
      );
    return isCopied ? undefined : counterpart;
  }

  /** Whether handlers may change the initial object `ref` later, so that a copy would miss their changes. Checked only for timers and data in `keep`. */
  #isLive(ref: Ref, { root }: Place): boolean {
    if (root.isWhole === true && root.isTimer !== true) return false;
    return this.#areMutable.getOrInsertComputed(ref, () => mayBeChanged(this.#sides, ref));
  }

  /** Whether a package holds the constant `ref` as a cache key or field of something that it has built from it, such as a validator built from a schema. */
  #isCompiled(ref: Ref, number: number, place: Place): boolean {
    const { actor, initial, writes } = this.#sides;
    const { root, holder, step } = place;
    if (root.origin !== AUTHOR || typeof step !== "object" || actor.originOf(ref) !== undefined)
      return false;
    if (writes.leadsToChange(number)) return false;
    if (step.kind === "field" && actor.isCode(holder!)) return actor.originOf(holder!) !== AUTHOR;
    if (this.#parts.owners.of(place) === undefined) return false;
    if (step.kind === "field")
      return this.#arePrototypes.getOrInsertComputed(
        holder!,
        // Checks that the holder is a prototype. Having a `constructor` field is not enough, because instances of decimal.js have one too.
        (one) => actor.field(actor.field(one, "constructor"), "prototype") === one,
      );
    if (step.key !== ref) return false;
    // A WeakMap key counts only if exactly one initial object references it. This excludes a store's initial state, which a memoized
    // selector may still have as a key long after handlers have replaced that state.
    if (actor.classId(holder!) === CLASS.weakMap)
      return initial.index.holdersOf(number).length === 1;
    return upFrom(place).some((one) => /cache/i.test(stepName(one.step)));
  }

  /** Whether a prototype is a plain object of the author, as in `Object.create(DEFAULTS)`. Such a prototype is treated like any stored reference. */
  #isPlainBase(ref: Ref, number: number): boolean {
    const { actor, writes } = this.#sides;
    // This test comes first, because reading `Object.prototype` for each row is slow.
    if (writes.placeOf(number).root.variable?.origin !== AUTHOR) return false;
    return actor.originOf(ref) === undefined && actor.field(ref, "constructor") === undefined;
  }

  /** Whether a reference needs a copy of an initial object: it is in a `select` result, or the object is dropped and its counterpart lacks the writes. */
  #isApart(number: number, place: Place, isCode: boolean): boolean {
    const { manifests } = this.#parts;
    if (place.root.isCopied === true && !isCode) return true;
    const home = this.#sides.writes.placeOf(number);
    // A top-level variable, or the function in it, is never copied: a reference to it means whatever has that name in the new code.
    const isNamed = isCode && home.parent?.parent === undefined;
    return !isNamed && manifests.isDropped(home) && manifests.leadsToDroppedData(number);
  }

  #counterpart(number: number): Word | undefined {
    const { pairs, builder } = this.#sides;
    if (pairs.of(number) !== 0) return own(pairs.of(number));
    const lazy = pairs.lazy.get(number);
    return lazy && builder.get(this.#counterpart(lazy.holder)!, ownKey(lazy.slot));
  }

  /** Returns a substitute for a missing top-level class or function, or for a missing object in a removed package's data. Otherwise undefined: copy `ref`. */
  #missing(ref: Ref, number: number, place: Place): Word | undefined {
    const { actor, writes, names } = this.#sides;
    const { losses } = this.#parts;
    const home = writes.placeOf(number);
    const { parent, root } = home;
    const { maker, name } = actor.classOf(actor.classId(ref) === CLASS.object ? ref : 0);
    // The runtime's classes are fields of the global object, whose origin is AUTHOR. So the origin of the class is checked too.
    const isForeign = root.origin !== AUTHOR || (maker && actor.originOf(maker)) === RUNTIME;
    if (isForeign && this.packages.isMissing(place.root.origin))
      return (
        this.packages.standInFor(number, place.root.origin) ??
        losses.ofValue(place, `${pathOf(home)}, which the new code lacks`)
      );
    if (this.packages.isMissing(root.origin)) this.packages.copied.add(number);
    if (
      maker !== undefined &&
      actor.field(maker, "prototype") === ref &&
      writes.numberOf(maker) !== undefined
    ) {
      const bytecode = actor.bytecodeOf(maker);
      if (bytecode !== 0 && STREAM_FILE.test(actor.scopes.codeOf(bytecode).file?.path ?? ""))
        return this.#note(ref, losses.ofValue(place, STREAM_PART));
      const base = this.prototype(actor.prototypeOf(ref), place);
      if (names.isDropped(name)) return base;
      return (
        this.parking.classFor(ref, base) ??
        this.#note(ref, losses.ofClass(name, actor.originOf(maker), place))
      );
    }
    if (!actor.isCode(ref) || parent?.parent !== undefined || root.origin !== AUTHOR)
      return undefined;
    return (
      this.parking.functionFor(ref) ??
      losses.ofValue(place, `the function ${root.key}, which the new code lacks`)
    );
  }

  prototype(prototype: Ref, place: Place): Word {
    return prototype === 0 ? NULL : this.word(prototype, place);
  }

  #make(ref: Ref, place: Place): Word {
    if (++this.#nesting > NESTING_MAX)
      throw new UnreadableMemory("it has a chain of objects without an end");
    const word = this.#shell(ref, place);
    this.#nesting--;
    return this.#note(ref, word);
  }

  #note(ref: Ref, word: Word): Word {
    this.made.set(ref, word);
    this.#order.push(ref);
    return word;
  }

  /**
   * Copies a value and fills its objects, for a caller that can do without the value, such as a timer's arguments. Losses, and a conflict of the value's
   * root, don't go into the upgrade's report. The first of them is returned as `problem`, and `word` may then contain placeholders.
   */
  tryCopy(held: Held, place: Place): { word: Word; problem: string | undefined } {
    const { losses } = this.#parts;
    const { conflicts } = this.#sides.report;
    const [lossCount, copyCount] = [losses.count, this.#order.length];
    // Conflicts are keyed by name, and a parked constant may have the name of another variable. So that variable's conflict is set aside, and restored below.
    const earlier = conflicts.get(place.root.key);
    conflicts.delete(place.root.key);
    const word = this.word(held, place);
    this.finish();
    const problem = losses.withdraw(lossCount) ?? conflicts.get(place.root.key)?.loss.detail;
    if (earlier === undefined) conflicts.delete(place.root.key);
    else conflicts.set(place.root.key, earlier);
    // Forgets the faulty copies. Otherwise, another value that shares one of these objects would reuse its copy, and the problem would go unreported.
    if (problem !== undefined)
      for (const ref of this.#order.splice(copyCount)) this.made.delete(ref);
    return { word, problem };
  }

  #shell(ref: Ref, place: Place): Word {
    const { actor, builder, writes } = this.#sides;
    const lazy = writes.lazy.get(ref);
    if (lazy !== undefined) {
      const holder = this.word(lazy.holder, { root: place.root });
      return this.#parts.losses.isPlaceholder(holder)
        ? holder
        : builder.get(holder, ownKey(lazy.slot));
    }
    const item = actor.read(ref);
    if (item.id === SYMBOL) {
      const isPrivate = actor.values.kindOfText(ref - IS_SYMBOL) === "private";
      return builder.symbol(actor.values.string(ref - IS_SYMBOL), isPrivate ? "private" : "symbol");
    }
    const inner = (held: Held, step?: Slot): Word => this.word(held, placeIn(place, ref, step));
    const prototype =
      item.id === CELL ? NULL : this.prototype(item.prototype, placeIn(place, ref, undefined));
    // `bind` reads properties of its target, which fails on a placeholder. So the placeholder stands for the bound function too.
    const target = item.id === CLASS.bound ? inner(innerOf(item, "target")!) : undefined;
    if (target !== undefined && this.#parts.losses.isPlaceholder(target)) return target;
    let shell: Word | string | undefined;
    // Counts the bound arguments. The two other inner slots are the target and `this`.
    const count =
      target === undefined ? 0 : item.slots.filter(({ kind }) => kind === "inner").length - 2;
    const moved =
      count > 0 ? movedArgument(this.#sides, innerOf(item, "target"), count) : undefined;
    if (moved !== undefined) shell = moved;
    else if (item.id === CELL) shell = builder.cell();
    else if (item.bytecode !== 0)
      shell = this.#closures.shellOf(item, place, prototype, (slot) => inner(slot.value, slot));
    else
      shell = shellOf(builder, item, prototype, (held) =>
        inner(
          held,
          item.slots.find(({ value }) => value === held),
        ),
      );
    if (typeof shell !== "bigint")
      return this.#parts.losses.ofValue(
        place,
        shell ?? describeUncarried(item, actor.classOf(item.prototype).name),
      );
    if ((item.bits & IS_CONSTRUCTOR) !== 0)
      builder.calls.JS_SetConstructorBit(builder.context, shell, 1);
    this.#due.push({ ref, item, place });
    return shell;
  }

  /** Fills the objects that `word` has created empty. */
  finish(): void {
    // The loop runs breadth-first, so each object is first reached by its shortest path, which is the path that messages show.
    for (const { ref, item, place } of this.#due) this.#fill(ref, item, place);
    this.#due.length = 0;
    this.#closures.unused.settle(this.made, this.#parts.losses);
  }

  #fill(ref: Ref, item: Item, place: Place): void {
    const { builder } = this.#sides;
    const shell = this.made.get(ref)!;
    const {
      edit,
      head = [],
      skipped = 0,
      gained = [],
      removed = [],
    } = this.#parts.replacements.arrivals.get(ref) ?? {};
    if (edit === undefined) this.#noteFields(item, place);
    for (const [i, held] of head.entries()) builder.defineItem(shell, i, own(held));
    for (let i = skipped; i < item.items.length; i++)
      builder.defineItem(
        shell,
        head.length + i - skipped,
        this.word(item.items[i]!, placeIn(place, ref, i)),
      );
    const keyOf = this.instances.keysFor(ref, item, shell, place);
    for (const slot of item.slots) {
      if (removed.some((id) => slotsById(item).get(id) === slot)) continue;
      const inner = placeIn(place, ref, slot);
      const key = slot.kind === "field" ? keyOf(slot, inner) : slot;
      if (
        key !== undefined &&
        !(slot.name === "length" && slot.flags === 0 && item.id === CLASS.array)
      )
        this.put(shell, item, key, inner);
    }
    for (const slot of gained)
      if (!builder.hasOwn(shell, ownKey(slot))) this.putFresh(shell, slot, edit!.fresh);
    if (item.id > 0 && (item.bits & IS_EXTENSIBLE) === 0) this.instances.lock(shell, item);
  }

  /** Sets a slot on `target` to the new code's initial value. `slot` is from `holder`, an object of the new initial state. Returns false if that fails. */
  putFresh(target: Word, slot: Slot, holder: Item): boolean {
    const { builder } = this.#sides;
    if (slot.kind === "entry") builder.change(target, "put", own(slot.key!), own(slot.value));
    else if (slot.kind === "weak") builder.change(own(slot.key!), "put", target, own(slot.value));
    else if (slot.kind === "inner" && slot.name === "value")
      setInner(builder, target, holder, slot.name, () => own(slot.value));
    const key = ownKey(slot);
    if (slot.kind === "field")
      return slot.value === LAZY || builder.define(target, key, own(slot.value), slot.flags);
    if (slot.kind !== "getter") return true;
    return builder.defineAccessor(
      target,
      key,
      [own(slot.value), own(setterOf(holder, slot).value)],
      slot.flags,
    );
  }

  /**
   * Copies the slot at `place` from the old object `holder` to `target` in the new memory. `as` has the slot's new name and key.
   * Returns false if the target is frozen.
   */
  put(target: Word, holder: Item, as: NewKey, place: Place, given?: Word): boolean {
    const { builder } = this.#sides;
    const slot = place.step as Slot;
    const value = (): Word => given ?? this.word(slot.value, place);
    if (slot.kind === "cell" || slot.kind === "setter") return true;
    if (slot.kind === "inner") {
      setInner(builder, target, holder, slot.name, value);
      return true;
    }
    const key =
      typeof as.key === "bigint"
        ? as.key
        : as.key === undefined
          ? as.name
          : this.word(as.key, place);
    if (slot.kind === "entry") builder.change(target, "put", key as Word, value());
    else if (slot.kind === "weak") this.#putField(key as Word, target, value(), place);
    else if (slot.kind === "getter")
      return builder.defineAccessor(
        target,
        key,
        [value(), this.word(setterOf(holder, slot).value, place)],
        as.flags,
      );
    else
      return builder.define(
        target,
        key,
        slot.value === LAZY ? this.#prototypeOf(target) : value(),
        as.flags,
      );
    return true;
  }

  /** Writes a private field that a package stores in a WeakMap. If `map` had to be copied, the new code lacks it and can't read the field: that is a loss. */
  #putField(map: Word, target: Word, value: Word, place: Place): void {
    const slot = place.step as Slot;
    if (this.made.get(slot.key as Ref) === map)
      this.#parts.losses.ofField(place, slot.name, target, []);
    this.#sides.builder.change(map, "put", target, value);
  }

  /** Returns the `prototype` that the interpreter would have made for a function. */
  #prototypeOf(code: Word): Word {
    const { builder } = this.#sides;
    const prototype = builder.take(builder.calls.JS_NewObject(builder.context));
    builder.define(
      prototype,
      "constructor",
      code,
      PROPERTY_FLAG.configurable | PROPERTY_FLAG.writable,
    );
    return prototype;
  }
}

/** The key of a slot in the new memory. Unless `key` is a `Word`, it is a value of the old memory that still has to be copied. */
export interface NewKey {
  readonly name: string;
  readonly key: Held | Word | undefined;
  readonly flags: number;
}

function setterOf({ slots }: Item, getter: Slot): Slot {
  return slots[slots.indexOf(getter) + 1]!;
}
