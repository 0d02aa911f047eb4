"""The driver of `AsyncClient`."""

import asyncio
import json
import sys

from commands import arguments, many, of_error, of_event, of_reply, write

from caxton_client import AsyncClient, CancelOutcome

clients = {}
subscriptions = {}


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
    return {}


async def answer(command):
    try:
        write(command, result=await run(command))
    except Exception as error:
        write(command, **of_error(error))


async def main():
    tasks = []
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        tasks.append(asyncio.create_task(answer(json.loads(line))))
    for client in clients.values():
        await client.close()
    await asyncio.gather(*tasks)


asyncio.run(main())
