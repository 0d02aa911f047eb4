/**
 * Makes random agents, and random edits of them. A handler's steps only ever change or store the "live" parts of the variables, and edits
 * only change the "constant" parts, add parts, rename and move. So an upgraded actor must equal a plain run of the newest version.
 */
import type { SeededRandom } from "../../../src/base/random.ts";

interface Kind {
  /** The first value. `c` is a constant that edits change, and `more` a number of parts that edits have added. */
  first(c: string, more: number): string;
  /** Statements that change the variable `v`, with a value `x`. */
  readonly steps: readonly string[];
}

const fields = (more: number, write: (i: number) => string): string =>
  Array.from({ length: more }, (_, i) => write(i)).join(" ");
const added = (more: number): string => fields(more, (i) => `new${i}: [${i}],`);

const KINDS: readonly Kind[] = [
  { first: () => "0", steps: ["v = [x]", "v = typeof v === 'number' ? v + 1 : 1"] },
  { first: (c) => c, steps: [] },
  {
    first: (c, more) =>
      `{ ${added(more)} model: ${c}, live: 0, spare: 1, inner: { price: ${c}, log: [] } }`,
    steps: [
      "v.live = x",
      "delete v.spare",
      "v.inner.log.push(x)",
      "v.other = x",
      "pool.push(v.inner.log)",
    ],
  },
  {
    first: (_, more) => `{ ${added(more)} model: 1, live: 0 }`,
    steps: ["v = { ...v, live: x }"],
  },
  {
    first: (c) => `[{ role: "system", content: ${c} }]`,
    steps: [
      "v.push(x)",
      "v = [...v, x]",
      "v.length > 1 && v.pop()",
      "v = [v[0], ...v.slice(1).slice(-2)]",
    ],
  },
  {
    first: (c, more) =>
      `new Map([${fields(more, (i) => `["new${i}", ${i}],`)} ["price", ${c}], ["spare", 1]])`,
    steps: ["v.set('k' + pool.length, x)", "v.delete('spare')"],
  },
  {
    first: () => `new Map([["price", 1]])`,
    steps: ["v.set('k' + pool.length, x)", "pool.push(v)"],
  },
  {
    first: (c) => `new Set(["c" + ${c}, "spare"])`,
    steps: ["v.add('k' + pool.length)", "v.delete('spare')"],
  },
  { first: (c) => `new Box(${c})`, steps: ["v.put(x)"] },
  { first: () => "new Box(1)", steps: ["v.put(x)", "pool.push(v)"] },
  {
    first: () => "new Float64Array(3)",
    steps: ["v[pool.length % 3] += 0.5", "pool.push(v.subarray(1))"],
  },
];

/** Only the host carries these. `c` is 100 in the first version. */
const HIDDEN_KINDS: readonly Kind[] = [
  { first: (c) => `log(${c})`, steps: ["v.add(x)"] },
  { first: (c) => c, steps: ["v = 100", "0"] },
  {
    first: (c, more) => `{ limit: ${c}, ${added(more)} other: ${c} }`,
    steps: ["v.limit = 100", "v['k' + pool.length] = x"],
  },
  {
    first: (c, more) =>
      `[{ id: "a", n: 0, price: ${c} }, { id: "b", n: 0 }, { id: "c", n: 0 }]${more % 2 === 1 ? ".reverse()" : ""}`,
    steps: [
      "row(v, 'a').n++",
      "row(v, 'c').n = x",
      "pool.push(row(v, 'b'))",
      "row(v, 'a').price = 100",
    ],
  },
];
const ALL_KINDS = [...KINDS, ...HIDDEN_KINDS];

/** Expressions for `x`. `pool` has earlier values, so that values are shared and form cycles. */
const VALUES = [
  "n + 0.5",
  "'text é😀' + n",
  "BigInt(n) ** 9n",
  "undefined",
  "null",
  "new Date(n)",
  "[n, , pick]",
  "{ pick, n }",
  "new Map([[n, pick]])",
  "new Box(n).put(pick)",
  "pick",
  "Uint8Array.of(n)",
  "((o) => (o.self = o))({ pick })",
  "helper",
];

export interface Version {
  readonly variables: readonly {
    kind: number;
    name: string;
    constant: number;
    more: number;
    isMoved: boolean;
  }[];
  readonly hasClosures: boolean;
  readonly classFields: number;
  /** Each migration doubles the unit in which the steps are counted. */
  readonly migrations: number;
}

export function firstVersion(random: SeededRandom, hasClosures: boolean): Version {
  const variables = Array.from(
    { length: (hasClosures ? HIDDEN_KINDS.length : 0) + 3 + random.below(8) },
    (_, i) => ({
      kind: hasClosures && i < HIDDEN_KINDS.length ? KINDS.length + i : random.below(KINDS.length),
      name: `v${i}`,
      constant: 100,
      more: 0,
      isMoved: false,
    }),
  );
  return { variables, hasClosures, classFields: 0, migrations: random.below(2) };
}

export function edited(
  { variables, hasClosures, classFields, migrations }: Version,
  random: SeededRandom,
): Version {
  const one = (probability: number): number => Number(random.chance(probability));
  return {
    hasClosures,
    classFields: classFields + one(0.4),
    migrations: migrations + random.below(3),
    variables: variables.map((variable) => ({
      ...variable,
      name: random.chance(0.2) ? `${variable.name}x` : variable.name,
      constant: variable.constant + one(0.5),
      more: variable.more + one(0.3),
      isMoved: random.chance(0.3) ? !variable.isMoved : variable.isMoved,
    })),
  };
}

/** A message is a list of steps, each of three numbers. The reply describes all variables, with their sharing. */
export function filesOf({
  variables,
  hasClosures,
  classFields,
  migrations,
}: Version): Record<string, string> {
  const declared = (isMoved: boolean): string =>
    variables
      .flatMap((variable, i) => {
        if (variable.isMoved !== isMoved) return [];
        const { kind, name, constant, more } = variable;
        const steps = ALL_KINDS[kind]!.steps.map(
          (step) => `(x) => { ${step.replaceAll(/\bv\b/g, name)}; }`,
        );
        return `let ${name} = ${ALL_KINDS[kind]!.first(String(constant), more)};
          export const get${i} = () => ${name}, steps${i} = () => [${steps.join()}];`;
      })
      .join("\n");
  const shared = `export const pool = [];
    export function helper() {}
    export const row = (table, id) => table.find((one) => one.id === id);
    export function log(label) {
      let count = 0; const items = [];
      return { add(x) { count++; items.push(x); return this; }, get all() { return [label, count, ...items]; } };
    }
    export class Box {
      #items = []; ${fields(classFields, (i) => `new${i} = { n: ${i} };`)}
      constructor(label) { this.label = label; }
      put(x) { this.#items.push(x); return this; }
      get items() { return this.#items; }
    }`;
  const all = variables.map(({ isMoved }, i) =>
    [`${isMoved ? "moved." : ""}get${i}`, `${isMoved ? "moved." : ""}steps${i}`].join(", "),
  );
  const imports = `import { Box, helper, log, pool, row } from "./shared.js";`;
  const index = `${imports} import * as moved from "./moved.js";
    ${declared(false)}
    let count = 0;
    export const migrations = [${fields(migrations, (i) => `{ name: "m${i}", run(v) { v.count *= 2; } },`)}];
    function show(value, seen) {
      if (typeof value === "function") return value === helper ? "helper" : "?";
      if (typeof value !== "object" || value === null) return typeof value + String(value);
      if (seen.has(value)) return seen.get(value);
      seen.set(value, seen.size);
      if (value instanceof Date) return value.toJSON();
      if (value instanceof ArrayBuffer) return [...new Uint8Array(value)].join();
      if (ArrayBuffer.isView(value)) return [value.byteOffset, value.length, show(value.buffer, seen)];
      const entries = value instanceof Map || value instanceof Set ? [...value.entries()] : Object.entries(value);
      if (value instanceof Box) entries.push(["#items", value.items]);
      entries.sort(([a], [b]) => (a < b ? -1 : 1));
      return [value instanceof Box, Array.isArray(value) && value.length, entries.map(([key, one]) => [key, show(one, seen)])];
    }
    export function onMessage({ text }) {
      const all = [${all.map((pair) => `[${pair}]`).join()}];
      for (const [n, which, step] of JSON.parse(text)) {
        const pick = pool[n % (pool.length || 1)], makers = [${[...VALUES, ...(hasClosures ? ["log(n).add(pick)"] : [])].map((value) => `() => (${value})`).join()}];
        const x = makers[n % makers.length](), steps = all[which % all.length][1]();
        steps[step % (steps.length || 1)]?.(x);
        pool.push(x);
        count += ${2 ** migrations};
      }
      return JSON.stringify(show([all.map(([get]) => get()), pool, count], new Map()));
    }`;
  return { "index.js": index, "moved.js": `${imports}\n${declared(true)}`, "shared.js": shared };
}
