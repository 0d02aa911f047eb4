/** An agent in Python on a real server. Needs the interpreter: `node scripts/suites.ts python` provides it. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest, refusal, Wire } from "../support/wire.ts";

const SHOP = `
import asyncio, gzip, random
from goods.names import plural
from caxton import TerminalError

handled = 0

async def handle(message, ctx):
    global handled
    handled += 1
    match message.text:
        case "number":
            return random.random()
        case "wrong":
            return {}["tea"]
        case "no":
            raise TerminalError("closed")
        case "gzip":
            return gzip.decompress(gzip.compress(b"tea")).decode()
    price = ctx.ask("default/prices/a b", message.text, timeout=600)
    async with asyncio.TaskGroup() as group:
        for seconds in (0.01, 0.02):
            group.create_task(ctx.sleep(seconds))
    return {"price": (await price).json(), "of": plural(message.text), "handled": handled}

def export_state():
    return handled
`;
const SECOND_SHOP = `
handled = 0

def handle(message, ctx):
    return f"{handled} before"

def import_state(state):
    global handled
    handled = state
`;
/** Does what programs do elsewhere, with one case for each message. */
const HABITS = `
import asyncio, logging, logging.config, pathlib, time
from datetime import datetime
from zoneinfo import ZoneInfo, available_timezones
from caxton import TerminalError

closed = []

async def numbers():
    try:
        yield 1
    finally:
        await asyncio.sleep(0)
        closed.append("closed")

async def decline():
    raise TerminalError("declined")

def deep(depth):
    return deep(depth - 1) if depth else time.sleep(1)

async def handle(message, ctx):
    match message.text:
        case "generator":
            async for _ in numbers():
                break
            await ctx.sleep(0.001)
            return closed[0]
        case "log":
            logging.info("%d teas", "two")
            return "continued"
        case "no limit":
            return (await ctx.ask("default/shop/z", "gzip", timeout=None)).text
        case "group":
            async with asyncio.TaskGroup() as group:
                group.create_task(decline())
        case "sleep":
            deep(2)
        case "file":
            open("prices.json")
        case "no file":
            try:
                open("prices.json")
            except FileNotFoundError:
                return str(pathlib.Path("prices.json").exists())
        case "time zone":
            time_there = datetime(2024, 7, 1, tzinfo=ZoneInfo("Europe/Berlin"))
            return f"{time_there} {time_there:%Z} {'Asia/Tokyo' in available_timezones()}"
        case "memory":
            kept = None
            # Large objects fill most of the memory fast, and small ones the rest.
            try:
                while True:
                    kept = (kept, bytes(1 << 20))
            except MemoryError:
                pass
            while True:
                kept = (kept, message)
        case "object":
            return {"price": object()}
        case "loop":
            asyncio.get_running_loop().run_until_complete(None)
`;
/** Waits until somebody outside sends the price. */
const PRICES = `
async def handle(message, ctx):
    price = ctx.event("price", timeout=600)
    ctx.state.put("path", price.path)
    return (await price.message).text
`;

/** Sends and reads more than a message has, and cancels a call when somebody outside says so. */
const COPIER = `
import asyncio

async def handle(message, ctx):
    response = await ctx.fetch(message.text, method="PUT", body=b"x" * 700_000)
    silent = asyncio.create_task(ctx.fetch(message.text + "silent"))
    event = ctx.event("cancel", timeout=600)
    ctx.state.put("path", event.path)
    await event.message
    silent.cancel()
    return len(response.content)
`;

/** Requests the rest of the first response when it has read a line, and leaves the second one unfinished. */
const READER = `
async def handle(message, ctx):
    lines = []
    response = await ctx.fetch(message.text, stream=True)
    async for line in response.lines():
        lines.append(line)
        if len(lines) == 1:
            await ctx.fetch(message.text + "continue")
    async for part in (await ctx.fetch(message.text + "endless", stream=True)).parts():
        break
    return lines
`;

const TESTED = `
def handle(message, ctx):
    ctx.outcome(message.text)
    return str(ctx.variant("prompt"))
`;

const folder = mkdtempSync(join(tmpdir(), "caxton-python-"));
let server: ServerProcess;
let wire: Wire;

async function start(): Promise<void> {
  const sets = ["egress.allowedAddresses=127.0.0.1"];
  server = await startServerProcess({ directory: join(folder, "data"), sets });
  wire = new Wire(server.endpoint);
}

/** Returns what the command prints if it fails with the expected exit code. */
async function deploy(path: string, source: string, code = 0, file = path): Promise<string> {
  writeFileSync(join(folder, file), source);
  const command = ["agent", "deploy", join(folder, path)];
  const outcome = await runCommand(command, { CAXTON_ENDPOINT: server.endpoint });
  expect(outcome).toMatchObject({ code });
  return outcome.stderr;
}

/** Returns the path of the event that an actor has put into its state. */
async function pathOf(address: string): Promise<string> {
  const { state } = wire;
  const { entry } = await wire.call(state.getState.bind(state), { address, key: "path" });
  return Buffer.from(entry!.value).toString();
}

/** Settles the event for which an actor waits. */
async function settle(address: string, body = ""): Promise<void> {
  const url = `http://127.0.0.1:${server.restPort}${await pathOf(address)}`;
  expect((await fetch(url, { method: "POST", body })).status).toBeLessThan(300);
}

describe("an agent in Python", () => {
  beforeAll(async () => {
    await start();
    mkdirSync(join(folder, "goods"));
    writeFileSync(join(folder, "goods/names.py"), "def plural(name): return name + 's'");
    await deploy("prices.py", PRICES);
    await deploy("shop.py", SHOP);
    await deploy("habits.py", HABITS);
  });

  afterAll(async () => {
    wire.close();
    await server.dispose();
    rmSync(folder, { recursive: true });
  });

  test("continues after a crash where it awaited a reply", async () => {
    const order = {
      ...{ id: "order", receiver: "default/shop/x", contentType: "text/plain" },
      content: Buffer.from("apple"),
    };
    const lost = wire.ask(order, 60_000).catch(() => undefined);
    await expect.poll(() => pathOf("default/prices/a b").catch(() => "")).not.toBe("");
    await server.kill("SIGKILL");
    await lost;
    wire.close();
    await start();
    await settle("default/prices/a b", "7");
    const { reply } = await wire.ask(order, 60_000);
    const answer: unknown = JSON.parse(Buffer.from(reply!.content).toString());
    expect(answer).toEqual({ price: 7, of: "apples", handled: 1 });
  });

  test("reads its variant and reports outcomes", async () => {
    const caxton = (line: string) =>
      runCommand(line.split(" "), { CAXTON_ENDPOINT: server.endpoint });
    const ask = (outcome: string) => wire.askText("default/tested/x", outcome);
    await deploy("tested.py", TESTED);
    expect(await ask("early")).toBe("None");
    await caxton("flag set tested prompt short");
    expect(await ask("ordered")).toBe("short");
    await expect(ask("größe")).rejects.toThrow('The outcome "größe" must be');
    expect((await caxton("flag report tested prompt")).stdout).toMatch(/short .* ordered=1\n/);
  });

  test("destroys itself after its handler", async () => {
    const source = `
seen = []
async def handle(message, ctx):
    seen.append(message.text)
    if message.text == "last":
        ctx.destroy()
        await ctx.sleep(0.001)
    return ",".join(seen)
`;
    await deploy("ending.py", source);
    const texts = ["first", "last", "again"].map((text) => wire.askText("default/ending/x", text));
    expect(await Promise.all(texts)).toEqual(["first", "first,last", "again"]);
  });

  test("gives each actor its own random numbers", async () => {
    const numbers = await Promise.all(
      ["a", "b"].map((key) => wire.askText(`default/shop/${key}`, "number")),
    );
    expect(numbers[0]).not.toBe(numbers[1]);
  });

  test("has the compression of the standard library", async () => {
    expect(await wire.askText("default/shop/y", "gzip")).toBe("tea");
  });

  test("calls HTTP servers", async () => {
    const calls: string[] = [];
    const outside = createServer((request, response) => {
      response.on("close", () => calls.push(request.url!));
      if (request.url === "/") request.pipe(response);
      else calls.push("begun");
    });
    await new Promise<void>((resolve) => outside.listen(0, "127.0.0.1", resolve));
    const url = `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;
    mkdirSync(join(folder, "copier"));
    const spec = JSON.stringify({ egress: [{ host: url }] });
    writeFileSync(join(folder, "copier/agent.yaml"), manifest("copier", spec));
    await deploy("copier", COPIER, 0, "copier/main.py");
    const reply = wire.askText("default/copier/x", `${url}/`);
    await expect.poll(() => calls).toEqual(["/", "begun"]);
    await settle("default/copier/x");
    expect(await reply).toBe("700000");
    await expect.poll(() => calls).toEqual(["/", "begun", "/silent"]);
    outside.close();
  });

  test("reads a response while it arrives", async () => {
    const first = Promise.withResolvers<ServerResponse>();
    const closed = Promise.withResolvers<undefined>();
    const outside = createServer((request, response) => {
      if (request.url === "/continue") {
        response.end();
        void first.promise.then((open) => open.end("o\r\n\nthree"));
        return;
      }
      response.write("one\ntw");
      if (request.url === "/") first.resolve(response);
      else response.on("close", () => closed.resolve(undefined));
    });
    await new Promise<void>((resolve) => outside.listen(0, "127.0.0.1", resolve));
    const url = `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;
    mkdirSync(join(folder, "reader"));
    const spec = JSON.stringify({ egress: [{ host: url }] });
    writeFileSync(join(folder, "reader/agent.yaml"), manifest("reader", spec));
    await deploy("reader", READER, 0, "reader/main.py");
    const reply = await wire.askText("default/reader/x", `${url}/`);
    expect(JSON.parse(reply)).toEqual(["one", "two", "", "three"]);
    await closed.promise;
    outside.close();
  });

  test("fails with a traceback that shows the author's lines", async () => {
    const { detail } = await refusal(wire.askText("default/shop/x", "wrong"));
    expect(detail).toMatchObject({ code: "AGENT_FAILED" });
    expect(detail!.message).toContain(
      'File "shop.py", line 15, in handle\n    return {}["tea"]\nKeyError: \'tea\'',
    );
    expect(await refusal(wire.askText("default/shop/x", "no"))).toMatchObject({
      detail: { code: "AGENT_REFUSED", message: expect.stringContaining("closed") as string },
    });
  });

  test.each([
    ["generator", "closed"],
    ["log", "continued"],
    ["no limit", "tea"],
    ["no file", "False"],
    ["time zone", "2024-07-01 00:00:00+02:00 CEST True"],
  ])("does as other programs in Python: %s", async (text, reply) => {
    expect(await wire.askText("default/habits/x", text)).toBe(reply);
  });

  test.each([
    ["group", "AGENT_REFUSED", /declined/],
    [
      "sleep",
      "AGENT_FAILED",
      /habits\.py", line [^]*use asyncio, such as 'await asyncio\.sleep\(1\)'$/,
    ],
    ["file", "AGENT_FAILED", /An agent has no files/],
    ["memory", "AGENT_FAILED", /MemoryError\n\(The actor's memory is full/],
    ["object", "AGENT_FAILED", /This dict is the content[^]*Convert it/],
    ["loop", "AGENT_FAILED", /run_until_complete\(\) is not there/],
  ])("says why it can't do what other programs can: %s", async (text, code, message) => {
    const { detail } = await refusal(wire.askText("default/habits/x", text));
    expect(detail?.code).toBe(code);
    expect(detail?.message).toMatch(message);
  });

  test("is refused if its state would be lost", async () => {
    const source = `${SECOND_SHOP}async def export_state(): return 1`;
    expect(await deploy("wrong.py", source, 6)).toContain("export_state must not be async");
  });

  test("is refused if a file hides a module of the standard library", async () => {
    writeFileSync(join(folder, "queue.py"), "");
    const report = await deploy("hiding.py", "import queue\ndef handle(message, ctx): pass", 6);
    expect(report).toContain("queue.py: It hides the module queue of Python's standard library");
    rmSync(join(folder, "queue.py"));
  });

  test("hands its state to a new version", async () => {
    await deploy("shop.py", SECOND_SHOP);
    expect(await wire.askText("default/shop/x", "")).toBe("1 before");
  });
});
