import { expect, test } from "vitest";
import { QueuePrograms } from "../../../../src/actors/partition/tasks/queue-programs.ts";

const STATUS = {
  queue: "default/q",
  stream: 2,
  slots: 1,
  queueSlots: 1,
  leftMs: 30_000,
  census: [],
};

test("a new home grants no slot before a program can report a handler that has outlasted its attempt", () => {
  const programs = new QueuePrograms();
  const ask = (nowMs: number) =>
    programs.update({ ...STATUS, program: "idle", used: 0, wanted: 1 }, nowMs);
  const hold = (used: number, nowMs: number) =>
    programs.update({ ...STATUS, program: "busy", used, wanted: 0 }, nowMs);
  programs.awaitStatuses(0);
  expect(ask(1)).toEqual({ kind: "limited", free: 0 });
  hold(1, 3000);
  expect(ask(6000)).toEqual({ kind: "limited", free: 0 });
  hold(0, 7000);
  expect(ask(7001)).toEqual({ kind: "limited", free: 1 });
});
