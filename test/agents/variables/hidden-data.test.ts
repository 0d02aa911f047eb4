/** Edits after which data arrives whole, but where the new code would not find it. */
import { expect, test } from "vitest";
import { upgraded } from "./edited-programs.ts";
import { agent, changed, rename, shown, upgrade } from "./versions.ts";

test("code that turns to a new variable with the name of one with data is refused, until a rename", async () => {
  const cart = "export const items = [], count = () => items.length;";
  const program = (file: string) => ({
    "index.ts": agent(
      `import { items } from "./${file}.ts"; import { count } from "./cart.ts"; import { size } from "./orders.ts";`,
      "items.push(1)",
      "[items, count(), size()]",
    ),
    "cart.ts": cart,
  });
  const actor = await changed({ ...program("cart"), "orders.ts": "export const size = () => 0;" });
  const orders = "export const items = [], size = () => items.length;";
  const next = { ...program("orders"), "orders.ts": orders };
  expect((await upgrade(actor, next)).report!.lost).toMatchObject([
    { detail: expect.stringContaining(`"cart.ts:items": "orders.ts:items"`) as string },
  ]);
  const results = [
    await upgrade(actor, next, { renames: [rename("cart.ts:items", "orders.ts:items")] }),
    await upgrade(actor, next, { keep: ["items"] }),
    await upgrade(actor, { ...program("cart"), "orders.ts": orders }),
  ];
  expect(results.map((one) => [one.report!.lost, shown(one)])).toEqual([
    [[], [[1], 0, 1]],
    [[], [[], 1, 0]],
    [[], [[1], 1, 0]],
  ]);
  const there = [rename("cart.ts:items", "orders.ts:items")];
  const renames = [rename("orders.ts:items", "cart.ts:items")];
  const back = results[0]!.upgrade(actor.code, { renames, isRollback: true });
  const again = await upgrade(back, next, { renames: there });
  expect([back, again].map((one) => [one.report!.lost, shown(one)])).toEqual([
    [[], [[1], 1, 0]],
    [[], [[1], 0, 1]],
  ]);
});

test("a Map with data does not get a class that may change its keys, until a migration", async () => {
  const top = `«|class Lower extends Map { get(key) { return super.get(key.toLowerCase()); } }»
    const names = new «Map|Lower»(), empty = new «Map|Lower»();`;
  const rest = [`names.set("Ada", 1)`, `[names.get("ADA"), empty]`] as const;
  expect((await upgraded([top, ...rest])).report!.lost).toMatchObject([
    { name: "names", reason: "value" },
  ]);
  const migration = `«|export const migrations = [{ name: "a", run(v) {
    v.names = new Lower([...v.names].map(([key, one]) => [key.toLowerCase(), one])); } }];»`;
  const actor = await upgraded([top + migration, ...rest]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [1, []]]);
});

test("a rollback returns a variable to its file only if that loses nothing", async () => {
  const list = "export const items = [];";
  const items = (file: string) => `(await import("./${file}.ts")).items`;
  const program = (files: string[], filled: string[]) => ({
    "index.ts": agent(
      "",
      filled.map((one) => `${items(one)}.push("${one}");`).join(""),
      `[${files.map(items).join()}]`,
    ),
    "cart.ts": list,
    "orders.ts": list,
  });
  const [both, one] = [["cart", "orders"], ["cart"]];
  const back = async (filled: string[], files: string[], to = "cart.ts:items") => {
    const actor = await changed(program(both, filled));
    shown(actor);
    const renames = [rename("orders.ts:items", to)];
    return shown(await upgrade(actor, program(files, []), { renames, isRollback: true }));
  };
  await expect(back(both, one)).rejects.toThrow("can't be undone");
  const chain = [rename("orders.ts:items", "a.ts:items"), rename("a.ts:items", "cart.ts:items")];
  const moved = await changed(program(both, ["orders"]));
  shown(moved);
  await expect(
    upgrade(moved, program(one, []), { renames: chain, isRollback: true }),
  ).rejects.toThrow("can't be undone");
  expect([await back(both, both), await back(["orders"], one, "items")]).toEqual([
    [["cart"], ["orders"]],
    [["orders"]],
  ]);
});
