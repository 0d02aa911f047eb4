import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { compileManifest, manifestSchema } from "../../../../src/actors/agent/manifest.ts";
import { compileNamespace, namespaceText } from "../../../../src/actors/agent/namespace.ts";
import { type ConfigSources, loadConfig } from "../../../../src/base/config/config.ts";
import { configSchema } from "../../../../src/base/config/config-schema.ts";
import { namedMemoryPages } from "../../../../src/base/config/named-limits.ts";
import { checkWith, settingsOf } from "../../../../src/base/config/schema.ts";
import type { CaxtonError } from "../../../../src/base/errors.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-units-"));
afterAll(() => rmSync(folder, { recursive: true }));

function file(text: string): ConfigSources {
  writeFileSync(join(folder, "caxton.yaml"), text);
  return { file: join(folder, "caxton.yaml") };
}

const { limits } = loadConfig({});
const manifest = (kind: string, spec: string) =>
  `{apiVersion: caxton/v1, kind: ${kind}, metadata: {name: shop}, spec: {${spec}}}`;
const agent = (spec: string) => compileManifest(manifest("Agent", spec), limits);
const namespace = (spec: string) => compileNamespace(manifest("Namespace", spec));

function findings(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    const found = (error as CaxtonError).findings;
    return found.map(({ at, message, hint }) => `${at}: ${message} | ${hint}`).join("\n");
  }
  return "accepted";
}

test("reads a unit at every key whose name has one", () => {
  for (const schema of [configSchema, manifestSchema]) {
    const quantities = settingsOf(schema).filter(({ path }) =>
      /Ms|[Bb]ytes|Pages|Seconds/.test(path),
    );
    expect(quantities.length).toBeGreaterThan(15);
    for (const { path } of quantities) {
      const [text, number] = /Ms/.test(path)
        ? ["2s", 2000]
        : ["1Mi", /Pages/.test(path) ? 16 : 2 ** 20];
      const nested = (value: unknown) =>
        path
          .split(".")
          .reduceRight(
            (inner, key) =>
              key.endsWith("[]") ? { [key.slice(0, -2)]: [inner] } : { [key]: inner },
            value,
          );
      const raw = nested(text);
      checkWith(schema, raw);
      expect(raw).toEqual(nested(number));
    }
  }
});

describe("manifests", () => {
  // The version of an agent is a hash of the compiled manifest, which is also all that nodes store and exchange.
  test.each([
    ["backoff: {maxMs: 30s}", "backoff: {maxMs: 30000}"],
    ["backoff: {maxMs: '30000'}", "backoff: {maxMs: 3e4}"],
    ["limits: {turnTimeoutMs: 0.5s}", "limits: {turnTimeoutMs: 500.0}"],
    ["limits: {memoryPagesMax: 32Mi}", "limits: {memoryPagesMax: 512}"],
    ["history: {keepMs: 1w}, quota: ", "history: {keepMs: 604800000}"],
    ["quota: {storedBytesMax: 1GB}", "quota: {storedBytesMax: 1000000000}"],
    ["quota: {actorsMax: 1e3}", "quota: {actorsMax: 1000.0}"],
    ["backoff: {factor: 2.000}", "backoff: {factor: 2}"],
    [
      "upgrade: {steps: [{percent: 10.000, holdMs: 1h30m}]}",
      "upgrade: {steps: [{percent: 10, holdMs: 5400000}]}",
    ],
  ])("%s compiles like %s", (written, plain) => {
    expect(JSON.stringify(agent(written))).toBe(JSON.stringify(agent(plain)));
  });

  test("leave the author's own values alone", () => {
    const { config, schedules } = agent(
      "config: {waitMs: 30s}, schedules: [{name: a, cron: '@daily', content: {waitMs: 30s, n: 10.000}}]",
    );
    expect([config, schedules[0]!.content]).toEqual([{ waitMs: "30s" }, { waitMs: "30s", n: 10 }]);
  });

  test("leave the author's own values alone if they are aliases of a section", () => {
    const { config, backoff } = agent("backoff: &shared {maxMs: 30s}, config: *shared");
    expect([config, backoff.maxMs]).toEqual([{ maxMs: "30s" }, 30_000]);
  });

  test("name their memory also as a size", () => {
    expect(namedMemoryPages(manifest("Agent", "limits: {memoryPagesMax: 16Mi}"))).toBe(256);
  });

  test("of namespaces are stored with numbers", () => {
    const text = namespaceText(namespace("quota: {memoryBytesMax: 512Mi}"));
    expect(text).toContain("memoryBytesMax: 536870912\n");
  });

  test.each([
    ["quota: {actorsMax: 10.000}", `actorsMax: can't read "10.000": the point may separate`],
    ["backoff: {maxMs: 30.000}", `maxMs: can't read "30.000": the point may separate`],
    ["upgrade: {steps: [{percent: 5, holdMs: 60.000}]}", `steps.0.holdMs: can't read "60.000"`],
    ["quota: {actorsMax: 10k}", "Write only digits"],
    ["quota: {memoryBytesMax: 512m}", "Write Mi for powers of 1024"],
    ["backoff: {maxMs: 1Mi}", "the unit is unknown | Write it like 500ms"],
    ["limits: {memoryPagesMax: 100MB}", "pages of 64Ki"],
    ["limits: {turnTimeoutMs: 2m}", 'at most 60000, found 120000 (written as "2m")'],
    ["flags: {p: {split: {aMs: 50ms, b: 50}}}", "split.aMs: expected a number"],
  ])("%s is refused", (spec, expected) => {
    expect(findings(() => agent(spec))).toContain(expected);
  });

  test("of namespaces refuse an unclear number together with other mistakes", () => {
    const found = findings(() => namespace("quota: {actorsMax: 10.000, storedBytesMax: 1g}"));
    expect(found).toMatch(/actorsMax: can't read.*\n.*storedBytesMax: can't read/);
  });
});

describe.each<[string, (text: string) => ConfigSources]>([
  ["a file", (text) => file(`egress: {timeoutMs: ${text}}`)],
  ["a variable", (text) => ({ env: { CAXTON_EGRESS_TIMEOUT_MS: text } })],
  ["--set", (text) => ({ sets: [`egress.timeoutMs=${text}`] })],
])("a setting from %s", (_, sources) => {
  test.each(["90000", "90000.0", "90s", "1m30s", "1.5 minutes"])("may be %s", (text) => {
    expect(loadConfig(sources(text)).egress.timeoutMs).toBe(90_000);
  });

  test.each(["90.000", "1 month", "90Mi"])("can't be %s", (text) => {
    expect(findings(() => loadConfig(sources(text)))).toContain(`can't read "${text}"`);
  });
});

test("reads the items of a list in a variable like those in a file", () => {
  const load = (text: string) => {
    const issuer = `- name: a\n  url: https://a.example\n  audience: a\n  clockToleranceMs: ${text}`;
    return loadConfig({ env: { CAXTON_AUTH_ISSUERS: issuer } });
  };
  expect(load("10s").auth.issuers[0]!.clockToleranceMs).toBe(10_000);
  expect(findings(() => load("10.000"))).toContain("separate thousands");
});
