/** Work that is not done leaves a dead letter, and a retry of that letter runs no other work. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AgentKernel } from "../support/agent-kernel.ts";
import { until } from "../support/until.ts";

const DAY_MS = 86_400_000;

const biller = (version: number) => `
  const billed = [];
  export function onMessage({ text }, ctx) {
    const bill = (who) => {
      if (who === "ann" && !ctx.state.getText("mended")) throw new Error("bug");
      billed.push(who);
    };
    if (text === "ann" || text === "bob") setTimeout(bill, text === "ann" ? 1 : ${DAY_MS}, text);
    if (text === "mend") ctx.state.put("mended", "yes");
    if (text === "late failure") setTimeout(async () => { await ctx.sleep(1); bill("ann"); }, 1);
    if (text === "long wait") setTimeout(() => ctx.sleep(${DAY_MS}), 1);
    return [${version}, ...billed].join();
  }`;
const SPEC = { attemptsMax: 1, upgrade: { drainMs: 0 } };
const OUTDATED = { code: "DEAD_LETTER_OUTDATED" };

let node: AgentKernel;
beforeAll(async () => {
  node = await AgentKernel.start(["snapshots.intervalMs=100"]);
  await node.deploy("biller", biller(1), SPEC);
});
afterAll(() => node.stop());

/** Resolves with the id of the next dead letter. */
async function letterAfter(cause: () => Promise<unknown>): Promise<string> {
  const ids = async () => (await node.deadLetters("biller")).map(({ id }) => id);
  const before = await ids();
  await cause();
  await until(async () => (await ids()).length > before.length);
  return (await ids()).find((id) => !before.includes(id))!;
}

const failedTimerOf = (key: string) => letterAfter(() => node.ask(`biller/${key}`, "ann"));
const retry = (id: string) => node.kernel.deadLetters.retry(id);

test("a retry runs the callback, also after a restart", async () => {
  const id = await failedTimerOf("same");
  await node.ask("biller/same", "mend");
  await node.restart();
  await retry(id);
  expect(await node.ask("biller/same")).toBe("1,ann");
});

test("a callback that fails after a wait leaves a dead letter, which can't run it again", async () => {
  const id = await letterAfter(() => node.ask("biller/late", "late failure"));
  await expect(retry(id)).rejects.toMatchObject(OUTDATED);
});

test("a retry is refused when the actor has lost the callback, and the dead letter stays", async () => {
  const ids = [await failedTimerOf("reset"), await failedTimerOf("upgraded")];
  await node.kernel.actors.reset("default/biller/reset");
  await node.ask("biller/waits", "long wait");
  await until(async () => (await node.kernel.actors.get("default/biller/waits")).status === "open");
  ids.push(await letterAfter(() => node.deploy("biller", biller(2), SPEC)));
  await expect(retry(ids[1]!)).rejects.toMatchObject(OUTDATED);
  expect(await node.ask("biller/upgraded", "mend")).toBe("2");
  ids.push(await failedTimerOf("deleted"));
  await node.restart();
  for (const id of ids.slice(0, -1)) await expect(retry(id)).rejects.toMatchObject(OUTDATED);

  await node.kernel.agents.delete("default", "biller");
  await node.deploy("biller", biller(3), SPEC);
  await node.ask("biller/deleted", "bob");
  await expect(retry(ids.at(-1)!)).rejects.toMatchObject(OUTDATED);
  expect(await node.ask("biller/deleted")).toBe("3");
  expect((await node.deadLetters("biller")).map(({ id }) => id)).toEqual(
    expect.arrayContaining(ids),
  );
});

test("a retry before an upgrade that imports the timers runs the new callback, and no other", async () => {
  const version = (isMended: boolean) => `
    const billed = [];
    const bill = (who) => { if (!${isMended}) throw new Error("bug"); billed.push(who); };
    export function onMessage({ text }) {
      if (text === "set") [clearTimeout(setTimeout(bill)), setTimeout(bill, 1, "ann"), setTimeout(bill, ${DAY_MS}, "bob")];
      return billed.join();
    }
    export const exportState = () => null;
    export const importState = () => {};
    export const importTimers = (all) => all.forEach(({ args, dueMs }) => setTimeout(bill, dueMs - Date.now(), ...args));`;
  await node.deploy("importer", version(false), { attemptsMax: 1 });
  await node.ask("importer/a", "set");
  await until(async () => (await node.deadLetters("importer")).length > 0);
  await node.deploy("importer", version(true));
  await retry((await node.deadLetters("importer"))[0]!.id);
  await until(async () => (await node.ask("importer/a")).includes("ann"));
  expect(await node.ask("importer/a")).toBe("ann");
});

test("imported timers stay set although the new version has a lower timersMax", async () => {
  const version = (number: number) => `
    const set = () => setTimeout(() => {}, ${DAY_MS});
    export function onMessage({ text }) {
      for (let i = 0; i < Number(text); i++) set();
      return "${number}";
    }
    export const importTimers = (timers) => timers.forEach(set);`;
  await node.deploy("many", version(1));
  await node.ask("many/a", "10");
  await node.deploy("many", version(2), { attemptsMax: 1, limits: { timersMax: 5 } });
  expect(await node.ask("many/a", "0")).toBe("2");
  expect(await node.ask("many/a", "1")).toBe("TURN_LIMIT_EXCEEDED");
  expect(await node.kernel.actors.get("default/many/a")).toMatchObject({ timers: 10 });
});

test("the open handlers of a deleted agent leave dead letters, which pages of any size list", async () => {
  const source = `export const onMessage = ({ text }, ctx) => text === "wait" ? ctx.sleep(${DAY_MS}) : missing();`;
  await node.deploy("gone", source, { attemptsMax: 1, reentrant: true });
  const waiting = node.ask("gone/a", "wait");
  expect(await node.ask("gone/a", "fail")).toBe("AGENT_FAILED");
  await node.kernel.agents.delete("default", "gone");
  expect(await waiting).toBe("AGENT_NOT_FOUND");

  const texts = [];
  let pageToken = "";
  do {
    const filter = { namespace: "default", agent: "gone" };
    const page = await node.kernel.deadLetters.list(filter, { pageSize: 1, pageToken });
    texts.push(...page.items.map(({ message }) => Buffer.from(message.content).toString()));
    pageToken = page.nextPageToken ?? "";
  } while (pageToken !== "");
  expect(texts).toEqual(["wait", "fail"]);

  await node.deploy("gone", source);
  expect(await node.kernel.erasure.deleteActor("default/gone/without-letters")).toMatchObject({
    existed: false,
  });
});
