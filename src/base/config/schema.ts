/**
 * Parses and validates YAML for the configuration and for manifests. Turns errors of zod into findings that suggest the
 * nearest valid key. Also lists the settings of a schema for the tables in docs/.
 */
import {
  Composer,
  type CST,
  type Document,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  Parser,
  type Scalar,
  visit,
} from "yaml";
import * as z from "zod";
import { type Finding, FINDINGS_MAX, shorten } from "../errors.ts";
import { settingText } from "../hidden-keys.ts";
import {
  hasUnclearPoint,
  type Quantity,
  quantityOf,
  type Refusal,
  UNCLEAR_POINT,
} from "../quantities/amounts.ts";
import { didYouMean } from "./nearest.ts";

export type Checked<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly findings: readonly Finding[] };

const ALIASES_MAX = 100;
const DEPTH_MAX = 100;
const SHOWN_LENGTH_MAX = 60;
/** Types of values that contain other values, as zod names them. */
const SECTIONS: ReadonlySet<string> = new Set(["object", "record", "array"]);

/**
 * Parses YAML or JSON text whose root is a mapping. Empty text gives an empty mapping.
 *
 * The time is linear in the length of the text. With its default options, the library would take longer for many keys,
 * errors or aliases. So this function itself finds duplicate keys and the positions of errors, and limits the number of
 * aliases.
 *
 * Pass the `schema` with which the result will be checked. Numbers such as 10.000 then stay texts where it has whole
 * numbers, so that the check refuses them.
 */
export function parseMapping(text: string, schema?: z.ZodType): Checked<Record<string, unknown>> {
  const lineCounter = new LineCounter();
  const options = { prettyErrors: false, uniqueKeys: false, lineCounter };
  const { stackTraceLimit } = Error;
  // Turns off stack traces while the text is parsed. There can be an error for each character, and creating their stack
  // traces is slow.
  Error.stackTraceLimit = 0;
  try {
    const composer = new Composer(options);
    // The library doesn't know the single CR, and would read the whole text as one line.
    const lines = text.replaceAll(/\r(?!\n)/g, "\n");
    const [document, another] = composer.compose(tokensOf(lines, lineCounter), true, text.length);
    if (document === undefined) return { ok: true, value: {} };
    if (another !== undefined) return unreadable("expected one document, found another one");
    const errors = document.errors.length > 0 ? document.errors : nodeErrors(document, schema);
    if (errors.length > 0) {
      const findings = errors.slice(0, FINDINGS_MAX).map(({ pos: [offset], message }) => {
        const { line, col } = lineCounter.linePos(offset);
        const hint = pasteHint(lines.slice(offset - col + 1, offset + 200));
        return {
          at: `line ${String(line)}, column ${String(col)}`,
          message,
          ...(hint && { hint }),
        };
      });
      return { ok: false, findings };
    }
    if (document.contents === null) return { ok: true, value: {} };
    if (!isMap(document.contents)) return unreadable("expected keys with values");
    if (schema !== undefined) keepUnclearNumbers(document, schema);
    return { ok: true, value: document.toJS({ maxAliasCount: 100 }) as Record<string, unknown> };
  } catch (error) {
    return unreadable((error as Error).message);
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** Yields YAML tokens. Stops after FINDINGS_MAX errors. Throws if the text is nested too deeply. */
function* tokensOf(text: string, lineCounter: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lineCounter.addNewLine);
  lineCounter.addNewLine(0);
  let errors = 0;
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      yield token;
      if (token.type === "error" && ++errors === FINDINGS_MAX) return;
    }
    if (parser.stack.length > DEPTH_MAX)
      throw new Error(`more than ${DEPTH_MAX} levels are nested`);
  }
  yield* parser.end();
}

/** Names what a paste from a web page or a chat has left in the line of an error. The parser's own text does not. */
function pasteHint(text: string): string | undefined {
  const [line = ""] = text.split("\n", 1);
  if (line.startsWith("```")) return "Remove the lines with ``` around the text.";
  return line.includes("\u00a0")
    ? "Replace the no-break spaces in this line with plain ones."
    : undefined;
}

function unreadable(message: string): Checked<never> {
  return { ok: false, findings: [{ at: "line 1", message }] };
}

interface NodeError {
  readonly pos: readonly [number, ...unknown[]];
  readonly message: string;
}

function nodeErrors(document: Document.Parsed, schema: z.ZodType | undefined): NodeError[] {
  const errors: NodeError[] = [];
  const report = (node: unknown, message: string): void => {
    const range = isNode(node) ? node.range : undefined;
    errors.push({ pos: [range?.[0] ?? 0], message });
  };
  let aliases = 0;
  let shape: Shape | undefined;
  visit(document, {
    Scalar: (_, node, ancestors) => {
      if (schema === undefined || !isChangedNumber(node)) return;
      const [root, path] = [(shape ??= shapeOf(schema)), pathOf(ancestors)];
      if (path.some((_, i) => shapeAt(root, path.slice(0, i + 1))?.isContent === true))
        report(
          node,
          `${shorten(node.source!, SHOWN_LENGTH_MAX)} would be sent as ${JSON.stringify(node.value)}. Put it in quotes`,
        );
    },
    Map: (_, { items }) => {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        const name = isScalar(key) ? key.value : key;
        if (seen.has(name)) report(key, "Map keys must be unique");
        seen.add(name);
      }
    },
    Alias: (_, node) => {
      if (++aliases <= ALIASES_MAX) return undefined;
      report(node, `there are more than ${String(ALIASES_MAX)} aliases`);
      return visit.BREAK;
    },
  });
  return errors;
}

/** Whether the JSON of a number is another number than the one that was written. */
function isChangedNumber({ value, source = "" }: Scalar): boolean {
  if (typeof value !== "number" || Number.isSafeInteger(value)) return false;
  if (!Number.isFinite(value)) return true;
  const digits = /^[-+]?(\d+|0x[\da-f]+|0o[0-7]+)$/i.exec(source)?.[1];
  const sent = Math.abs(value).toLocaleString("en", { useGrouping: false });
  return digits !== undefined && String(BigInt(digits)) !== sent;
}

/** All items of a list have the index 0, which is enough to find their shape. */
function pathOf(ancestors: readonly unknown[]): PropertyKey[] {
  return ancestors.flatMap((each): PropertyKey[] => {
    if (isSeq(each)) return [0];
    return isPair(each) && isScalar(each.key) ? [String(each.key.value)] : [];
  });
}

function keepUnclearNumbers(document: Document.Parsed, schema: z.ZodType): void {
  let shape: Shape | undefined;
  visit(document, {
    Scalar: (role, node, ancestors) => {
      if (role === "key" || !hasUnclearPoint(node.source ?? "")) return;
      shape ??= shapeOf(schema);
      if (shapeAt(shape, pathOf(ancestors))?.type === "integer") node.value = node.source;
    },
  });
}

/**
 * Validates a parsed mapping. Changes `raw`: leaves out its empty sections, and replaces sizes and durations by their
 * numbers. So no code behind this function sees a unit.
 */
export function checkWith<S extends z.ZodType>(schema: S, raw: unknown): Checked<z.output<S>> {
  return checkAgain(schema, raw, new Map());
}

/** `written` has the texts that were replaced by numbers, by path. */
function checkAgain<S extends z.ZodType>(
  schema: S,
  raw: unknown,
  written: Map<string, unknown>,
): Checked<z.output<S>> {
  const result = schema.safeParse(raw, { reportInput: true });
  if (result.success) return { ok: true, value: result.data };
  const shape = shapeOf(schema);
  const copies = new Set<unknown>();
  let isChanged = false;
  for (const issue of result.error.issues) {
    const amount = quantityAt(issue, shape)?.read(issue.input as string);
    if (typeof amount === "number") written.set(pathText(issue.path), issue.input);
    else if (!isEmptySection(issue)) continue;
    replace(raw, issue.path, amount, copies);
    isChanged = true;
  }
  if (isChanged) return checkAgain(schema, raw, written);
  const findings = result.error.issues.slice(0, FINDINGS_MAX).flatMap((issue) => {
    const text = written.get(pathText(issue.path));
    const origin = text === undefined ? "" : ` (written as ${shown(text)})`;
    return findingsOf(issue, shape).map((each) => ({ ...each, message: each.message + origin }));
  });
  return { ok: false, findings };
}

/** Returns the quantity of a key that has a text in place of its whole number. */
function quantityAt(issue: z.core.$ZodIssue, shape: Shape): Quantity | undefined {
  const isText = issue.code === "invalid_type" && typeof issue.input === "string";
  if (!isText || shapeAt(shape, issue.path)?.type !== "integer") return undefined;
  return quantityOf(String(issue.path.at(-1)));
}

/** Returns true for a section whose keys are all comments, or an empty description. YAML has null for it, which means the same as no key. */
function isEmptySection(issue: z.core.$ZodIssue): boolean {
  if (issue.code !== "invalid_type" || issue.input !== null) return false;
  const key = issue.path.at(-1);
  const isDescription = key === "description" && issue.path.at(-2) === "metadata";
  return isDescription || (SECTIONS.has(issue.expected) && typeof key === "string");
}

/** Copies each section on the path once, because a YAML alias may share it with the author's own values. */
function replace(
  raw: unknown,
  path: readonly PropertyKey[],
  value: unknown,
  copies: Set<unknown>,
): void {
  let around = raw as Record<PropertyKey, unknown>;
  for (const part of path.slice(0, -1)) {
    const inner = around[part] as object;
    if (!copies.has(inner)) around[part] = Array.isArray(inner) ? inner.slice() : { ...inner };
    around = around[part] as Record<PropertyKey, unknown>;
    copies.add(around);
  }
  around[path.at(-1)!] = value;
}

/** The part of zod's JSON Schema that this file uses. */
interface Shape {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly additionalProperties?: Shape | boolean;
  readonly items?: Shape;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly description?: string;
  readonly default?: unknown;
  readonly defaultText?: string;
  readonly valueText?: string;
  readonly reloadable?: boolean;
  /** The value is sent as JSON, so its numbers must stay what they are. */
  readonly isContent?: boolean;
}

function shapeOf(schema: z.ZodType): Shape {
  return z.toJSONSchema(schema, { io: "input", unrepresentable: "any" }) as Shape;
}

function findingsOf(issue: z.core.$ZodIssue, shape: Shape): Finding[] {
  const at = pathText(issue.path);
  if (issue.code === "unrecognized_keys") {
    const known = Object.keys(shapeAt(shape, issue.path)?.properties ?? {});
    const keys = issue.keys.slice(0, FINDINGS_MAX);
    return keys.map((key) => unknownKey([...issue.path, key], known));
  }
  if (issue.input === undefined) return [{ at, message: missing(issue) }];
  const refusal = refusalOf(issue, shape);
  if (refusal !== undefined) {
    const message = `can't read ${shown(issue.input)}: ${refusal.reason}`;
    return [{ at, message, hint: refusal.hint }];
  }
  const hint =
    issue.code === "invalid_value"
      ? nearestValue(issue)
      : issue.code === "invalid_type"
        ? typeHint(issue.expected, issue.input)
        : undefined;
  return [{ at, message: describeIssue(issue), ...(hint !== undefined && { hint }) }];
}

function refusalOf(issue: z.core.$ZodIssue, shape: Shape): Refusal | undefined {
  if (issue.code !== "invalid_type" || typeof issue.input !== "string") return undefined;
  const isWhole = shapeAt(shape, issue.path)?.type === "integer";
  if (isWhole && hasUnclearPoint(issue.input)) return UNCLEAR_POINT;
  const reading = quantityAt(issue, shape)?.read(issue.input);
  return typeof reading === "object" ? reading : undefined;
}

function unknownKey(path: readonly PropertyKey[], known: readonly string[]): Finding {
  return {
    at: pathText(path),
    message: "unknown key",
    hint:
      pasteHint(String(path.at(-1))) ??
      didYouMean(String(path.at(-1)), known) ??
      `Known here: ${known.join(", ")}.`,
  };
}

function nearestValue(issue: z.core.$ZodIssueInvalidValue): string | undefined {
  return didYouMean(String(issue.input), issue.values.map(String));
}

/** Tells how to write a value that YAML has read as another type than its author meant. */
function typeHint(expected: string, found: unknown): string | undefined {
  if (expected === "string") {
    if (Array.isArray(found)) return "Write one text, with commas between the items.";
    // Does not show the value, because 01234 and 1.10 have lost digits by now.
    return typeof found === "object" ? undefined : "Put it in quotes.";
  }
  if (typeof found !== "string") return undefined;
  if (expected === "boolean" && /^(yes|no|on|off|true|false)$/i.test(found)) {
    return "Write true or false, without quotes.";
  }
  const isNumber = expected === "number" && /^\d/.test(found);
  return isNumber ? "Write only digits, without quotes, unit and separators." : undefined;
}

function missing(issue: z.core.$ZodIssue): string {
  return issue.code === "custom" ? issue.message : "is required";
}

function describeIssue(issue: z.core.$ZodIssue): string {
  switch (issue.code) {
    case "invalid_type":
      return `expected ${article(issue.expected)}, found ${shown(issue.input)}`;
    case "too_big":
      return `${sizeWord(issue.origin)} at most ${String(issue.maximum)}, found ${shown(issue.input)}`;
    case "too_small":
      return `${sizeWord(issue.origin)} at least ${String(issue.minimum)}, found ${shown(issue.input)}`;
    case "invalid_value":
      return `expected one of ${issue.values.map((value) => JSON.stringify(value)).join(", ")}, found ${shown(issue.input)}`;
    case "not_multiple_of": {
      const expected = issue.divisor === 1 ? "a whole number" : `a multiple of ${issue.divisor}`;
      return `expected ${expected}, found ${shown(issue.input)}`;
    }
    case "invalid_key":
      return issue.issues[0]!.message;
    default:
      return issue.message;
  }
}

function article(type: string): string {
  if (type === "int") return "a whole number";
  if (type === "record" || type === "object") return "keys with values";
  return /^[aeiou]/.test(type) ? `an ${type}` : `a ${type}`;
}

function sizeWord(origin: string): string {
  if (origin === "string") return "the length must be";
  return origin === "array" ? "the number of items must be" : "must be";
}

function shown(value: unknown): string {
  // JSON has no text for numbers such as NaN.
  const isNumber = typeof value === "number";
  const text =
    typeof value === "function" ? "a function" : isNumber ? String(value) : settingText(value);
  return shorten(text, SHOWN_LENGTH_MAX);
}

function pathText(path: readonly PropertyKey[]): string {
  return path.length === 0 ? "(top)" : path.map(String).join(".");
}

function shapeAt(shape: Shape, path: readonly PropertyKey[]): Shape | undefined {
  let here: Shape | undefined = shape;
  for (const part of path) {
    const inner: Shape | boolean | undefined =
      typeof part === "number"
        ? here?.items
        : (here?.properties?.[String(part)] ?? here?.additionalProperties);
    here = typeof inner === "object" ? inner : undefined;
  }
  return here;
}

/** One setting that users can configure. */
export interface Setting {
  /** Dotted path, such as `api.grpc.port`. */
  readonly path: string;
  readonly type: "integer" | "number" | "boolean" | "string" | "mapping" | "list";
  readonly choices: readonly string[];
  /** Minimum value of a number, or minimum number of items of a list. */
  readonly minimum: number | undefined;
  readonly maximum: number | undefined;
  /** Describes the allowed values if type, choices and bounds are not enough. */
  readonly valueText: string | undefined;
  /** Default value as a user would write it. Undefined if the setting is required or has no default. */
  readonly defaultText: string | undefined;
  readonly description: string;
  /** True if a reload applies a changed value. */
  readonly isReloadable: boolean;
}

/** Returns all settings of a schema in their order. A mapping with free keys counts as one setting. */
export function settingsOf(schema: z.ZodType): Setting[] {
  return leaves(shapeOf(schema), []);
}

function leaves(shape: Shape, path: readonly string[]): Setting[] {
  if (shape.properties !== undefined) {
    return Object.entries(shape.properties).flatMap(([key, inner]) =>
      leaves(inner, [...path, key]),
    );
  }
  const own: Setting = {
    path: path.join("."),
    type: settingType(shape),
    choices: (shape.enum ?? (shape.const === undefined ? [] : [shape.const])).map(String),
    minimum: shape.minimum ?? shape.minItems,
    maximum: maximumOf(shape),
    valueText: shape.valueText,
    defaultText: shape.defaultText ?? defaultText(shape.default),
    description: shape.description ?? "",
    isReloadable: shape.reloadable === true,
  };
  if (shape.items?.properties === undefined) return [own];
  return [own, ...leaves(shape.items, [...path.slice(0, -1), `${path.at(-1)!}[]`])];
}

function maximumOf({ maximum, maxItems, maxLength }: Shape): number | undefined {
  const bound = maximum ?? maxItems ?? maxLength;
  return bound === Number.MAX_SAFE_INTEGER ? undefined : bound;
}

function defaultText(value: unknown): string | undefined {
  return value === undefined ? undefined : JSON.stringify(value);
}

function settingType(shape: Shape): Setting["type"] {
  switch (shape.type) {
    case "integer":
    case "number":
    case "boolean":
      return shape.type;
    case "object":
      return "mapping";
    case "array":
      return "list";
    default:
      return "string";
  }
}

/** Freezes a plain value and everything in it. */
export function deepFreeze<T>(value: T): T {
  if (typeof value === "object" && value !== null && !Object.isFrozen(value)) {
    Object.freeze(value);
    Object.values(value).forEach(deepFreeze);
  }
  return value;
}
