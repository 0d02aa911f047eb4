"""The driver of `AsyncClient`."""

import asyncio
import json
import sys
from contextlib import suppress

from commands import announce, arguments, handle_at_once, many, of_error, of_event, of_reply, pass_warnings, write

from caxton_client import AsyncClient, CancelOutcome

clients = {}
subscriptions = {}
stops = {}
gates = {}
tasks = []


async def handle(command, task):
    match text := announce(command, task):
        case "flood":
            for _ in range(400):
                task.progress(bytes(16384))
                await asyncio.sleep(0.001)
            write(command, event={"isFlooded": True})
        case "hang":
            try:
                await asyncio.to_thread(task.progress, "waiting")
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                write(command, event={"abortedBy": task.cancel_reason})
                raise
        case "quit" | "quit-reject":
            with suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
        case "hold":
            await gates[command["id"]].wait()
            return {"held": True}
    return handle_at_once(text, task)


async def run(command):
    client, given = clients.get(command.get("on")), arguments(command)
    match command["op"]:
        case "connect":
            clients[command["id"]] = AsyncClient(**given)
        case "close":
            await client.close()
        case "send":
            sent = await client.send(**given)
            return {"id": sent.id, "duplicate": sent.duplicate}
        case "sendMany":
            messages = many(command)

            async def work():
                for message in messages:
                    await client.send(*message)

            await asyncio.gather(*[work() for _ in range(command["width"])])
            return {"isOrdered": True}
        case "ask" if command.get("parts"):
            async with await client.ask_streaming(**given) as parts:
                async for part in parts:
                    write(command, event={"text": part.text})
            return of_reply(command, parts.reply)
        case "ask":
            return of_reply(command, await client.ask(**given))
        case "cancelMessage":
            return {"outcome": CancelOutcome.Name(await client.cancel(**given))}
        case "subscribe":
            async with await client.subscribe(**given) as events:
                subscriptions[command["id"]] = events
                write(command, event={"resumeToken": events.resume_token})
                async for event in events:
                    write(command, event=of_event(event))
        case "cancel":
            subscriptions[command["target"]].close()
        case "deploy":
            return {"name": (await client.agents.deploy_agent(**given)).agent.name}
        case "createToken":
            return {"secret": (await client.tokens.create_token(**given)).secret}
        case "serve":
            pass_warnings(command)
            gates[command["id"]] = asyncio.Event()
            server = client.serve(handler=lambda task: handle(command, task), **given)
            stops[command["id"]] = lambda: server.stop(abort="abort" in command)
            await server.ready()
            write(command, event={"isReady": True})
            await server.wait()
        case "release":
            gates[command["target"]].set()
        case "stop":
            tasks.append(asyncio.create_task(stops[command["target"]]()))
    return {}


async def answer(command):
    try:
        write(command, result=await run(command))
    except Exception as error:
        write(command, **of_error(error))


async def main():
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        tasks.append(asyncio.create_task(answer(json.loads(line))))
    for client in clients.values():
        await client.close()
    await asyncio.gather(*tasks)


asyncio.run(main())
