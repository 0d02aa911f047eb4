"""Translates between the commands of test/clients/driver.ts and the library, for the drivers of both flavours."""

import json
import logging
import sys
import threading
from base64 import b64decode, b64encode
from pathlib import Path

from caxton_client import CaxtonError, TaskInterruption, TaskRejection

NAMES = {
    "messageId": "id",
    "contentType": "content_type",
    "conversationId": "conversation_id",
    "replyWith": "reply_with",
    "attemptsMax": "attempts_max",
    "inOrder": "in_order",
    "tlsName": "tls_name",
    "resumeToken": "resume_token",
    "queueSlots": "queue_slots",
    "queue": "queue",
    "slots": "slots",
    "endpoints": "endpoint",
    "cert": "cert",
    "key": "key",
    "text": "content",
    "json": "content",
    **{
        name: name for name in ["to", "performative", "headers", "token", "ca", "client", "address", "name", "manifest"]
    },
}

output = threading.Lock()
# The tests cause failed attempts and lost connections.
logging.getLogger("caxton_client").addHandler(logging.NullHandler())


def arguments(command):
    given = {name: command[field] for field, name in NAMES.items() if field in command}
    for field, name in [("bytes", "content"), ("module", "module")]:
        if field in command:
            given[name] = b64decode(command[field])
    if "tokenFile" in command:
        given["token"] = Path(command["tokenFile"]).read_text
    if "timeoutMs" in command:
        given["timeout"] = command["timeoutMs"] / 1000
    if "leaseMs" in command:
        given["lease"] = command["leaseMs"] / 1000
    return given


def many(command):
    """Returns the messages of sendMany, as an iterator that threads can share."""
    receivers = command["receivers"]
    return iter([(receivers[n % len(receivers)], str(n)) for n in range(command["count"])])


def write(command, **fields):
    with output:
        sys.stdout.write(json.dumps({"id": command["id"], **fields}) + "\n")
        sys.stdout.flush()


def pass_warnings(command):
    def passes(record):
        if record.getMessage().startswith(f"{command['queue']}: "):
            write(command, event={"warning": record.getMessage()})
        return True

    logging.getLogger("caxton_client").addFilter(passes)


def announce(command, task):
    """Writes the event of an attempt, and returns its text."""
    text = task.text if task.content_type == "text/plain" else ""
    write(command, event={"key": task.idempotency_key, "attempt": task.attempt, "sender": task.sender, "text": text})
    return text


def caused(error, cause):
    error.__cause__ = cause
    return error


def handle_at_once(text, task):
    match text:
        case "retry" if task.last_progress:
            return task.last_progress.text
        case "retry":
            task.progress("half")
            raise RuntimeError("not yet")
        case "crash":
            raise RuntimeError("broken")
        case "reject":
            raise TaskRejection("no funds")
        case "interrupt":
            raise TaskInterruption("cut off")
        case "deep-crash":
            cause = RuntimeError("broken")
            cause.__cause__ = ExceptionGroup("group", [TaskRejection("no funds"), caused(OSError("outer"), cause)])
            raise cause.__cause__
        case "deep-reject":
            raise ExceptionGroup("group", [ExceptionGroup("inner", [TaskRejection("no funds")])])
        case "deep-cut":
            rejection = TaskRejection("no funds")
            rejection.__context__ = TaskInterruption("cut off")
            raise ExceptionGroup("group", [rejection])
        case "unencodable":
            return {1, 2}
        case "huge":
            return bytes(2**25 + 1)
        case "quit-reject":
            raise TaskRejection("gave up")
        case "nothing" | "quit":
            return None
    return task.content


def of_reply(command, reply):
    read = {"text": lambda: reply.text, "bytes": lambda: b64encode(reply.content).decode(), "json": reply.json}
    content = read[command.get("as", "text")]()
    return {"id": reply.id, "duplicate": reply.duplicate, "sender": reply.message.sender, "content": content}


def of_event(event):
    return {"id": event.message.id, "text": event.text, "resumeToken": event.resume_token}


def of_error(error):
    if not isinstance(error, CaxtonError):
        return {"thrown": repr(error)}
    return {
        "error": {
            **{name: getattr(error, name) for name in ["code", "status", "message", "hint", "retryable"]},
            "findings": [finding.at for finding in error.findings],
            "traceId": error.trace_id,
            "retryAfterMs": error.retry_after * 1000,
            "isAnswer": error.is_answer,
            "isSent": error.is_sent,
            "noEffect": error.no_effect,
        }
    }
