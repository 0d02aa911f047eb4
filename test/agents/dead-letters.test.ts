/** Work that is not done leaves a dead letter, and a retry of that letter runs no other work. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AgentKernel } from "../support/agent-kernel.ts";
import { lettersIn, ShardDriver } from "../support/shard-driver.ts";
import { until } from "../support/until.ts";
import { deployFiles } from "./probes.ts";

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
/** An upgrade by these functions passes no timers on. */
const exporting = (version: number) =>
  `${biller(version)} export const exportState = () => billed, importState = (all) => void billed.push(...all);`;
const SPEC = { attemptsMax: 1, upgrade: { drainMs: 0 } };
const OUTDATED = { code: "DEAD_LETTER_OUTDATED" };

let node: AgentKernel;
beforeAll(async () => {
  node = await AgentKernel.start(["snapshots.intervalMs=100"]);
  await node.deploy("biller", exporting(1), SPEC);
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
  ids.push(await letterAfter(() => node.deploy("biller", exporting(2), SPEC)));
  await expect(retry(ids[1]!)).rejects.toMatchObject(OUTDATED);
  expect(await node.ask("biller/upgraded", "mend")).toBe("2");
  ids.push(await failedTimerOf("deleted"));
  await node.restart();
  for (const id of ids.slice(0, -1)) await expect(retry(id)).rejects.toMatchObject(OUTDATED);

  await node.kernel.agents.delete("default", "biller");
  await node.deploy("biller", exporting(3), SPEC);
  await node.ask("biller/deleted", "bob");
  await expect(retry(ids.at(-1)!)).rejects.toMatchObject(OUTDATED);
  expect(await node.ask("biller/deleted")).toBe("3");
  expect((await node.deadLetters("biller")).map(({ id }) => id)).toEqual(
    expect.arrayContaining(ids),
  );
});

/** Lets a timeout of the actor `a` fail, and corrects the cause. Resolves with the id of the dead letter. */
async function mendedLetterOf(agent: string): Promise<string> {
  await node.ask(`${agent}/a`, "ann");
  await until(async () => (await node.deadLetters(agent)).length > 0);
  await node.ask(`${agent}/a`, "mend");
  return (await node.deadLetters(agent))[0]!.id;
}

const IMPORTS = "export const importTimers = () => {};";
const rollBack = (name: string) =>
  node.kernel.releases.rollback({ namespace: "default", name, to: undefined, restore: true });

test("a retry is refused when the deadline of a busy actor has passed", async () => {
  await node.deploy("drained", exporting(1), SPEC);
  const id = await mendedLetterOf("drained");
  await node.ask("drained/a", "bob");
  await node.kernel.agents.suspend("default", "drained", "");
  await node.deploy("drained", exporting(2), SPEC);
  await expect(retry(id)).rejects.toMatchObject(OUTDATED);
});

test("a retry before an upgrade that carries the timers runs the new callback, and no other", async () => {
  await node.deploy("carried", biller(1), SPEC);
  const id = await mendedLetterOf("carried");
  await node.ask("carried/a", "bob");
  await node.kernel.agents.suspend("default", "carried", "");
  await node.deploy("carried", biller(2), SPEC);
  await retry(id);
  await node.kernel.agents.resume("default", "carried");
  await until(async () => (await node.ask("carried/a")) === "2,ann");
  expect(await node.deadLetters("carried")).toEqual([]);
});

test("a retry is refused when a restore is due, although the version imports timers", async () => {
  await node.deploy("restored", biller(1) + IMPORTS, SPEC);
  await node.ask("restored/a");
  await node.deploy("restored", biller(2), SPEC);
  const id = await mendedLetterOf("restored");
  await node.kernel.agents.suspend("default", "restored", "");
  await rollBack("restored");
  await expect(retry(id)).rejects.toMatchObject(OUTDATED);
});

/** Ways to replace the memory of the actor `a`, and the version that it runs afterwards. */
const REPLACEMENTS = {
  upgrade: [3, (name) => node.deploy(name, exporting(3), SPEC)],
  reset: [2, (name) => node.kernel.actors.reset(`default/${name}/a`)],
  restore: [1, rollBack],
  revert: [
    2,
    (name) => {
      const to = { kind: "turn", turn: 1 } as const;
      const address = `default/${name}/a`;
      return node.kernel.replacements.revert({ address, to, dryRun: false, ifTurn: undefined });
    },
  ],
} satisfies Record<string, [number, (name: string) => Promise<unknown>]>;

test("a retry that waits while the memory is replaced is a dead letter again, and fires no other timer", async () => {
  const found: Record<string, unknown> = {};
  for (const [name, [version, replace]] of Object.entries(REPLACEMENTS)) {
    await node.deploy(name, exporting(1), SPEC);
    await node.ask(`${name}/a`);
    await node.deploy(name, exporting(2), SPEC);
    const id = await mendedLetterOf(name);
    await node.kernel.agents.suspend("default", name, "");
    // Comes first, and sets a timer that may get the id of the retried one.
    const content = Buffer.from("bob");
    await node.kernel.messages.send({ receiver: `default/${name}/a`, content });
    await retry(id);
    await replace(name);
    await node.kernel.agents.resume("default", name);
    expect.soft(await node.ask(`${name}/a`), name).toBe(String(version));
    expect.soft((found[name] = await node.deadLetters(name)), name).toHaveLength(1);
  }
  await node.restart();
  for (const name of Object.keys(REPLACEMENTS)) {
    const letters = await node.deadLetters(name);
    expect(letters).toEqual(found[name]);
    await expect(retry(letters[0]!.id)).rejects.toMatchObject(OUTDATED);
  }
});

test("a recovery ends a fired timer at a reset as its owner did, also below cluster version 8", async () => {
  const wasm = await deployFiles(new Map([["index.ts", biller(1)]]));
  const [agent, actor] = ["default/biller", "default/biller/a"];
  for (const version of [7, 8]) {
    const driver = new ShardDriver([{ name: "biller", wasm, guestKind: "quickjs" }]);
    driver.control({ kind: "cluster-version", version });
    driver.ask(actor, "ann");
    driver.control({ kind: "suspend", agent, reason: "" });
    driver.nowMs += 10;
    driver.tick();
    driver.control({ kind: "reset", actor });
    driver.control({ kind: "resume", agent });
    expect(driver.ask(actor, "")?.text).toBe("1");
    const live = lettersIn(driver);
    expect(live).toHaveLength(version === 8 ? 1 : 0);
    driver.restart();
    expect([lettersIn(driver), driver.ask(actor, "")?.text]).toEqual([live, "1"]);
  }
});

test.for([
  { kind: "reset", actor: "default/waiter/a" },
  { kind: "deploy", agent: "default/waiter", revision: 2, resetMemory: true },
  { kind: "remove", agent: "default/waiter" },
] as const)("the dead letters of a $kind have its time", async (control) => {
  const source = `export const onMessage = (_, ctx) => (setTimeout(() => {}, 1), ctx.sleep(${DAY_MS}));`;
  const wasm = await deployFiles(new Map([["index.ts", source]]));
  const waiter = { name: "waiter", wasm, guestKind: "quickjs" } as const;
  const driver = new ShardDriver([waiter]);
  driver.announce([waiter]);
  driver.control({ kind: "cluster-version", version: 8 });
  driver.ask("default/waiter/a", "");
  driver.control({ kind: "suspend", agent: "default/waiter", reason: "" });
  driver.nowMs += 60_000;
  driver.tick();
  driver.control(control);
  const letter = { atMs: driver.nowMs };
  expect(lettersIn(driver)).toMatchObject([letter, letter]);
  driver.nowMs += 60_000;
  driver.restart();
  expect(lettersIn(driver)).toMatchObject([letter, letter]);
});

test.for(["Timeout", "Interval"])(
  "a timer of set%s that is cleared after it has fired leaves no dead letter",
  async (kind) => {
    const source = `export function onMessage() {
      setTimeout(() => clear${kind}(cleared), 1);
      const cleared = set${kind}(() => {}, 3);
      setTimeout(() => { throw new Error("bug"); }, 2);
    }`;
    const wasm = await deployFiles(new Map([["index.ts", source]]));
    const driver = new ShardDriver([{ name: "clearer", wasm, guestKind: "quickjs" }]);
    const actor = "default/clearer/a";
    driver.control({ kind: "cluster-version", version: 8 });
    driver.ask(actor, "");
    // The cleared timer waits behind the failed one.
    driver.nowMs += 10;
    driver.tick();
    driver.checkpoint();
    driver.restart();
    driver.control({ kind: "reset", actor });
    expect(lettersIn(driver)).toHaveLength(1);
  },
);

test("a restore gives back a timeout that had fired when the upgrade imported it", async () => {
  await node.deploy("fired", biller(1), SPEC);
  const id = await mendedLetterOf("fired");
  await node.kernel.agents.suspend("default", "fired", "");
  await retry(id);
  await node.deploy("fired", biller(2) + IMPORTS, SPEC);
  await node.kernel.agents.resume("default", "fired");
  expect(await node.ask("fired/a")).toBe("2");
  await rollBack("fired");
  await until(async () => (await node.ask("fired/a")) === "1,ann");
  expect(await node.deadLetters("fired")).toEqual([]);
});

test("a restore gives back a timeout that had failed when the upgrade imported it", async () => {
  await node.deploy("failed", biller(1), SPEC);
  await mendedLetterOf("failed");
  await node.deploy("failed", biller(2) + IMPORTS, SPEC);
  expect(await node.ask("failed/a")).toBe("2");
  await rollBack("failed");
  await until(async () => (await node.ask("failed/a")) === "1,ann");
});

test("a revert leaves no dead letter for a timeout that it sets again", async () => {
  const address = "default/again/a";
  await node.deploy("again", biller(1), SPEC);
  const id = await mendedLetterOf("again");
  await node.kernel.agents.suspend("default", "again", "");
  await retry(id);
  const to = { kind: "turn", turn: 1 } as const;
  await node.kernel.replacements.revert({ address, to, dryRun: false, ifTurn: undefined });
  expect(await node.deadLetters("again")).toEqual([]);
  await node.kernel.agents.resume("default", "again");
  // The revert has also undone the correction.
  await until(async () => (await node.deadLetters("again")).length === 1);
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

test.each(["variables", "hooks"])(
  "importTimers gets no timeout whose dead letter was dropped, with %s",
  async (way) => {
    const version = (isMended: boolean) => `
    const billed = [];
    const bill = (who) => { if (!${isMended}) throw new Error("bug"); billed.push(who); };
    export function onMessage({ text }) {
      if (text !== "") setTimeout(bill, text === "later" ? ${DAY_MS} : 1, text);
      return billed.join();
    }
    ${way === "hooks" ? "export const exportState = () => null, importState = () => {};" : ""}
    export const importTimers = (all) => all.forEach(({ args }) => bill(...args));`;
    const address = `default/${way}/a`;
    await node.deploy(way, version(false), { attemptsMax: 1 });
    for (const text of ["dropped", "kept", "retried", "later"]) await node.ask(`${way}/a`, text);
    await until(async () => (await node.deadLetters(way)).length === 3);
    const [dropped, , retried] = await node.deadLetters(way);
    await node.kernel.deadLetters.drop(dropped!.id);
    await node.ask(`${way}/a`);
    const { turns: turn } = await node.kernel.actors.get(address);
    await node.kernel.agents.suspend("default", way, "");
    await retry(retried!.id);
    await node.deploy(way, version(true));
    await node.kernel.agents.resume("default", way);
    expect(await node.ask(`${way}/a`)).toBe("kept,retried,later");

    // A fork has none of the dead letters.
    const at = { kind: "turn", turn } as const;
    await node.kernel.replacements.fork({ address, key: "b", at, release: true });
    expect(await node.ask(`${way}/b`)).toBe("later");
  },
);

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

test("an actor that holds more than its lowered limits is refused only growth", async () => {
  const source = `
    const set = (ms = ${DAY_MS}) => setTimeout(() => void (last = set()), ms);
    let last;
    export function onMessage({ text }, ctx) {
      const [command, count] = text.split(" ");
      if (command === "put") ctx.state.put("key", "v".repeat(count));
      if (command === "swap") clearTimeout(last);
      for (let i = 0; command !== "put" && i < count; i++) last = set(command === "swap" ? 1 : undefined);
      return String(last);
    }`;
  const ask = (text: string) => node.ask("lowered/a", text);
  await node.deploy("lowered", source);
  await ask("put 1000");
  const last = await ask("set 10");
  const limits = { stateBytesMax: 100, timersMax: 5 };
  await node.deploy("lowered", source, { attemptsMax: 1, limits });
  for (const size of [1000, 500]) expect.soft(await ask(`put ${size}`)).toBe(last);
  expect(await ask("put 501")).toBe("STATE_TOO_LARGE");
  expect(await ask("swap 2")).toBe("TURN_LIMIT_EXCEEDED");
  expect(await ask("swap 1")).toBe(String(+last + 1));
  // The callback of the new timeout sets the next one.
  await until(async () => (await ask("")) === String(+last + 2));
  expect(await node.kernel.actors.get("default/lowered/a")).toMatchObject({ timers: 10 });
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

test.for([
  ["the time limit", 8, undefined, "A ac", 1],
  ["a pin", 8, { kind: "pin", actor: "default/held/a" }, "B abc", 0],
  ["a deployment below cluster version 8", 7, { kind: "deploy", revision: 2 }, "B abc", 0],
] as const)(
  "a message waits for the restore of a reentrant actor until %s",
  async ([, version, end, answer, letters]) => {
    const held = async (label: string) => {
      const source = `let seen = "";
        export const exportState = () => seen;
        export function importState(state) { seen = state; }
        export async function onMessage({ text }, ctx) {
          seen += text;
          if (text === "b") await ctx.sleep(${DAY_MS});
          return "${label} " + seen;
        }`;
      const wasm = await deployFiles(new Map([["index.ts", source]]));
      return { name: "held", wasm, guestKind: "quickjs", spec: "reentrant: true" } as const;
    };
    const driver = new ShardDriver([await held("A")]);
    const [agent, actor] = ["default/held", "default/held/a"];
    const deploy = { kind: "deploy", agent, resetMemory: false, atMs: driver.nowMs } as const;
    driver.control({ kind: "cluster-version", version });
    driver.ask(actor, "a");
    driver.control({ ...deploy, revision: driver.announce([await held("B")])[0]! });
    driver.ask(actor, "b");
    driver.control({ ...deploy, revision: 1, restore: true });
    const asked = driver.submit(actor, "c", { wantsReply: true });
    driver.settle();
    const reply = () => driver.told.find(({ requestId }) => requestId === asked)?.text;
    expect(reply()).toBeUndefined();
    if (end === undefined) driver.nowMs += 300_000;
    else driver.control(end.kind === "pin" ? end : { ...deploy, ...end });
    driver.tick();
    expect(reply()).toBe(answer);
    expect(lettersIn(driver)).toHaveLength(letters);
    driver.restart();
    expect(driver.ask(actor, "d")?.text).toBe(`${answer}d`);
  },
);

test.for(["reset", "revert"] as const)(
  "an event without a handler leaves a dead letter at a %s",
  async (end) => {
    const name = `unawaited-${end}`;
    const address = `default/${name}/a`;
    const code = `export const onMessage = (_, ctx) => _.text && ctx.event("e", { timeoutMs: ${DAY_MS} }).path;`;
    await node.deploy(name, code);
    await node.ask(`${name}/a`);
    const id = (await node.ask(`${name}/a`, "wait")).split("/").at(-1)!;
    await node.kernel.agents.suspend("default", name, "");
    await node.kernel.messages.send({
      receiver: address,
      id,
      settlesEvent: true,
      content: Buffer.from("yes"),
    });
    await REPLACEMENTS[end][1](name);
    const letters = await node.deadLetters(name);
    expect(letters).toMatchObject([{ code: "EVENT_NOT_HANDLED" }]);
    await expect(retry(letters[0]!.id)).rejects.toMatchObject(OUTDATED);
  },
);

const BOOKS = `const book = (ctx) => ctx.state.put("booked", "yes");
  export async function onMessage({ text }, ctx) {
    if (text === "fill") ctx.state.put("large", "x".repeat(10000));
    if (text === "free") ctx.state.delete("large");
    if (text === "tick") setInterval(() => book(ctx), ${DAY_MS});
    if (text === "long tick") setInterval(() => ctx.sleep(1).then(() => book(ctx)), ${DAY_MS});
    if (text === "short tick") setInterval(() => ctx.sleep(1).then(() => book(ctx)), 1000);
    if (text === "reply") ctx.state.put("begun " + Date.now(), "");
    if (text === "reply") ctx.reply("accepted");
    if (text === "reply" || text === "wait") await ctx.sleep(${DAY_MS}).then(() => book(ctx));
    return ctx.state.getText("booked") ?? "no";
  }`;
let books: ReturnType<typeof deployFiles> | undefined;

/** Asks, fills the partition, and lets the booking of the next day fail. */
async function refusedBooking(text: string) {
  const wasm = await (books ??= deployFiles(new Map([["index.ts", BOOKS]])));
  const agent = { name: "books", wasm, guestKind: "quickjs" } as const;
  const driver = new ShardDriver([agent], 1, {}, { checkpointBytesMax: 10_000 });
  driver.control({ kind: "cluster-version", version: 8 });
  driver.ask("default/books/a", text);
  driver.ask("default/books/filler", "fill");
  driver.checkpoint();
  for (const ms of [DAY_MS, 1]) {
    driver.nowMs += ms;
    driver.tick();
  }
  return driver;
}

test.for([
  ["reply", 1],
  ["long tick", 1],
  ["short tick", 0],
  ["wait", 1],
] as const)("a handler that a quota ends leaves a dead letter: %s", async ([text, count]) => {
  const driver = await refusedBooking(text);
  const letters = Array.from({ length: count }, () => ({ code: "STORAGE_QUOTA_EXCEEDED" }));
  expect(lettersIn(driver)).toMatchObject(letters);
  driver.restart();
  expect(lettersIn(driver)).toMatchObject(letters);
});

test("a retried ask that a quota refuses is a dead letter again", async () => {
  const driver = await refusedBooking("reply");
  const agent = "default/books";
  const resize = (text: string) => {
    driver.ask(`${agent}/filler`, text);
    driver.checkpoint();
  };
  resize("free");
  // The retry waits behind this handler, and its first turn is refused.
  driver.ask(`${agent}/a`, "wait");
  driver.control({ kind: "dead-letter-retry", seq: 1 });
  expect(lettersIn(driver)).toEqual([]);
  resize("fill");
  driver.restart();
  for (const ms of [DAY_MS, 1]) {
    driver.nowMs += ms;
    driver.tick();
  }
  const letter = { code: "STORAGE_QUOTA_EXCEEDED" };
  expect(lettersIn(driver)).toMatchObject([letter, letter]);
});

const MENDED = `import { TerminalError } from "caxton";
  export async function onMessage({ text }, ctx) {
    if (text === "mend") return ctx.state.put("mended", "yes");
    if (!ctx.state.get("mended")) throw new Error("bug");
    if (text.startsWith("late")) await ctx.sleep(${DAY_MS});
    if (text.endsWith("rejection")) throw new TerminalError("too old");
    const status = text.match(/\\d+/)?.[0] ?? "200";
    const stream = text === "a cut stream" && { "http-resume": "stream.1" };
    ctx.reply("", { headers: { "http-status": status, "http-stream-ms": "1000", ...stream } });
  }`;
let mended: ReturnType<typeof deployFiles> | undefined;

test.for([
  ["rejection", 12, "AGENT_REFUSED"],
  ["late rejection", 12, "AGENT_REFUSED"],
  ["400", 12, "AGENT_REFUSED"],
  ["late 500", 12, "AGENT_FAILED"],
  ["a cut stream", 12, "AGENT_FAILED"],
  ["302", 12, "no letter"],
  ["rejection", 11, "no letter"],
  ["500", 11, "no letter"],
] as const)("a retry that ends in %s leaves, in version %i: %s", async ([text, version, code]) => {
  const wasm = await (mended ??= deployFiles(new Map([["index.ts", MENDED]])));
  const driver = new ShardDriver([{ name: "mended", wasm, guestKind: "quickjs" }]);
  driver.control({ kind: "cluster-version", version });
  driver.ask("default/mended/a", text);
  driver.ask("default/mended/a", "mend");
  driver.control({ kind: "dead-letter-retry", seq: 1 });
  driver.settle();
  if (text.startsWith("late")) {
    driver.checkpoint();
    driver.restart();
    driver.nowMs += DAY_MS;
    driver.tick();
  }
  const letters = lettersIn(driver);
  expect(letters).toMatchObject(code === "no letter" ? [] : [{ code, id: "0-3" }]);
  driver.restart();
  expect(lettersIn(driver)).toEqual(letters);
});

test("a tick that a quota refuses is repeated before the next one is due", async () => {
  const driver = await refusedBooking("tick");
  expect(driver.ask("default/books/a", "")?.text).toBe("no");
  driver.ask("default/books/filler", "free");
  driver.restart();
  driver.checkpoint();
  driver.nowMs += 60_000;
  driver.tick();
  expect(driver.ask("default/books/a", "")?.text).toBe("yes");
  expect(lettersIn(driver)).toEqual([]);
});
