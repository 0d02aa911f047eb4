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
  ["ring", "ring = []; ring.append(ring)", "ring.append(1)"],
  ["n", "n = 0", "nonlocal n; n += 1"],
  ["user", "user = {'seen': {'a': 0}}", "user['seen'][text] += 1"],
  ["add", "lines = []; add = lambda: lines.append(1)", "add()"],
  ["who", "who = locals().get('text')", "return [*(who for _ in text)]"],
])("the data in %s does not vanish when it moves to the top level", (name, declared, body) => {
  const [old, next] = hoisted(declared, body) as [string, string];
  const actor = actorAfter(old, RUN);
  expect(actor.upgrade(next).lost).toMatchObject([{ name: `jobs.${name}` }]);
  expect(actor.upgrade(next, { drop: [`jobs.${name}`] }).lost).toEqual([]);
});

test("a migration moves it there, also under another name", () => {
  const [old, next] = hoisted("lines = []", "lines.append(1); return lines") as [string, string];
  const actor = actorAfter(old, RUN);
  const migrating = `${next.replaceAll("lines", "log")}
def move(variables): variables["log"] = variables["jobs"][1].lines.cell_contents
migrations = [move]`;
  expect(actor.upgrade(migrating).lost).toEqual([]);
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

test("a list does not vanish when a new global list takes its place", () => {
  const [old, next] = hoisted("heap = []", "import heapq; heapq.heappush(heap, 1)");
  const refused = actorAfter(old!, RUN).upgrade(next!.replace(/\bheap\b/g, "queue"));
  expect(refused.lost).toMatchObject([{ name: "jobs.heap" }]);
});

test("a variable may fall out of use if others lead to its data", () => {
  const version = (body: string) => `jobs, held = {}, []
def make(text):
    cart, calls = [], 0
    held.extend([cart, lambda: calls])
    def job(): ${body}
    return job`;
  const actor = actorAfter(version("nonlocal calls; calls += 1; cart.append(1)"), RUN);
  expect(actor.upgrade(version("held[0].append(2)")).lost).toEqual([]);
  expect(actor.run("jobs[1]()", "held[0], held[1]()")).toBe("([1, 2], 1)");
});
