from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

from caxton import Close, Context, Message, Response, Socket

PAGE = Path(__file__).with_name("page.html").read_text(encoding="utf-8")
NOTES_MAX = 100
TEXT_LENGTH_MAX = 280
NAME_LENGTH_MAX = 40

# A message of a page. Anybody can send anything, so each value is checked.
Change = dict[str, Any]


@dataclass
class Note:
    id: str
    text: str = ""
    # Position, from 0 to 1.
    x: float = 0
    y: float = 0


# Each board is an actor with its own variables. They survive crashes, and new versions of this file.
notes: dict[str, Note] = {}


async def handle(request: Message, ctx: Context) -> Response:
    return Response(PAGE, content_type="text/html; charset=utf-8")


def on_open(socket: Socket, ctx: Context) -> None:
    query = socket.request.headers.get("http-query", "") if socket.request else ""
    socket.data = person_of(socket, dict(parse_qsl(query)))
    socket.send({"type": "board", "you": socket.id, "notes": list(notes.values())})
    announce_people(ctx)


def on_close(socket: Socket, close: Close, ctx: Context) -> None:
    announce_people(ctx)


def on_socket_message(socket: Socket, message: Message, ctx: Context) -> None:
    change = change_of(message)
    if change.get("type") == "person":
        socket.data = person_of(socket, change)
        announce_people(ctx)
        return
    id = text_of(change.get("id"), NAME_LENGTH_MAX)
    if reason := apply(id, change):
        socket.send({"type": "refused", "id": id, "reason": reason})
    else:
        # The sender gets its own change too, so all pages see all changes in the same order.
        ctx.sockets.broadcast({"type": "note", "id": id, "note": notes.get(id), "by": socket.id})


def apply(id: str, change: Change) -> str | None:
    """Changes a note. Returns the reason if it can't."""
    kind = change.get("type")
    if not id or kind not in ("add", "edit", "delete"):
        return "A change needs an id, and the type add, edit or delete."
    if id not in notes and kind != "add":
        return "This note was deleted."
    if id not in notes and len(notes) >= NOTES_MAX:
        return f"A board has at most {NOTES_MAX} notes."
    if kind == "delete":
        del notes[id]
    else:
        note = notes.setdefault(id, Note(id))
        note.text = text_of(change.get("text"), TEXT_LENGTH_MAX, note.text)
        note.x = share_of(change.get("x"), note.x)
        note.y = share_of(change.get("y"), note.y)
    return None


def announce_people(ctx: Context) -> None:
    people = [{"id": socket.id, **socket.data} for socket in ctx.sockets.list()]
    ctx.sockets.broadcast({"type": "people", "people": people})


def person_of(socket: Socket, change: Change) -> dict[str, str]:
    """Returns the data of a socket. `note` is the note that the person edits."""
    name = socket.user or text_of(change.get("name"), NAME_LENGTH_MAX).strip() or "Guest"
    return {"name": name, "note": text_of(change.get("note"), NAME_LENGTH_MAX)}


def change_of(message: Message) -> Change:
    try:
        change = message.json()
    except ValueError:
        return {}
    return change if isinstance(change, dict) else {}


def text_of(value: object, length_max: int, default: str = "") -> str:
    return value[:length_max] if isinstance(value, str) else default


def share_of(value: object, default: float) -> float:
    return max(0, min(1, value)) if isinstance(value, int | float) else default
