/** How the calls and waits of an agent in Python end, and what deployments do to them. */
import { beforeAll, expect, test } from "vitest";
import { actorOf, ask, base, startWaitingAgent, testWaits } from "../support/waiting-agent.ts";

const code = `
import asyncio, contextvars
from caxton import AskError

tasks, kept, jobs = [], [], asyncio.Queue()

go, stop = asyncio.Event(), asyncio.Event()

async def sleeper():
    await go.wait()
    await asyncio.sleep(86400)

async def work(ctx, url):
    done = await jobs.get()
    try:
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
        case ["sleepers"]:
            tasks.extend(asyncio.create_task(sleeper(), context=context) for context in (None, None, contextvars.Context()))
        case ["wake"]:
            go.set()
            await stop.wait()
            raise ValueError("declined")
        case ["stop"]:
            stop.set()
        case ["job"]:
            jobs.put_nowait(done := asyncio.Future())
            await done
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

const drop = ["tasks", "kept", "jobs", "go", "stop"];
beforeAll(() => startWaitingAgent({ language: "python", file: "agent.py", code, drop }));

test("the sleeps of workers go on although the handler that has woken them fails", async () => {
  const actor = "python/sleepers";
  await ask(actor, "sleepers");
  const failed = expect(ask(actor, "wake")).rejects.toMatchObject({ code: "AGENT_FAILED" });
  await expect.poll(() => actorOf(actor)).toMatchObject({ timers: 3 });
  await ask(actor, "stop");
  await failed;
  expect(await actorOf(actor)).toMatchObject({ timers: 3 });
});

testWaits("python");

test("a body whose reader has stopped does not look complete to the next one", async () => {
  await expect(ask("python/twice", `twice ${base}/endless`)).rejects.toThrow(
    "has been read already",
  );
});
