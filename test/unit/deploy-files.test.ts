import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { EXIT } from "../../src/base/exit-codes.ts";
import { ApiMetrics } from "../../src/api/index.ts";
import dashboard from "../../deploy/grafana/caxton.json" with { type: "json" };

const DEPLOY = join(import.meta.dirname, "../../deploy");
/** Prometheus makes them itself. */
const OF_PROMETHEUS = ["up"];
const OF_HISTOGRAMS = /_(bucket|count|sum)$/;

const metrics = new ApiMetrics();
let known: ReadonlySet<string>;

beforeAll(async () => {
  const text = await metrics.render(undefined, undefined);
  known = new Set([...text.matchAll(/^# TYPE (\w+) /gm)].map(([, name]) => name!));
});
afterAll(() => metrics.close());

function unknownMetrics(expression: string): string[] {
  const withoutText = expression.replaceAll(/\{[^}]*\}|\[[^\]]*\]|\bby \([^)]*\)/g, "");
  const names = [...withoutText.matchAll(/\b[a-z]\w*\b(?! *\()/g)].map(([name]) => name);
  return names
    .filter((name) => name.includes("_") || OF_PROMETHEUS.includes(name))
    .filter((name) => !OF_PROMETHEUS.includes(name))
    .filter((name) => !known.has(name) && !known.has(name.replace(OF_HISTOGRAMS, "")));
}

describe("the dashboard", () => {
  const charts = dashboard.panels.filter((panel) => panel.targets !== undefined);
  const expressions = charts.flatMap(({ targets }) => targets.map(({ expr }) => expr));

  test("shows only metrics that exist", () => {
    expect(expressions.length).toBeGreaterThan(20);
    expect(expressions.flatMap(unknownMetrics)).toEqual([]);
    expect(unknownMetrics('rate(caxton_turn_total{instance="x"}[5m])')).toEqual([
      "caxton_turn_total",
    ]);
  });

  test("shows every metric of the cluster except the version of the placement", () => {
    const shown = new Set(expressions.flatMap((expr) => expr.match(/\w+/g)));
    const ofCluster = [...known].filter((name) => name.startsWith("caxton_cluster_"));
    expect(ofCluster.filter((name) => !shown.has(name))).toEqual([
      "caxton_cluster_placement_version",
    ]);
  });

  test("says of every panel what it is, in a unit, from the chosen source", () => {
    for (const { description, fieldConfig, datasource, gridPos, targets } of charts) {
      expect(description).toMatch(/\.$/);
      expect(fieldConfig.defaults.unit).toMatch(/./);
      expect(datasource.uid).toBe("${datasource}");
      expect(gridPos.x + gridPos.w).toBeLessThanOrEqual(24);
      expect(targets.length).toBeGreaterThan(0);
    }
    expect(new Set(dashboard.panels.map(({ id }) => id)).size).toBe(dashboard.panels.length);
  });
});

test("only counters have names that end in _total", async () => {
  const text = await metrics.render(undefined, undefined);
  const types = [...text.matchAll(/^# TYPE (\w+_total) (\w+)$/gm)].map(([, , type]) => type);
  expect(new Set(types)).toEqual(new Set(["counter"]));
});

test("the service keeps its data private and isn't started again for a wrong configuration", () => {
  const unit = readFileSync(join(DEPLOY, "systemd/caxton.service"), "utf8");
  const settings = new Map(
    unit.split("\n").map((line) => line.split(/=(.*)/s) as [string, string]),
  );
  expect(settings.get("StateDirectoryMode")).toBe("0700");
  expect(settings.get("RestartPreventExitStatus")).toBe(`${EXIT.usage} ${EXIT.invalid}`);
});

const hasPromtool = spawnSync("promtool", ["--version"]).status === 0;
if (!hasPromtool) console.warn("Not tested whether alerts fire: there is no promtool here");

test.runIf(hasPromtool)("alerts fire when something is wrong, and not when partitions move", () => {
  const file = join(DEPLOY, "prometheus/alerts-test.yaml");
  const { status, stdout } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8" });
  expect(status, stdout).toBe(0);
});

test("alerts watch only metrics that exist, and say what to do", () => {
  const { groups } = parse(readFileSync(join(DEPLOY, "prometheus/alerts.yaml"), "utf8")) as {
    groups: { rules: { expr: string; annotations: Record<string, string> }[] }[];
  };
  const rules = groups.flatMap((group) => group.rules);
  expect(rules.length).toBeGreaterThan(5);
  for (const { expr, annotations } of rules) {
    expect(unknownMetrics(expr)).toEqual([]);
    // Of a gauge these take every fall for a restart, and what is left for a rise.
    for (const [, name] of expr.matchAll(/\b(?:rate|increase)\((\w+)/g)) {
      expect(name).toMatch(/_(total|bucket|count|sum)$/);
    }
    expect(Object.keys(annotations)).toEqual(["summary", "description"]);
  }
});
