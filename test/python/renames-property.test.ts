/** Random renames and moves among variables of the same names, in both directions. */
import { test } from "vitest";
import {
  type Language,
  type Layout,
  namesIn,
  expectRenames,
} from "../agents/variables/random-renames.ts";
import { roundsOr } from "../support/rounds.ts";
import { PythonActor } from "./guest.ts";

const { rounds, seed, timeout } = roundsOr({ rounds: 4, seed: 1, timeout: 120_000 });
const files = ["state.py", "other.py"];

function programOf(layout: Layout) {
  const lists = (file: string) => namesIn(layout, file).map((name) => `${name} = []\n`);
  return {
    "agent.py": "import state, other",
    ...Object.fromEntries(files.map((file) => [file, lists(file).join("")])),
  };
}

const python: Language = {
  files,
  async start(first) {
    const actor = new PythonActor(programOf(first));
    const list = (id: string) => id.replace(".py:", ".");
    return {
      append: (id, value) => actor.run(`${list(id)}.append(${value})`),
      read: (id) => JSON.parse(actor.run(list(id))) as number[],
      async upgrade(layout, changes) {
        try {
          return actor.upgrade(programOf(layout), changes).lost.length === 0;
        } catch (error) {
          if (String(error).includes("can't be undone")) return false;
          throw error;
        }
      },
    };
  },
};

test(
  "data follows its variable through renames and moves, or the upgrade is refused",
  { timeout },
  () => expectRenames(python, seed, rounds),
);
