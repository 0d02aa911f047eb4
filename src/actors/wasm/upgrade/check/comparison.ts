/**
 * Compares the handlers' changes in an actor's old memory with the contents of its new memory.
 *
 * 1. A written slot must have the same value in both memories, at all depths. Shared objects stay shared, and distinct ones stay distinct.
 * 2. The unwritten slots of an initial object may take the new code's values.
 * 3. If handlers have only appended to a list, the new list must end with the appended items. After any other change, the two lists must be equal.
 * 4. A class instance may gain fields. Any other object may gain keys only if it is initial or replaces an initial value, because an edit may add keys there.
 * 5. A stored reference to an initial object must point to its counterpart in the new version, and not to a copy.
 */
import {
  AUTHOR,
  type Content,
  type Heap,
  KEY,
  LAZY,
  nameOfKey,
  RUNTIME,
  type Scalar,
  type Value,
} from "../../heap/heap.ts";
import {
  areEqual,
  indexOfKeys,
  isCode,
  isCodeLike,
  isEmpty,
  isEqualScalar,
  type Keys,
} from "./contents.ts";
import { Counterparts, DROPPED, type Sides } from "./counterparts.ts";
import type { Change } from "./initial-diff.ts";
import { holdsNoData } from "./known-caches.ts";
import { type ListHeads, listHeadsOf } from "./list-heads.ts";
import type { LostNames } from "./lost-names.ts";
import { type Place, placeIn, wayTo } from "./place.ts";
import { SetOrder } from "./set-order.ts";
import { hasOnlyStarted } from "./stream-starts.ts";

export interface Difference {
  readonly place: Place;
  /**
   * - `shared`: one object has become two, or two have become one.
   * - `split`: a stored reference points to a copy of the object at `home`.
   * - `retyped`: the value has the type that JSON would give it.
   * - `unnamed`, `unknown`: the value was carried, but the new code lacks the name of its field (`unnamed`) or the string itself (`unknown`).
   * - `channel`: a LangGraph checkpoint was carried, but the new code lacks one of its nodes, or lacks or has retyped one of its state keys.
   */
  readonly problem:
    | "missing"
    | "changed"
    | "unreadable"
    | "shared"
    | "split"
    | "retyped"
    | "unnamed"
    | "unknown"
    | "channel";
  readonly was: Value | undefined;
  /** The value in the actor's old memory, before the upgrade. Undefined if that memory lacks the key. */
  readonly now: Value | undefined;
  readonly home?: Place;
}

export interface Findings {
  add(difference: Difference): void;
  /** True if further differences of the place's variable are of no interest. */
  isSettled(place: Place): boolean;
  /** True if migrations have not used the variable of `place`, but have used another variable that reaches the object at `address`. */
  isMigratedElsewhere(place: Place, address: number): boolean;
}

/** The values at one place: `was` in the initial state, `now` in the actor's old memory, and `arrived` in its new memory. */
interface Triple<T> {
  readonly place: Place;
  readonly was: T | undefined;
  readonly now: T;
  readonly arrived: T;
  /** True for an initial object that a handler has stored in this place. It may gain the fields that the new code adds to it. */
  readonly mayGain?: boolean;
}

const NOTHING: Content = {
  kind: "record",
  type: "",
  origin: undefined,
  keys: [],
  values: [],
  items: [],
};

export class Comparison {
  readonly #sides: Sides;
  readonly #changes: readonly Change[];
  readonly #heads: ListHeads;
  readonly #findings: Findings;
  readonly #lostNames: LostNames;
  readonly #counterparts: Counterparts;
  readonly #orders: { readonly old: SetOrder; readonly next: SetOrder };
  readonly #due: Triple<Value>[] = [];
  /** Maps the old address of each compared object to its new address. `#taken` has the new addresses, to detect two objects that have become one. */
  readonly #successors = new Map<number, number>();
  readonly #taken = new Set<number>();
  /** Like `#successors`, for objects whose identity does not matter (immutable values and definitions). Each may have several new addresses. */
  readonly #copies = new Map<number, Set<number>>();
  /** The places where the new memory has a copy of an initial object, instead of a reference to its counterpart. */
  readonly #inCopies = new Set<Place>();
  /** The places of the changes, and their ancestors. */
  #changed: ReadonlySet<Place> | undefined;

  constructor(sides: Sides, changes: readonly Change[], findings: Findings, lostNames: LostNames) {
    this.#lostNames = lostNames;
    this.#sides = sides;
    this.#heads = listHeadsOf(sides.initial, sides.old, changes);
    this.#changes = [...changes, ...this.#heads.changes];
    this.#findings = findings;
    this.#counterparts = new Counterparts(sides, this.#changes);
    this.#orders = { old: new SetOrder(sides.old), next: new SetOrder(sides.next) };
  }

  run(): void {
    const { initial, old, next } = this.#sides;
    for (const { place, was, now, isReplaced } of this.#changes) {
      const arrived = this.#findings.isSettled(place) ? DROPPED : this.#counterparts.of(place);
      if (arrived === DROPPED) continue;
      if (
        isReplaced &&
        this.#lostNames.hasValue("variable", place.variable.name, now) &&
        this.#isSameScalar(now, arrived)
      )
        this.#findings.add({ place, problem: "unknown", was, now });
      if (isReplaced) this.#compareValues(place, was, now, arrived);
      else if (!this.#findings.isMigratedElsewhere(place, now as number)) {
        const contents = { was: initial.read(was as number), now: old.read(now as number) };
        if (arrived === undefined && hasOnlyStarted(contents.was, contents.now)) continue;
        const content = typeof arrived === "number" ? next.read(arrived) : NOTHING;
        this.#compareContents({ place, ...contents, arrived: content }, true);
      }
      for (let triple = this.#due.pop(); triple !== undefined; triple = this.#due.pop())
        if (!this.#findings.isSettled(triple.place)) this.#compareObjects(triple);
    }
  }

  #compareValues(
    place: Place,
    was: Value | undefined,
    now: Value,
    arrived: Value | undefined,
  ): void {
    const { old, next } = this.#sides;
    if (now === LAZY || arrived === LAZY) return;
    if (typeof now === "number" && typeof arrived === "number") {
      this.#due.push({ place, was, now, arrived });
      return;
    }
    if (this.#isSameScalar(now, arrived) || isStandIn(old, now) || isStandIn(next, arrived)) return;
    const isNoJson =
      typeof now === "object" && typeof now.value === "number" && !Number.isFinite(now.value);
    const changed = isNoJson && isEmpty(arrived) ? "retyped" : "changed";
    this.#findings.add({ place, problem: arrived === undefined ? "missing" : changed, was, now });
  }

  #isSameScalar(now: Value, arrived: Value | undefined): boolean {
    if (typeof now !== "object" || typeof arrived !== "object") return false;
    return isEqualScalar(now, arrived) || this.#isRenamedMember(now, arrived);
  }

  /** Whether `arrived` is the enum member `now` after renames. A member's `type` is its class, and its `value` is its name or sorted flags (`A|B`). */
  #isRenamedMember(now: Scalar, arrived: Scalar): boolean {
    const { declared } = this.#sides;
    if (now.address !== 0 || typeof now.value !== "string" || now.type === "bytes") return false;
    const names = now.value.split("|").map((name) => declared.renamedField(name));
    return (
      declared.renamed(now.type) === arrived.type && names.toSorted().join("|") === arrived.value
    );
  }

  #compareObjects({ place, was, ...addresses }: Triple<Value>): void {
    const { initial, old, next } = this.#sides;
    const [address, successor] = [addresses.now as number, addresses.arrived as number];
    if (this.#successors.get(address) === successor || this.#copies.get(address)?.has(successor))
      return;
    // Skips an object that a migration may have changed through another variable: after `a = b`, a migration that changes `b.items` also changes `a.items`.
    // An initial object that no handler has changed is still compared, because an edit of such a constant must not alter the data that references it.
    const isData = (): boolean =>
      !initial.has(address) || this.#isChanged(initial.placeOf(address));
    if (this.#findings.isMigratedElsewhere(place, address) && isData()) return;
    const [now, arrived] = [old.read(address), next.read(successor)];
    const before = typeof was === "number" ? initial.read(was) : undefined;
    const isInitial = initial.has(address);
    if (isInitial && this.#followsEdits(place, address, successor)) return;
    const isDefinition = isInitial && isCodeLike(now);
    let problem: Difference["problem"] | undefined;
    if (this.#hasBecomePlain(now, arrived)) problem = "retyped";
    else if (
      !this.#hasClass(
        now,
        arrived,
        before !== undefined && (was !== address || before.type === now.type),
      )
    )
      problem = "changed";
    else if (isDefinition && !this.#isSameDefinition(address, successor, now, arrived))
      problem = "changed";
    else if (now.kind === "unreadable" && !isDefinition) problem = "unreadable";
    else if (now.isValue === true || isDefinition)
      this.#copies.getOrInsert(address, new Set()).add(successor);
    else if (this.#successors.has(address) || this.#taken.has(successor)) problem = "shared";
    else {
      this.#successors.set(address, successor);
      this.#taken.add(successor);
      const home = isInitial ? initial.placeOf(address) : this.#heads.places.get(address);
      if (home !== undefined && this.#isSplit(place, home, address, successor))
        this.#findings.add({ place, problem: "split", was, now: address, home });
    }
    if (problem !== undefined) {
      if (!isStandIn(old, address) && !isStandIn(next, successor))
        this.#findings.add({ place, problem, was, now: address });
    } else if (!isDefinition)
      this.#compareContents(
        {
          place,
          was: before?.kind === now.kind ? before : undefined,
          now,
          arrived,
          mayGain: isInitial,
        },
        false,
      );
  }

  /**
   * Whether a stored reference to an initial object needs no comparison here. The data in that object is compared at the object's own place.
   * True if the reference points to the counterpart, edited or not, and the object is in a captured variable or contains the reference (`a.child.parent = a`).
   * Also true if a manifest drops the object, and the object is unchanged or in a captured variable.
   */
  #followsEdits(place: Place, address: number, successor: number): boolean {
    const { initial, old } = this.#sides;
    const home = initial.placeOf(address);
    old.memory.spend(place.depth);
    const isCell = String(home.step).startsWith(KEY.cell);
    const isAround = place.depth > home.depth && wayTo(place).includes(home);
    if (!isCell && !isAround && !this.#sides.declared.hasDrops) return false;
    const expected = this.#counterparts.of(home);
    if (expected === DROPPED) return isCell || !this.#isChanged(home);
    return (isCell || isAround) && expected === successor;
  }

  /** Whether the reference at `place` wrongly points to a copy of the object at `home`. A copy is correct if an edit has removed or changed that object. */
  #isSplit(place: Place, home: Place, address: number, successor: number): boolean {
    const expected = home.origin === AUTHOR ? this.#counterparts.of(home) : undefined;
    if (typeof expected !== "number" || expected === successor) return false;
    // Tests only the outermost object of a copy. `areEqual` compares at all depths, so it would otherwise walk a linked list once for each node.
    if (this.#inCopies.add(place).has(place.parent!)) return false;
    // A handler's copy of a row is data, so the list and the stored reference must still share it, even if the new code edits the row.
    if (this.#heads.copies.has(address)) return true;
    return !this.#sides.isNewInitial(successor) && areEqual(this.#sides.next, expected, successor);
  }

  #isChanged(home: Place): boolean {
    // A change inside a known package's client or schema only fills a cache, so it does not count.
    const isData = ({ place, now, isReplaced }: Change): boolean =>
      !holdsNoData(
        (isReplaced ? undefined : this.#sides.old.read(now as number).origin) ?? place.origin,
      );
    this.#changed ??= new Set(this.#changes.filter(isData).flatMap(({ place }) => wayTo(place)));
    return this.#changed.has(home);
  }

  #findLostNames({ place, was, now, arrived }: Triple<Content>, isInitial: boolean): void {
    const { initial, declared } = this.#sides;
    const [before, after] = [indexOfKeys(was ?? NOTHING), indexOfKeys(arrived)];
    let present: typeof after | undefined;
    const item = place.isOfPackage
      ? undefined
      : arrived.items.find((one) => this.#lostNames.hasItem(place, one));
    const old = item && now.items.find((one) => this.#isSameScalar(one, item));
    if (old !== undefined)
      this.#findings.add({ place, problem: "unknown", was: undefined, now: old });
    for (const [i, key] of now.keys.entries()) {
      const value = now.values[i]!;
      const isField = this.#lostNames.hasField(place, now, key) && !isEmpty(value);
      if (
        !isField &&
        (place.isOfPackage ||
          !(
            this.#lostNames.hasValue("field", nameOfKey(key), value) ||
            this.#lostNames.hasKey(place, now, key)
          ))
      )
        continue;
      const slot = placeIn(place, now, key, before.has(key));
      // A key that a manifest renames is not reported, even if the new object still has the old key, because the old key may now be a getter.
      const isData =
        after.has(key) &&
        declared.newKeyOf(key, (present ??= indexOfKeys(now)), after) === key &&
        !(isInitial && initial.isSame(before.get(key), value)) &&
        !declared.isDropped(slot);
      if (isData)
        this.#findings.add({
          place: slot,
          problem: isField ? "unnamed" : "unknown",
          was: before.get(key),
          now: value,
        });
    }
  }

  /**
   * Whether `successor` is the new version of the top-level definition (a function, class, client or schema) at `address`. Compares only their names,
   * because the contents are compared at the definition's own place.
   * A definition in a list may have no name, so `successor` must then also be the counterpart that `Counterparts` finds in the new list.
   */
  #isSameDefinition(address: number, successor: number, now: Content, arrived: Content): boolean {
    const [name, newName] = [now, arrived].map((one) => indexOfKeys(one).get(".name"));
    if (!isCode(now) && typeof name === "object" && !this.#isSameScalar(name, newName))
      return false;
    const home = this.#sides.initial.placeOf(address);
    this.#sides.old.memory.spend(home.depth);
    const isInList =
      home.origin === AUTHOR && wayTo(home).some(({ step }) => typeof step === "number");
    const expected = isInList ? this.#counterparts.of(home) : successor;
    return expected === successor || expected === DROPPED;
  }

  /** Whether a class instance has wrongly become a plain object. That is allowed only if the new code lacks the class, or a manifest drops it. */
  #hasBecomePlain(now: Content, arrived: Content): boolean {
    const { declared } = this.#sides;
    if (
      now.kind !== "record" ||
      arrived.type !== "Object" ||
      arrived.origin !== undefined ||
      now.type === "Object"
    )
      return false;
    return (
      !declared.isDroppedClass(now.type) &&
      (now.origin !== AUTHOR || declared.hasVariable(now.type))
    );
  }

  /** Whether `arrived` has an acceptable class. The new code may choose another class for an initial value, such as a `deque` instead of a list. */
  #hasClass(now: Content, arrived: Content, hasInitialValue: boolean): boolean {
    const { declared } = this.#sides;
    if (now.kind !== arrived.kind) return false;
    if (now.type === arrived.type || declared.renamed(now.type) === arrived.type) return true;
    if (isCode(now)) return declared.renamedField(now.type) === arrived.type;
    // After a rollback, a placeholder class of the runtime replaces an author's class that the earlier code lacks.
    const origins = [now.origin, arrived.origin];
    const isParked = origins.includes(AUTHOR) && origins.includes(RUNTIME);
    return hasInitialValue || isParked || declared.isDroppedClass(now.type);
  }

  /** Compares an object's written slots. If `isInitial`, these are the slots that differ from their initial values. Otherwise all slots count as written. */
  #compareContents(triple: Triple<Content>, isInitial: boolean): void {
    const { place, was, now, arrived } = triple;
    const hasSameKeys =
      now.keys.length === arrived.keys.length &&
      now.keys.every((key, i) => key === arrived.keys[i]);
    if (was !== undefined || !hasSameKeys || isCode(now)) this.#compareKeys(triple, isInitial);
    else
      for (const [i, key] of now.keys.entries())
        this.#compareSlot(place, now, key, undefined, now.values[i]!, arrived.values[i]);
    if (!this.#lostNames.isEmpty && !isCode(now)) this.#findLostNames(triple, isInitial);
    if (now.items.length + arrived.items.length > 0) this.#compareItems(triple, isInitial);
  }

  #compareSlot(
    parent: Place,
    holder: Content,
    step: string | number,
    was: Value | undefined,
    now: Value,
    arrived: Value | undefined,
  ): void {
    if (this.#lostNames.hasChannel(now))
      this.#findings.add({ place: parent, problem: "channel", was, now });
    // Fast path: most slots have equal scalars, so no `Place` is allocated for them.
    if (this.#isSameScalar(now, arrived)) return;
    const place = placeIn(parent, holder, step, was !== undefined);
    if (!this.#sides.declared.isDropped(place)) this.#compareValues(place, was, now, arrived);
  }

  #compareKeys(triple: Triple<Content>, isInitial: boolean): void {
    const { place, was, now, arrived } = triple;
    const { initial, declared } = this.#sides;
    const [before, present, after] = [
      indexOfKeys(was ?? NOTHING),
      indexOfKeys(now),
      indexOfKeys(arrived),
    ];
    const isReordered = now.kind === "map" && !hasOrder(before.keys(), present);
    const written = [...present.keys()].filter((key) => {
      if (isInitial) return !initial.isSame(before.get(key), present.get(key));
      // For a function that a handler has made, compares only the variables that its new code still captures.
      return !isCode(now) || (key.startsWith(KEY.cell) && after.has(key));
    });
    const found = new Set<string>();
    for (const key of written) {
      const newKey = declared.newKeyOf(key, present, after);
      found.add(newKey);
      const value = present.get(key)!;
      const isInitialValue = triple.mayGain === true || before.get(key) === value;
      // A missing method is no loss if the top level had defined it and an edit has removed it.
      if (
        !after.has(newKey) &&
        key.startsWith(KEY.field) &&
        isInitialValue &&
        this.#isOwnMethod(value)
      )
        continue;
      this.#compareSlot(place, now, key, before.get(key), value, after.get(newKey));
    }
    const mayGain =
      triple.mayGain === true || was !== undefined || now.origin !== undefined || isCode(now);
    const extra = [...(mayGain ? before : after).keys()].filter(
      (key) => !present.has(key) && after.has(key) && !found.has(key),
    );
    for (const key of extra) {
      const slot = placeIn(place, now, key, before.has(key));
      if (!declared.isDropped(slot))
        this.#findings.add({
          place: slot,
          problem: "changed",
          was: before.get(key),
          now: undefined,
        });
    }
    const ordered = [...present.keys()].filter((key) => isReordered || !before.has(key));
    if (now.kind === "map" && !hasOrder(ordered, after))
      this.#findings.add({
        place: placeIn(place, now, "", false),
        problem: "changed",
        was: undefined,
        now: undefined,
      });
  }

  /** Whether the value is a function of the author that an edit may have removed: none of the variables that hold it exists in the new code. */
  #isOwnMethod(value: Value): boolean {
    const { old, declared } = this.#sides;
    const content = typeof value === "number" ? old.read(value) : NOTHING;
    return (
      isCode(content) &&
      content.origin === AUTHOR &&
      !old.variables().some((one) => one.value === value && declared.successorOf(one) !== undefined)
    );
  }

  #compareItems({ place, was, now, arrived }: Triple<Content>, isInitial: boolean): void {
    const { initial, old, declared } = this.#sides;
    const isAppended =
      was !== undefined &&
      (isInitial || was.items.length > 0 || now.items.length > 0) &&
      initial.hasHead(was, now);
    const from = isAppended ? was.items.length : 0;
    let [items, others] = [now.items.slice(from), arrived.items];
    // A set is unordered, so the members that handlers have added need not come last in the new set. Finds them by their contents instead.
    if (now.kind === "bag" && isAppended && others.length > items.length)
      others = this.#orders.next.withTexts(others, this.#orders.old.textsOf(items));
    // The objects of a dropped class may have been removed.
    if (others.length < items.length)
      items = items.filter(
        (item) => typeof item !== "number" || !declared.isDroppedClass(old.read(item).type),
      );
    if (others.length < items.length || (others.length > items.length && !isAppended)) {
      const problem = others.length === 0 ? "missing" : "changed";
      const value = items.find((item) => typeof item === "number") ?? items[0];
      this.#findings.add({
        place: placeIn(place, now, "", false),
        problem,
        was: undefined,
        now: value,
      });
      return;
    }
    if (now.kind === "bag")
      [items, others] = [this.#orders.old.sorted(items), this.#orders.next.sorted(others)];
    const start = others.length - items.length;
    for (const [i, item] of items.entries())
      this.#compareSlot(place, now, from + i, undefined, item, others[start + i]);
  }
}

/** Whether a value is a `Missing` wrapper. After a rollback, Python's runtime uses one to keep an object whose class the earlier code lacks. */
function isStandIn(heap: Heap, value: Value | undefined): boolean {
  const content = typeof value === "number" ? heap.read(value) : undefined;
  return content?.origin === RUNTIME && content.type === "Missing";
}

/** Whether the keys that occur in both `keys` and `other` have the same order in both. */
function hasOrder(keys: Iterable<string>, other: Keys): boolean {
  const common = new Set([...keys].filter((key) => other.has(key)));
  const order = [...other.keys()].filter((key) => common.has(key));
  return [...common].every((key, i) => key === order[i]);
}
