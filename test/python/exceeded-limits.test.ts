/** A turn that exceeds a limit names the limit, the key to raise and the author's line. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { deployScript, LIMIT_CASES, LOW_LIMITS, placeOf } from "../agents/limit-cases.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";

const SOURCE = `import asyncio, textwrap

def hoard():
    return [bytearray(1 << 20) for _ in range(1000)]  # hoard

async def wrap():
    await asyncio.sleep(0.001)
    textwrap.wrap("word " * 100_000)

def deep(ctx, depth):
    return deep(ctx, depth - 1) if depth else ctx.state.put("key", "x" * 2000)

async def handle(message, ctx):
    text = message.text
    while text == "fuel": pass  # fuel
    if text == "state": ctx.state.put("key", "x" * 2000)  # state
    if text == "message": ctx.send("default/script/b", "x" * 5000)  # message
    while text == "effects": ctx.emit("topic", "x" * 1000)  # effects
    while text == "timers": asyncio.get_running_loop().call_later(1, print)  # timers
    while text == "asks": ctx.ask("default/script/b", "")  # asks
    if text == "memory": hoard()
    if text == "package":
        await wrap()  # package
    if text == "table":
        deep.__code__ = deep.__code__.replace(co_linetable=deep.__code__.co_linetable + bytes([0xE8, 0]) * 25_000)
        deep(ctx, 200)
    if text == "wrapped":
        try:
            hoard()
        except MemoryError:
            pass
        await asyncio.sleep(0.001)
        raise ConnectionError("Connection error.")
`;

let server: ServerProcess;
let client: CaxtonClient;

const reasonOf = (text: string): Promise<string> =>
  client
    .ask(`default/script/${text}`, text)
    .then(String, (error: unknown) => (error as Error).message);

beforeAll(async () => {
  server = await startServerProcess();
  client = connect({ endpoint: server.endpoint });
  const limits = { ...LOW_LIMITS, memoryPagesMax: 320 };
  await deployScript(client, "script", { "agent.py": SOURCE }, limits);
}, 300_000);

afterAll(async () => {
  client.close();
  await server.dispose();
});

test.for(LIMIT_CASES)("a turn that exceeds its %s names the key and the line", async (row) => {
  const [text, key, mark = text] = row;
  const reason = await reasonOf(text);
  expect(reason).toContain(`(raise spec.limits.${key}`);
  expect(reason).toContain(`(${placeOf("agent.py", SOURCE, mark)})`);
});

test("the lines that await a library are named beside the library's own", async () => {
  expect((await reasonOf("package")).match(/at \S+ \(.*?\)/g)).toEqual([
    "at wrap (agent.py:8)",
    `at handle (${placeOf("agent.py", SOURCE, "package")})`,
    expect.stringContaining("textwrap.py"),
  ]);
});

test("a stack that is too costly to read is left out", async () => {
  expect(await reasonOf("table")).toMatch(/stateBytesMax in the manifest\)$/);
});
