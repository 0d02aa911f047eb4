import { expect, test } from "vitest";
import { isSuperseded } from "../../../../src/control/agents/agent-entries.ts";
import type { AgentRecord } from "../../../../src/actors/agent/agent-records.ts";
import type { Control } from "../../../../src/actors/partition/control.ts";

const agent = "default/adder";
const running: AgentRecord = {
  namespace: "default",
  name: "adder",
  revision: 2,
  resetMemory: false,
  status: "running",
  reason: undefined,
  deployedAtMs: 0,
  language: "wasm",
  moduleBytes: 1,
};
const suspended: AgentRecord = { ...running, status: "suspended" };
const deploy: Control = { kind: "deploy", agent, revision: 2, resetMemory: false };

test.each<[string, Control, AgentRecord | undefined, AgentRecord | undefined]>([
  ["a deployment after a newer one", deploy, running, { ...running, revision: 3 }],
  [
    "a deployment after a newer one and its rollback",
    { ...deploy, generation: 5 },
    { ...running, generation: 5 },
    { ...running, generation: 7 },
  ],
  [
    "a pin to a version that is no longer kept",
    { kind: "pin", actor: `${agent}/a`, revision: 2 },
    { ...running, revision: 3, earlier: [running] },
    { ...running, revision: 3 },
  ],
  ["a deployment after a deletion", deploy, suspended, undefined],
  ["a suspension after a resume", { kind: "suspend", agent, reason: "" }, suspended, running],
  ["a resume after a suspension", { kind: "resume", agent }, running, suspended],
  ["a deletion after a deployment", { kind: "remove", agent }, undefined, running],
])("recognizes %s as superseded", (_, control, ownRecord, laterRecord) => {
  expect(isSuperseded(control, ownRecord)).toBe(false);
  expect(isSuperseded(control, laterRecord)).toBe(true);
});
