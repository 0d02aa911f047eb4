/**
 * Collects the files of an agent in Python: the entry file, and everything that it imports from its folder or from the
 * packages of a virtual environment.
 */
import { existsSync, globSync, readFileSync, readdirSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { pythonEntry } from "../src/base/bundling/python-entry.ts";
import { readText } from "../src/base/read-text.ts";
import { isStandardModule } from "../src/base/bundling/python-modules.ts";

const ENVIRONMENTS = [".venv", "venv"];
const PACKAGES = "lib/python3*/site-packages";

/** Matches `import a.b, c as d` and `from a import b, c`, whose list can have parentheses and several lines. */
const IMPORT =
  /(?:^|[:;])[ \t]*(?:from[ \t]+([.\w]+)[ \t]+import[ \t]*(\([^)]*\)|[^\n#;]+)|import[ \t]+([^\n#;]+))/gm;
/** Matches the import of a module whose name is a text. */
const IMPORT_BY_NAME = /\b(?:import_module|__import__)\(\s*["']([\w.]+)["']/g;
/** Matches the start of a computed name, such as `"docutils.readers." + name` or `f"docutils.readers.{name}"`. */
const START_OF_NAME = /["']([a-z_]\w*(?:\.\w+)*)\.(?:["']|\{|%s)/g;
const COMPUTED_IMPORT = /\b(?:import_module|__import__)\(/;
const CONTINUED_LINE = /\\\r?\n/g;

/** Returns the name of the file in the folder that answers messages; undefined if there is none. */
export function pythonEntryIn(folder: string, needsHandle = false): string | undefined {
  const names = existsSync(folder)
    ? readdirSync(folder).filter((name) => name.endsWith(".py"))
    : [];
  return pythonEntry(
    new Map(names.map((name) => [name, readFileSync(join(folder, name), "utf8")])),
    needsHandle,
  );
}

/**
 * Returns the texts of the files by their paths, and the paths of those that no package manager has installed. A file of
 * compiled code is empty: the server only explains it.
 */
export function pythonFiles(
  folder: string,
  entry: string,
): { files: Record<string, string>; ownFiles: string[] } {
  const roots = [folder, ...packageFolders(folder)];
  const files: Record<string, string> = {};
  const ownFiles: string[] = [];
  const add = (path: string, root: string): void => {
    if (Object.hasOwn(files, path)) return;
    const text = readText(join(root, path));
    files[path] = text;
    if (root === folder || basename(root) !== "site-packages") ownFiles.push(path);
    const around = path.split("/").slice(0, -1);
    for (const name of importedBy(text, around)) find(name);
    if (!COMPUTED_IMPORT.test(text)) return;
    // Adds all modules of a package from which a name is computed.
    for (const [, name] of text.matchAll(START_OF_NAME)) {
      const within = join(root, name!.replaceAll(".", "/"));
      const names = existsSync(join(within, "__init__.py")) ? readdirSync(within) : [];
      for (const file of names) find([...name!.split("."), file.replace(/\.py$/, "")]);
    }
  };
  /** Adds a module and the packages around it. Ignores names that are no module, such as functions. */
  const find = (name: readonly string[]): void => {
    // Python finds its standard library before installed packages, such as the old package argparse.
    const places = isStandardModule(name[0]!) ? [folder] : roots;
    // As in Python, a module hides those of later folders, but a folder without __init__.py does not.
    const home = places.find((root) => sourceOf(join(root, name[0]!)) !== undefined);
    const within =
      home === undefined ? places.filter((root) => existsSync(join(root, name[0]!))) : [home];
    for (let length = 1; length <= name.length; length++) {
      const path = name.slice(0, length).join("/");
      const root = within.find((one) => sourceOf(join(one, path)) !== undefined);
      if (root !== undefined) add(path + sourceOf(join(root, path))!, root);
      else if (within.some((one) => globSync(`${path}.*.{so,pyd}`, { cwd: one }).length > 0)) {
        files[`${path}.so`] = "";
      }
    }
  };
  add(entry, folder);
  return { files, ownFiles };
}

/** Returns the end of the path of a module's source file; undefined if there is none. */
function sourceOf(module: string): string | undefined {
  return ["/__init__.py", ".py"].find((end) => existsSync(module + end));
}

/**
 * Returns the folders with installed packages: those of virtual environments in the agent's folder and the folders above,
 * then those of the active environment. Includes the folders of editable installations.
 */
function packageFolders(folder: string): string[] {
  const environments: string[] = [];
  for (let place = resolve(folder); ; place = dirname(place)) {
    environments.push(...ENVIRONMENTS.map((name) => join(place, name)));
    if (place === dirname(place)) break;
  }
  const active = process.env["VIRTUAL_ENV"];
  if (active !== undefined) environments.push(active);
  return environments
    .flatMap((place) => globSync(PACKAGES, { cwd: place }).map((path) => join(place, path)))
    .flatMap((packages) => [packages, ...editable(packages)]);
}

/** Returns the folders that the .pth files of an environment name. */
function editable(packages: string): string[] {
  const lists = globSync("*.pth", { cwd: packages });
  return lists
    .flatMap((list) => readFileSync(join(packages, list), "utf8").split(/\r?\n/))
    .filter((line) => line !== "")
    .map((line) => resolve(packages, line))
    .filter((folder) => existsSync(folder));
}

/** Returns the names of all modules that a file may import. `around` is the package that the file is in. */
function importedBy(source: string, around: readonly string[]): string[][] {
  const text = source.replaceAll(CONTINUED_LINE, " ");
  const names = [...text.matchAll(IMPORT_BY_NAME)].map(([, name]) => name!);
  for (const [, from, list = "", modules = ""] of text.matchAll(IMPORT)) {
    names.push(...itemsOf(modules));
    if (from === undefined) continue;
    const [, dots, rest] = /^(\.*)(.*)$/.exec(from)!;
    const above = dots === "" ? [] : around.slice(0, around.length + 1 - dots!.length);
    const base = [...above, ...(rest === "" ? [] : [rest!])].join(".");
    if (base !== "") names.push(base);
    names.push(...itemsOf(list).map((item) => (base === "" ? item : `${base}.${item}`)));
  }
  // A name that is only the start of a computed one ends with a dot.
  return names.map((name) => name.replace(/\.$/, "").split("."));
}

/** Splits `a.b as c, d` into the names `a.b` and `d`. */
function itemsOf(list: string): string[] {
  const items = list.replaceAll(/#.*|[()\\]/g, "").split(",");
  return items.map((item) => item.trim().split(/\s/)[0]!).filter((item) => /^[\w.]+$/.test(item));
}
