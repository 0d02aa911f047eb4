/** Popular packages that hold state. For each: the top level, what a handler does with `text`, and an expression that shows the data. */
export const STATEFUL: Readonly<
  Record<string, readonly [top: string, write: string, read: string]>
> = {
  zustand: [
    `import { createStore } from "zustand/vanilla"; const seen = [];
    const store = createStore((set) => ({ items: [], add: (one) => set(({ items }) => ({ items: [...items, one] })) }));`,
    "store.subscribe(({ items }) => seen.push(text + items.length)); store.getState().add(text)",
    "[store.getState(), seen]",
  ],
  "lru-cache": [
    `import { LRUCache } from "lru-cache"; const cache = new LRUCache({ max: 2 }), more = [];`,
    "cache.set(text, { text }); more.push(new LRUCache({ max: 2 }).set(text, 1))",
    "[[...cache], more.map((one) => [...one])]",
  ],
  "quick-lru": [
    `import Lru from "quick-lru"; const cache = new Lru({ maxSize: 2 });`,
    "cache.set(text, 1)",
    "[...cache]",
  ],
  "decimal.js": [
    `import Decimal from "decimal.js"; let sum = new Decimal(0);`,
    `if (text === "a") Decimal.set({ precision: 5 }); sum = sum.plus(1).div(3)`,
    "sum",
  ],
  "big.js": [`import Big from "big.js"; let sum = Big(0);`, "sum = sum.plus('0.1')", "sum"],
  "bignumber.js": [
    `import Big from "bignumber.js"; const sums = [Big(1)];`,
    "sums.push(sums.at(-1).times(1.1))",
    "sums",
  ],
  yjs: [
    `import * as Y from "yjs"; const doc = new Y.Doc(), undo = new Y.UndoManager(doc.getText("t"));`,
    `doc.getText("t").insert(0, text); doc.getMap("m").set(text, new Y.Array())`,
    `[doc.toJSON(), doc.getText("t").toString(), undo.canUndo(), Y.decodeUpdate(Y.encodeStateAsUpdate(doc)).structs.length]`,
  ],
  immer: [
    `import { produce } from "immer"; let state = { list: [], n: 0 };`,
    "state = produce(state, (draft) => { draft.list.push({ text }); })",
    "[state, Object.isFrozen(state.list)]",
  ],
  immutable: [
    `import { List, Map, Record } from "immutable"; const Row = Record({ text: "" }); let all = Map({ list: List() });`,
    `all = all.update("list", (list) => list.push(Row({ text }))).set(List([text]), text)`,
    `[all, all.get(List(["a"]))]`,
  ],
  "@reduxjs/toolkit": [
    `import { configureStore, createSlice } from "@reduxjs/toolkit";
    const cart = createSlice({ name: "cart", initialState: { items: [] }, reducers: { add: (state, { payload }) => void state.items.push(payload) } });
    const store = configureStore({ reducer: { cart: cart.reducer } });`,
    "store.dispatch(cart.actions.add(text))",
    "store.getState()",
  ],
  mobx: [
    `import { autorun, makeAutoObservable } from "mobx"; const seen = [];
    class Cart { items = []; constructor() { makeAutoObservable(this); } add(one) { this.items.push({ one }); } get size() { return this.items.length; } }
    const cart = new Cart(); autorun(() => seen.push(cart.size));`,
    "cart.add(text)",
    "[cart.items, seen]",
  ],
  valtio: [
    `import { proxy, snapshot } from "valtio/vanilla"; const state = proxy({ items: [] });`,
    "state.items.push({ text })",
    "snapshot(state)",
  ],
  jotai: [
    `import { atom, createStore } from "jotai/vanilla"; const items = atom([]), size = atom((get) => get(items).length), store = createStore();`,
    "store.set(items, (all) => [...all, text])",
    "[store.get(items), store.get(size)]",
  ],
  nanostores: [
    `import { map } from "nanostores"; const store = map({});`,
    "store.setKey(text, 1)",
    "store.get()",
  ],
  "@preact/signals-core": [
    `import { computed, signal } from "@preact/signals-core"; const all = signal(""), size = computed(() => all.value.length);`,
    "all.value += text",
    "[all.value, size.value]",
  ],
  "@vue/reactivity": [
    `import { computed, reactive } from "@vue/reactivity"; const state = reactive({ items: [] }), size = computed(() => state.items.length);`,
    "state.items.push({ text })",
    "[state, size.value]",
  ],
  rxjs: [
    `import { ReplaySubject, scan } from "rxjs"; const events = new ReplaySubject(5); let joined;
    events.pipe(scan((all, one) => all + one, "")).subscribe((all) => (joined = all));`,
    "events.next(text)",
    "[joined, ((all) => (events.subscribe((one) => all.push(one)).unsubscribe(), all))([])]",
  ],
  eventemitter3: [
    `import Emitter from "eventemitter3"; const bus = new Emitter(), seen = [];`,
    `bus.on("text", (one) => seen.push(text + one)).emit("text", text)`,
    "seen",
  ],
  xstate: [
    `import { assign, createActor, createMachine } from "xstate";
    const count = assign({ n: ({ context }) => context.n + 1 });
    const door = createActor(createMachine({ context: { n: 0 }, initial: "a", states: { a: { on: { go: "b" } }, b: { on: { go: { actions: count } } } } })).start();`,
    `door.send({ type: "go" })`,
    "[door.getSnapshot().value, door.getSnapshot().context]",
  ],
  dayjs: [
    `import dayjs from "dayjs"; const days = [dayjs(0)];`,
    `days.push(days.at(-1).add(1, "day"))`,
    "days",
  ],
  moment: [
    `import moment from "moment"; const due = moment.utc(0), all = [];`,
    `all.push(due.add(1, "day").clone())`,
    "[due, all]",
  ],
  luxon: [
    `import { DateTime, Settings } from "luxon"; const days = [];`,
    `if (text === "a") Settings.defaultZone = "UTC+1"; days.push(DateTime.fromMillis(0).plus({ days: days.length }))`,
    "days",
  ],
  lodash: [
    `import _ from "lodash"; let calls = 0; const ids = [], once = _.memoize((key) => key + ++calls);`,
    `ids.push(_.uniqueId(), once("a"), once(text))`,
    "ids",
  ],
  minisearch: [
    `import MiniSearch from "minisearch"; const index = new MiniSearch({ fields: ["text"] });`,
    "index.add({ id: text, text: `tea ${text}` })",
    `index.search("tea")`,
  ],
  "fuse.js": [
    `import Fuse from "fuse.js"; const index = new Fuse([], { keys: ["text"] });`,
    "index.add({ text: `tea ${text}` })",
    `index.search("tea")`,
  ],
  flexsearch: [
    `import { Index } from "flexsearch"; const index = new Index();`,
    "index.add(text, `tea ${text}`)",
    `index.search("tea")`,
  ],
  graphology: [
    `import Graph from "graphology"; const graph = new Graph();`,
    `graph.mergeEdgeWithKey(text, "root", text, { text })`,
    `[graph.export(), graph.neighbors("root")]`,
  ],
  denque: [
    `import Denque from "denque"; const queue = new Denque();`,
    "queue.unshift(text); queue.push(text)",
    "queue.toArray()",
  ],
  "chess.js": [
    `import { Chess } from "chess.js"; const game = new Chess();`,
    "game.move(game.moves()[0])",
    "[game.fen(), game.history()]",
  ],
  i18next: [
    `import i18next from "i18next"; i18next.init({ lng: "en", initAsync: false, resources: { en: { translation: { hi: "hi" } } } });`,
    `if (text === "a") await i18next.changeLanguage("de"); i18next.addResource("de", "translation", text, text + "!")`,
    `[i18next.language, i18next.t("a"), i18next.t("c")]`,
  ],
  seedrandom: [
    `import seedrandom from "seedrandom"; const draw = seedrandom("a"), all = [];`,
    "all.push(draw())",
    "all",
  ],
  lowdb: [
    `import { LowSync, MemorySync } from "lowdb"; const db = new LowSync(new MemorySync(), { rows: [] });`,
    "db.update(({ rows }) => rows.push(text))",
    "(db.read(), db.data)",
  ],
  ajv: [
    `import Ajv from "ajv"; const ajv = new Ajv();`,
    `ajv.addSchema({ const: text }, text); ajv.validate(text, 1)`,
    `["a", "b"].map((one) => ajv.getSchema(one)?.("a"))`,
  ],
};
