/** Fails a migration that would silently read undefined: it uses a name from before a rename, or accesses a private field by a string, as in `row["#id"]`. */
import { isField, type Rename } from "../../../../agent/lineage.ts";
import { AUTHOR } from "../../../heap/heap.ts";
import { failUpgrade, refOf, UNDEFINED, type Word } from "../objects/builder.ts";
import { sourceOf } from "../source/code-matches.ts";
import { lastPart } from "../manifest/names.ts";
import { wordsOf } from "../source/node-names.ts";
import type { Sides } from "../sides.ts";
import { type Source, type Sources, sourcesOf } from "../source/sources.ts";

/** Makes reading `from` throw on objects that have `to` instead. Returns the function that undoes this. */
const TRAP = `(from, to, problem) => {
  if (from in Object.prototype) return () => {};
  Object.defineProperty(Object.prototype, from, {
    __proto__: null,
    configurable: true,
    get() { if (Object.hasOwn(this, to)) throw new TypeError(problem); },
    set(value) { Object.defineProperty(this, from, { __proto__: null, value, writable: true, enumerable: true, configurable: true }); },
  });
  return () => delete Object.prototype[from];
}`;

/** Makes `instance["#id"]` throw. If the new class lacks that private field, it is carried as an own property "#id", which shadows the trap and is readable. */
const PRIVATE_TRAP = `(key, problem) => {
  const check = (object) => { if (Object.getPrototypeOf(object) !== Object.prototype) throw new TypeError(problem); };
  Object.defineProperty(Object.prototype, key, {
    __proto__: null,
    configurable: true,
    get() { check(this); },
    set(value) { check(this); Object.defineProperty(this, key, { __proto__: null, value, writable: true, enumerable: true, configurable: true }); },
  });
  return () => delete Object.prototype[key];
}`;

const STRING = /(["'`])(?:\\.|(?!\1)[^\\])*\1/g;
/** Matches a member access that is not a call. */
const FIELD = /(?<!\.)\.[\w$]+(?![\w$(])/g;
/** Matches an `in` test with a computed key, such as `word in counts`. Does not match `"a" in row`, or a loop such as `for (const key in row)`. */
const TEST_OF_ANY_KEY = /(?<!"|(const|let|var) \w+) in /;

/** The results of `textWithHelpers`, which are the same for all actors. */
const migrationTexts = new WeakMap<Sources, Map<Source, string>>();

export function oldNameProblem(from: string, to: string): string {
  return `it uses ${from}, but spec.upgrade.rename applies first. Use ${to} in the migration, or remove the rename`;
}

/** Calls `run` with traps installed: reading a field in `renames` by its old name throws, and so does accessing a private field by a string. */
export function withNameTraps<T>(
  { builder, next }: Sides,
  renames: readonly Rename[],
  migration: Word,
  run: () => T,
): T {
  const fields = renames.filter(({ from }) => isField(from));
  const code = textWithHelpers(next, builder.get(migration, "run"));
  const testsAnyKey = TEST_OF_ANY_KEY.test(code.replaceAll(STRING, '""'));
  const { buffer, byteOffset, length } = next.program;
  const program = Buffer.from(buffer, byteOffset, length);
  const undoers: Word[] = [];
  for (const rename of fields) {
    const [from, to] = [lastPart(rename.from), lastPart(rename.to)];
    const problem = oldNameProblem(from, to);
    // A trap is a property of Object.prototype, so it would make `"name" in x` true for all objects. If the code may contain such a test,
    // no trap is installed. Instead, the migration's text is searched for a read of the old name.
    if (program.includes(`"${from}" in `) || testsAnyKey) {
      if (readsField(code, from)) failUpgrade(problem);
    } else if (isNamedInFunctions(next.program, from))
      undoers.push(
        builder.run(TRAP, builder.string(from), builder.string(to), builder.string(problem)),
      );
  }
  for (const name of /["`]#/.test(code) ? declaredFields(next.program) : []) {
    if (!name.startsWith("#")) continue;
    const problem = `"${name}" as a string does not reach the private field. Call a method of its class, or use spec.upgrade.rename`;
    undoers.push(builder.run(PRIVATE_TRAP, builder.string(name), builder.string(problem)));
  }
  const result = run();
  for (const undo of undoers) builder.call(undo, UNDEFINED, []);
  return result;
}

function declaredFields(program: Uint8Array): Set<string> {
  return new Set(
    sourcesOf(program).all.flatMap((one) => (one.origin === AUTHOR && one.fields) || []),
  );
}

/** Whether the author's functions contain this name. If not, no trap is set: only a computed key, as in `counts[word]`, could trigger it, by accident. */
function isNamedInFunctions(program: Uint8Array, name: string): boolean {
  const sources = sourcesOf(program);
  return sources.top.some((one) => one.origin === AUTHOR && sources.textOf(one).includes(name));
}

/** Returns the source text of a function, and of the author's functions and methods that it mentions, directly or through each other. */
export function textWithHelpers(next: Sides["next"], code: Word): string {
  const ref = refOf(code) ?? 0;
  const source = next.index.numbers.has(ref) && sourceOf(next, next.objects.bytecodeOf(ref));
  if (!source) return "";
  const sources = sourcesOf(next.program);
  const texts = migrationTexts.getOrInsert(sources, new Map());
  return texts.getOrInsertComputed(source, () => joinHelpers(sources, source));
}

function joinHelpers(sources: Sources, source: Source): string {
  const byName = Map.groupBy(
    sources.all.filter(({ origin, parent }) => origin === AUTHOR && (!parent || parent.fields)),
    ({ label }) => label.split(" ").at(-1),
  );
  // Every migration's function is named `run`, so that name identifies no helper.
  byName.delete("run");
  const texts = new Set([sources.textOf(source)]);
  for (const text of texts)
    for (const word of wordsOf(text.replaceAll(FIELD, "")))
      for (const helper of byName.get(word) ?? []) texts.add(sources.textOf(helper));
  return [...texts].join("\n");
}

/** Whether `code` seems to read the field: as `row.name`, as the string `"name"`, or by destructuring `{ name }`. */
function readsField(code: string, field: string): boolean {
  const name = RegExp.escape(field);
  return new RegExp(
    `(?<!\\.)\\.${name}\\b(?! = )|"${name}"|\\{[^{};]*\\b${name}\\b[^{};]*\\}([\\w, ]*\\) =>| = | of )`,
  ).test(code);
}
