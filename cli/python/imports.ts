/** Reads the imports of a file in Python, without parsing it. */
import { pushAll } from "../../src/base/collections/long-lists.ts";

/** Matches `import a.b, c as d` and `from a import b, c`, whose list can have parentheses and several lines. */
const STATEMENT = String.raw`(?:from[ \t]+([.\w]+)[ \t]+import[ \t]*(\([^)]*\)|[^\n#;]+)|import[ \t]+([^\n#;]+))`;
const IMPORT = new RegExp(String.raw`(?:^|[:;])[ \t]*${STATEMENT}`, "gm");
/** Without an indent, an import is in no function, `if` or `try`. */
const CERTAIN_IMPORT = new RegExp(`^${STATEMENT}`, "gm");
const TRY_BLOCK = /^try:.*\n(?:[ \t].*\n|\r?\n)+/gm;
/** Matches the import of a module whose name is a text. */
const IMPORT_BY_NAME = /\b(?:import_module|__import__)\(\s*["']([\w.]+)["']/g;
/** Matches the start of a computed name, such as `"docutils.readers." + name` or `f"anyio._backends._{name}"`. */
const START_OF_NAME = /["']([a-z_]\w*(?:\.\w+)*)\.(?:["']|_?\{|%s)/g;
const IMPORTING_CALL = /\b(?:import_module|__import__)\(/;
const COMPUTED_IMPORT =
  /\b(?:import_module|__import__)\((?!\s*["'][\w.]+["']\s*\))|\b(?:entry_points|iter_modules|walk_packages)\(/;
const CONTINUED_LINE = /\\\r?\n/g;
const COMMENT_OR_TEXT = /#.*|"""[^]*?"""|'''[^]*?'''|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'/g;

/** Returns the names of all modules that a file may import. */
export function importedBy(source: string, path: string): string[][] {
  const text = source.replaceAll(CONTINUED_LINE, " ");
  const byName = [...text.matchAll(IMPORT_BY_NAME)].map(([, name]) => name!);
  // A name that is only the start of a computed one ends with a dot.
  const named = byName.map((name) => name.replace(/\.$/, "").split("."));
  return [...named, ...namesIn(text.matchAll(IMPORT), path)];
}

/** Returns the names of the modules without which the import of a file fails. */
export function neededBy(source: string, path: string): string[][] {
  return namesIn(codeOf(source).matchAll(CERTAIN_IMPORT), path);
}

/** Returns the names in all import statements of a file, but not those in comments and texts. */
export function writtenIn(source: string, path: string): string[][] {
  return namesIn(codeOf(source).matchAll(IMPORT), path);
}

function codeOf(source: string): string {
  return source.replaceAll(CONTINUED_LINE, " ").replaceAll(COMMENT_OR_TEXT, " ");
}

/** Returns the names of the modules that a file imports at once, also if it can do without them. */
export function triedBy(source: string, path: string): string[][] {
  const blocks = source.match(TRY_BLOCK) ?? [];
  return [...neededBy(source, path), ...importedBy(blocks.join(""), path)];
}

/** Returns the names of the packages from which a file imports a module with a computed name. */
export function searchedBy(source: string): string[][] {
  if (!IMPORTING_CALL.test(source)) return [];
  return [...source.matchAll(START_OF_NAME)].map(([, name]) => name!.split("."));
}

/** Returns true if the file may import modules that it does not name. */
export function computesImports(source: string): boolean {
  return COMPUTED_IMPORT.test(source);
}

function namesIn(statements: Iterable<RegExpMatchArray>, path: string): string[][] {
  const around = path.split("/").slice(0, -1);
  const names: string[] = [];
  for (const [, from, list = "", modules = ""] of statements) {
    pushAll(names, itemsOf(modules));
    if (from === undefined) continue;
    const [, dots, rest] = /^(\.*)(.*)$/.exec(from)!;
    const above = dots === "" ? [] : around.slice(0, around.length + 1 - dots!.length);
    const base = [...above, ...(rest === "" ? [] : [rest!])].join(".");
    if (base !== "") names.push(base);
    pushAll(
      names,
      itemsOf(list).map((item) => (base === "" ? item : `${base}.${item}`)),
    );
  }
  return names.map((name) => name.split("."));
}

/** Splits `a.b as c, d` into the names `a.b` and `d`. */
function itemsOf(list: string): string[] {
  const items = list.replaceAll(/#.*|[()\\]/g, "").split(",");
  return items.map((item) => item.trim().split(/\s/)[0]!).filter((item) => /^[\w.]+$/.test(item));
}
