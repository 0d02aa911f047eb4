import { describe, expect, test } from "vitest";
import { differences } from "../../../../src/control/agents/deploy/differences.ts";
import { compileManifest } from "../../../../src/actors/agent/manifest.ts";
import { FlagTest } from "../../../../src/actors/partition/state/flags/flag-test.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import type { CaxtonError } from "../../../../src/base/errors.ts";

const { limits } = loadConfig({});

function compile(flags: string) {
  const start = "apiVersion: caxton/v1\nkind: Agent\nmetadata: {name: shop}\n";
  return compileManifest(`${start}spec: {flags: {${flags}}}`, limits);
}

function refusalOf(flags: string): string {
  try {
    compile(flags);
  } catch (error) {
    const { findings } = error as CaxtonError;
    return findings.map(({ at, message, hint = "" }) => `${at}: ${message} ${hint}`).join("\n");
  }
  return "accepted";
}

describe("a manifest", () => {
  test("has booleans and variants side by side", () => {
    const { flags, variantFlags } = compile(
      "audit: true, fast: {split: {false: 66.67, true: 33.33}, keys: {ann: true}}",
    );
    expect(flags).toEqual({ audit: true });
    const split = [
      { name: "false", weight: 66.67 },
      { name: "true", weight: 33.33 },
    ];
    expect(variantFlags).toEqual([{ name: "fast", split, keys: [["ann", "true"]] }]);
    expect(compile("audit: true")).not.toHaveProperty("variantFlags");
  });

  test("shows its weights in a dry run under the names that its author wrote", () => {
    const [before, after] = ["a: 100", "a: 90, b: 10"].map((split) => {
      return {
        manifest: compile(`p: {split: {${split}}}`),
        language: "wasm",
        original: Buffer.of(),
      };
    });
    expect(differences(before!, after!)[0]!.after).toContain("spec.flags.p.split.b: 10\n");
  });

  const list = (count: number, item: (i: number) => string) =>
    Array.from({ length: count }, (_, i) => item(i)).join(", ");

  test.each([
    ["p: {split: {a: 90, b: 20}}", "spec.flags.p.split: the weights must add up to 100, found 110"],
    ["p: {split: {a: 0.9, b: 0.1}}", "found 1 Weights are percentages"],
    ["p: {split: {a: 110, b: -10}}", "spec.flags.p.split.b: must be a percentage"],
    ["p: {split: {a: 99.999, b: 0.001}}", "at most two decimals"],
    ["p: {split: {a: 90%, b: 10%}}", "spec.flags.p.split.a: expected a number"],
    ["p: {split: {}}", "must have 1 to 10 variants, found 0"],
    [
      `p: {split: {${list(11, (i) => `v${i}: ${i === 0 ? 0 : 10}`)}}}`,
      "1 to 10 variants, found 11",
    ],
    ["p: {split: {a b: 100}}", '"a b" must be 1 to 63 of'],
    ["p q: {split: {a: 100}}", '"p q" must be 1 to 63 of'],
    ["p: {spilt: {a: 100}}", 'spec.flags.p.spilt: unknown key Did you mean "split"?'],
    ["p: {split: {short: 100}, keys: {ann: shrot}}", 'no variant "shrot" Did you mean "short"?'],
    [`p: {split: {a: 100}, keys: {${"k".repeat(257)}: a}}`, "has 1 to 256 bytes"],
    [
      `p: {split: {a: 100}, keys: {${list(1400, (i) => `customer-number-${i}: a`)}}}`,
      "32768 bytes",
    ],
    [list(21, (i) => `p${i}: {split: {a: 100}}`), "may have 20 flags with variants, found 21"],
    ["p: [a, b]", "spec.flags.p: expected a boolean"],
  ])("is refused (%#)", (flags, expected) => {
    expect(refusalOf(flags)).toContain(expected);
  });
});

describe("the choice of a variant", () => {
  const flag = (text: string) => FlagTest.begin(compile(text).variantFlags![0]!);
  const ADDRESSES = Array.from({ length: 10_000 }, (_, i) => `default/shop/${i}`);
  const shareOf = (has: (address: string) => boolean) => ADDRESSES.filter(has).length / 100;

  test("never changes, because recovery makes it again", () => {
    const one = flag("prompt: {split: {a: 25, b: 25, c: 25, d: 25}}");
    const first = ADDRESSES.slice(0, 12);
    expect(first.map((address) => one.variantFor(address, undefined)).join("")).toBe(
      "bddddcbdbdcb",
    );
    expect(first.map((address) => one.variantFor(address, "ended")).join("")).toBe("dcadddcacdbb");
  });

  test("follows the weights, independently for each flag", () => {
    const [one, two] = [flag("one: {split: {a: 90, b: 10}}"), flag("two: {split: {a: 50, b: 50}}")];
    const isB = (of: FlagTest, address: string) => of.variantFor(address, undefined) === "b";
    expect(Math.round(shareOf((address) => isB(one, address)))).toBe(10);
    expect(Math.round(shareOf((address) => isB(one, address) && isB(two, address)))).toBe(5);
  });

  test("spreads the actors of an ended variant by the weights of the others", () => {
    const one = flag("one: {split: {a: 40, b: 20, c: 40}}");
    const before = new Map(
      ADDRESSES.map((address) => [address, one.variantFor(address, undefined)]),
    );
    one.change(compile("one: {split: {a: 75, b: 0, c: 25}}").variantFlags![0]!);
    const inC = shareOf((address) => one.variantFor(address, before.get(address)) === "c");
    expect(Math.abs(inC - 45)).toBeLessThan(1.5);
  });
});
