/** The `name` of a function or class, which programs use as a key. */
import { expect, test } from "vitest";
import { side } from "../../support/edit-marks.ts";
import { upgraded } from "./edited-programs.ts";
import { agent, changed, shown, upgrade } from "./versions.ts";

const DECLARED = `function search() {} const find = () => {}, look = function () {}, own = function inner() {};
  class Cart { static key = this.name; static empty() { return new Cart(); } } class Plain {}
  const keep = () => {}; class Shown { @keep show() { return Shown; } } class Named { static name() { return Named; } }
  const names = [early.name, search.name, find.name, look.name, own.name, Cart.key, Cart.empty().constructor.name, Plain.name, Shown.name, typeof Named.name];
  function early() {}`;
const NAMES = [
  "early",
  "search",
  "find",
  "look",
  "inner",
  "Cart",
  "Cart",
  "Plain",
  "Shown",
  "function",
];

test("functions and classes have the names that the author wrote, in each kind of file", async () => {
  const actor = await changed({
    "index.ts": agent(
      `import a from "./a.ts"; import b from "./b.cts"; ${DECLARED}`,
      "",
      `[a, b, (await import("./c.ts")).default, names]`,
    ),
    "a.ts": `${DECLARED} export default names;`,
    "b.cts": `${DECLARED} module.exports = names;`,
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

/** The first member stands for the name that an earlier release has left. */
const MEMBER = `static name = "_Cart"`;
const CART = `class Cart { «${MEMBER};|» static key = this.name; static all = {}; } const data = {};`;

test.each([
  ["data[Cart.key] = 7", "data[Cart.key]"],
  ["Cart.all[`${Cart.name}_count`] = 7", "Cart.all[`${Cart.name}_count`]"],
  [
    "globalThis.keys = new Map([[Cart.name.toLowerCase(), 7]])",
    "keys.get(Cart.name.toLowerCase())",
  ],
])(
  "an actor with data under a name from the bundler is refused, and the line keeps the name: %s",
  async (change, view) => {
    const program = agent(CART, change, `data && ${view}`);
    const actor = await changed(side(program, 0));
    await expect(upgrade(actor, side(program, 1))).rejects.toThrow(MEMBER);
    expect(shown(await upgrade(actor, `${side(program, 0)} // edited`))).toBe(7);
  },
);

test("a name may change if no data has it, and so may the function that a variable refers to", async () => {
  const top = `${CART} function v1() {} function v2() {} const parse = «v1|v2», table = { [Cart.name]: parse };`;
  const actor = await upgraded([top, `data.add_to_cart = "/v1/"`, "Object.keys(table)"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], ["Cart"]]);
});

test("a program with exportState keeps the names of the bundler", async () => {
  const top = `class Cart { static empty = () => new Cart(); }
    export const exportState = () => "", importState = () => {};`;
  expect(shown(await changed(agent(top, "", "Cart.name")))).toBe("_Cart");
});
