import { afterAll, expect, test } from "vitest";
import type { AgentCounts, Distribution } from "../../../src/actors/contract/counts.ts";
import type { NodeStatus } from "../../../src/actors/contract/node.ts";
import { ApiMetrics } from "../../../src/api/index.ts";

const metrics = new ApiMetrics();
afterAll(() => metrics.close());

function agent(name: string): AgentCounts {
  const one: Distribution = { bounds: [1, 2], counts: [1, 0, 2], sum: 9 };
  return {
    agent: `default/${name}`,
    isSuspended: false,
    actors: 3,
    messagesHandled: 3,
    messagesFailed: 0,
    memoryBytes: 65_536,
    latencySeconds: one,
    durationSeconds: one,
    fuel: one,
    flags: [],
    canaryPercent: 0,
  };
}

test("adds up the metrics of agents after the first 200, and drops those of deleted agents", async () => {
  const names = Array.from({ length: 203 }, (_, i) => `a${String(i).padStart(3, "0")}`);
  const text = await metrics.render(undefined, names.map(agent));
  const lines = text.split("\n").filter((line) => line.startsWith("caxton_agent_turn_fuel"));
  const of = (label: string) => lines.filter((line) => line.includes(`agent="${label}"`));
  expect(of("default/a199")).toEqual([
    'caxton_agent_turn_fuel_bucket{agent="default/a199",le="1"} 1',
    'caxton_agent_turn_fuel_bucket{agent="default/a199",le="2"} 1',
    'caxton_agent_turn_fuel_bucket{agent="default/a199",le="+Inf"} 3',
    'caxton_agent_turn_fuel_sum{agent="default/a199"} 9',
    'caxton_agent_turn_fuel_count{agent="default/a199"} 3',
  ]);
  expect(of("default/a200")).toEqual([]);
  expect(of("other")).toEqual([
    'caxton_agent_turn_fuel_bucket{agent="other",le="1"} 3',
    'caxton_agent_turn_fuel_bucket{agent="other",le="2"} 3',
    'caxton_agent_turn_fuel_bucket{agent="other",le="+Inf"} 9',
    'caxton_agent_turn_fuel_sum{agent="other"} 27',
    'caxton_agent_turn_fuel_count{agent="other"} 9',
  ]);
  expect(text).toContain('caxton_agent_memory_bytes{agent="other"} 196608\n');
  expect(await metrics.render(undefined, [agent("b")])).not.toContain('agent="default/a199"');
});

test("keeps the number of dead letters while no partition answers, as with a full disk", async () => {
  const showing = (ready: boolean, deadLetters: number): Promise<string> => {
    const partitions = [{ ready, deadLetters }];
    const status = { ready, partitions, notReady: [], counts: {}, storage: {}, process: {} };
    return metrics.render(status as unknown as NodeStatus, undefined);
  };
  expect(await showing(true, 3)).toContain("caxton_dead_letters 3\n");
  expect(await showing(false, 0)).toContain("caxton_dead_letters 3\n");
  expect(await showing(true, 0)).toContain("caxton_dead_letters 0\n");
});

test("counts HTTP calls by agent and outcome, with the same limit of agents", async () => {
  for (let i = 0; i < 202; i++) {
    metrics.httpCallEnded({ agent: `default/c${i}`, outcome: "2xx", durationMs: 20 });
  }
  metrics.httpCallEnded({ agent: "default/c0", outcome: "EGRESS_DENIED", durationMs: 0 });
  const text = await metrics.render(undefined, undefined);
  expect(text).toContain('caxton_http_calls_total{agent="default/c0",outcome="EGRESS_DENIED"} 1\n');
  expect(text).toContain('caxton_http_calls_total{agent="other",outcome="2xx"} 2\n');
  expect(text).toContain('caxton_http_call_duration_seconds_bucket{le="0.025"} 203\n');
});
