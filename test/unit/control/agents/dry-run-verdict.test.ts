/** What a deployment says about the reports of upgraded copies. */
import { expect, test } from "vitest";
import type { AgentRevision } from "../../../../src/actors/agent/agent-revision.ts";
import type { VariablesReport } from "../../../../src/actors/contract/upgrades.ts";
import { judgeDryRun } from "../../../../src/control/agents/deploy/dry-run-verdict.ts";
import type { RehearsedActor } from "../../../../src/actors/partition/turns/rehearsals.ts";

function judge(...reports: Partial<VariablesReport>[]) {
  const empty = { kept: [], added: [], gone: [], migrations: [], lost: [], notes: [] };
  const actors = reports.map((report) => ({
    address: "default/desk/a",
    outcome: { kind: "done", report: { ...empty, ...report } },
  }));
  const next = { agent: "default/desk", manifest: { upgrade: {} } };
  return judgeDryRun(actors as unknown as RehearsedActor[], next as AgentRevision);
}

test.each([
  [
    ["Desk.tickets", "log"],
    ["turns", "Desk.items"],
    `{ "Desk.tickets": "Desk.items", log: turns }`,
  ],
  [["Desk.tickets"], ["language"], `{ "Desk.tickets": "Desk.NEW_NAME" }`],
  [["other.py:count"], ["total"], `{ "other.py:count": total }`],
])("guesses the new names of %j among %j", (lost, added, line) => {
  const hint = expect.stringContaining(`rename: ${line}`) as string;
  expect(() => judge({ lost: lost.map((name) => ({ name, reason: "gone" })), added })).toThrow(
    expect.objectContaining({
      findings: expect.arrayContaining([expect.objectContaining({ hint })]) as unknown,
    }) as Error,
  );
});

test("calls no variable new that some actors have", () => {
  expect(judge({ kept: ["extra"] }, { added: ["extra", "more"] })).toMatchObject({
    kept: ["extra"],
    added: ["more"],
  });
});

test("offers to drop an edited constant only if no actor has data in it", () => {
  const lost = [{ name: "plan", reason: "changed", constant: "PLANS" }] as const;
  const offered = expect.objectContaining({ message: "does not list PLANS" }) as unknown;
  const refusal = (findings: unknown): Error => expect.objectContaining({ findings }) as Error;
  expect(() => judge({ lost })).toThrow(refusal(expect.arrayContaining([offered])));
  expect(() => judge({ lost }, { kept: ["PLANS"] })).toThrow(
    refusal(expect.not.arrayContaining([offered])),
  );
});

test("offers to keep a written key that the initial dict has lost", () => {
  const lost = [{ name: "cards.gato", reason: "gone", detail: "cards['gato']" }] as const;
  const line = expect.objectContaining({
    hint: expect.stringContaining('keep: ["cards.gato"]') as string,
  }) as unknown;
  expect(() => judge({ lost, added: ["cards.casa"] })).toThrow(
    expect.objectContaining({ findings: expect.arrayContaining([line]) as unknown }) as Error,
  );
});
