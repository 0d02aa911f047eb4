/** Fixed sequences for the model: one with each operation, and shrunk ones that have found bugs. */
import { expect, test } from "vitest";
import { ROOM } from "./agent.ts";
import type { Operation } from "./operations.ts";
import { failureOf } from "./run.ts";

const ALL: Operation[] = [
  { kind: "large", isSet: true },
  { kind: "batch", keys: ["b", "c", "b"], via: "a" },
  { kind: "socket", isFlaky: true },
  { kind: "retry", index: 0 },
  { kind: "large", isSet: false },
  { kind: "stream", key: "a" },
  { kind: "rollout" },
  { kind: "batch", keys: ["a", "b", "c", ROOM] },
  { kind: "abort" },
  { kind: "rollout" },
  { kind: "promote" },
  { kind: "send", key: "a", isFlaky: true },
  { kind: "large", isSet: true },
  { kind: "cancel", key: ROOM },
  { kind: "ask", key: "b" },
  { kind: "ask", key: "a", isFlaky: true },
  { kind: "send", key: "a", isFlaky: true },
  { kind: "backup" },
  { kind: "task", key: "c", during: { kind: "kill", keys: [], node: 2, limits: "sleepy" } },
  { kind: "suspend" },
  { kind: "send", key: "b" },
  { kind: "send", key: "c" },
  { kind: "split" },
  { kind: "cancel", key: "b" },
  { kind: "retry", index: 0 },
  { kind: "kill", keys: ["b", ROOM, "b"], node: 1, limits: "few dead letters" },
  { kind: "resume" },
  { kind: "large", isSet: false },
  // The split has deleted the history, which a fork and a revert need.
  { kind: "batch", keys: ["a", ROOM] },
  { kind: "batch", keys: ["a", ROOM] },
  { kind: "fork", key: "a", back: 1 },
  { kind: "rollback", restores: true },
  { kind: "revert", key: ROOM, back: 1 },
  { kind: "task", key: "c", during: { kind: "delete", key: "c" } },
  { kind: "quota", isSet: true },
  { kind: "restore" },
  { kind: "deploy" },
  { kind: "stream", key: "b" },
  { kind: "fork", key: "b", back: 0 },
  { kind: "delete", key: "b", isPrefix: true },
  { kind: "destroy", key: "a" },
  { kind: "retry", index: 0 },
  { kind: "ask", key: "c" },
  { kind: "revert", key: "c", back: 0 },
  { kind: "expire" },
  { kind: "task", key: "b", during: { kind: "restore" } },
  { kind: "delete", key: "a" },
  { kind: "delete", key: ROOM },
];

test.for([1, 3])("each operation, on %i nodes", async (nodes) => {
  expect(await failureOf(ALL, nodes)).toBeUndefined();
});

test("a revert, a dry run and a restore leave a sleeping actor on its version", async () => {
  const operations: Operation[] = [
    { kind: "ask", key: "a" },
    { kind: "deploy" },
    { kind: "revert", key: "a", back: 0 },
    { kind: "kill", keys: [], node: 0, limits: "usual" },
    { kind: "deploy" },
    { kind: "ask", key: "a" },
    { kind: "rollback", restores: true },
  ];
  expect(await failureOf(operations, 1)).toBeUndefined();
});
