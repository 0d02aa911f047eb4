import { expect, test } from "vitest";
import { AnnouncedAgents } from "../../../../src/actors/worker/announced-agents.ts";
import type { AgentRevision } from "../../../../src/actors/agent/agent-revision.ts";

test("forgets revisions that were deleted", () => {
  const agents = new AnnouncedAgents();
  for (const id of [1, 2]) agents.take({ kind: "revision", revision: { id } as AgentRevision });
  agents.take({ kind: "retain", revisions: [2] });
  expect(agents.revision(2).id).toBe(2);
  expect(() => agents.revision(1)).toThrow();
});
