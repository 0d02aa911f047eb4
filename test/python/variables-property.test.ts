/**
 * Random programs with random edits. An actor that has lived through all versions must have the variables of a plain run:
 * a new actor of the last version that gets the same messages. TEST_ROUNDS and TEST_SEED give more rounds.
 */
import { expect, test } from "vitest";
import type { VariableChanges } from "../../src/actors/agent/lineage.ts";
import { SeededRandom } from "../../src/base/random.ts";
import { roundsOr } from "../support/rounds.ts";
import { type Program, PythonActor } from "./guest.ts";

const VERSIONS = 4;
const PRELUDE = `
import collections, dataclasses, datetime, decimal, enum, typing
class Box:
    def __init__(self, **fields): vars(self).update(fields)
class Color(enum.Enum): RED = 1
class Pair(typing.NamedTuple): left: object; right: object
@dataclasses.dataclass(frozen=True, slots=True)
class Key: name: object
def hide(box): return lambda: box
pool = []
def dump(value, seen):
    """Numbers the mutable objects, so that the text shows which are shared."""
    if callable(value): return ["closure", dump(value(), seen)]
    if isinstance(value, tuple): return [type(value) is Pair, *(dump(item, seen) for item in value)]
    if not isinstance(value, (Box, dict, list, set, collections.deque)): return value
    if id(value) in seen: return f"#{seen[id(value)]}"
    seen[id(value)] = len(seen)
    if isinstance(value, set): return sorted(map(repr, value))
    if isinstance(value, (list, collections.deque)): return [type(value), *(dump(item, seen) for item in value)]
    entries = sorted((vars(value) if type(value) is Box else value).items(), key=lambda entry: repr(entry[0]))
    return [type(value), *((key, dump(item, seen)) for key, item in entries)]
`;

/** A part of an initial value. */
interface Part {
  readonly kind: "leaf" | "dict" | "box" | "closure" | "list" | "set";
  text: string;
  readonly parts: Map<string, Part>;
  /** True if the actor has assigned or deleted it. */
  isTouched: boolean;
  /** The field `id` of a row, by which an upgrade finds it. */
  readonly id: number | undefined;
}

interface Variable {
  name: string;
  isMoved: boolean;
  readonly value: Part;
}

/** A part, and the expression for it. Variables are written as `$NUMBER$`, because their names change. */
interface Place {
  readonly path: string;
  readonly part: Part;
  readonly parent?: Part;
  readonly key?: string;
}

class History {
  readonly #random: SeededRandom;
  readonly #variables: Variable[] = [];
  /** The parts that the actor's values refer to. An edit of one would be refused. */
  readonly #stored = new Set<Part>();
  #counter = 0;
  #pooled = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    for (let i = 0; i < 5; i++) this.#addVariable();
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }

  #addVariable(): void {
    this.#variables.push({ name: `v${++this.#counter}`, isMoved: false, value: this.#part(3) });
  }

  /** No two are equal. The check refuses an edit of a set's objects if a handler has changed that set, so members are plain. */
  #leaf(isMember = false): string {
    const n = ++this.#counter;
    const plain = [
      `${n}`,
      `"text ${n}"`,
      `${n}.5`,
      `${n}**30`,
      `b"${n}"`,
      `(${n}, "a")`,
      ...(isMember ? [] : [`Key(${n})`]),
    ];
    return this.#pick([...plain, `datetime.date.fromordinal(${n})`, `decimal.Decimal("${n}.10")`]);
  }

  /** The rows of a list have an id, because their other fields may all be edited. */
  #part(depth: number, isRow = false): Part {
    const kinds = [
      "leaf",
      "dict",
      "box",
      ...(isRow ? [] : (["closure", "list", "set"] as const)),
    ] as const;
    const id = isRow ? ++this.#counter : undefined;
    const kind = depth === 0 ? "leaf" : this.#pick(kinds);
    const part: Part = { kind, text: this.#leaf(), parts: new Map(), isTouched: false, id };
    for (let left = kind === "leaf" ? 0 : this.#random.below(4); left > 0; left--)
      this.#addPart(part, depth);
    return part;
  }

  #addPart(to: Part, depth: number): void {
    const part = this.#part(to.kind === "set" ? 0 : depth - 1, to.kind === "list");
    if (to.kind === "set") part.text = this.#leaf(true);
    to.parts.set(`k${++this.#counter}`, part);
  }

  #places(): Place[] {
    const below = (place: Place): Place[] => [
      place,
      ...[...place.part.parts].flatMap(([key, part], at) => {
        const step = {
          box: `.${key}`,
          closure: `().${key}`,
          list: `[${at}]`,
          dict: `["${key}"]`,
          set: "",
          leaf: "",
        }[place.part.kind];
        return below({ path: place.path + step, part, parent: place.part, key });
      }),
    ];
    return this.#variables.flatMap(({ value }, at) => below({ path: `$${at}$`, part: value }));
  }

  /** An expression for a value that a handler makes. It may refer to initial objects and to earlier values. */
  #value(depth: number): string {
    const inner = (): string => this.#value(depth - 1);
    const objects = this.#places().filter(({ part }) => part.kind !== "leaf");
    const flat = [
      () => this.#leaf(),
      () => (this.#pooled > 0 ? `pool[${this.#random.below(this.#pooled)}]` : "Color.RED"),
      () => (objects.length > 0 ? this.#store(this.#pick(objects)) : "None"),
    ];
    const nested = [
      () => `[${inner()}, ${inner()}]`,
      () => `{${this.#leaf()}: ${inner()}}`,
      () => `(${inner()},)`,
      () => `Pair(${inner()}, ${inner()})`,
      () => `Box(a=${inner()}, b=${inner()})`,
      () => `hide(${inner()})`,
      () => `collections.deque([${inner()}])`,
      () => `[*range(${this.#random.below(700)}), ${inner()}]`,
    ];
    return this.#pick(depth === 0 ? flat : [...flat, ...nested])();
  }

  #store({ path, part }: Place): string {
    const within = [part];
    for (const one of within) {
      this.#stored.add(one);
      for (const inner of one.parts.values()) within.push(inner);
    }
    return path;
  }

  /** Returns a statement for the actor. */
  statement(): string {
    const { path, part, parent } = this.#pick(this.#places());
    const value = `[${this.#value(2)}]`;
    if (part.kind === "dict") return `${path}[${this.#leaf()}] = ${value}`;
    if (part.kind === "box") return `${path}.own${++this.#counter} = ${value}`;
    if (part.kind === "closure") return `${path}().own${++this.#counter} = ${value}`;
    if (part.kind === "list") return `${path}.append(${value})`;
    if (part.kind === "set") return `${path}.add(${this.#leaf(true)})`;
    if (part.isTouched || parent?.kind === "list") {
      const statement = `pool.append(${value}); pool[${this.#random.below(this.#pooled + 1)}].append(${this.#value(1)})`;
      this.#pooled++;
      return statement;
    }
    part.isTouched = true;
    if (parent?.kind === "set") return `${path}.remove(${part.text})`;
    if (parent === undefined) return `globals()["${path}"] = ${this.#leaf()}`;
    return this.#random.chance(0.3) ? `del ${path}` : `${path} = ${this.#leaf()}`;
  }

  /** Changes the program, and returns the lines for the manifest. */
  edit(): Partial<VariableChanges> {
    // Items are matched by their values, so a list either grows or has its items edited.
    const growsLists = this.#random.chance(0.25);
    for (const { part, parent, key } of this.#places().filter(() => this.#random.chance(0.3))) {
      if (this.#stored.has(part)) continue;
      if (growsLists || part.kind === "list") {
        if (growsLists && part.kind === "list" && this.#hasNoList(part)) this.#addPart(part, 1);
      } else if (part.kind !== "leaf") this.#addPart(part, 2);
      else if (!part.isTouched && parent?.kind !== "list" && this.#random.chance(0.3))
        parent?.parts.delete(key!);
      else if (!part.isTouched) part.text = this.#leaf(parent?.kind === "set");
      // Another type would be refused.
      else if (parent?.kind !== "set") part.text = "None";
    }
    this.#addVariable();
    const moved = this.#pick(this.#variables);
    moved.isMoved ||= moved.value.kind !== "leaf";
    const renamed = this.#pick(this.#variables);
    const [from, to] = [renamed.name, (renamed.name = `v${++this.#counter}`)];
    return { renames: [{ from, to, beforeMigration: 0 }] };
  }

  #hasNoList({ parts }: Part): boolean {
    return [...parts.values()].every((part) => part.kind !== "list" && this.#hasNoList(part));
  }

  program(): Program {
    const lines = (isMoved: boolean): string =>
      this.#variables
        .filter((variable) => variable.isMoved === isMoved)
        .map(({ name, value }) => `${name} = ${source(value)}\n`)
        .join("");
    return {
      "agent.py": `from state import *\n${lines(false)}`,
      "state.py": PRELUDE + lines(true),
    };
  }

  named(statement: string): string {
    return statement.replaceAll(/\$(\d+)\$/g, (_, at: string) => this.#variables[Number(at)]!.name);
  }

  dump(): string {
    return `dump([${this.#variables.map(({ name }) => name).join(", ")}, pool], {})`;
  }
}

function source({ kind, text, parts, id }: Part): string {
  const list = (form: (key: string, value: string) => string): string =>
    [
      ...(id === undefined ? [] : [form("id", String(id))]),
      ...[...parts].map(([key, part]) => form(key, source(part))),
    ].join(", ");
  if (kind === "dict") return `{${list((key, value) => `"${key}": ${value}`)}}`;
  if (kind === "box") return `Box(${list((key, value) => `${key}=${value}`)})`;
  if (kind === "closure") return `hide(Box(${list((key, value) => `${key}=${value}`)}))`;
  return kind === "leaf" ? text : `${kind}([${list((_, value) => value)}])`;
}

const { rounds, seed, timeout } = roundsOr({ rounds: 8, seed: 1, timeout: 120_000 });

test("an upgraded actor has the variables of a plain run", { timeout }, () => {
  for (let round = seed; round < seed + rounds; round++) {
    const history = new History(round);
    const actor = new PythonActor(history.program());
    const statements: string[] = [];
    for (let version = 1; version < VERSIONS; version++) {
      const added = Array.from({ length: 12 }, () => history.statement());
      actor.run(...added.map((statement) => history.named(statement)), "0");
      statements.push(...added);
      const changes = history.edit();
      expect(actor.upgrade(history.program(), changes).lost, `seed ${round}`).toEqual([]);
    }
    const plain = new PythonActor(history.program());
    plain.run(...statements.map((statement) => history.named(statement)), "0");
    expect(actor.run(history.dump()), `seed ${round}`).toBe(plain.run(history.dump()));
  }
});
