/** How the calls and waits of an agent in Python end, and what deployments do to them. */
import { beforeAll, expect, test } from "vitest";
import { ask, base, startWaitingAgent, testWaits } from "../support/waiting-agent.ts";

const code = `
import asyncio
from caxton import AskError

tasks, kept, jobs = [], [], asyncio.Queue()

async def work(ctx, url):
    done = await jobs.get()
    try:
        if url == "sleeps":
            done.set_result(0)
            await asyncio.sleep(0.5)
            return ctx.state.put("note", "slept")
        done.set_result(await ctx.fetch(url, method="POST"))
    except AskError as error:
        ctx.state.put("note", error.code)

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
        case ["worker", url]:
            tasks.append(asyncio.create_task(work(ctx, url)))
        case ["job", *wait]:
            jobs.put_nowait(done := asyncio.Future())
            await done
            if wait:
                await asyncio.sleep(0.001)
            raise ValueError("declined")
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

test("the sleep of a worker ends although the handler that has woken it fails", async () => {
  await ask("python/sleeper", "worker sleeps");
  await expect(ask("python/sleeper", "job later")).rejects.toMatchObject({ code: "AGENT_FAILED" });
  await expect.poll(() => ask("python/sleeper", "version")).toBe("1 slept");
});

testWaits("python");

test("a body whose reader has stopped does not look complete to the next one", async () => {
  await expect(ask("python/twice", `twice ${base}/endless`)).rejects.toThrow(
    "has been read already",
  );
});
