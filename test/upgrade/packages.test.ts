/** An upgrade carries the data of real packages, and leaves their caches. */
import { beforeAll, describe, expect, test } from "vitest";
import { checked } from "../agents/variables/checked.ts";
import { side } from "../support/edit-marks.ts";
import { type Changes, Running } from "../agents/variables/versions.ts";
import { built, expectToTakeEdit, installPackages, usedAndEdited } from "./package-agents.ts";
import { WITH_CACHES, WITH_DATA } from "./programs-with-caches.ts";
import { STATEFUL } from "./programs-with-data.ts";

beforeAll(installPackages);

test.each(Object.entries(WITH_CACHES))("an agent with %s takes an edit", expectToTakeEdit);

test("a running machine of xstate can be kept from an edit", async () => {
  const { actor, edited } =
    await usedAndEdited(`import { createActor, createMachine } from "xstate";
    const machine = createMachine({ initial: "open", states: { open: { on: { a: "paid" } }, paid: { on: { c: "first" } }, first: {} } });
    const order = createActor(machine).start();
    export function onMessage({ text }) { order.send({ type: text }); return order.getSnapshot().value; }`);
  expect(actor.upgrade(edited).report!.lost).toMatchObject([{ name: "order", reason: "changed" }]);
  const kept = actor.upgrade(edited, { keep: ["order"] });
  expect([kept.report!.lost, kept.ask("c")]).toEqual([[], "first"]);
});

describe("a renamed state of xstate", () => {
  const STATES = `initial: "open", states: { open: { on: { a: "«held|paid»" } }, «held|paid»: { on: { b: "done" } }, done: {} }`;
  const top = (states = STATES) =>
    `import { createActor, createMachine } from "xstate"; const machine = createMachine({ ${states} });`;
  const START = "createActor(machine).start()";
  /** The declaration, and the place of the running machine. */
  const HOLDERS = [
    [`let order = ${START}`, "order"],
    ["let order", "order"],
    [`const all = { a: ${START} }`, "all.a"],
    ["const all = {}", "all.a"],
  ] as const;
  type Holder = (typeof HOLDERS)[number];
  const running = ([declaration, order]: Holder = HOLDERS[0]) => `${top()} ${declaration};
    export function onMessage({ text }) { (${order} ??= ${START}).send({ type: text }); return ${order}.getSnapshot().value; }`;
  const rebuilding = (
    holder: Holder,
    state: string,
  ) => `${running(holder)} «|export const migrations = [{ name: "m", select: "${holder[1]}.getPersistedSnapshot()",
    run(x, old) { x.${holder[1]} = createActor(machine, { snapshot: { ...old, value: "${state}" } }).start(); } }];»`;

  async function renamed(source: string, changes?: Changes) {
    const actor = new Running(await built(side(source, 0)));
    actor.ask("a");
    return actor.upgrade(await built(side(source, 1)), changes);
  }

  test("can be kept", async () => {
    const actor = await renamed(running(), { keep: ["order"] });
    expect([actor.report!.lost, actor.ask("?"), actor.ask("b")]).toEqual([[], "held", "done"]);
  });

  test.for(HOLDERS)(
    "can be migrated with select and the new definition, case %#",
    async (holder) => {
      const actor = await renamed(rebuilding(holder, "paid"), { drop: ["machine"] });
      const later = actor.upgrade(actor.code);
      expect([...actor.report!.lost, ...later.report!.lost]).toEqual([]);
      expect([later.ask("?"), later.ask("b")]).toEqual(["paid", "done"]);
    },
  );

  test("is refused if a migration restores the old state", async () => {
    const upgrading = renamed(rebuilding(HOLDERS[0], "held"), { drop: ["machine"] });
    await expect(upgrading).rejects.toThrow("its machine lacks");
  });

  test("is refused if a migration leaves the running machine as it is", async () => {
    const source = `${running()} «|export const migrations = [{ name: "m", run(x) { x.order.id; } }];»`;
    await expect(renamed(source, { drop: ["machine"] })).rejects.toThrow("its machine lacks");
  });

  test.for([STATES, `initial: "outer", states: { outer: { on: { x: {} }, ${STATES} } }`])(
    "is refused while a snapshot has it, case %#",
    async (states) => {
      const { report } = await renamed(`${top(states)} let snapshot;
      export function onMessage({ text }) { const order = createActor(machine, { snapshot }).start(); order.send({ type: text }); snapshot = order.getPersistedSnapshot(); }`);
      expect(report!.lost[0]!.detail).toContain("snapshot.value");
    },
  );
});

test("a stored tool follows the edit of its dropped table, although its schema has filled a cache", async () => {
  const { actor, edited } = await usedAndEdited(`import { z } from "zod";
    const tools = { pay: { text: "first", schema: z.object({ n: z.number() }) } }; let pending;
    export function onMessage() { pending ??= [tools.pay, tools.pay.schema.parse({ n: 1 })]; return pending[0].text; }`);
  const next = actor.upgrade(edited, { drop: ["tools"] });
  expect([next.report!.lost, next.ask()]).toEqual([[], "second"]);
});

test("a renamed key of the state of LangGraph is refused while a checkpoint has it", async () => {
  const { actor, edited } =
    await usedAndEdited(`import { Annotation, MemorySaver, StateGraph } from "@langchain/langgraph/web";
    const State = Annotation.Root({ text: Annotation(), first: Annotation({ reducer: (a, b) => a + b, default: () => "" }) });
    const graph = new StateGraph(State).addNode("add", ({ text }) => ({ first: text })).addEdge("__start__", "add").compile({ checkpointer: new MemorySaver() });
    export const onMessage = async ({ text }) => (await graph.invoke({ text }, { configurable: { thread_id: "t" } })).first;`);
  expect(actor.upgrade(edited).report!.lost).toMatchObject([
    { name: "graph", detail: expect.stringContaining("has a checkpoint") as string },
  ]);
  expect(actor.upgrade(edited, { keep: ["graph"] }).report!.lost).toEqual([]);
});

test("a renamed node of LangGraph is refused if a thread may wait for it", async () => {
  const { actor, edited } =
    await usedAndEdited(`import { Annotation, MemorySaver, StateGraph } from "@langchain/langgraph/web";
    const graph = new StateGraph(Annotation.Root({ text: Annotation() })).addNode("first", () => ({ text: "sent" })).addEdge("__start__", "first")
      .compile({ checkpointer: new MemorySaver(), interruptBefore: ["first"] });
    export const onMessage = async ({ text }) => (await graph.invoke({ text }, { configurable: { thread_id: "t" } })).text;`);
  expect(actor.upgrade(edited).report!.lost).toMatchObject([
    { name: "graph", detail: expect.stringContaining("Leave an old node") as string },
  ]);
});

test("a pipeline of RxJS with a new operator can be dropped, but not kept", async () => {
  const { actor, edited } = await usedAndEdited(`import { map, Subject } from "rxjs";
    const input = new Subject(), out = [];
    input.pipe(...[..."first"].map((letter) => map((text) => text + letter))).subscribe((text) => out.push(text));
    export function onMessage({ text }) { input.next(text); return out.join(); }`);
  expect(new Running(actor.code).upgrade(edited, { keep: ["input"] }).report!.lost).toMatchObject([
    { name: "input" },
  ]);
  const next = actor.upgrade(edited, { drop: ["input"] });
  expect(next.report!.lost).toEqual([]);
  expect(next.ask("z")).toMatch(/first,zsecond$/);
});

test("a state of valtio takes an edit after a snapshot", async () => {
  const { actor, edited } = await usedAndEdited(`import { proxy, snapshot } from "valtio/vanilla";
    const state = proxy({ moves: [], title: "first" });
    export function onMessage({ text }) { state.moves.push({ text }); const { title, moves } = snapshot(state); return title + moves.map(({ text }) => text); }`);
  const next = actor.upgrade(edited);
  expect([next.report!.lost, next.ask("c")]).toEqual([[], "seconda,b,c"]);
});

test("the refusal for a store of redux with another form offers no keep", async () => {
  const source = (empty: string): string => `import { createStore } from "redux";
    const store = createStore((state = ${empty}, { id }) => (id ? Object.assign(${empty}, state, [id]) : state));
    export const onMessage = ({ text }) => store.dispatch({ type: "add", id: text }).id;`;
  const actor = new Running(await built(source("[]")));
  actor.ask("a");
  expect(actor.upgrade(await built(source("{}"))).report!.lost).toMatchObject([
    { name: "store", reason: "value", detail: expect.stringContaining("is an array") as string },
  ]);
});

test("an edited formula is refused while its result is stored", async () => {
  const { actor, edited } = await usedAndEdited(`import { atom, createStore } from "jotai/vanilla";
    import { computed, signal } from "@preact/signals-core";
    const WORD = String("first"), store = createStore(), count = atom(0), texts = signal([""]);
    const label = atom((get) => get(count) + "first"), joined = computed(() => texts.value.map(() => WORD).join());
    export function onMessage() { store.set(count, 1); return store.get(label) + joined.value; }`);
  expect(
    actor
      .upgrade(edited)
      .report!.lost.map(({ name }) => name)
      .toSorted(),
  ).toEqual(["joined", "store"]);
  const next = actor.upgrade(edited, { drop: ["joined"], keep: ["store"] });
  expect([next.report!.lost, next.ask()]).toEqual([[], "1firstsecond"]);
});

test("a document of yjs that is kept has the part that the edit adds", async () => {
  const source = (
    more: string,
  ): string => `import * as Y from "yjs"; const doc = new Y.Doc(), body = doc.getText("body");
    ${more && `const notes = doc.getArray("notes");`}
    export function onMessage({ text }) { body.insert(0, text); ${more}; return JSON.stringify(doc); }`;
  const actor = new Running(await built(source("")));
  actor.ask("a");
  const kept = actor.upgrade(await built(source("notes.push([1])")), { keep: ["doc", "body"] });
  expect([kept.report!.lost, kept.ask("b")]).toEqual([[], '{"body":"ba","notes":[1]}']);
});

const usedWith = ([top, write, read]: (typeof STATEFUL)[string]) =>
  usedAndEdited(`${top}
    export async function onMessage({ text }) { console.log("first"); ${write}; return JSON.stringify(${read}); }`);

test.each(Object.entries({ ...STATEFUL, ...WITH_DATA }))(
  "the data of %s outlives an edit and its rollback",
  async (name, program) => {
    const { actor, edited } = await usedWith(program);
    const upgraded = actor.upgrade(edited);
    // That graph keeps the old description of its tool.
    const notes = name.includes("graph that a handler") ? [{ name: "agent" }] : [];
    expect(upgraded.report).toMatchObject({ lost: [], notes });
    expect(upgraded.ask("c")).toBe(actor.ask("c"));
    const back = upgraded.upgrade(actor.code, { isRollback: true });
    expect(back.report!.lost).toEqual([]);
    expect(back.ask("d")).toBe(actor.ask("d"));
  },
);

// Follows those tests, so that its builds are still cached.
test("an upgrade that would lose a graph that a handler has made, with its checkpoints is refused", async () => {
  const { actor, edited } = await usedWith(
    WITH_DATA["LangGraph with a graph that a handler has made"]!,
  );
  const empty = new Running(actor.code).upgrade(edited);
  expect(checked(actor.solo, empty.solo, empty.report!).lost).toContainEqual(
    expect.objectContaining({ name: "agent" }),
  );
});

test.each(["ajv", "immutable", "nanostores", "yjs"])(
  "the caches of %s don't stop a rollback to code without it",
  async (name) => {
    const [top, write, read] = STATEFUL[name]!;
    const [, imports, rest] = /^(import [^;]*;)([^]*)/.exec(top)!;
    const actor = new Running(
      await built(
        `${imports!} export function onMessage({ text }) { ${rest!} ${write}; return JSON.stringify(${read}); }`,
      ),
    );
    actor.ask("a");
    const back = actor.upgrade(await built("export function onMessage() {}"), { isRollback: true });
    const fixed = back.upgrade(actor.code);
    expect([back.report!.lost, fixed.report!.lost, fixed.ask("b")]).toEqual([
      [],
      [],
      actor.ask("b"),
    ]);
  },
);

test.for([
  [`import { Record } from "immutable"; const Row = Record({ a: 1«|, b: 2» });`, "Row()"],
  [
    `import { Record } from "immutable"; class Row extends Record({ a: 1«|, b: 2» }) {}`,
    "new Row()",
  ],
  [
    `import Ajv from "ajv"; const ajv = new Ajv(), S = { properties: { a: true«|, b: false» } };`,
    "ajv.validate(S, { b: 1 })",
  ],
  [
    `import Ajv from "ajv"; const ajv = new Ajv().addSchema({ properties: { a: true«|, b: false» } }, "s");`,
    "ajv.validate('s', { b: 1 })",
  ],
  [
    `import Ajv from "ajv"; const S = { properties: { a: true«|, b: false» } }; let check;`,
    "(check ??= new Ajv().compile(S))({ b: 1 })",
  ],
  [
    `import memoize from "lodash/memoize"; const S = { a: 1«|, b: 2» }, keys = memoize((one) => Object.keys(one));`,
    "keys(S)",
  ],
  [
    `import { createSelector } from "@reduxjs/toolkit"; const S = { a: 1«|, b: 2» }, keys = createSelector([(one) => one], (one) => Object.keys(one));`,
    "keys(S)",
  ],
  [
    `import { computed, reactive } from "@vue/reactivity"; const S = reactive({ a: 1«|, b: 2» }), keys = computed(() => Object.keys(S));`,
    "keys.value",
  ],
  [
    `import { z } from "zod"; const S = z.object({ a: z.number()«|, b: z.number()» });`,
    "S.parse({ a: 1, b: 2 })",
  ],
  [
    `import H from "handlebars/dist/cjs/handlebars"; const f = H.compile("{{a}}", { strict: true«|, noEscape: true» });`,
    "f({ a: '<' })",
  ],
  [
    `import Fuse from "fuse.js"; const f = new Fuse(["abcd"], { distance: 9«|, threshold: 0» });`,
    "f.search('abd')",
  ],
  [
    `import { createActor, createMachine } from "xstate"; const m = createMachine({ initial: "a", states: { a: { on: { x: "a"«|, y: "b"» } }, b: {} } });`,
    "createActor(m).start().getSnapshot().can({ type: 'y' })",
  ],
] as const)(
  "a package does not miss a new field of a definition that it read on first use: %s",
  async ([top, view]) => {
    const source = `${top} export const onMessage = () => JSON.stringify(${view});`;
    const actor = new Running(await built(side(source, 0)));
    actor.ask("a");
    const edited = await built(side(source, 1));
    let next = actor.upgrade(edited);
    const drop = next.report!.lost.map(({ name }) => name);
    expect(actor.upgrade(edited, { keep: drop }).report!.lost).toEqual([]);
    if (drop.length > 0) next = actor.upgrade(edited, { drop });
    expect([next.report!.lost, next.ask("a")]).toEqual([[], new Running(edited).ask("a")]);
  },
);

test("a row gains a field although a store has it as a key", async () => {
  const source = `import { createStore } from "zustand/vanilla"; const TEA = { a: 1«|, b: 2» }, store = createStore(() => ({}));
    export function onMessage({ text }) { if (text === "a") store.setState({ cart: new Map([[TEA, 3]]) }); return JSON.stringify([...store.getState().cart]); }`;
  const actor = new Running(await built(side(source, 0)));
  actor.ask("a");
  const next = actor.upgrade(await built(side(source, 1)));
  expect([next.report!.lost, next.ask("b")]).toEqual([[], '[[{"a":1,"b":2},3]]']);
});

test("a migration replaces the collection of a removed package", async () => {
  const source = `«import { List } from "immutable"; let rows = List();|let rows = [];
    export const migrations = [{ name: "m", select: "rows.toArray()", run(x, all) { x.rows = all; } }];»
    export function onMessage({ text }) { «rows = |»rows.push(text); return [...rows].join(); }`;
  const actor = new Running(await built(side(source, 0)));
  actor.ask("a");
  const next = actor.upgrade(await built(side(source, 1)));
  expect([next.report!.lost, next.ask("b")]).toEqual([[], "a,b"]);
});

test("a new default in a schema of zod causes a warning", async () => {
  const source = `import { z } from "zod"; const rows = [], Row = z.object({ name: z.string()«|, tags: z.array(z.string()).default([])» });
    export function onMessage({ text }) { rows.push(Row.parse({ name: text })); }`;
  const actor = new Running(await built(side(source, 0)));
  actor.ask("a");
  expect(actor.upgrade(await built(side(source, 1))).report).toMatchObject({
    lost: [],
    notes: [{ name: "rows" }],
  });
});
