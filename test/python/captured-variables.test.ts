/** A function that a handler has made in Python, whose new code no longer uses a variable that it has captured. */
import { expect, test } from "vitest";
import { actorAfter } from "./guest.ts";

/** Returns a program whose factory declares something, and one whose top level does. */
const hoisted = (declared: string, body: string): string[] =>
  [true, false].map((isInner) => {
    const [inner, top] = isInner ? [declared, ""] : ["pass", declared];
    return `jobs = {}
${top}
def make(text):
    ${inner}
    def job(): ${isInner ? body : body.replace("nonlocal", "global")}
    return job`;
  });
const RUN = "jobs[1] = make('a'); jobs[1]()";

test.each([
  ["lines", "lines = []", "lines.append(1)"],
  ["n", "n = 0", "nonlocal n; n += 1"],
  ["user", "user = {'seen': {'a': 0}}", "user['seen'][text] += 1"],
  ["add", "lines = []; add = lambda: lines.append(1)", "add()"],
  ["who", "who = locals().get('text')", "return who"],
])("the data in %s does not vanish when it moves to the top level", (name, declared, body) => {
  const [old, next] = hoisted(declared, body) as [string, string];
  const actor = actorAfter(old, RUN);
  const [loss, ...others] = actor.upgrade(next).lost;
  expect([loss!.name, others]).toEqual(["jobs", []]);
  expect(loss!.detail).toContain(`list jobs.${name} in`);
  expect(actor.upgrade(next, { drop: [`jobs.${name}`] }).lost).toEqual([]);
});

test("a migration moves it there, also under another name", () => {
  const [old, next] = hoisted("lines = []", "lines.append(1); return lines") as [string, string];
  const actor = actorAfter(old, RUN);
  const migrating = `${next.replaceAll("lines", "log")}
def move(variables): variables["log"] = variables["jobs"][1].lines.cell_contents
migrations = [move]`;
  expect(actor.upgrade(migrating).lost).toMatchObject([{ name: "jobs" }]);
  expect(actor.upgrade(migrating, { drop: ["jobs.lines"] }).lost).toEqual([]);
  expect(actor.run("jobs[1]()")).toBe("[1, 1]");
});

test("an edit may hoist constants and functions, and do without inputs", () => {
  const declared = "LIMIT, limits, twice = 5, {'a': [1]}, lambda n: 2 * n";
  const body = "return twice(LIMIT) + limits['a'][0] + len(text)";
  const [old, next] = hoisted(declared, body) as [string, string];
  const actor = actorAfter(old, RUN);
  expect(actor.upgrade(next.replace(" + len(text)", "")).lost).toEqual([]);
  expect(actor.run("jobs[1]()")).toBe("11");
});
