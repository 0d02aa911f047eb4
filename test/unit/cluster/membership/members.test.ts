import { expect, test } from "vitest";
import {
  mayHaveLostRequests,
  Members,
  type NodeReport,
} from "../../../../src/cluster/membership/members.ts";

const QUICK = 900;

function reportOf(processId: number): NodeReport {
  const nothing = { open: [], caughtUp: [], isDraining: false, zone: "", version: "", wallMs: 0 };
  return { id: "a", processId, votersVersion: 1, tableVersion: 1, ...nothing };
}

/** Returns for how long the node may be silent after this time. */
function patienceOf(members: Members, heardMs: number): number {
  let silenceMs = 0;
  while (members.alive(heardMs + silenceMs).length > 0) silenceMs += 100;
  return silenceMs - 100;
}

test("a node that was slow gets more time, until it has been quick for a minute", () => {
  const members = new Members();
  members.heard(reportOf(1), 0, 0);
  expect(patienceOf(members, 0)).toBe(QUICK);
  members.heard(reportOf(1), 1000, 0);
  expect(patienceOf(members, 1000)).toBe(2 * QUICK);
  members.heard(reportOf(1), 3000, 0);
  members.heard(reportOf(1), 7000, 0);
  expect(patienceOf(members, 7000)).toBe(4 * QUICK);
  for (let nowMs = 7000; nowMs < 68_000; nowMs += 500) members.heard(reportOf(1), nowMs, 0);
  expect(patienceOf(members, 67_500)).toBe(QUICK);
});

test("a node that was restarted has not been slow", () => {
  const members = new Members();
  members.heard(reportOf(1), 0, 0);
  members.heard(reportOf(2), 5000, 0);
  expect(patienceOf(members, 5000)).toBe(QUICK);
});

test("nobody dies while this node stands still", () => {
  const members = new Members();
  members.heard(reportOf(1), 0, 0);
  members.stoodStill(5000, 5000);
  expect(patienceOf(members, 5000)).toBe(QUICK);
});

test("a node that was heard during a standstill gets no extra time", () => {
  const members = new Members();
  members.heard(reportOf(1), 4000, 0);
  members.stoodStill(5000, 5000);
  expect(patienceOf(members, 5000)).toBe(QUICK);
});

test("knows the newest frame of a partition while it is open on no node", () => {
  const members = new Members();
  expect(members.durable(1)).toBeUndefined();
  members.heard({ ...reportOf(1), open: [[0, 7]] }, 0, 0);
  members.heard(reportOf(1), 150, 0);
  expect(members.durable(1)).toEqual([7]);
});

test("requests may be lost if a node's reports have a gap, or it has started again", () => {
  const lostAfter = (report: object) =>
    mayHaveLostRequests({ processId: 1, number: 7 } as never, { processId: 1, ...report } as never);
  const reports = [{ number: 8 }, { number: 9 }, { number: 8, processId: 2 }];
  expect(reports.map(lostAfter)).toEqual([false, true, true]);
});

test("the partitions of a node are likely to move while it is draining, and for a while when it is overdue", () => {
  const members = new Members();
  members.heard({ ...reportOf(1), open: [[3, 10]] }, 0, 0);
  const moving = [300, 400, 3600, 3700].map((nowMs) => members.likelyToMove(nowMs));
  expect(moving).toEqual([[], [3], [3], []]);
  members.heard({ ...reportOf(1), open: [[3, 10]], isDraining: true }, 4000, 0);
  expect(members.likelyToMove(4000)).toEqual([3]);
});
