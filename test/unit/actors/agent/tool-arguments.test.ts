import { expect, test } from "vitest";
import { argumentFindings } from "../../../../src/actors/agent/tool-arguments.ts";

function findingsOf(schema: unknown, value: unknown) {
  return argumentFindings({ type: "object", properties: { value: schema } }, { value });
}

const TEXT = { type: "string" };
const NUMBER = { type: "number" };

test.each<[object, unknown, unknown]>([
  [{ type: "integer", exclusiveMinimum: 0 }, 2 ** 60, 0],
  [{ exclusiveMaximum: 1 }, 0.5, 1],
  [{ minimum: 0, exclusiveMinimum: true }, 1, 0],
  [{ minimum: 0, exclusiveMinimum: false }, 0, -1],
  [{ multipleOf: 0.01 }, 0.07, 0.075],
  [{ type: ["string", "null"], maxLength: 1 }, "😀", "ab"],
  [{ type: "array", maxItems: 1 }, [1], [1, 2]],
  [{ prefixItems: [TEXT], items: NUMBER }, ["a", 1], ["a", "b"]],
  [{ prefixItems: [TEXT], items: false }, ["a"], ["a", 1]],
  [{ items: [TEXT], additionalItems: NUMBER }, ["a", 1], [1]],
  [{ uniqueItems: true }, [{ a: 1 }, { a: 2 }], [{ a: 1 }, { a: 1 }]],
  [{ enum: [{ a: 1 }, null] }, { a: 1 }, { a: 2 }],
  [{ const: null }, null, 0],
  [{ maxProperties: 1 }, { a: 1 }, { a: 1, b: 2 }],
  [{ additionalProperties: NUMBER }, { a: 1 }, { a: "b" }],
  [{ additionalProperties: false }, {}, { "\ud800": 1 }],
  [{ propertyNames: { maxLength: 1 } }, { a: 1 }, { ab: 1 }],
  [{ dependentRequired: { a: ["b"] } }, { b: 1 }, { a: 1 }],
])("%j accepts %j and refuses %j", (schema, valid, invalid) => {
  expect(findingsOf(schema, valid)).toEqual([]);
  expect(findingsOf(schema, invalid)).toHaveLength(1);
});

test.each<[object, unknown]>([
  [{ pattern: "^(a+)+$" }, `${"a".repeat(100)}!`],
  [{ patternProperties: { "^a": TEXT }, additionalProperties: false }, { a: 1 }],
  [{ $ref: "#/properties/value" }, 1],
  [{ required: true, minimum: "5", enum: 3 }, {}],
])("ignores the slow or malformed keywords of %j", (schema, value) => {
  expect(findingsOf(schema, value)).toEqual([]);
});

test("names the place of each finding", () => {
  const schema = {
    required: ["id"],
    properties: { "a/ü": { items: TEXT } },
    additionalProperties: false,
  };
  expect(findingsOf(schema, { "a/ü": ["x", 1], more: 1 })).toEqual([
    { at: "value.id", message: "is required" },
    { at: "value.a/ü.1", message: expect.stringContaining("string") as string },
    { at: "value.more", message: "is not allowed" },
  ]);
});

test("names the allowed values", () => {
  const schema = {
    properties: { "a/%ü": { enum: ["a", "b"] }, kind: { const: 1 } },
    additionalProperties: false,
  };
  expect(findingsOf(schema, { "a/%ü": "c", kind: 2, "\ud800": 1 })).toMatchObject([
    { at: "value.a/%ü", message: 'must be one of ["a","b"]' },
    { at: "value.kind", message: "must be 1" },
    { message: "is not allowed" },
  ]);
});

test("bounds the findings about unknown keys", () => {
  const keys = Object.fromEntries(Array.from({ length: 100_000 }, (_, i) => [`k${i}`, i]));
  const { length } = findingsOf({ additionalProperties: false }, keys);
  expect(length).toSatisfy((count) => count > 0 && count <= 1000);
});

test("stops at the first finding of long arguments", () => {
  const numbers = Array.from({ length: 100_000 }, (_, i) => i);
  expect(findingsOf({ items: TEXT, uniqueItems: true }, numbers)).toHaveLength(1);
});
