/** Random renames and moves among variables of the same names, in both directions. */
import { test } from "vitest";
import { roundsOr } from "../../support/rounds.ts";
import { type Language, type Layout, namesIn, expectRenames } from "./random-renames.ts";
import { build, Running } from "./versions.ts";

const { rounds, seed, timeout } = roundsOr({ rounds: 4, seed: 1, timeout: 120_000 });
const files = ["a.ts", "b.ts"];
const built = new WeakMap<Layout, ReturnType<typeof build>>();

function codeOf(layout: Layout) {
  const lists = (file: string) => {
    const names = namesIn(layout, file);
    return `${names.map((name) => `const ${name} = [];`).join("")} export const ${file[0]} = () => ({ file: "${file}", ${names.join()} });`;
  };
  const index = `import { a } from "./a.ts"; import { b } from "./b.ts";
export function onMessage({ text }) {
  const [file, name, value] = text.split(":");
  const list = (file === "a.ts" ? a : b)()[name];
  if (value) list.push(Number(value));
  return JSON.stringify(list);
}`;
  const sources = {
    "index.ts": index,
    ...Object.fromEntries(files.map((one) => [one, lists(one)])),
  };
  return built.getOrInsertComputed(layout, () => build(sources));
}

const typescript: Language = {
  files,
  async start(first) {
    let actor = new Running(await codeOf(first));
    return {
      append: (id, value) => actor.ask(`${id}:${value}`),
      read: (id) => JSON.parse(actor.ask(id)) as number[],
      async upgrade(layout, changes) {
        try {
          actor = actor.upgrade(await codeOf(layout), changes);
        } catch (error) {
          if (String(error).includes("can't be undone")) return false;
          throw error;
        }
        return actor.report!.lost.length === 0;
      },
    };
  },
};

test(
  "data follows its variable through renames and moves, or the upgrade is refused",
  { timeout },
  () => expectRenames(typescript, seed, rounds),
);
