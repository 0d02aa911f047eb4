/**
 * Parses a bundled JavaScript program to find the source file of each line, and the top-level variables of each file. The bundler
 * gives no inner variable the name of an outer one, so the name of a captured variable tells whether it is a top-level variable.
 */
import { hash } from "node:crypto";
import {
  type AnyNode,
  type CallExpression,
  type Comment,
  parse,
  type Pattern,
  type Program,
  type Statement,
} from "acorn";
import { blankInsertedTexts } from "../../../base/bundling/inserted-texts.ts";
import { BUNDLE_MARK } from "../../../base/bundling/bundling.ts";
import { LruCache } from "../../../base/collections/lru-cache.ts";
import { UnreadableMemory } from "./bounded-memory.ts";
import { AUTHOR, RUNTIME } from "./heap.ts";

export interface ProgramFile {
  readonly path: string;
  readonly origin: string;
  /** The variables of a CommonJS file, which has a scope of its own. */
  readonly locals: Map<string, Declared>;
  /** The bundler's function that runs the file's code. Set only for files that may be loaded after the program's top level has run. */
  loader?: Declared;
}

export interface Declared {
  readonly file: ProgramFile;
  /** The variable's name in the bundle. */
  readonly identifier: string;
  /** The name that identifies the variable across versions of the program. Undefined for variables that the bundler or the runtime has added. */
  name: string | undefined;
}

/** The variable through which a bundle tells the runtime the names of the author's variables. */
const TABLE = "\u01c3";
/** Stands for Caxton's runtime, whose code precedes the author's bundle in the program. */
export const RUNTIME_FILE: ProgramFile = { path: "", origin: RUNTIME, locals: new Map() };
/** Stands for the helper functions that the bundler adds so that files can import each other. */
export const HELPERS_FILE: ProgramFile = { ...RUNTIME_FILE };

/** Identifies a part of a variable's initial value that comes from random numbers or the clock. `digest` is a hash of the code that computes it. */
export type RandomUse = readonly [variable: string, path: readonly string[], digest: string];
export type EnumMember = readonly [name: string, value: string, file: string];

const outlines = new WeakMap<Uint8Array, ProgramOutline>();
const runtimeOutlines = new WeakMap<Uint8Array, ProgramOutline>();
const RUNTIMES_MAX = 4;
/** By the hash of the runtime's text. The runtime is most of a small program, and an edit seldom changes it. */
const recentRuntimes = new LruCache<string, ProgramOutline>(RUNTIMES_MAX);

/** Returns the outline of the author's bundle. The result is cached per thread. */
export function outlineOf(program: Uint8Array): ProgramOutline {
  return outlines.getOrInsertComputed(program, () => {
    const [runtime, bundle] = partsOf(program);
    return new ProgramOutline(bundle.toString(), runtime.toString().split("\n").length);
  });
}

/** Returns the outline of the runtime, which is a bundle too. Programs with the same runtime may or may not get the same object. */
export function runtimeOutlineOf(program: Uint8Array): ProgramOutline {
  return runtimeOutlines.getOrInsertComputed(program, () => {
    const [runtime] = partsOf(program);
    const key = hash("sha256", runtime);
    return (
      recentRuntimes.get(key) ?? recentRuntimes.set(key, new ProgramOutline(runtime.toString(), 1))
    );
  });
}

/** Parses the author's bundle alone. The positions in the result are those in the whole program. */
export function parseBundle(program: Uint8Array): Program {
  const [runtime, bundle] = partsOf(program);
  return parseProgram(" ".repeat(runtime.toString().length) + bundle.toString());
}

export function parseRuntime(program: Uint8Array): Program {
  return parseProgram(partsOf(program)[0].toString());
}

/** Splits the bytes and not the text, because a cached slice of a string would keep the whole program in memory. */
function partsOf(program: Uint8Array): [runtime: Buffer, bundle: Buffer] {
  const whole = Buffer.from(program.buffer, program.byteOffset, program.length);
  const start = Math.max(0, whole.indexOf(BUNDLE_MARK));
  return [whole.subarray(0, start), whole.subarray(start)];
}

export class ProgramOutline {
  /** All top-level variables, in the order of their declarations in the bundle. */
  readonly declared: Declared[] = [];
  /** The initial values that come from random numbers or the clock, keyed by the path of the author's file. */
  readonly chance = new Map<string, readonly RandomUse[]>();
  enums: readonly EnumMember[] = [];
  readonly firstLine: number;
  readonly #shared = new Map<string, Declared>();
  readonly #files = new Map<string, ProgramFile>();
  /** The file of each line, from the first line of the bundle on. */
  readonly #lines: ProgramFile[] = [];
  readonly #counts = new Map<string, number>();
  /** For each of the author's files, the names of its variables as the author wrote them, before the bundler renamed any. */
  #table: string[][] | undefined;

  constructor(text: string, firstLine: number) {
    this.firstLine = firstLine;
    const comments: Comment[] = [];
    const statements = bundleOf(parseProgram(text, comments));
    let [file, next, lineEnd] = [HELPERS_FILE, 0, 0];
    const reach = (position: number): void => {
      for (; lineEnd <= position; lineEnd = text.indexOf("\n", lineEnd) + 1 || Infinity)
        this.#lines.push(file);
    };
    let end = 0;
    for (const statement of statements) {
      for (; (comments[next]?.start ?? Infinity) < statement.start; next++) {
        const { type, start: at, value } = comments[next]!;
        if (at >= end && type === "Line" && !value.startsWith(" @__") && end > 0)
          file = this.#file(value.trim());
      }
      end = statement.end;
      reach(end - 1);
      this.#take(statement, file, this.#shared);
    }
  }

  fileAt(line: number): ProgramFile {
    return this.#lines[line - this.firstLine] ?? RUNTIME_FILE;
  }

  /** Returns the top-level variable to which `name` refers in a function of `file`. */
  find(file: ProgramFile, name: string): Declared | undefined {
    return file.locals.get(name) ?? this.#shared.get(name);
  }

  #file(whole: string): ProgramFile {
    const isRuntime = /^(\(disabled\)|[a-z-]{2,}):|^</.test(whole);
    const inPackage = /^(?:.*\/)?node_modules\/(.*)/.exec(whole)?.[1];
    const origin = isRuntime ? RUNTIME : (inPackage ?? AUTHOR);
    const path = isRuntime ? whole : (inPackage ?? whole);
    return this.#files.getOrInsert(whole, { path, origin, locals: new Map() });
  }

  #take(statement: Statement, file: ProgramFile, scope: Map<string, Declared>): void {
    if (statement.type === "FunctionDeclaration" || statement.type === "ClassDeclaration") {
      this.#declare(statement.id.name, file, scope);
    } else if (statement.type === "VariableDeclaration") {
      for (const { id, init } of statement.declarations) {
        const declared = namesIn(id).map((name) => this.#declare(name, file, scope));
        if (scope === this.#shared && init) this.#takeWrapper(init, declared[0]!);
        this.#takeImport(id, init, file);
      }
    } else if (statement.type === "ExpressionStatement") {
      const { expression } = statement;
      if (expression.type === "AssignmentExpression")
        this.#takeImport(expression.left, expression.right, file);
      this.#takeTable(expression, file);
    }
  }

  /** Records `import_x = __toESM(require_x())` as a variable of the imported CommonJS package, because it may be the only reference to its exports. */
  #takeImport(target: Pattern, value: AnyNode | null | undefined, file: ProgramFile): void {
    if (target.type !== "Identifier" || !calleeOf(value).startsWith("__toESM")) return;
    const from = this.find(file, calleeOf((value as CallExpression).arguments[0]))?.file;
    const declared = this.find(file, target.name);
    if (declared === undefined || from === undefined || from.origin === AUTHOR) return;
    Object.assign(declared, { file: from, name: this.#nameOf("imported", from) });
  }

  /** Records the declarations inside the bundler's wrapper of a module: `__commonJS({ "path"(exports) { … } })`, or the same with `__esm`. */
  #takeWrapper(call: AnyNode, loader: Declared): void {
    if (!/^__(esm|commonJS)\d*$/.test(calleeOf(call))) return;
    const [object] = (call as CallExpression).arguments;
    const method = object?.type === "ObjectExpression" ? object.properties[0] : undefined;
    if (method?.type !== "Property" || method.value.type !== "FunctionExpression") return;
    const { file } = loader;
    file.loader = loader;
    for (const name of method.value.params.flatMap(namesIn))
      this.#declare(name, file, file.locals).name = withoutNumber(name);
    for (const inner of method.value.body.body) this.#take(inner, file, file.locals);
  }

  /** Parses `ǃ.files = [{ path, names, chance }]`, `ǃ.enums = […]` and `ǃ.loaded(index, () => [variables])`. Programs of the first releases have none. */
  #takeTable(node: AnyNode, file: ProgramFile): void {
    if (node.type === "AssignmentExpression" && isOfTable(node.left, "files")) {
      this.#table = elementsOf(node.right).map((entry) => {
        const fields = entry.type === "ObjectExpression" ? entry.properties : [];
        const [path, names = [], chance = []] = fields.map((one) =>
          one.type === "Property" ? dataOf(one.value) : [],
        );
        this.chance.set(String(path), chance as RandomUse[]);
        return names as string[];
      });
    } else if (node.type === "AssignmentExpression" && isOfTable(node.left, "enums")) {
      this.enums = dataOf(node.right) as EnumMember[];
    } else if (node.type === "CallExpression" && isOfTable(node.callee, "loaded")) {
      const [index, read] = node.arguments;
      if (read?.type !== "ArrowFunctionExpression") return;
      const names = this.#table?.[Number(dataOf(index!))];
      for (const [i, target] of elementsOf(read.body).entries()) {
        const declared = target.type === "Identifier" ? this.find(file, target.name) : undefined;
        if (declared !== undefined) declared.name = names?.[i];
      }
    }
  }

  #declare(name: string, file: ProgramFile, scope: Map<string, Declared>): Declared {
    return scope.getOrInsertComputed(name, () => {
      const declared = { file, identifier: name, name: this.#nameOf(name, file) };
      this.declared.push(declared);
      return declared;
    });
  }

  /** Returns a name that is stable across versions. In packages, the bundler's numeric suffix can change with any edit, so names are renumbered per file. */
  #nameOf(name: string, { origin, path }: ProgramFile): string | undefined {
    if (origin === RUNTIME) return undefined;
    if (origin === AUTHOR) return this.#table === undefined ? name : undefined;
    const stem = withoutNumber(name);
    const count = this.#counts.get(`${path} ${stem}`) ?? 0;
    this.#counts.set(`${path} ${stem}`, count + 1);
    return count === 0 ? stem : `${stem}${count + 1}`;
  }
}

export function withoutNumber(name: string): string {
  return name.replace(/(?<=\D)\d+$/, "");
}

/** Leaves out the texts that only some builds insert. Throws UnreadableMemory. */
function parseProgram(text: string, comments: Comment[] = []): Program {
  try {
    return parse(blankInsertedTexts(text), { ecmaVersion: "latest", onComment: comments });
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new UnreadableMemory(
      `its program has syntax that the node does not know: ${error.message}`,
    );
  }
}

/** Returns the statements of the immediately invoked function that wraps a bundle. In the runtime's bundle, that call initialises a variable. */
export function bundleOf({ body: all }: Program): Statement[] {
  const [first, last] = [all[0], all.at(-1)];
  const assigned = first?.type === "VariableDeclaration" ? first.declarations[0]!.init : undefined;
  const call = last?.type === "ExpressionStatement" ? last.expression : assigned;
  const callee = call?.type === "CallExpression" ? call.callee : undefined;
  const body = callee?.type === "ArrowFunctionExpression" ? callee.body : undefined;
  return body?.type === "BlockStatement" ? body.body : [];
}

/** Returns the name of the function that an expression calls, or "". */
function calleeOf(node: AnyNode | null | undefined): string {
  return node?.type === "CallExpression" && node.callee.type === "Identifier"
    ? node.callee.name
    : "";
}

function isOfTable(node: AnyNode, property: string): boolean {
  if (node.type !== "MemberExpression" || node.object.type !== "Identifier") return false;
  const { object, property: key } = node;
  return object.name === TABLE && key.type === "Identifier" && key.name === property;
}

function elementsOf(node: AnyNode): AnyNode[] {
  return node.type === "ArrayExpression" ? node.elements.filter((one) => one !== null) : [];
}

/** Evaluates a literal, or lists of them, to strings. */
function dataOf(node: AnyNode): unknown {
  return node.type === "Literal" ? String(node.value) : elementsOf(node).map(dataOf);
}

function namesIn(pattern: Pattern | null): string[] {
  if (pattern?.type === "Identifier") return [pattern.name];
  if (pattern?.type === "AssignmentPattern") return namesIn(pattern.left);
  if (pattern?.type === "RestElement") return namesIn(pattern.argument);
  if (pattern?.type === "ArrayPattern") return pattern.elements.flatMap(namesIn);
  if (pattern?.type !== "ObjectPattern") return [];
  return pattern.properties.flatMap((one) => namesIn(one.type === "Property" ? one.value : one));
}
