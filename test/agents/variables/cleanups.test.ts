/** The wrappers of `await` and of `catch` blocks change neither what a program does, nor what an upgrade takes for the same function. */
import { expect, test } from "vitest";
import { agent, changed, shown, upgrade } from "./versions.ts";

const PACKAGE = `export function loader(rows) {
  return async () => { for await (const row of rows) await row; return rows.length; };
}`;

test("a package's closure is carried into the first version with a catch block", async () => {
  const program = (more: string) => ({
    "index.ts": agent(
      `import { loader } from "p"; const loaders = new Map();`,
      `loaders.set("a", loader([1, 2])); ${more}`,
      `await loaders.get("a")()`,
    ),
    "node_modules/p/index.js": PACKAGE,
  });
  const actor = await changed(program(""));
  const edit = `try { await ctx.ask("a/b/c", ""); } catch (error) { ctx.log.error(error); }`;
  expect(shown(await upgrade(actor, program(edit)))).toBe(2);
});

test.each([
  "try { return JSON.parse('['); } catch { return 2; }",
  "try { return JSON.parse('['); } catch (error) { if (!(error instanceof SyntaxError)) throw error; return Math.abs(2); }",
  "return Promise.reject(1).catch(async (n) => (await n) + 1);",
])("an unedited formula keeps its result in the first version with a shield: %s", async (code) => {
  const program = (more: string) => ({
    "index.ts": agent(
      `import { computed } from "p"; const total = computed(() => { ${code} });`,
      `total.value ??= await total.formula(); ${more}`,
      "total.value",
    ),
    "node_modules/p/index.js": "export const computed = (formula) => ({ formula });",
  });
  const actor = await changed(program(""));
  const next = await upgrade(actor, program("ctx.shield(() => 0);"));
  expect([next.report!.lost, shown(next)]).toEqual([[], 2]);
});

test.each([
  ["try { throw 1; } catch (e) { out.push(await await e); var kept = 2; } out.push(kept);", [1, 2]],
  ["a: for (const n of [1, 2]) try { throw n; } catch { out.push(n); continue a; }", [1, 2]],
  ["out.push((() => { try { return 1; } finally { return Math.abs(2); } })());", [2]],
  ["try {} finally { for await (const n of (0, [1, 2])) if (out.push(n)) break; }", [1]],
  [
    "try {} finally { for await (const n of await Promise.resolve([1, 2])) { out.push(n); } }",
    [1, 2],
  ],
  [
    "async function* g() { try { yield 1; } finally { for (const n of [2, 3]) out.push(await n); throw 4; } } const run = async () => { for await (const n of g()) throw n; }; try { await run(); } catch (n) { out.push(n); try { for await (const m of g()) throw m + 4; } catch (m) { out.push(m); } }",
    [2, 3, 1, 2, 3, 5],
  ],
  [
    "const g = (function* () { try { throw 1; } catch { out.push(yield yield 1); yield; yield* [3]; } })(); out.push(g.next().value, g.next(2).value); g.next(4);",
    [1, 2, 4],
  ],
  [
    "const g = (async function* () { try {} finally { for await (const n of yield) out.push(n), yield* 'a'; } })(); await g.next(); out.push((await g.next([1])).value); await g.next();",
    [1, "a"],
  ],
  [
    "out.push(await Promise.reject(1).catch((n) => ({ n })).then(null, ...[]).finally(await (() => 0)));",
    [{ n: 1 }],
  ],
  [
    "out.push({ n: 1, catch(f) { return f.call(this, 2); } }.catch(function (m) { return this.n + m; }));",
    [3],
  ],
])("%s", async (code, expected) => {
  const actor = await changed(agent("const out = [];", `ctx.shield(() => 0); ${code}`, "out"));
  expect(shown(actor)).toEqual(expected);
});
