/** Decides which differences concern only a cache, which the new code fills again. */
import {
  AUTHOR,
  EMPTY_TYPE,
  type Heap,
  KEY,
  nameOfKey,
  RUNTIME,
  type Value,
} from "../../heap/heap.ts";
import { RESULTS, WITHOUT_ARGUMENTS } from "../../heap/python-heap.ts";
import type { Difference } from "./comparison.ts";
import { isCode, isEmpty, variableId } from "./contents.ts";
import type { InitialDiff } from "./initial-diff.ts";
import {
  hasOnlyCaches,
  holdsNoData,
  isPart,
  isPublicCache,
  isSetting,
  isWorkingField,
  packageOf,
} from "./known-caches.ts";
import { type Place, placeIn, stepsText, wayTo } from "./place.ts";

/** The names of the runtime classes whose objects are useful only while the handler that received them is running. */
const CONTEXTS = /^(HandlerContext|Context|State)$/;

/** Matches lazy initialization of NAME, such as `client ??= new OpenAI()` or `if client is None`. */
const LAZY_USE = String.raw`NAME *(\?\?|\|\||or\b|is None|is not None:\s+return|===? (null|void 0|None))|(!|\bnot )([\w$]+\.)*NAME|if \(([\w$]+\.)*NAME\) return|cached_property\s+def NAME`;
/** Matches `NAME = setTimeout(` or `setInterval(`, but not after `const` or `let`. Those are locals: the bundler declares top-level variables with `var`. */
const TIMER = String.raw`(?<!(const|let) )NAME (\?\?|\|\|)?= set(Timeout|Interval)\(`;

export interface CachePorts {
  readonly initial: InitialDiff;
  readonly old: Heap;
  /** The packages in `spec.upgrade.caches`. */
  readonly listed: readonly string[];
  /** The author's code of the old version. */
  source(): string;
}

export class Caches {
  readonly #ports: CachePorts;
  /** Objects that handlers have made, and that were found to hold no data. */
  readonly #cleared = new Set<number>();
  readonly #uses = new Map<string, boolean>();

  constructor(ports: CachePorts) {
    this.#ports = ports;
  }

  contains({ place, was, now }: Difference): boolean {
    const { initial, old } = this.#ports;
    const { origin, isOfPackage, variable, step } = place;
    if (this.#isListed(origin) || (isOfPackage && this.#isListed(variable.origin))) return true;
    if (wayTo(place).some(isInWorkingField)) return true;
    const made = typeof now === "number" ? old.read(now) : undefined;
    if (origin === RUNTIME && isRuntimeCache(place)) return true;
    if (isOfPackage) {
      // Two kinds of state are caches in any package: modules or code that it has imported lazily, and memoized results of its functions.
      const isImported =
        made === undefined
          ? typeof now === "object" && now.type === "module"
          : isCode(made) && made.origin !== AUTHOR;
      if ((was === undefined && isImported) || isMemoized(place)) return true;
      const isKnown = hasOnlyCaches(variable.origin === AUTHOR ? origin : variable.origin);
      return isKnown && !isSetting(variableId(variable) + stepsText(place));
    }
    // The runtime itself adds the accessor `Error.prototype.code` when a handler is first interrupted, so it is not data.
    if (made?.origin === RUNTIME && stepsText(place) === ".Error.prototype.code") return true;
    if (made?.origin === RUNTIME && CONTEXTS.test(made.type)) return true;
    if (isInKnownObject(place)) {
      const isNew = isEmpty(was) || (typeof was === "number" && isCode(initial.read(was)));
      const isCache =
        isPrivate(place) ||
        isPublicCache(String(step)) ||
        (isNew && String(step).startsWith(KEY.field));
      return isCache && !this.#holdsData(place, now);
    }
    if (!isEmpty(was) || made?.origin === undefined) return false;
    const isOfGlobal = variable.file === "" && String(step).startsWith(".[");
    const isLazy = place.holder?.type === RESULTS || this.#isUsedIn(place, LAZY_USE);
    if (!isOfGlobal && made.kind !== "cell" && !isLazy) return false;
    return (
      this.#isListed(made.origin) || (this.#isKnown(made.origin) && !this.#holdsData(place, now))
    );
  }

  /** Whether the place seems to hold the id of a timer, which means nothing in another memory. */
  isTimerId({ place, now }: Difference): boolean {
    const isVariable = place.step === "" || place.step === KEY.internal;
    const pattern = isVariable ? String.raw`(?<!\.)${TIMER}` : TIMER;
    return typeof now === "object" && now.type === "number" && this.#isUsedIn(place, pattern);
  }

  #isKnown(origin: string): boolean {
    return origin === RUNTIME || holdsNoData(origin) || this.#isListed(origin);
  }

  #isListed(origin: string): boolean {
    return origin !== AUTHOR && this.#ports.listed.includes(packageOf(origin));
  }

  /** Whether the author's code matches the pattern, with the place's name substituted for NAME. */
  #isUsedIn(place: Place, pattern: string): boolean {
    const name = nameAt(place);
    if (!/^#?[\w$]+$/.test(name)) return false;
    // Allows digits after the name, because the bundler may have renamed `client` to `client2`.
    const source = pattern.replaceAll("NAME", () => `(?<![\\w$])${RegExp.escape(name)}\\d*\\b`);
    return this.#uses.getOrInsertComputed(source, () =>
      new RegExp(source).test(this.#ports.source()),
    );
  }

  /** Whether a client or schema that a handler has created references other data of handlers, such as a session. */
  #holdsData(start: Place, value: Value | undefined): boolean {
    const { initial, old } = this.#ports;
    const seen = new Set<number>();
    const due: [Place, Value | undefined][] = [[start, value]];
    for (const [place, now] of due) {
      const isOwn = place !== start && place.origin === AUTHOR && place.isHidden;
      if (typeof now !== "number") {
        if (isOwn && now !== undefined && !["string", EMPTY_TYPE].includes(now.type)) return true;
        continue;
      }
      if (seen.has(now) || this.#cleared.has(now) || initial.has(now)) continue;
      seen.add(now);
      const content = old.read(now);
      const { origin, kind, items, keys, values } = content;
      const isKnown = origin === undefined || this.#isKnown(origin) || isPart(origin);
      if (!isCode(content) && kind !== "cell" && !isKnown) return true;
      if (isOwn && origin === undefined && kind !== "cell" && items.length > 0) return true;
      for (const [i, key] of keys.entries())
        if (!isCode(content) || key.startsWith(KEY.cell))
          due.push([placeIn(place, content, key, false), values[i]]);
      for (const [i, item] of items.entries()) due.push([placeIn(place, content, i, false), item]);
    }
    for (const address of seen) this.#cleared.add(address);
    return false;
  }
}

function isInWorkingField(place: Place): boolean {
  const { origin, parent, holder } = place;
  // A package's `threading.local` only tracks the current call, so nothing is lost when the runtime of an earlier release does not carry it.
  if (holder?.type === "_local" && origin !== AUTHOR) return true;
  const owner = parent?.step === KEY.internal ? parent.parent : parent;
  const names = [nameAt(place), `${owner && nameAt(owner)}.${nameAt(place)}`];
  return names.some((name) => isWorkingField(origin, name));
}

function nameAt({ step, variable }: Place): string {
  return step === "" || step === KEY.internal ? variable.name : nameOfKey(String(step));
}

/** Whether the place is in a cache of the runtime: the lazily decoded parts of a message, or the private state of a standard library function. */
function isRuntimeCache(place: Place): boolean {
  for (let at: Place | undefined = place; at?.origin === RUNTIME; at = at.parent)
    if (
      (at.holder?.kind === "code" ? /^(\{|\._)/ : /^\.(known|knownHeaders|headerOffsets)$/).test(
        String(at.step),
      )
    )
      return true;
  return false;
}

/** Whether the place is in an `lru_cache` result of a call with arguments. A call without arguments is excluded: it may return a singleton with data. */
function isMemoized(place: Place): boolean {
  return wayTo(place).some(
    ({ holder, step }) => holder?.type === RESULTS && step !== WITHOUT_ARGUMENTS,
  );
}

function isInKnownObject(place: Place): boolean {
  let at: Place | undefined = place;
  while (at !== undefined && (isPart(at.origin) || at.origin === RUNTIME)) at = at.parent;
  return at !== undefined && holdsNoData(at.origin);
}

/** Whether the path from the package's object to the place has a private step, such as a captured variable or a name that starts with `_` or `#`. */
function isPrivate(place: Place): boolean {
  for (let at: Place | undefined = place; at !== undefined && at.origin !== AUTHOR; at = at.parent)
    if (/^(\{|\.[#_~[])/.test(String(at.step))) return true;
  return false;
}
