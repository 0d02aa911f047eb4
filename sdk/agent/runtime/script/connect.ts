/**
 * Answers the requests of src/history/scripts/script-run.ts in a throwaway copy of an actor. This folder is no part of any
 * program: the host loads it in place of the code for upgrades. So it must work with the stored runtimes of all releases, and
 * may use only the exports that variables/resident.ts has always offered.
 */
import type { HostFunctions } from "../host.ts";
import type * as classes from "../variables/classes.ts";
import type * as contents from "../variables/contents.ts";
import type * as program from "../variables/program.ts";
import type { ValueText } from "./value-text.ts";

type Offered = typeof classes & typeof contents & typeof program & { host: HostFunctions };
/** Returns an export of the program's runtime. Compiled agents have only `host`. */
export type Resident = <Name extends keyof Offered>(name: Name) => Offered[Name] | undefined;

type Request =
  | { readonly kind: "evaluate"; readonly address: string; readonly key: string }
  | { readonly kind: "list" }
  | { readonly kind: "show"; readonly index: number; readonly lengthMax: number };

interface Found {
  readonly file: string;
  readonly name: string;
  readonly value: unknown;
  readonly initial: unknown;
}

type Expression = (this: object, scope: object) => () => unknown;

/** Takes the place of the program's function for exports. Ends with an exception, so that the runtime does not go on to export. */
export function connect(resident: Resident): never {
  const host = resident("host")!;
  let kept: readonly unknown[] = [];
  let Text: typeof ValueText | undefined;
  const answer = (request: Request): string => {
    if (request.kind === "show") {
      Text ??= (host.evaluate("value-text") as { ValueText: typeof ValueText }).ValueText;
      const text = new Text(resident, request.lengthMax);
      const json = text.of(kept[request.index]);
      return Number(text.isCut) + json;
    }
    const found = variablesOf(resident);
    if (request.kind === "list") {
      const listed = dataOf(found, resident);
      const isOfPackage = (value: unknown): boolean =>
        typeof value === "object" &&
        value !== null &&
        resident("lineageOf")!(Reflect.getPrototypeOf(value)).origin === "package";
      kept = listed.map(({ value }) => value);
      return JSON.stringify(
        listed.map(({ name, file, value, initial }) => [
          name,
          file,
          value === initial && isOfPackage(value),
        ]),
      );
    }
    const actor = {
      address: request.address,
      key: request.key,
      state: stateOf(host),
      get variables() {
        return Object.fromEntries(found.map(({ file, name, value }) => [`${file}:${name}`, value]));
      },
    };
    const expression = host.evaluate("expression") as Expression;
    const value = expression.call(actor, scopeOf(found, resident, host))();
    kept = [value];
    const isSimple = typeof value === "boolean" || Number.isFinite(value);
    return `[${Boolean(value)},${isSimple ? String(value) : null}]`;
  };
  const serve = (bytes?: Uint8Array) =>
    host.encode(answer(JSON.parse(host.decode(bytes!)) as Request));
  host.serve(serve, () => 0, serve, serve, serve as () => void);
  throw new Error("connected");
}

function variablesOf(resident: Resident): Found[] {
  const found: Found[] = [];
  for (const { variables, read } of resident("loadedFiles")?.values() ?? []) {
    const values = read();
    variables.forEach(({ file, name, initial }, i) =>
      found.push({ file, name, initial, value: values[i] }),
    );
  }
  return found;
}

/** Leaves out functions, classes and migrations that are as the top level has made them, but not their static fields. */
function dataOf(found: readonly Found[], resident: Resident): Found[] {
  const keyOf = resident("naming")!();
  return found.flatMap((variable) => {
    const { file, value, initial } = variable;
    const name = keyOf(file, variable.name);
    if (resident("migrationParts")!.has(value)) return [];
    if (typeof value !== "function" || value !== initial) return [{ ...variable, name }];
    const fields = Object.entries(Object.getOwnPropertyDescriptors(value))
      .filter(([, field]) => field.enumerable === true && "value" in field)
      .map(([key, field]): [string, unknown] => [key, field.value]);
    for (const [key, get] of resident("shapes")!.get(value)?.().statics ?? [])
      fields.push([key, get(value)]);
    return fields
      .filter(([, field]) => typeof field !== "function")
      .map(([key, field]) => ({ ...variable, name: `${name}.${key}`, value: field }));
  });
}

/** Returns the object for the expression's `with`. A name of several files means that of the entry file, which runs last. */
function scopeOf(found: readonly Found[], resident: Resident, host: HostFunctions): object {
  const entry = resident("program")?.files.at(-1)?.path;
  const read = (name: string): unknown => {
    const all = found.filter((one) => one.name === name);
    // The runtime's fetch would fail for want of a handler, which does not tell the user why.
    if (all.length === 0) return () => host.send("", 0, "");
    const meant = all.length === 1 ? all[0] : all.find(({ file }) => file === entry);
    if (meant !== undefined) return meant.value;
    const choices = all.map(({ file }) => `this.variables["${file}:${name}"]`);
    throw new ReferenceError(`several files declare ${name}: write ${choices.join(" or ")}`);
  };
  return new Proxy(
    {},
    {
      has: (_, name) => name === "fetch" || found.some((one) => one.name === name),
      get: (_, name) => (typeof name === "string" ? read(name) : undefined),
      set: (_, name) => {
        throw new TypeError(`an expression can't assign to ${String(name)}: compare with ===`);
      },
    },
  );
}

function stateOf(host: HostFunctions): object {
  const get = (key: string): Uint8Array | undefined => host.stateGet(key);
  const getText = (key: string): string | undefined => {
    const bytes = get(key);
    return bytes && host.decode(bytes);
  };
  const list = (prefix = ""): string[] => {
    const bytes = host.stateList(prefix);
    const keys: string[] = [];
    for (let at = 0, end; at < bytes.length; at = end) {
      end = at + 2 + (bytes[at]! | (bytes[at + 1]! << 8));
      keys.push(host.decode(bytes.subarray(at + 2, end)));
    }
    return keys;
  };
  const getJson = (key: string): unknown => {
    const text = getText(key);
    return text === undefined ? text : JSON.parse(text);
  };
  const refused = (): void => host.stateDelete("");
  return { get, getText, getJson, list, put: refused, delete: refused };
}
