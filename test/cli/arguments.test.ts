import { createFileRegistry, fromBinary, ScalarType } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import {
  agentName,
  collectPair,
  delayMs,
  durationMs,
  positiveInteger,
} from "../../cli/arguments.ts";
import { outputFormat, valueAt } from "../../cli/output-format.ts";
import { Printer, tableLines } from "../../cli/output.ts";
import { pastPoint } from "../../cli/past-point.ts";
import { plain } from "../../cli/plain.ts";
import { readDescriptors } from "../../src/api/descriptors.ts";

test.each([
  ["500ms", 500],
  ["30s", 30_000],
  ["1.5s", 1500],
  ["2m", 120_000],
  ["1h", 3_600_000],
  ["90d", 7_776_000_000],
])("%s is %d ms", (text, expected) => {
  expect(durationMs(text)).toBe(expected);
});

test("shortens only delays that are beyond the range of timers", () => {
  expect(["24.5d", "365d"].map(delayMs)).toEqual([24.5 * 86_400_000, 2 ** 31 - 1]);
});

test.each(["5", "", "s", "-1s", "1 x", "1h30"])("%j is not a duration", (text) => {
  expect(() => durationMs(text)).toThrow("Write it like");
});

test.each(["0", "-1", "1.5", "x", "", "9007199254740993"])(
  "%j is not a positive integer",
  (text) => {
    expect(() => positiveInteger(text)).toThrow("whole number");
  },
);

test.each([
  ...["2h", "1.5d ago", "2026-12-01", "time:1h30m", "time:2 weeks ago", "time:14:30Z"].map(
    (text) => [text, "timeMs"],
  ),
  ...["m2", "2w", "1y", "14:30", "5min", "1h30m", "4d2d", "2 weeks ago", "message:2h"].map(
    (text) => [text, "messageId"],
  ),
  ["7", "turn"],
])("the point %j is a %s", (text, form) => {
  expect(pastPoint(text).point!.$case).toBe(form);
});

test("parses names of agents", () => {
  expect(agentName("counter")).toEqual({ namespace: "default", name: "counter" });
  expect(agentName("bank/ledger")).toEqual({ namespace: "bank", name: "ledger" });
});

test("parses headers", () => {
  expect(collectPair("a=b=c", { x: "y" })).toEqual({ x: "y", a: "b=c" });
  expect(() => collectPair("=b", {})).toThrow("key=value");
});

describe("plain values for JSON and YAML", () => {
  test("have short names of enums, and other texts unchanged", () => {
    expect(plain({ status: "ACTOR_STATUS_IDLE", reason: "ACTOR STATUS" })).toEqual({
      status: "idle",
      reason: "ACTOR STATUS",
    });
  });

  test("shorten each field whose type is an enum, and no text of a user", () => {
    const TEXT = "LOG_LEVEL_INFO";
    const set = fromBinary(FileDescriptorSetSchema, readDescriptors());
    const fields = [...createFileRegistry(set)].flatMap((type) =>
      type.kind === "message" && type.typeName.startsWith("caxton.") ? type.fields : [],
    );
    for (const { enum: type, fieldKind, scalar, localName: name } of fields) {
      if (type !== undefined) {
        expect(plain({ outdatedActors: [{ [name]: TEXT }] })).toEqual({
          outdatedActors: [{ [name]: "info" }],
        });
      }
      if (fieldKind === "map" && scalar === ScalarType.STRING) {
        expect(plain({ [name]: { status: TEXT } })).toEqual({ [name]: { status: TEXT } });
      }
    }
    const texts = { key: TEXT, reason: TEXT, text: TEXT, examples: [TEXT] };
    expect(plain(texts)).toEqual(texts);
    expect(tableLines([TEXT], [{ title: "KEY", value: String }])[1]).toBe(TEXT);
  });

  test("have content by its type", () => {
    const bytes = (text: string) => new TextEncoder().encode(text);
    const content = (contentType: string, value: Uint8Array) =>
      plain({ contentType, content: value });
    expect(content("application/json", bytes('{"a":1}'))).toMatchObject({ content: { a: 1 } });
    expect(content("text/plain", bytes("[1]"))).toMatchObject({ content: "[1]" });
    expect(content("application/json", bytes("{"))).toMatchObject({ content: "{" });
    expect(content("application/octet-stream", Uint8Array.of(255, 1))).toEqual({
      contentType: "application/octet-stream",
      contentBase64: "/wE=",
    });
  });

  test.each(["json", "yaml"] as const)("keep the digits of numbers in %s", (kind) => {
    const numbers = ["9007199254740993", "1.10", "1e400"];
    const content = Buffer.from(`{"numbers":[${numbers.join()}]}`);
    let printed = "";
    const printer = new Printer({ kind }, (chunk) => (printed += String(chunk)));
    printer.document({ contentType: "application/json", content });
    expect(printed.match(/[\d.e]{4,}/g)).toEqual(numbers);
  });
});

test.each([
  ["A:name", "x"],
  ["A:.items[1].n", "2"],
  ["A:items", '[{"n":1},{"n":2}]'],
  ["A:items[2].n", ""],
  ["A:name.length", ""],
])("the column %s is %j", (column, expected) => {
  const output = outputFormat(`custom-columns=${column}`);
  const { path } = (output as Extract<typeof output, { columns: unknown }>).columns[0]!;
  expect(valueAt({ name: "x", items: [{ n: 1 }, { n: 2 }] }, path)).toBe(expected);
});
