/** A stored value changes its form through a parameter or an operator. */
import { expect, test } from "vitest";
import { upgraded } from "./edited-programs.ts";

const DUE = "«m.text|new Date(0)»";

test.for([
  ["function add(due) { jobs.push({ due }); }", `add(${DUE})`, 1],
  ["const add = (due) => jobs.push(due), plan = (n, due) => add(due);", `plan(1, ${DUE})`, 1],
  ["const add = (due) => jobs.push(«due|{ due }»);", "add('a'); add(1)", 1],
  ["const add = (due) => jobs.push({ due });", "add('a'); add(«1|'b'»)", 0],
  ["const go = { log: (due) => jobs.push(due) };", `go.log(m.text); console.log(${DUE})`, 0],
  ["const app = { log: { info: (due) => jobs.push(due) } };", `app.log.info(${DUE})`, 1],
  [
    "const go = { info: (due) => jobs.push(due) };",
    `go.info(m.text); ((c) => c.log.info(${DUE}))(ctx)`,
    0,
  ],
  ["const log = { info: (due) => jobs.push(due) };", `log.info(${DUE})`, 1],
  ["class Job { constructor(public due) {} }", `jobs.push(new Job(${DUE}), new Job(null))`, 1],
  ["const planner = { plan(due) { jobs.push({ due }); } };", `planner.plan(${DUE})`, 1],
  ["const add = (due) => jobs.push({ due });", "add('a'); «add(1)|»", 0],
  ["const add = (due) => jobs.push(due);", "add(['a', 'b'«|, 'c'»])", 0],
  [
    "const add = (due) => (Array.isArray(due) ? jobs.push(...due) : jobs.push(due));",
    "add(«'a'|['a']»)",
    0,
  ],
  ["const go = { add: (due) => jobs.push(due) };", `go.add(m.text); new Set().add(${DUE})`, 0],
  ["function add(due) { due = `${due}`; jobs.push({ due }); }", `add(${DUE})`, 0],
  ["function add(due, n) { jobs.push({ due }); if (n) add(due); }", "add(«m.text|'a'», 1)", 0],
] as const)("forms are followed through parameters: %s %s", async ([top, change, count]) => {
  const actor = await upgraded([`const jobs = []; ${top}`, change, "jobs"]);
  expect(actor.report!.lost).toMatchObject(Array.from({ length: count }, () => ({ name: "jobs" })));
});

test.for([
  ["«m.text === 'go'|m.text ? 'all' : 'none'»", 1],
  ["«m.text|m.text ? new Date(0) : null»", 1],
  ["«m.text|+m.text»", 1],
  ["«m.text|m.text * 100»", 1],
  ["«m.text.length|'no. ' + m.text.length»", 1],
  ["«m.text|m.text.includes('a') && !m.more»", 1],
  ["«m.text|m.text ? m.text : 0»", 0],
  ["«m.text|m.text + 1»", 0],
] as const)("forms are inferred from operators: %s", async ([value, count]) => {
  const actor = await upgraded(["const jobs = [];", `jobs.push({ due: ${value} })`, "jobs"]);
  expect(actor.report!.lost).toHaveLength(count);
});
