import { expect, test } from "vitest";
import type { RehearsalReport } from "../../../src/actors/index.ts";
import { encodeReport } from "../../../src/api/service/rehearsal-methods.ts";

test("a report has its findings only for a caller who may read contents", () => {
  const findings = [{ kind: "different", text: "a user's message", changes: [] }];
  const report = { isDone: true, differentTurns: 1, findings } as unknown as RehearsalReport;
  expect(encodeReport(report, true).findings).toMatchObject([{ text: "a user's message" }]);
  expect(encodeReport(report, false)).toMatchObject({ differentTurns: 1, findings: [] });
});
