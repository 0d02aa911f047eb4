/** Flags on a real shard. A replay that read another variant would reply differently, and quarantine its actor. */
import { describe, expect, test } from "vitest";
import { flagReports } from "../../../../src/control/agents/flags/flag-report.ts";
import type { FlagRule } from "../../../../src/actors/agent/flags.ts";
import type { AgentShareInfo } from "../../../../src/actors/partition/query-protocol.ts";
import { compileAssemblyScript } from "../../../../src/compile/languages/assemblyscript.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";

/** Remembers each variant that it has read, also in an import. */
async function compiled(version: number): Promise<Uint8Array> {
  const source = `
import { exportState, fail, flag, importedState, Message, outcome, reply, variant } from "caxton";

let seen = "";

function read(): string {
  const found = variant("prompt");
  return found === null ? "-" : found;
}

export function onMessage(message: Message): void {
  const words = message.text.split(" ");
  if (words[0] == "flag") return reply(flag("fast").toString());
  if (words[0] == "version") return reply("${version}");
  seen += read();
  for (let i = 1; i < words.length; i++) outcome(words[i]);
  if (words[0] == "fail") fail("as told");
  reply(seen);
}

export function caxton_export_state(): i64 {
  return exportState(Uint8Array.wrap(String.UTF8.encode(seen)));
}

export function caxton_import_state(at: i32, bytes: i32): i32 {
  seen = String.UTF8.decode(importedState(at, bytes).buffer) + "(" + read() + ")";
  return 0;
}
`;
  const result = await compileAssemblyScript(new Map([["index.ts", source]]));
  if (result.kind === "failed") throw new Error(JSON.stringify(result.findings));
  return result.wasm;
}

const [first, second] = [await compiled(1), await compiled(2)];
const agent = "default/shop";
const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`);
let generation = 0;

function start(spec = "") {
  const driver = new ShardDriver([{ name: "shop", wasm: first, spec }]);
  const set = (...rules: FlagRule[]): void => {
    driver.control({ kind: "flags", agent, generation: ++generation, rules });
    driver.settle();
  };
  const ask = (text = "read", key = "one") => {
    const told = driver.ask(`${agent}/${key}`, text);
    return told?.text ?? told?.code;
  };
  const deploy = (revision: number, more = {}): void => {
    const fields = { revision, resetMemory: false, generation: ++generation, ...more };
    driver.control({ kind: "deploy", agent, atMs: driver.nowMs, ...fields });
    driver.settle();
  };
  const report = () =>
    flagReports(driver.query({ kind: "agents", partition: 0 }) as AgentShareInfo[])[0]!;
  const all = () => KEYS.map((key) => ask("read", key)!.at(-1)).join("");
  return { driver, set, ask, deploy, report, all };
}

function prompt(weights: Record<string, number>, more: Partial<FlagRule> = {}): FlagRule {
  const split = Object.entries(weights).map(([name, weight]) => ({ name, weight }));
  return { name: "prompt", split, keys: [], ...more };
}

describe("a replay reads the variants that its turns have read", () => {
  test("from before a flag was set until after it was removed", () => {
    const { driver, set, ask } = start();
    ask();
    for (const variant of ["a", "b", "a"]) {
      set(prompt({ [variant]: 100 }));
      ask();
    }
    set();
    ask();
    set(prompt({ c: 100 }));
    driver.restart();
    expect(ask()).toBe("-aba-c");
  });

  test("when a checkpoint has no image of the actor", () => {
    const { driver, set, ask } = start();
    for (const variant of ["a", "b"]) {
      set(prompt({ [variant]: 100 }));
      ask();
    }
    set();
    set(prompt({ c: 100 }));
    driver.control({ kind: "hold", actor: `${agent}/one`, code: "ACTOR_HELD", reason: "" });
    driver.checkpoint();
    driver.restart();
    driver.control({ kind: "release", actor: `${agent}/one` });
    expect(ask()).toBe("abc");
  });

  test("after an image", () => {
    const { driver, set, ask } = start();
    set(prompt({ a: 100 }));
    ask();
    driver.checkpoint();
    ask();
    set(prompt({ b: 100 }));
    driver.restart();
    expect(ask()).toBe("aab");
    driver.restart();
    expect(ask()).toBe("aabb");
  });

  test("when the first turn after a change has failed", () => {
    const { set, ask } = start("attemptsMax: 1");
    set(prompt({ a: 100 }));
    ask();
    set(prompt({ b: 100 }));
    expect([ask("fail"), ask()]).toEqual(["AGENT_FAILED", "ab"]);
  });

  test("in the import of an upgrade, and in the state that a rollback restores", () => {
    const { driver, set, ask, deploy } = start();
    set(prompt({ a: 100 }));
    ask();
    set(prompt({ b: 100 }));
    deploy(driver.announce([{ name: "shop", wasm: second }])[0]!);
    expect(ask()).toBe("a(b)b");
    set(prompt({ c: 100 }));
    expect(ask()).toBe("a(b)bc");
    driver.restart();
    expect(ask()).toBe("a(b)bcc");
    deploy(1, { restore: true });
    expect([ask("version"), ask()]).toEqual(["1", "ac"]);
  });
});

describe("an actor", () => {
  test("keeps its variant as long as that has weight, also over a checkpoint", () => {
    const { driver, set, all } = start();
    set(prompt({ a: 50, b: 50 }));
    const before = all();
    expect(new Set(before)).toEqual(new Set("ab"));
    set(prompt({ a: 1, b: 1, c: 98 }));
    expect(all()).toBe(before);
    driver.checkpoint();
    driver.restart();
    expect(all()).toBe(before);
    set(prompt({ a: 0.01, c: 99.99 }));
    expect(all()).toBe(before.replaceAll("b", "c"));
    set(prompt({ a: 0.01, c: 99.99 }, { restart: 1 }));
    expect(all()).toBe("c".repeat(KEYS.length));
  });

  test("gets the variant of its key, even one without weight", () => {
    const { set, ask } = start();
    set(prompt({ a: 100, b: 0 }, { keys: [["büro/1", "b"]] }));
    expect([ask("read", "b~C3~BCro~2F1"), ask()]).toEqual(["b", "a"]);
  });

  test("reads what an operator has set in place of the manifest, on any revision", () => {
    const { driver, set, ask, deploy } = start("flags: {fast: false}");
    deploy(driver.announce([{ name: "shop", wasm: first, spec: "flags: {fast: false}" }])[0]!);
    ask();
    driver.control({ kind: "pin", actor: `${agent}/one` });
    const spec = "flags: {prompt: {split: {m: 100}}}";
    deploy(driver.announce([{ name: "shop", wasm: second, spec }])[0]!);
    expect([ask("version"), ask("flag"), ask()]).toEqual(["1", "false", "-m"]);
    set({ ...prompt({ true: 100 }), name: "fast" }, prompt({ o: 100 }));
    expect([ask("flag"), ask()]).toEqual(["true", "-mo"]);
    set();
    driver.restart();
    expect([ask("flag"), ask()]).toEqual(["false", "-mom"]);
  });

  test("ignores a change that arrives after a newer one", () => {
    const { driver, set, ask } = start();
    set(prompt({ b: 100 }));
    driver.control({ kind: "flags", agent, generation: generation - 1, rules: [] });
    expect(ask()).toBe("b");
  });
});

describe("the counts", () => {
  test.each(["durable", "ephemeral"])("leave out the outcomes of failed turns (%s)", (kind) => {
    const { set, ask, report } = start(`attemptsMax: 1, durability: ${kind}`);
    set(prompt({ a: 100 }));
    ask("fail ordered", "unlucky");
    const failedFuel = report().variants[0]!.fuel;
    ask("read ordered ordered");
    ask();
    const outcomes = [{ name: "ordered", count: 2, actors: 1 }];
    expect(report().variants).toMatchObject([{ actors: 2, messages: 2, failures: 1, outcomes }]);
    expect(failedFuel).toBeGreaterThan(0);
    expect(report().variants[0]!.fuel).toBeGreaterThan(failedFuel);
  });

  test("are the same after a crash, with or without a checkpoint, and replays add nothing", () => {
    const { driver, set, ask, report, all } = start("attemptsMax: 1");
    set(prompt({ a: 50, b: 50 }));
    all();
    ask("read ordered");
    driver.checkpoint();
    ask("fail");
    ask("read ordered");
    const before = report();
    driver.restart();
    expect(report()).toEqual(before);
    expect(before.variants.flatMap(({ outcomes }) => outcomes)).toContainEqual({
      ...{ name: "ordered", count: 2, actors: 1 },
    });
  });

  test("have 16 outcomes, and say how many others were reported", () => {
    const { set, ask, report } = start();
    set(prompt({ a: 100 }));
    ask(`read no/name ${KEYS.slice(0, 18).join(" ")}`);
    expect(report().variants[0]!.outcomes).toHaveLength(16);
    expect(report().outcomesIgnored).toBe(3);
  });
});
