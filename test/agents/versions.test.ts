/** A deployment does not end handlers and timers that are under way. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AgentKernel } from "../support/agent-kernel.ts";

let node: AgentKernel;
/** Time in which a new version is certainly deployed, on a busy machine too. */
let deployMsMax: number;

const ticker = (version: number) => `
  let ticks = 0, timer;
  export async function onMessage(m, ctx) {
    if (m.text === "begin") timer = setInterval(() => { ticks++; }, 10);
    if (m.text === "end") clearInterval(timer);
    if (m.text.startsWith("wait")) await ctx.sleep(Number(m.text.slice(5)));
    return ${String(version)} + " " + ticks;
  }
  export const exportState = () => ticks;
  export const importState = (s) => { ticks = s; };`;

beforeAll(async () => {
  node = await AgentKernel.start();
  const startMs = performance.now();
  await node.deploy("ticker", ticker(1));
  // The first deployment takes longest.
  deployMsMax = 1000 + performance.now() - startMs;
});

afterAll(async () => {
  await node.stop();
});

test("handlers and intervals go on, and their actor is upgraded when they have ended", async () => {
  await node.ask("ticker/a", "begin");
  const waiting = node.ask("ticker/b", `wait ${deployMsMax}`);
  const status = async () => (await node.kernel.actors.get("default/ticker/b")).status;
  await expect.poll(status, { timeout: 20_000 }).toBe("open");
  const { impact } = await node.deploy("ticker", ticker(2));
  expect(impact).toEqual({ actorsWithOpenHandlers: 1, actorsWithTimers: 1, messagesEnded: 0 });
  const { outdatedActors } = await node.kernel.agents.get("default", "ticker");
  expect(new Map(outdatedActors.map(({ reason, examples }) => [reason, examples]))).toEqual(
    new Map([
      ["open-handler", ["default/ticker/b"]],
      ["timers", ["default/ticker/a"]],
    ]),
  );
  expect(await waiting).toBe("1 0");
  expect(await node.ask("ticker/b")).toBe("2 0");
  const ticks = async () => Number((await node.ask("ticker/a")).split(" ")[1]);
  const before = await ticks();
  await expect.poll(ticks, { timeout: 20_000 }).toBeGreaterThan(before);
  await node.restart();
  await expect.poll(ticks, { timeout: 20_000 }).toBeGreaterThan(before + 5);
  expect(await node.ask("ticker/a", "end")).toMatch(/^1 /);
  expect(await node.ask("ticker/a")).toMatch(/^2 /);
});

test("new code takes the timers over, and the top level may set some", async () => {
  const reminder = (version: number) => `
    const seen = [];
    const remind = (what) => { seen.push(what + " by ${String(version)}"); };
    setTimeout(remind, 1, "top level");
    export function onMessage(m) {
      if (m.text === "set") { setTimeout(remind, ${deployMsMax}, "bill"); setInterval(() => {}, 3600000); }
      return seen.join();
    }
    export const exportState = () => null;
    export const importState = () => {};
    export function importTimers(timers) {
      for (const { name, args, dueMs } of timers) {
        if (name === "remind") setTimeout(remind, dueMs - Date.now(), ...args);
      }
    }`;
  await node.deploy("reminder", reminder(1));
  await node.ask("reminder/a", "set");
  await node.deploy("reminder", reminder(2), { upgrade: { dropOnce: ["seen"] } });
  // The actor is upgraded at once; the interval is not taken.
  await expect.poll(() => node.ask("reminder/a"), { timeout: 20_000 }).toContain("bill by 2");
  expect(await node.kernel.actors.get("default/reminder/a")).toMatchObject({ timers: 0 });
  expect(await node.ask("reminder/a")).toContain("top level by 2");
});

test("the state keeps types that JSON lacks, whatever texts it contains", async () => {
  const version = (number: number) => `
    let state = {
      map: new Map([[{ id: 1 }, new Set([2n])]]), at: new Date(5), odd: new Date(NaN),
      floats: new Float64Array([0.5]), trap: { "#0:BigInt": "no number" }, list: [null, {}],
    };
    export const onMessage = () => {
      const { map, at, odd, floats, trap, list } = state;
      const [[key, set]] = map;
      return [${String(number)}, key.id, set.has(2n), at.getTime(), String(odd), floats[0], trap, list];
    };
    export const exportState = () => state;
    export const importState = (kept) => { state = kept; };`;
  const expected = [1, true, 5, "Invalid Date", 0.5, { "#0:BigInt": "no number" }, [null, {}]];
  for (const number of [1, 2, 3]) {
    await node.deploy("types", version(number));
    expect(JSON.parse(await node.ask("types/a"))).toEqual([number, ...expected]);
  }
});

test("neither a time limit nor the arguments of a timer hold up a new version", async () => {
  const version = (number: number) => `
    const around = { call() {} };
    around.self = around;
    export function onMessage({ text }) {
      if (text === "limit") AbortSignal.timeout(3600000).throwIfAborted();
      if (text === "timer") setTimeout(() => {}, 3600000, around);
      return ${String(number)};
    }
    export const exportState = () => null;
    export const importState = () => {};
    export const importTimers = () => {};`;
  await node.deploy("limits", version(1));
  for (const what of ["limit", "timer"]) expect(await node.ask(`limits/${what}`, what)).toBe("1");
  await node.deploy("limits", version(2));
  for (const what of ["limit", "timer"]) expect(await node.ask(`limits/${what}`)).toBe("2");
});
