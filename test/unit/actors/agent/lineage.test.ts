import { expect, test } from "vitest";
import {
  changesBetween,
  type Descendant,
  lineageAfter,
} from "../../../../src/actors/agent/lineage.ts";
import {
  type UpgradeSettings,
  upgradeSchema,
} from "../../../../src/actors/agent/upgrade-settings.ts";

let id = 0;

function deployed(
  before: Descendant | undefined,
  upgrade: UpgradeSettings,
  migrations: string[] = [],
): Descendant {
  id++;
  return {
    id,
    manifest: { upgrade },
    migrations,
    lineage: before && lineageAfter(before, `v${id}`, upgrade),
  };
}

const first = deployed(undefined, {});
const second = deployed(first, { rename: { history: "turns" }, drop: ["cache"] }, ["split"]);
const third = deployed(second, { rename: { history: "turns" } }, ["split"]);
const fourth = deployed(third, { rename: { turns: "log" }, drop: ["socket"] }, ["split"]);

test("an actor that has slept gets the lines of all versions, between their migrations", () => {
  expect(changesBetween(first, fourth)).toEqual({
    renames: [
      { from: "history", to: "turns", beforeMigration: 0 },
      { from: "turns", to: "log", beforeMigration: 1 },
    ],
    drop: ["cache", "socket"],
    keep: [],
    isRollback: false,
  });
});

test("a rename that stays in the manifest is not applied again, but a drop is", () => {
  expect(changesBetween(second, third).renames).toEqual([]);
  expect(changesBetween(fourth, deployed(fourth, fourth.manifest.upgrade)).drop).toEqual([
    "socket",
  ]);
});

test("a rollback undoes the renames in reverse, and drops nothing", () => {
  expect(changesBetween(fourth, first)).toMatchObject({
    renames: [
      { from: "log", to: "turns" },
      { from: "turns", to: "history" },
    ],
    isRollback: true,
  });
  expect(changesBetween(fourth, second).drop).toEqual([]);
});

test("a rollback undoes the rename of a field whose new name lacks its owner", () => {
  const renamed = deployed(first, { rename: { "Cart.items": "lines" } });
  expect(changesBetween(renamed, first).renames).toContainEqual({
    from: "Cart.lines",
    to: "Cart.items",
    beforeMigration: 0,
  });
});

test("an actor that stayed on a version that was taken back finds the next one", () => {
  const mended = deployed(first, { rename: { history: "chat" } });
  expect(changesBetween(second, mended).renames).toMatchObject([
    { from: "turns", to: "history" },
    { from: "history", to: "chat" },
  ]);
});

test("a rollback to another branch leaves out the renames that both have", () => {
  const [bad, mended] = [{}, { c: "d" }].map((more) =>
    deployed(first, { rename: { a: "b", ...more, "*.x": "*.y" } }),
  );
  expect(changesBetween(mended!, bad!).renames.map(({ from }) => from)).toEqual([
    "*.y",
    "d",
    "*.x",
  ]);
});

test("no rename has the placeholder of a refusal, which would rewrite stored fields", () => {
  const accepts = (to: string): boolean =>
    upgradeSchema.safeParse({ rename: { "*.a": to } }).success;
  expect(["*.b", "*.NEW_NAME"].map(accepts)).toEqual([true, false]);
});

test("a rename without an edit reaches a copy at a waypoint, and is not undone for the same code", () => {
  const [old, same] = [{ id: 1 }, { id: 2 }].map((one) => ({ ...one, manifest: { upgrade: {} } }));
  const upgrade = { rename: { "*.cents": "*.amount" }, drop: ["draft"] };
  const late = {
    id: 3,
    manifest: { upgrade: {} },
    lineage: lineageAfter(same!, "v", upgrade, { spared: [2] }),
  };
  expect(changesBetween(same!, late)).toMatchObject({ renames: [{ from: "*.cents" }], drop: [] });
  expect(changesBetween(late, same!).renames).toEqual([]);
  expect(changesBetween(late, old!).renames).toMatchObject([{ from: "*.amount" }]);
});
