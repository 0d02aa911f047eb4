/** The agent of job-programs.ts in Python. */
export const PYTHON = `
import asyncio, caxton, contextlib, time

notes = []
queued = asyncio.Queue()

async def handle(message, ctx):
    verb, name, argument = [*message.text.split(), "", ""][:3]
    at = lambda key: f"default/{ctx.agent}/{key}"
    fetch = lambda path, **options: ctx.fetch(f"{ctx.config('server')}/{path}/{name}", **options)
    note = lambda text: ctx.ask(at(name), f"note - {text}")
    below = lambda level, **options: ctx.ask(at(f"{name}{level}"), f"chain {name} {level}", timeout=None, **options)
    if verb == "note":
        notes.append(argument + "".join(message.headers))
    if verb == "notes":
        return notes
    if verb == "fail":
        raise ValueError(f"broken at {time.time()}")
    if verb == "chain":
        try:
            await (fetch("hang") if argument == "0" else below(int(argument) - 1))
        finally:
            await note(f"asked{argument}")
            await fetch(f"undo{argument}", method="POST")
            ctx.send(at(name), f"note - sent{argument}")
    if verb == "waits":
        waits = [asyncio.ensure_future(each) for each in (fetch("hang"), ctx.sleep(1e6), ctx.event("e", timeout=None).message, asyncio.Event().wait())]
        try:
            await asyncio.gather(*waits, return_exceptions=True)
            await fetch("late")
        except asyncio.CancelledError:
            return ctx.cancelled and all(each.cancelled() for each in waits) and "MESSAGE_CANCELLED AbortError"
    if verb == "stream":
        parts = (await fetch("endless", stream=True)).parts()
        first = await anext(parts) or await anext(parts)
        try:
            await asyncio.gather(fetch("hang"), anext(parts))
        except asyncio.CancelledError:
            return first
    if verb == "ignore":
        try:
            await fetch("hang")
        except asyncio.CancelledError:
            await ctx.sleep(1e6)
    if verb == "botch":
        try:
            await fetch("hang")
        finally:
            ctx.send(at(name), "note - sent")
            for _ in range(1_000_000 if argument == "long" else 0):
                pass
            raise (caxton.TerminalError if argument == "terminal" else ValueError)("botched")
    if verb == "parallel":
        async def book(path):
            try:
                await fetch("hang")
            except asyncio.CancelledError:
                if (await fetch(path)).status != 200:
                    raise ValueError(f"botched {path}")
                await note(path)
                raise
        try:
            if argument == "body":
                async with asyncio.TaskGroup() as group:
                    group.create_task(book("gate-b"))
                    await book("gate-a")
            await asyncio.gather(book("gate-a"), book("gate-b"))
        except asyncio.CancelledError:
            if argument != "partial":
                raise
            return "partial"
    if verb in ("shield", "saga", "release", "second", "last", "nested", "standard"):
        async def pay():
            await fetch("hang")
            await note("paid")
        if verb == "shield":
            with ctx.shield():
                await pay()
        elif verb == "standard":
            await asyncio.shield(pay())
        elif verb == "release":
            try:
                await ctx.sleep(0.001)
            finally:
                await pay()
        elif verb in ("second", "last", "nested"):
            async def insist():
                for _ in range(2):
                    with contextlib.suppress(Exception):
                        await ctx.ask("default/absent/x", "")
                await pay()
            try:
                if verb == "second":
                    raise ValueError
            except ValueError:
                await insist()
            finally:
                if verb == "last":
                    await insist()
            try:
                if verb == "nested":
                    raise ValueError
            except ValueError as error:
                with contextlib.suppress(KeyError):
                    try:
                        await insist()
                    except KeyError:
                        pass
        else:
            try:
                raise ValueError
            except ValueError:
                await asyncio.gather(pay())
        await fetch("late")
    if verb == "limited":
        jobs = asyncio.Queue()
        async def work():
            await fetch("hang")
            await jobs.get()
            await note("undone")
            jobs.task_done()
        worker = asyncio.create_task(work())
        async def step():
            try:
                raise ValueError
            except ValueError:
                jobs.put_nowait(1)
                await jobs.join()
        await asyncio.gather(step())
    if verb == "sibling":
        async def steps():
            try:
                yield
            finally:
                await note("undone")
                raise ValueError("botched")
        async for _ in steps():
            await fetch("hang")
    if verb == "token":
        token = asyncio.ensure_future(fetch("hang"))
        async def undo():
            await token
            await note("undone")
        async def work():
            try:
                await (ctx.sleep(1e6) if argument == "unawaited" else token)
            except asyncio.CancelledError:
                if argument == "callback":
                    return
                raise
            finally:
                if argument == "late":
                    await note("first")
                if argument == "nested":
                    try:
                        await undo()
                    finally:
                        await note("closed")
                elif argument != "callback":
                    await undo()
        class Lease:
            async def __aenter__(self):
                pass
            async def __aexit__(self, *error):
                await undo()
        if argument == "exit":
            async with Lease():
                await token
        await (asyncio.gather(ctx.sleep(1e6), work()) if argument == "parallel" else work())
        with ctx.shield():
            await undo()
    if verb == "rethrow":
        async def rethrow(error):
            if argument == "helper":
                await note("undone")
            raise error
        call = asyncio.ensure_future(fetch("hang"))
        class Lease:
            async def __aenter__(self):
                pass
            async def __aexit__(self, kind, error, traceback):
                await rethrow(error)
        if argument == "exit":
            async with Lease():
                await call
        try:
            await call
        except asyncio.CancelledError as error:
            if argument == "caught":
                with contextlib.suppress(asyncio.CancelledError):
                    await call
                with ctx.shield():
                    raise
            await rethrow(error)
    if verb == "generator":
        async def steps():
            try:
                yield
            finally:
                await ctx.ask("default/absent/x", "")
        held = steps()
        async for _ in held:
            await fetch("hang")
    if verb == "impatient":
        async def insist():
            try:
                await ctx.ask("default/absent/x", "")
            except caxton.AskError:
                await asyncio.sleep(1e6)
        try:
            await fetch("hang")
        finally:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(0.5), asyncio.TaskGroup() as group:
                    group.create_task(insist())
            await note("gave-up")
    if verb == "worker":
        async def work():
            while True:
                job = await queued.get()
                try:
                    await (fetch("hang") if argument == "own" else job())
                except caxton.AskError as error:
                    notes.append("retry" if caxton.is_interrupted(error) else error.code)
        globals()["worker"] = asyncio.create_task(work())
    if verb == "enqueue":
        queued.put_nowait(lambda: fetch("hang"))
        await ctx.sleep(1e6)
    if verb == "recancelled":
        async def child():
            try:
                await asyncio.Event().wait()
            finally:
                await fetch("hang")
                await asyncio.Event().wait()
        task = asyncio.create_task(child())
        await ctx.sleep(0.001)
        task.cancel()
        await task
    if verb == "line":
        async with asyncio.Lock(): await fetch("hang")
    if verb == "beside":
        async def refund():
            with ctx.shield():
                await fetch("gate")
                await fetch("undo")
                await note("refunded")
        async def ship():
            await fetch("hang")
        if argument == "gather":
            await asyncio.gather(refund(), ship())
        else:
            async with asyncio.TaskGroup() as group:
                group.create_task(refund())
                group.create_task(ship())
        return "shipped"
    if verb == "enter":
        @contextlib.asynccontextmanager
        async def entered(path):
            yield await fetch(path)
        try:
            async with entered("hang"):
                await note("entered")
        finally:
            async with entered("undo"):
                await note("left")
    if verb == "leak":
        try:
            raise ValueError
        except ValueError:
            with contextlib.suppress(Exception):
                await ctx.ask("default/absent/x", "")
        await fetch("hang")
    if verb in ("after", "loop"):
        async def insist():
            with contextlib.suppress(Exception):
                await ctx.ask("default/absent/x", "")
            await fetch("hang")
        async def after():
            try:
                return int("none")
            except ValueError:
                pass
            await insist()
        async def steps():
            yield
        async def loop():
            with contextlib.suppress(ValueError):
                int("0")
            async for _ in steps():
                pass
            await insist()
        await (after() if verb == "after" else loop())
    if verb == "abandon":
        asked = below(0, cancel=argument != "keep")
        await fetch("gate")
        asked.cancel()
        if argument == "uncaught":
            raise ValueError
        return "abandoned"
    if verb == "group":
        async def step(text):
            try:
                await fetch("hang")
            finally:
                await note(f"{text}1")
                await note(f"{text}2")
        stray = asyncio.create_task(step("stray"))
        async with asyncio.TaskGroup() as group:
            group.create_task(step("a"))
            group.create_task(step("b"))
`;
