/**
 * Checks the arguments of a tool against its JSON Schema.
 *
 * The check runs on the main thread, and users supply both the schema and the arguments. So the validator gets only the keywords that it can
 * check in time linear in the size of the arguments. That excludes patterns, references and alternatives, which the agent has to check itself.
 * Malformed keywords are left out too, because manifests with them have always been accepted.
 */
import { unescape } from "node:querystring";
import { type OutputUnit, type Schema, type SchemaObject, validate } from "@cfworker/json-schema";
import type { Finding } from "../../base/errors.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";

const TYPES: readonly unknown[] = [
  "array",
  "boolean",
  "integer",
  "null",
  "number",
  "object",
  "string",
];
const LIMITS = [
  ...["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"],
  ...["minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"],
];
/** Longest list that is checked for `uniqueItems`. The validator compares each item with each other. */
const UNIQUE_ITEMS_MAX = 256;
/** Maximum JSON length of arguments for which all findings are collected. For longer ones the check stops early: they could cause millions. */
const ALL_FINDINGS_LENGTH_MAX = 10_000;
/** The validator reports each unknown key, even if it should stop early. */
const ERRORS_MAX = 1000;
/** Keywords whose errors only say that a nested value is invalid. That value has its own error, so these are not reported. */
const SUMMARIES: ReadonlySet<string> = new Set([
  ...["properties", "additionalProperties", "propertyNames"],
  ...["prefixItems", "items", "if"],
]);

/** Returns what is wrong with the arguments. */
export function argumentFindings(schema: JsonObject, given: JsonObject): Finding[] {
  // Numbers in `given` may be raw JSON that preserves their exact digits. The validator needs ordinary numbers, so it gets a reparsed copy.
  const json = JSON.stringify(given);
  const stopsEarly = json.length > ALL_FINDINGS_LENGTH_MAX;
  const checked = checkedPart(schema);
  const options = { shortCircuit: stopsEarly, maxErrors: ERRORS_MAX };
  const { errors } = validate(JSON.parse(json), checked, options);
  const own = errors.filter(({ keyword }) => !SUMMARIES.has(keyword));
  const rules = new Map<string, string>();
  const ruleAt = (location: string): string =>
    rules.getOrInsertComputed(location, () =>
      JSON.stringify(
        stepsOf(location).reduce<unknown>((part, step) => (part as JsonObject)[step], checked),
      ),
    );
  // The summaries of deeply nested values may have used up ERRORS_MAX.
  return (own.length > 0 ? own : errors).map((error) => findingOf(error, ruleAt));
}

/** Returns the first `type` that is not a JSON Schema type. Also searches the nested schemas in `properties` and `items`. */
export function unknownTypeIn(schema: unknown): unknown {
  if (!isObject(schema) || "enum" in schema || "const" in schema) return undefined;
  const { type, properties, items } = schema;
  const types = [type].flat().filter(Boolean);
  const parts = [
    ...(types.includes("object") && isObject(properties) ? Object.values(properties) : []),
    ...(types.includes("array") ? [items] : []),
  ];
  return types.find((each) => !TYPES.includes(each)) ?? parts.map(unknownTypeIn).find(Boolean);
}

/** Returns the names in the keyword `required`. */
export function namesIn(required: unknown): string[] {
  return Array.isArray(required) ? required.filter((name) => typeof name === "string") : [];
}

function checkedPart(schema: unknown): Schema {
  if (!isObject(schema)) return schema !== false;
  const { type, properties, dependentRequired, items } = schema;
  const part: SchemaObject = { required: namesIn(schema["required"]) };
  const types = [type].flat();
  if (types.every((each) => TYPES.includes(each))) part.type = types as SchemaObject["type"] & {};
  if (Array.isArray(schema["enum"])) part.enum = schema["enum"];
  if ("const" in schema) part.const = schema["const"];
  for (const limit of LIMITS) if (typeof schema[limit] === "number") part[limit] = schema[limit];
  // Draft 4 and OpenAPI 3.0 mark a limit as exclusive with `true`.
  if (schema["exclusiveMinimum"] === true) part["exclusiveMinimum"] = part.minimum!;
  if (schema["exclusiveMaximum"] === true) part["exclusiveMaximum"] = part.maximum!;
  if (isObject(properties)) part.properties = mapValues(properties, checkedPart);
  if (isObject(dependentRequired)) part.dependentRequired = mapValues(dependentRequired, namesIn);
  if ("propertyNames" in schema) part.propertyNames = checkedPart(schema["propertyNames"]);
  // `patternProperties` is not checked, and without it the validator can't tell which properties are additional.
  if ("additionalProperties" in schema && !("patternProperties" in schema)) {
    part.additionalProperties = checkedPart(schema["additionalProperties"]);
  }
  // Earlier drafts write a tuple as a list in `items`.
  const [first, rest] = Array.isArray(items)
    ? [items, schema["additionalItems"]]
    : [schema["prefixItems"], items];
  if (Array.isArray(first)) part.prefixItems = first.map(checkedPart);
  if (rest !== undefined) part.items = checkedPart(rest);
  if (schema["uniqueItems"] !== true) return part;
  return { ...part, if: { minItems: UNIQUE_ITEMS_MAX + 1 }, else: { uniqueItems: true } };
}

function mapValues<T>(object: JsonObject, map: (value: unknown) => T): Record<string, T> {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value)]));
}

function findingOf(unit: OutputUnit, ruleAt: (location: string) => string): Finding {
  const { keyword, keywordLocation, instanceLocation, error, params } = unit;
  const path = stepsOf(instanceLocation);
  const at = path.join(".") || "arguments";
  if (keyword === "false") return { at, message: "is not allowed" };
  if (keyword === "required")
    return { at: [...path, params!.missingProperty].join("."), message: "is required" };
  if (keyword !== "enum" && keyword !== "const") return { at, message: error };
  // A model needs the values to correct its call, and the validator's text lacks them.
  return {
    at,
    message: `must be ${keyword === "enum" ? "one of " : ""}${ruleAt(keywordLocation)}`,
  };
}

/** Splits a JSON pointer in the form of a URL's fragment. `unescape` accepts the half of a surrogate pair, unlike `decodeURI`. */
function stepsOf(pointer: string): string[] {
  const [, ...steps] = pointer.split("/");
  return steps.map((step) => unescape(step).replaceAll("~1", "/").replaceAll("~0", "~"));
}
