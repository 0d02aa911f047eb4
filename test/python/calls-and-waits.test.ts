/** How the calls and waits of an agent in Python end, and what deployments do to them. */
import { beforeAll, expect, test } from "vitest";
import { ask, base, startWaitingAgent, testWaits } from "../support/waiting-agent.ts";

const code = `
import asyncio
from caxton import AskError

tasks, kept = [], []

async def note(ctx, wait):
    ctx.state.put("note", (await wait).text)

async def handle(message, ctx):
    match message.text.split():
        case ["version"]:
            return f"VERSION {ctx.state.get_text('note') or 'undefined'}"
        case ["event"]:
            event = ctx.event("approval", timeout=86400)
            tasks.append(asyncio.create_task(note(ctx, event.message)))
            return event.path
        case ["race", "await", _]:
            return (await kept[0]).text
        case ["race", how, url]:
            for _ in range(8):
                event = ctx.event("objection", timeout=86400)
                if how == "keep":
                    kept.append(event.message)
                if how == "listen":
                    event.message.add_done_callback(lambda done: ctx.state.put("note", done.result().text))
                call = asyncio.create_task(ctx.fetch(url))
                await asyncio.wait([event.message, call], return_when=asyncio.FIRST_COMPLETED)
                if how != "loop":
                    return event.path
            return "done"
        case ["sleep"]:
            tasks.append(asyncio.create_task(asyncio.sleep(86400)))
        case ["many", url]:
            for _ in range(6):
                event = ctx.event("never", timeout=86400)
                await ctx.fetch(url, timeout=86400)
                event.message.cancel()
            return "done"
        case ["twice", url]:
            response = await ctx.fetch(url, stream=True)
            await anext(response.parts())
            return [part async for part in response.parts()]
        case [method, url]:
            try:
                response = await ctx.fetch(url, method=method, stream=True)
                return b"".join([part async for part in response.parts()]).decode()
            except AskError as error:
                return error.code

def export_state():
    return 0

def import_state(state):
    pass
`;

beforeAll(() => startWaitingAgent({ language: "python", file: "agent.py", code }));

testWaits("python");

test("a body whose reader has stopped does not look complete to the next one", async () => {
  await expect(ask("python/twice", `twice ${base}/endless`)).rejects.toThrow(
    "has been read already",
  );
});
