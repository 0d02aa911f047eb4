/** The timers of an actor in JavaScript outlive an upgrade, and get the new code. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AgentKernel } from "../support/agent-kernel.ts";

const DAY_MS = 86_400_000;
const MONTH_MS = 30 * DAY_MS;
let node: AgentKernel;

beforeAll(async () => {
  node = await AgentKernel.start();
});

afterAll(() => node.stop());

const agent = (
  version: number,
  top: string,
  set: string,
): string => `const seen = []; let timer; ${top}
  export function onMessage({ text }, ctx) {
    if (text === "set") { ${set} }
    if (text === "clear") clearTimeout(timer);
    return [${version}, ...new Set(seen)].join(" ");
  }`;

const dueTimes = async (name: string): Promise<unknown> =>
  (await node.kernel.actors.waits(`default/${name}/a`))
    .map(({ name, untilMs }) => `${name} in ${Math.round((untilMs - Date.now()) / DAY_MS)} days`)
    .toSorted();
const outdated = async (name: string): Promise<unknown> =>
  (await node.kernel.agents.get("default", name)).outdatedActors;

test("a timer of a month stays set, also over a restart and a rollback", async () => {
  const version = (n: number): string =>
    agent(
      n,
      `setTimeout(() => seen.push("top"), ${MONTH_MS});`,
      `timer = setTimeout(() => ctx.send(ctx.self, "${n}"), ${MONTH_MS / 2});`,
    );
  await node.deploy("month", version(1));
  await node.ask("month/a", "set");
  const before = await dueTimes("month");
  await node.deploy("month", version(2));
  expect([await node.ask("month/a"), await dueTimes("month")]).toEqual(["2", before]);
  await node.restart();
  await node.kernel.releases.rollback({
    namespace: "default",
    name: "month",
    to: undefined,
    restore: false,
  });
  expect([await node.ask("month/a"), await dueTimes("month")]).toEqual(["1", before]);
  await node.ask("month/a", "clear");
  expect(await dueTimes("month")).toHaveLength(1);
});

test("an interval goes on with the new code, and with what it has captured", async () => {
  const version = (n: number): string =>
    agent(
      n,
      "",
      `const word = text + "!"; timer = setInterval((mark) => seen.push(word + mark + ${n}), 20, "#");`,
    );
  await node.deploy("tick", version(1));
  await node.ask("tick/a", "set");
  await expect.poll(() => node.ask("tick/a")).toBe("1 set!#1");
  await node.deploy("tick", version(2));
  // A tick, and no message, causes this upgrade.
  await expect.poll(() => outdated("tick")).toEqual([]);
  await expect.poll(() => node.ask("tick/a")).toBe("2 set!#1 set!#2");
  await node.ask("tick/a", "clear");
  expect(await dueTimes("tick")).toEqual([]);
});

const GONE = `timer = setTimeout(() => seen.push("gone"), ${MONTH_MS}); setTimeout(tick, ${MONTH_MS});`;
const TICK = `function tick() {} seen.tick = tick;`;

test("a timer whose callback the new code lacks keeps the actor on its version until it ends", async () => {
  await node.deploy("gone", agent(1, TICK, GONE));
  await node.ask("gone/a", "set");
  const { upgrade } = await node.deploy("gone", agent(2, TICK, ""));
  expect(upgrade?.notes).toMatchObject([
    { name: "timers", text: expect.stringContaining("can't be identified") as string },
  ]);
  expect([await node.ask("gone/a"), await outdated("gone")]).toMatchObject([
    "1",
    [{ reason: "timers" }],
  ]);
  await node.restart();
  expect(await node.ask("gone/a", "clear")).toBe("1");
  expect([await node.ask("gone/a"), await dueTimes("gone")]).toMatchObject(["2", { length: 1 }]);
});

test("drainMs ends only such a timer", async () => {
  await node.deploy("drain", agent(1, TICK, GONE));
  await node.ask("drain/a", "set");
  await node.deploy("drain", agent(2, TICK, ""), { upgrade: { drainMs: 50 } });
  await expect.poll(() => node.ask("drain/a")).toBe("2");
  expect(await dueTimes("drain")).toHaveLength(1);
});
