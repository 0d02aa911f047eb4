/** Collects the files of a Python agent into a program for the CPython module, and a library of its packages. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { asset, ROOT } from "../../base/assets.ts";
import type { Finding } from "../../base/errors.ts";
import { isBuiltInPackage, PYDANTIC_DEPENDENCIES } from "../../base/bundling/python-built-in.ts";
import { mayHaveApp, pythonEntry } from "../../base/bundling/python-entry.ts";
import { isStandardModule } from "../../base/bundling/python-modules.ts";
import { hashOfFiles, type LibraryFiles, topOf } from "./python-library.ts";
import {
  APP_FEATURE,
  BOTH_FEATURE,
  LARGE_BODIES_FEATURE,
  WHOLE_BODIES_FEATURE,
  SOCKET_RETRIES_FEATURE,
} from "../../actors/message/index.ts";
import { VECTORS_FEATURE } from "../../actors/wasm/index.ts";
import { checkSourceFiles } from "./source-files.ts";

type ProgramResult =
  | {
      readonly kind: "collected";
      /** The interpreter. */
      readonly module: Uint8Array;
      readonly program: Uint8Array;
      /** The files that stay outside of actors' memory. Undefined if `program` contains all files. */
      readonly library: LibraryFiles | undefined;
      /** JSON that maps the path of each uploaded file in `program` to its text. Used to show source lines in tracebacks. */
      readonly sourceMap: string;
      readonly exports: readonly string[];
    }
  | { readonly kind: "failed"; readonly findings: readonly Finding[] };

/** Where `npm run python` puts the interpreter, and where a release has it. */
const INTERPRETERS = [asset(".cache/python/python.wasm"), asset("libexec/python.wasm")];
const RUNTIME = asset("sdk/python/runtime/");
/** The runtime file that loads the agent's packages and data files (its library). Included only if the agent has a library. */
const LIBRARY_READER = "caxton/library.py";
/** Included only in programs that import it, because such a program can run only on nodes that have the host call for vectors. */
const VECTORS = "caxton/vectors.py";
const VECTORS_IMPORT =
  /^[ \t]*(?:(?:from|import)\s[^#\n]*\bcaxton\.vectors|from caxton import\s*(?:\([^)]*|[^#\n]*)\bvectors)\b/m;
/** Included only in programs that may have migrations, because even code that is never imported takes memory in each actor. */
const OF_MIGRATIONS = [
  "migration_inputs",
  "migrated_slots",
  "control_run",
  "converted_edits",
  "side_effects",
  "lookups",
  "deleted_initials",
].map((name) => `caxton/upgrade/${name}.py`);
/** Matches the runtime files whose docstrings and annotations no agent sees, so that `slimmed` can remove them. */
export const SLIMMED =
  /^caxton\/(upgrade\/|adapters\/|web\/(?!rooms)|(draft|failure|handlers|json_values|loop|model_json|runtime|shields|standard|task_groups|tasks)\.py$)/;
/** Included only in programs that may have an ASGI application. */
const OF_APPS = ["caxton/upgrade/startup/", "caxton/web/asgi.py"];
/** Included only in programs with a file of httpx, anyio or an API client. */
const OF_HTTP_PACKAGES = ["caxton/adapters/httpx_transport.py", "caxton/adapters/rehearsal.py"];
const HTTP_PACKAGE_FILE = /^(httpx|anyio)|\/_base_client\b/;
const FILES_MAX = 50_000;

/** Maps the Python names of the functions that the server calls to their export names. */
const EXPORTS: Readonly<Record<string, string>> = {
  export_state: "exportState",
  import_state: "importState",
};

const NO_ENTRY: Finding = {
  at: "source",
  message: "There is no entry file.",
  hint: "Write 'async def handle(message, ctx)' or 'app = FastAPI()' in one file. If several files have it, name the right one agent.py.",
};

/** Matches metadata that is typical of an installed package. */
const OF_A_PACKAGE = /\b__(?:version|author|license)__\b|^#.*\b(?:Copyright|SPDX-License)/m;
const SINGLE_FILE_PACKAGES = ["six.py", "typing_extensions.py"];

/**
 * `ownFiles` lists the author's files, whose variables an upgrade preserves. Older clients don't send it. If
 * `dataFiles` is undefined (not just empty), no library is built, because some node of the cluster could not read it.
 */
export function collectPython(
  files: ReadonlyMap<string, string>,
  bytesMax: number,
  ownFiles: readonly string[] = [],
  dataFiles?: ReadonlyMap<string, Uint8Array>,
): ProgramResult {
  const names = new Map([...(dataFiles?.keys() ?? []), ...files.keys()].map((path) => [path, ""]));
  const findings = [...checkSourceFiles(names, FILES_MAX), ...hidingFiles(files)];
  const entry = pythonEntry(files);
  if (entry === undefined) findings.push(NO_ENTRY);
  const module = readInterpreter();
  if (module === undefined) {
    const message = "This server has no Python yet.";
    const hint = `Run 'npm run --prefix ${ROOT} python' on the server, once. It takes some minutes. Releases contain Python.`;
    findings.push({ at: "source", message, hint });
  }
  if (findings.length > 0 || entry === undefined || module === undefined) {
    return { kind: "failed", findings };
  }
  const text = files.get(entry)!;
  const own = ownPaths(files, ownFiles);
  const library = dataFiles && libraryOf(files, new Set([entry, ...own]), dataFiles);
  const inProgram = [...files].filter(([path]) => library?.modules.has(path) !== true);
  const ownList = `OWN = {*${JSON.stringify(own)}}\n`;
  const hasVectors = [...files.values()].some(
    (source) => source.includes("caxton") && VECTORS_IMPORT.test(source),
  );
  const mayMigrate = files.values().some((source) => source.includes("migrations"));
  const namesApp = files.values().some((source) => /\bapp\b/.test(source));
  const hasHttpPackage = files.keys().some((path) => HTTP_PACKAGE_FILE.test(path));
  const unused = [
    ...(hasVectors ? [] : [VECTORS]),
    ...(mayMigrate ? [] : OF_MIGRATIONS),
    ...(namesApp ? [] : OF_APPS),
    ...(hasHttpPackage ? [] : OF_HTTP_PACKAGES),
  ];
  const runtime = runtimeFiles(library).filter(
    ([path]) => !unused.some((part) => path.startsWith(part)),
  );
  const program = packed([
    [entry, text],
    ...inProgram,
    ...runtime,
    ["caxton/upgrade/own.py", ownList],
  ]);
  const modules = [...(library?.modules.values() ?? [])];
  const bytes = modules.reduce((sum, { length }) => sum + length, program.length);
  if (bytes > bytesMax) {
    const message = `The program has ${bytes} bytes; limits.bundleBytesMax is ${bytesMax}.`;
    const hint = `Import less, or raise the limit in the server's configuration. The largest packages: ${largest(files)}.`;
    return { kind: "failed", findings: [{ at: entry, message, hint }] };
  }
  // Any unindented line with the name counts, not only a `def`, so that a function is also found if the entry file imports it.
  const exports = Object.keys(EXPORTS).filter((name) =>
    new RegExp(`^\\S.*\\b${name}\\b`, "m").test(text),
  );
  const hasHandle = pythonEntry(new Map([[entry, text]]), true) !== undefined;
  const features = [
    LARGE_BODIES_FEATURE,
    WHOLE_BODIES_FEATURE,
    SOCKET_RETRIES_FEATURE,
    ...(hasHandle ? [] : [APP_FEATURE]),
  ];
  if (hasHandle && mayHaveApp(text)) features.push(BOTH_FEATURE);
  if (hasVectors) features.push(VECTORS_FEATURE);
  const sourceMap = JSON.stringify(Object.fromEntries(inProgram));
  return {
    kind: "collected",
    module,
    program,
    library,
    sourceMap,
    exports: [...exports.map((name) => EXPORTS[name]!), ...features],
  };
}

/** Returns the paths of the author's files. If the upload does not list them, returns all files that don't seem to belong to an installed package. */
function ownPaths(files: ReadonlyMap<string, string>, named: readonly string[]): string[] {
  const paths = [...files.keys()].sort();
  const isPackage = (top: string): boolean =>
    SINGLE_FILE_PACKAGES.includes(top) || OF_A_PACKAGE.test(files.get(`${top}/__init__.py`) ?? "");
  const guessed = named.length > 0 ? [] : [...new Set(paths.map(topOf))].filter(isPackage);
  const listed = new Set(named.length > 0 ? [...named, pythonEntry(files)] : paths);
  return paths.filter((path) => listed.has(path) && !guessed.includes(topOf(path)));
}

/** Returns the files that stay outside of actors' memory; undefined if there are none. */
function libraryOf(
  files: ReadonlyMap<string, string>,
  own: ReadonlySet<string>,
  data: ReadonlyMap<string, Uint8Array>,
): LibraryFiles | undefined {
  // Older clients also upload packages that are built into the interpreter. The interpreter ignores such copies, so they stay out of the library.
  const compiled = [...files.keys()].filter((path) => path.endsWith(".so")).map(topOf);
  const builtIn = new Set(compiled.filter(isBuiltInPackage));
  if (builtIn.has("pydantic_core")) {
    for (const top of ["pydantic", ...Object.keys(PYDANTIC_DEPENDENCIES)])
      builtIn.add(top).add(`${top}.py`);
  }
  const installed = [...files].filter(([path]) => !own.has(path) && !builtIn.has(topOf(path)));
  if (installed.length + data.size === 0) return undefined;
  return { modules: new Map(installed.map(([path, text]) => [path, Buffer.from(text)])), data };
}

function largest(files: ReadonlyMap<string, string>): string {
  const sizes = new Map<string, number>();
  for (const [path, { length }] of files) {
    const name = path.split("/")[0]!;
    sizes.set(name, (sizes.get(name) ?? 0) + length);
  }
  const sorted = [...sizes].sort(([, a], [, b]) => b - a).slice(0, 5);
  return sorted.map(([name, length]) => `${name} (${Math.ceil(length / 1000)} kB)`).join(", ");
}

/** Finds files that would shadow a module of Python's standard library, for the author's code and for all packages. */
function hidingFiles(files: ReadonlyMap<string, string>): Finding[] {
  const names = new Set(
    [...files.keys()].filter(isStandardModule).map((path) => path.split("/")[0]!),
  );
  return [...names].map((at) => ({
    at,
    message: `It hides the module ${at.replace(/\..*/, "")} of Python's standard library.`,
    hint: "Rename it, and the imports of it.",
  }));
}

/** Writes each file after a line with its path and length, as scripts/python/boot.py reads them. The entry is first. */
function packed(files: readonly (readonly [string, string])[]): Uint8Array {
  return Buffer.concat(
    [...new Map(files)].flatMap(([path, text]) => {
      const content = Buffer.from(text);
      return [Buffer.from(`${path} ${String(content.length)}\n`), content];
    }),
  );
}

function runtimeFiles(library: LibraryFiles | undefined): [string, string][] {
  const paths = globSync("**/*.py", { cwd: RUNTIME }).sort();
  return paths.flatMap((path): [string, string][] => {
    const text = readFileSync(RUNTIME + path, "utf8");
    if (SLIMMED.test(path)) return [[path, slimmed(text)]];
    if (path !== LIBRARY_READER) return [[path, text]];
    if (library === undefined) return [];
    // Appends the library's hash to the program. An agent's version is computed from its program, and must also change when only a package changes.
    return [[path, `${text}# ${hashOfFiles([...library.data, ...library.modules])}\n`]];
  });
}

const SIGNATURE = /^( *def [^]*?\)) -> .*:$/gm;
/** Matches a parameter's annotation, which ends at the default value, the next parameter or ")". Does not match the colon of a lambda. */
const PARAMETER_TYPE =
  /(?<!lambda .*)(?<=[(,]\s*\**\w+): .*?(?= = |,\s*(?:\**\w+: |[*/][,)]|\)$)|\s*\)$)/g;

function withoutDocstrings(text: string): string {
  return text.replaceAll(
    /(?<=^|:\n *)"""[^]*?"""/g,
    (docstring) => `""${docstring.replaceAll(/[^\n]/g, "")}`,
  );
}

const TYPE_IMPORT = /^(from (?:typing|collections\.abc) import )(.*)$/gm;
const FOR_TYPE_CHECKER = /^if TYPE_CHECKING:\n(?: {4}.*\n)+/gm;

function withoutUnusedTypes(text: string): string {
  const code = text.replaceAll(FOR_TYPE_CHECKER, (block) => block.replaceAll(/[^\n]/g, ""));
  const words = new Set(code.replaceAll(TYPE_IMPORT, "").match(/\w+/g));
  return code.replaceAll(TYPE_IMPORT, (_, head: string, names: string) => {
    const used = names.split(", ").filter((name) => words.has(name.replace(/.* as /, "")));
    return used.length === 0 ? "" : head + used.join(", ");
  });
}

/** Strips docstrings, annotations and their imports, which would take memory in every actor. Preserves line numbers. */
export function slimmed(text: string): string {
  const code = withoutDocstrings(text)
    .replaceAll(SIGNATURE, (_, head: string) => `${head.replaceAll(PARAMETER_TYPE, "")}:`)
    .replace(/^""/, "from __future__ import annotations");
  return withoutUnusedTypes(code);
}

function readInterpreter(): Uint8Array | undefined {
  const file = INTERPRETERS.find((path) => existsSync(path));
  return file === undefined ? undefined : readFileSync(file);
}
