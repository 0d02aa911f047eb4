import { expect, test } from "vitest";
import { compileNamespace, namespaceText } from "../../../../src/actors/agent/namespace.ts";
import type { CaxtonError } from "../../../../src/base/errors.ts";

const manifest = (spec: string, name = "shop") =>
  `apiVersion: caxton/v1\nkind: Namespace\nmetadata: {name: ${name}}\nspec: ${spec}`;

function findingsOf(text: string): string[] {
  try {
    compileNamespace(text);
    return [];
  } catch (error) {
    expect(error).toMatchObject({ code: "INVALID_MANIFEST" });
    return (error as CaxtonError).findings.map(({ at }) => at);
  }
}

test("a namespace is closed by default", () => {
  expect(compileNamespace(manifest("{}"))).toEqual({
    ...{ name: "shop", description: "", callers: [], sharedSecrets: [] },
    topics: { subscribe: [], publish: [] },
  });
});

test("its text gives the same namespace, whatever the order of its keys was", () => {
  const texts = [
    '{callers: ["*", "123"], quota: {actorsMax: 5, messagesPerSecond: 2}, topics: {publish: [">"]}}',
    '{topics: {publish: [">"]}, quota: {messagesPerSecond: 2, actorsMax: 5}, callers: ["*", "123"]}',
  ].map((spec) => namespaceText(compileNamespace(manifest(spec))));
  expect(texts[1]).toBe(texts[0]);
  expect(namespaceText(compileNamespace(texts[0]!))).toBe(texts[0]);
});

test("lists all mistakes", () => {
  const spec =
    "{callers: [Pay, pay/ledger/main, pay/*], topics: {publish: [a..b]}, sharedSecrets: [../key], qouta: {}}";
  expect(findingsOf(manifest(spec, "caxton")).sort()).toEqual([
    "metadata.name",
    ...[0, 1, 2].map((index) => `spec.callers.${index}`),
    "spec.qouta",
    "spec.sharedSecrets.0",
    "spec.topics.publish.0",
  ]);
  expect(findingsOf(`${manifest("{}")}\n#${"x".repeat(70_000)}`)).toEqual(["manifest"]);
});
