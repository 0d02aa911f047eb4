"""The driver of `Client`."""

import json
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from commands import announce, arguments, handle_at_once, many, of_error, of_event, of_reply, pass_warnings, write

from caxton_client import CancelOutcome, Client

clients = {}
subscriptions = {}
stops = {}
gates = {}


def handle(command, task):
    match text := announce(command, task):
        case "flood":
            for _ in range(400):
                task.progress(bytes(16384))
                time.sleep(0.001)
            write(command, event={"isFlooded": True})
        case "hang":
            task.progress("waiting")
            task.cancelled.wait()
            write(command, event={"abortedBy": task.cancel_reason})
        case "quit" | "quit-reject":
            task.cancelled.wait()
            return handle_at_once(text, task)
        case "hold":
            gates[command["id"]].wait()
        case _:
            return handle_at_once(text, task)
    if task.cancelled.is_set():
        raise RuntimeError("cancelled")
    return {"held": True}


def run(command):
    client, given = clients.get(command.get("on")), arguments(command)
    match command["op"]:
        case "connect":
            clients[command["id"]] = Client(**given)
        case "close":
            client.close()
        case "send":
            sent = client.send(**given)
            return {"id": sent.id, "duplicate": sent.duplicate}
        case "sendMany":
            messages = many(command)

            def work(_):
                for message in messages:
                    client.send(*message)

            with ThreadPoolExecutor(command["width"]) as pool:
                list(pool.map(work, range(command["width"])))
            return {"isOrdered": False}
        case "ask" if command.get("parts"):
            with client.ask_streaming(**given) as parts:
                for part in parts:
                    write(command, event={"text": part.text})
            return of_reply(command, parts.reply)
        case "ask":
            return of_reply(command, client.ask(**given))
        case "cancelMessage":
            return {"outcome": CancelOutcome.Name(client.cancel(**given))}
        case "subscribe":
            with client.subscribe(**given) as events:
                subscriptions[command["id"]] = events
                write(command, event={"resumeToken": events.resume_token})
                for event in events:
                    write(command, event=of_event(event))
        case "cancel":
            subscriptions[command["target"]].close()
        case "deploy":
            return {"name": client.agents.deploy_agent(**given).agent.name}
        case "createToken":
            return {"secret": client.tokens.create_token(**given).secret}
        case "serve":
            pass_warnings(command)
            gates[command["id"]] = threading.Event()
            server = client.serve(handler=lambda task: handle(command, task), **given)
            stops[command["id"]] = lambda: server.stop(abort="abort" in command)
            server.ready()
            write(command, event={"isReady": True})
            server.wait()
        case "release":
            gates[command["target"]].set()
        case "stop":
            threading.Thread(target=stops[command["target"]]).start()
    return {}


def answer(command):
    try:
        write(command, result=run(command))
    except Exception as error:
        write(command, **of_error(error))


for line in sys.stdin.buffer:
    threading.Thread(target=answer, args=[json.loads(line)]).start()
for client in clients.values():
    client.close()
