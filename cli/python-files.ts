/**
 * Collects the files of an agent in Python: the entry file, everything that it imports from its folder or from the
 * packages of a virtual environment, and the data files and metadata of these packages.
 */
import { existsSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { isFinderFile } from "../src/base/finder-files.ts";
import { BUILT_IN_PACKAGES, PYDANTIC_DEPENDENCIES } from "../src/base/bundling/python-built-in.ts";
import { pythonEntry } from "../src/base/bundling/python-entry.ts";
import { readText } from "../src/base/read-text.ts";
import {
  filesNamedIn,
  filesOfPackage,
  PACKAGE_DATA_BYTES_MAX,
  packageOf,
} from "./python/data-files.ts";
import { Environment, type Module } from "./python/environment.ts";
import { computesImports, importedBy, searchedBy, triedBy, writtenIn } from "./python/imports.ts";
import { checkTopLevel } from "./python/refusal.ts";
import { compiledCode, likelyObstacle } from "./python/unusable.ts";
import { watchAlso } from "./watch.ts";

/** Returns the name of the file in the folder that answers messages; undefined if there is none. */
export function pythonEntryIn(folder: string, needsHandle = false): string | undefined {
  const names = existsSync(folder)
    ? readdirSync(folder).filter((name) => name.endsWith(".py") && !isFinderFile(name))
    : [];
  return pythonEntry(
    new Map(names.map((name) => [name, readFileSync(join(folder, name), "utf8")])),
    needsHandle,
  );
}

export interface PythonFiles {
  /** The texts of the modules by their paths. A file of compiled code has only the reason why it can't be loaded. */
  readonly files: Record<string, string>;
  /** The paths of the modules that no package manager has installed. */
  readonly ownFiles: string[];
  /** Data, metadata, and modules that only a computed name can import. */
  readonly dataFiles: Record<string, Buffer>;
  /** For the author: where the agent will differ from the program on this machine. */
  readonly notes: string[];
}

/** Throws a UsageError if the agent needs a package that can't work. */
export function pythonFiles(folder: string, entry: string): PythonFiles {
  const environment = new Environment(folder);
  const first = { root: folder, path: entry, isInstalled: false };
  return new Collection(environment, checkTopLevel(environment, first)).from(first);
}

/** Size from which an optional package is sent only if the agent seems to use it. SDKs of models are this large. */
const LARGE_BYTES = 5_000_000;
/** Matches the modules with which a package runs as a command. */
const OF_A_COMMAND = /\/(?:_main|__main__)\.py$/;

class Collection {
  readonly #environment: Environment;
  readonly #certain: ReadonlySet<string>;
  /** Modules of large optional packages that other packages import, by the paths of these packages. */
  readonly #postponed = new Map<string, Module[]>();
  readonly #result: PythonFiles = { files: {}, ownFiles: [], dataFiles: {}, notes: [] };
  readonly #modules = new Map<string, Module>();
  /** The first names of all imports. */
  readonly #imported = new Set<string>();
  /** Paths of the packages that the top level tries to import. */
  readonly #tried = new Set<string>();
  /** Installed packages, by their paths. */
  readonly #packages = new Map<string, { readonly root: string; computesImports: boolean }>();
  /** True once all modules are known that the program imports by name. */
  #isAtRest = false;

  /** `certain` has the paths of the modules that the top level is certain to import. */
  constructor(environment: Environment, certain: ReadonlySet<string>) {
    this.#environment = environment;
    this.#certain = certain;
  }

  from(entry: Module): PythonFiles {
    this.#add(entry);
    this.#addPostponed();
    this.#isAtRest = true;
    // Also visits the packages that are added meanwhile.
    for (const [path, { root, computesImports }] of this.#packages) {
      this.#addRest(root, path, computesImports);
    }
    this.#leaveToInterpreter();
    for (const module of this.#modules.values()) {
      const { metadata = {} } = this.#environment.distributionOf(module) ?? {};
      for (const [path, text] of Object.entries(metadata)) {
        this.#result.dataFiles[path] ??= Buffer.from(text);
      }
    }
    return this.#result;
  }

  #add(module: Module): void {
    const { root, path, isInstalled } = module;
    const { files, dataFiles, ownFiles } = this.#result;
    if (this.#modules.has(path)) return;
    this.#modules.set(path, module);
    if (path.endsWith(".so")) {
      const { reason, advice } = compiledCode(path);
      files[path] = `${reason}. ${advice}`;
      return;
    }
    const isData = this.#isAtRest && isInstalled;
    if (isData) dataFiles[path] = readFileSync(join(root, path));
    const text = isData ? dataFiles[path]!.toString() : (files[path] = readText(join(root, path)));
    if (isInstalled) this.#notePackage(module, text);
    else {
      ownFiles.push(path);
      this.#warnOfImports(text, path);
      const namedFiles = [...filesNamedIn(text, module)];
      watchAlso(root, namedFiles);
      for (const named of namedFiles) dataFiles[named] = readFileSync(join(root, named));
      // The interpreter's pydantic imports it for these types.
      if (/\b(?:EmailStr|NameEmail)\b/.test(text)) this.#follow(["email_validator"], module);
    }
    if (isInstalled && this.#certain.has(path)) {
      // A package in a namespace has two names, such as google.genai.
      for (const name of triedBy(text, path))
        this.#tried.add(name[0]!).add(name.slice(0, 2).join("/"));
    }
    for (const name of importedBy(text, path)) this.#follow(name, module);
    for (const name of searchedBy(text)) {
      const within = join(root, name.join("/"));
      const names = existsSync(join(within, "__init__.py")) ? readdirSync(within) : [];
      for (const file of names) this.#follow([...name, file.replace(/\.py$/, "")], module);
    }
  }

  /** Covers the imports that `checkTopLevel` lets pass, such as one in a function. */
  #warnOfImports(text: string, path: string): void {
    for (const top of new Set(writtenIn(text, path).map(([first]) => first!))) {
      const obstacle = likelyObstacle(top);
      if (!obstacle || this.#environment.find([top]).some((one) => !one.isInstalled)) continue;
      const { reason, advice } = obstacle;
      this.#result.notes.push(`warning: ${path} imports ${top}: ${reason}. ${advice}`);
    }
  }

  #follow(name: readonly string[], from: Module): void {
    this.#imported.add(name[0]!);
    for (const module of this.#environment.find(name)) {
      if (this.#modules.has(module.path)) continue;
      const [needed, own] = [module, from].map((one) => this.#environment.distributionOf(one));
      if (!needed || !own || needed === own || own.requires.has(needed.name)) this.#add(module);
      else if (needed.bytes >= LARGE_BYTES) {
        const named = packageOf(module) ?? name[0]!;
        this.#postponed.getOrInsert(named, []).push(module);
      }
      // Modules that nothing imports are often plugins for tools, such as pytest or mypy. These tools are not sent.
      else if (this.#isAtRest ? own.mayUse.has(needed.name) : !OF_A_COMMAND.test(from.path))
        this.#add(module);
    }
  }

  /**
   * Frameworks import the SDK of each provider somewhere. Adds those that the agent uses anyway, or names as in
   * `Agent("openai:gpt-5")`. Leaves an explanation in place of the others.
   */
  #addPostponed(): void {
    const { files, ownFiles } = this.#result;
    const words = new Set(
      ownFiles.flatMap((path) => files[path]!.toLowerCase().match(/\w+/g) ?? []),
    );
    const isUsed = ([path]: [string, Module[]]): boolean =>
      this.#packages.has(path) ||
      this.#tried.has(path) ||
      path.split("/").some((name) => words.has(name));
    for (let used; (used = [...this.#postponed].find(isUsed));) {
      this.#postponed.delete(used[0]);
      for (const module of used[1]) this.#add(module);
    }
    for (const path of this.#postponed.keys()) {
      const name = path.replaceAll("/", ".");
      files[`${path}.so`] =
        `${name} is optional and large, so it was not deployed. Add 'import ${name}' to the agent.`;
    }
  }

  #notePackage(module: Module, text: string): void {
    const path = packageOf(module);
    if (path === undefined) return;
    const known = this.#packages.get(path) ?? { root: module.root, computesImports: false };
    known.computesImports ||= computesImports(text);
    this.#packages.set(path, known);
  }

  #addRest(root: string, folder: string, withModules: boolean): void {
    const { dataFiles, notes } = this.#result;
    const rest = filesOfPackage(root, folder).filter(
      (path) => !this.#modules.has(path) && (withModules || !path.endsWith(".py")),
    );
    const bytes = rest.reduce((sum, path) => sum + statSync(join(root, path)).size, 0);
    if (bytes > PACKAGE_DATA_BYTES_MAX) {
      const limit = `${PACKAGE_DATA_BYTES_MAX >> 20} MiB`;
      notes.push(`The data files of ${folder} are not sent, because they have more than ${limit}.`);
      return;
    }
    for (const path of rest) {
      if (path.endsWith(".py")) this.#add({ root, path, isInstalled: true });
      else dataFiles[path] = readFileSync(join(root, path));
    }
  }

  /** Notes other versions of the interpreter's packages, and leaves out what would be too old for its pydantic. */
  #leaveToInterpreter(): void {
    const environment = this.#environment;
    const { files, dataFiles, notes } = this.#result;
    const used = [...this.#imported].filter((top) => environment.isBuiltIn(top));
    for (const top of used) {
      const [installed, version] = [environment.installedVersion(top), BUILT_IN_PACKAGES[top]];
      if (installed === undefined || version === undefined || installed === version) continue;
      notes.push(
        `The agent gets the interpreter's ${top} ${version}, not the installed ${installed}.`,
      );
    }
    if (!used.includes("pydantic")) return;
    for (const [top, version] of Object.entries(PYDANTIC_DEPENDENCIES)) {
      const installed = environment.installedVersion(top);
      if (installed === undefined || installed.localeCompare(version, "en", { numeric: true }) > 0)
        continue;
      for (const path of [...Object.keys(files), ...Object.keys(dataFiles)]) {
        if (path !== `${top}.py` && !path.startsWith(`${top}/`)) continue;
        for (const texts of [files, dataFiles]) Reflect.deleteProperty(texts, path);
        this.#modules.delete(path);
      }
    }
  }
}
