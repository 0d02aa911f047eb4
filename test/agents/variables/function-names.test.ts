/** The `name` of a function or class, which programs use as a key. */
import { expect, test } from "vitest";
import { side, upgraded } from "./edited-programs.ts";
import { agent, changed, shown, upgrade } from "./versions.ts";

const DECLARED = `function search() {} const find = () => {}, look = function () {}, own = function inner() {};
  class Cart { static key = this.name; static empty() { return new Cart(); } } class Plain {}
  class Named { static name() { return Named; } }
  const names = [early.name, search.name, find.name, look.name, own.name, Cart.key, Cart.empty().constructor.name, Plain.name, typeof Named.name];
  function early() {}`;
const NAMES = ["early", "search", "find", "look", "inner", "Cart", "Cart", "Plain", "function"];

test("functions and classes have the names that the author wrote, in each kind of file", async () => {
  const actor = await changed({
    "index.ts": agent(
      `import a from "./a.ts"; import b from "./b.cjs"; ${DECLARED}`,
      "",
      `[a, b, (await import("./c.ts")).default, names]`,
    ),
    "a.ts": `${DECLARED} export default names;`,
    "b.cjs": `${DECLARED} module.exports = names;`,
    "c.ts": `${DECLARED} export default names;`,
  });
  expect(shown(actor)).toEqual([NAMES, NAMES, NAMES, NAMES]);
});

test("data under the name of a class is found after the class begins to refer to itself", async () => {
  const top = "class Cart { «|static empty = () => new Cart();» } const counts = new Map();";
  const key = "new Cart().constructor.name";
  const actor = await upgraded([top, `counts.set(${key}, 1)`, `counts.get(${key})`]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], 1]);
});

test("an actor with data under a name from the bundler is refused, and the line keeps the name", async () => {
  const line = `Object.defineProperty(Cart, "name", { value: "_Cart" })`;
  const program = (change: string) =>
    agent(`class Cart {} «${line};|» const data = {};`, change, "data[`${Cart.name}:1`] ?? data");
  const stores = program("data[`${Cart.name}:1`] = 7");
  const actor = await changed(side(stores, 0));
  await expect(upgrade(actor, side(stores, 1))).rejects.toThrow(line);
  expect(shown(await upgrade(actor, `${side(stores, 1)} ${line}`))).toBe(7);
  const other = program("data.text = `a ${Cart.name}`");
  expect(shown(await upgrade(await changed(side(other, 0)), side(other, 1)))).toEqual({
    text: "a _Cart",
  });
});
