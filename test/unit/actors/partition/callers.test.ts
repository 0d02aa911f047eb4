/** A partition refuses the messages of agents that their receivers don't allow, live and again in recovery. */
import { expect, test } from "vitest";
import type { AgentRefusal } from "../../../../src/actors/message/agent-refusal.ts";
import { RefusalCounts } from "../../../../src/actors/worker/refusal-counts.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

const [asker, echo] = [fixtureModule("asker"), fixtureModule("echo")];
const SENDERS = ["shop/cart", "shop/search", "pay/clerk"];

function driverWith(spec = "") {
  const askers = SENDERS.map((name) => ({ name, wasm: asker }));
  return new ShardDriver([...askers, { name: "pay/ledger", wasm: echo, spec }]);
}

function declare(driver: ShardDriver, generation: number, callers: Record<string, string[]>) {
  const rules = Object.entries(callers).map(([name, list]) => [name, { callers: list }] as const);
  driver.control({ kind: "namespaces", generation, rules });
  driver.settle();
}

const ask = (driver: ShardDriver, from: string, to = "pay/ledger/main") =>
  driver.ask(`${from}/a`, `${to} 1000 hello`)!.text!;
const allowed = (driver: ShardDriver) => SENDERS.filter((from) => ask(driver, from) === "hello");

test.for([
  { namespace: undefined, agent: "", expected: SENDERS },
  { namespace: [], agent: "", expected: ["pay/clerk"] },
  { namespace: ["sho", "shop/car", "cart"], agent: "", expected: ["pay/clerk"] },
  { namespace: ["shop/cart"], agent: "", expected: ["shop/cart", "pay/clerk"] },
  { namespace: ["shop"], agent: "", expected: SENDERS },
  { namespace: ["*"], agent: "", expected: SENDERS },
  { namespace: ["*"], agent: "callers: []", expected: [] },
  { namespace: ["shop"], agent: "callers: [pay/clerk]", expected: ["pay/clerk"] },
  { namespace: [], agent: "callers: [shop/search]", expected: ["shop/search"] },
  { namespace: undefined, agent: "callers: [pay]", expected: ["pay/clerk"] },
  { namespace: [], agent: "durability: ephemeral", expected: ["pay/clerk"] },
])("callers $namespace of the namespace and $agent", ({ namespace, agent, expected }) => {
  const driver = driverWith(agent);
  // The senders' own namespace is closed too, and still gets the replies.
  declare(driver, 1, { shop: [], ...(namespace && { pay: namespace }) });
  expect(allowed(driver)).toEqual(expected);
});

test("a refusal is the same for an agent that does not exist, and leaves nothing with the receiver", () => {
  const driver = driverWith();
  declare(driver, 1, { pay: [] });
  const text = ask(driver, "shop/cart");
  expect(text).toMatch(/^CALLER_NOT_ALLOWED: .*"shop\/cart" or "shop" to spec.callers/);
  expect(ask(driver, "shop/cart", "pay/nobody/main")).toBe(text.replace("ledger", "nobody"));
  const all = { partition: 0, prefix: "pay/", max: 10 };
  const actors = driver.query({ kind: "actors", ...all, after: "", status: undefined });
  const letters = driver.query({ kind: "dead-letters", ...all, after: 0 });
  expect([actors, letters]).toEqual([[], []]);
});

test("an agent that lists no caller still reaches its own actors", () => {
  const driver = new ShardDriver([{ name: "pay/clerk", wasm: asker, spec: "callers: []" }]);
  expect(ask(driver, "pay/clerk", "pay/clerk/b 1000 caxton/none/x")).toMatch(/^AGENT_NOT_FOUND/);
});

test("namespaces outlast a recovery from the log and from a checkpoint, and a late change is ignored", () => {
  const driver = driverWith();
  declare(driver, 2, { pay: [] });
  expect(allowed(driver)).toEqual(["pay/clerk"]);
  driver.restart();
  expect(allowed(driver)).toEqual(["pay/clerk"]);
  driver.checkpoint();
  driver.restart();
  declare(driver, 1, {});
  expect(allowed(driver)).toEqual(["pay/clerk"]);
  declare(driver, 3, {});
  expect(allowed(driver)).toEqual(SENDERS);
});

test("the stable version decides during a rollout", () => {
  const driver = driverWith("callers: [pay]");
  const [next] = driver.announce([{ name: "pay/ledger", wasm: echo, spec: "callers: [shop]" }]);
  const deploy = { kind: "deploy", agent: "pay/ledger", resetMemory: false } as const;
  const canary = { revision: next!, percent: 100 };
  driver.control({ ...deploy, revision: SENDERS.length + 1, generation: 1, canary });
  expect(allowed(driver)).toEqual(["pay/clerk"]);
  driver.control({ ...deploy, revision: next!, generation: 2 });
  expect(allowed(driver)).toEqual(["shop/cart", "shop/search"]);
});

test("a flood of refusals gives one short report that counts them all", () => {
  const due: (() => void)[] = [];
  const reports: AgentRefusal[][] = [];
  const after = (_: number, run: () => void) => (due.push(run), () => undefined);
  const counts = new RefusalCounts({ soon: () => undefined, after }, (all) => reports.push(all));
  for (let i = 0; i < 5000; i++) counts.add("shop/cart", `pay/agent-${i % 100}`);
  for (const run of due) run();
  expect(reports.map(({ length }) => length)).toEqual([11]);
  expect(reports[0]!.at(0)).toMatchObject({ agent: "shop/cart", target: "pay/agent-0", count: 50 });
  expect(reports[0]!.at(-1)).toMatchObject({ target: "*", count: 4500 });
});
