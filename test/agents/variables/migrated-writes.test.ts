/** A handler's write stays written when a migration moves or converts it to the new first value. */
import { expect, test } from "vitest";
import { side } from "../../support/edit-marks.ts";
import { agent, changed, shown, upgrade } from "./versions.ts";

const PROMPT = "You are a patient assistant of a small bookshop.";

/** `«a|b»` in `top` is `a` in the version with the migration, and `b` in the one after it. Returns what `p` is then. */
async function afterLaterEdit(old: string, write: string, migration: string, top: string) {
  const list = `export const migrations = [{ name: "one", ${migration} }];`;
  let actor = await changed(agent(old, write, "0"));
  for (const index of [0, 1]) {
    actor = await upgrade(actor, agent(side(top, index) + list, "", "p"));
    expect(actor.report!.lost).toEqual([]);
  }
  return shown(actor);
}

const SHARE = "const p = { share: «false|true» };";
const move = (value: string) => `run(v) { v.p = { share: ${value} }; delete v.old; }`;

test.for([
  ["moved", "let old = false;", "old = false", move("v.old"), SHARE, { share: false }],
  ["converted", "let old = 'on';", "old = 'off'", move("v.old === 'on'"), SHARE, { share: false }],
  [
    "converted from a deletion",
    "const old = new Set(['share']);",
    "old.clear()",
    move("v.old.has('share')"),
    SHARE,
    { share: false },
  ],
  [
    "selected",
    "let old = true;",
    "old = false",
    `select: "old", run(v, old) { v.p = { share: old }; delete v.old; }`,
    SHARE,
    { share: false },
  ],
  [
    "moved to a variable",
    "const old = { limit: 5 };",
    "old.limit = 7",
    "run(v) { v.p = v.old.limit; delete v.old; }",
    "let p = «7|9»;",
    7,
  ],
  [
    "read from a chosen row",
    "const PLANS = [{ id: 'free' }, { id: 'pro' }]; let old;",
    "old = PLANS[0]",
    "run(v) { v.p = v.old.id; v.PLANS.length; delete v.old; }",
    "const PLANS = [{ id: 'free' }, { id: 'pro' }]; let p = «'free'|'pro'»;",
    "free",
  ],
  [
    "copied with its object",
    "let p = { share: false, n: 100 };",
    "p.share = false",
    "run(v) { v.p = { ...v.p }; }",
    "let p = { share: «false|true», n: «100|200» };",
    { share: false, n: 200 },
  ],
  [
    "moved to a field that was unwritten",
    "let old = true; const p = { share: false, dark: false };",
    "old = p.share",
    "run(v) { v.p.share = v.old; delete v.old; }",
    "const p = { share: «false|true», dark: «false|true» };",
    { share: false, dark: true },
  ],
  [
    "moved to a field whose default the same version edits",
    "let old = 5; const p = { limit: 7, dark: false };",
    "old = p.limit",
    "run(v) { Object.assign(v.p, { x: 2, y: 3 }); v.p.limit = v.old; delete v.old; }",
    "const p = { limit: «8|9», dark: true };",
    { limit: 7, dark: true, x: 2, y: 3 },
  ],
  [
    "moved beside a variable that the migration only reads",
    "let old = 0, p = false;",
    "old = p + 3",
    "run(v) { v.n = v.old + v.p; delete v.old; }",
    "let n = 0, p = «false|true»; n += 0;",
    true,
  ],
  [
    "put over a copy of the defaults",
    "let old = true; const D = { share: false };",
    "old = D.share",
    "run(v) { v.p = { ...v.D, share: v.old }; delete v.old; }",
    SHARE,
    { share: false },
  ],
  [
    "converted into a variable that was unwritten",
    "let old = 1, p = 5000;",
    "old = p / 1000",
    "run(v) { v.p = v.old * 1000; delete v.old; }",
    "let p = «5000|9000»;",
    5000,
  ],
  [
    "converted to a multiple of an unwritten number",
    "const old = { version: 1, plan: 'free' };",
    "old.plan = 'pro'",
    "run(v) { v.p = v.old.plan === 'pro' ? 100 : 5; delete v.old; }",
    "let p = «100|50»;",
    100,
  ],
  [
    "moved beside unwritten values",
    `let old = 0, model = "small", heat = 0.5; const prompt = "${PROMPT}";`,
    "old = [model, heat, prompt].length",
    `run(v) { v.p = { n: v.old, model: v.model, heat: v.heat, prompt: "${PROMPT}!" }; delete v.old; }`,
    `const p = { n: «3|4», model: «"small"|"large"», heat: «0.5|0.7», prompt: «"${PROMPT}!"|"Be brief."» };`,
    { n: 3, model: "large", heat: 0.7, prompt: "Be brief." },
  ],
] as const)(
  "a write stays written through a migration: %s",
  async ([, old, write, migration, top, data]) => {
    expect(await afterLaterEdit(old, write, migration, top)).toEqual(data);
  },
);

test("a moved value takes later edits in an actor that has not written it", async () => {
  const data = await afterLaterEdit(
    "let old = false, n = 0;",
    "n += old + 1",
    move("v.old"),
    `${SHARE} let n = 0; n += 0;`,
  );
  expect(data).toEqual({ share: true });
});

test("a system prompt takes later edits after a migration has given each row a field", async () => {
  const data = await afterLaterEdit(
    "let p = [{ role: 'system', content: 'a' }];",
    "p.push({ role: 'user', content: 'hi' })",
    "run(v) { v.p = v.p.map((row) => ({ ...row, pinned: false })); }",
    "let p = [{ role: 'system', content: «'a'|'b'», pinned: false }];",
  );
  expect(data).toMatchObject([{ content: "b" }, { content: "hi" }]);
});

test.for([150, 400, 700])(
  "a migration may make %i new keys after it has read an edited object",
  async (count) => {
    const data = await afterLaterEdit(
      "let p = { limit: 1, rows: [] };",
      `for (let i = 0; i < ${count}; i++) p.rows.push(i)`,
      "run(v) { const byId = {}; for (const row of v.p.rows) byId['id' + row] = row; v.p = { limit: 2, rows: [], byId }; }",
      "let p = { limit: 2, rows: [], byId: {} };",
    );
    expect(data).toHaveProperty(`byId.id${count - 1}`, count - 1);
  },
);

test.for([
  ["en", "DE", "v.p = [v.old.toLowerCase()]"],
  ["en", "DE", "v.p[0] = v.old.toLowerCase()"],
  ["de", "de", "v.p = [v.old]"],
  ["de", "de", "v.p[0] = v.old"],
])(
  "an edit of a list into which a migration has converted a write is refused: %s, %s, %s",
  async ([was, written, move]) => {
    const version = (first: string) =>
      agent(
        `let p = ["${first}"]; export const migrations = [{ name: "one", run(v) { ${move}; delete v.old; } }];`,
        "",
        "p",
      );
    const before = await changed(agent(`let old = '', p = ['${was}'];`, `old = '${written}'`, "p"));
    const { report } = await upgrade(await upgrade(before, version("de")), version("es"));
    expect(report!.lost).toMatchObject([{ name: "p" }]);
  },
);
