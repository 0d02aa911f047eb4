/** Rows with equal values that differ only in their code. */
import { expect, test } from "vitest";
import { upgraded } from "./edited-programs.ts";
import { shown } from "./versions.ts";

const MAKERS = `export const ones = (n = 0) => ({ run: () => (n += 1) }), tens = (n = 0) => ({ run: () => (n += 10) });
  export const by = (step, n = 0) => ({ run: () => (n += step) });
  export const via = (step, n = 0) => ({ run: () => (n = step(n)) }), bare = (step, n = 0) => () => (n = step(n));
  export const noop = () => {}, loud = (log, n = 0) => ({ run: () => (log(), (n += 1)) }), fives = (log, n = 0) => ({ run: () => (log(), (n += 5)) });
  export class Ones { n = 0; run() { return (this.n += 1); } } export class Tens { n = 0; run() { return (this.n += 10); } }`;
const RUN = "rows.map((one) => (one.run ?? one).call(one))";
const edited = (rows: string, keep: string[] = []) =>
  upgraded([`${MAKERS} const rows = [${rows}];`, RUN, `m.text || ${RUN}`], { keep });

test.for([
  ["«new Ones(), new Tens()|new Tens(), new Ones()»", [20, 2]],
  ["by(«1|2»), by(«10|20»)", [3, 30]],
  ["bare((n) => n + «1|2»), bare((n) => n + 10)", [3, 20]],
  ["bare((n) => n + «1|2»), bare((n) => n + «10|20»)", [3, 30]],
] as const)("each keeps its own data: %s", async ([rows, values]) => {
  const actor = await edited(rows);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], values]);
});

// The check can't tell these rows apart.
test.for([
  "«ones(), tens()|tens(), ones()»",
  "«by(1), by(10)|by(10), by(1)»",
  "«ones(), tens()|tens(), by(5)»",
  "«loud(noop), tens()|fives(noop), tens()»",
  "«via((n) => n + 1), via((n) => n + 10)|via((n) => n + 10), via((n) => n + 1)»",
  "«bare((n) => n + 1), bare((n) => n + 10)|bare((n) => n + 10), bare((n) => n + 1)»",
])("a row does not get the data of one with other code: %s", async (rows) => {
  expect((await edited(rows)).report!.lost).toMatchObject([{ name: "rows" }]);
  const kept = await edited(rows, ["rows"]);
  expect([kept.report!.lost, shown(kept)]).toEqual([[], [2, 20]]);
});
