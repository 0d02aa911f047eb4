"""WebSockets. The node holds the connections, and reports their events as messages (src/actors/message/socket-headers.ts).

Owns the keys of the open sockets in the actor's key-value state. They have the same form as in sdk/agent/runtime/web/sockets.ts,
because the node reads them, and because a socket stays open when its agent is rewritten in the other language.
"""

import asyncio
import logging
from types import ModuleType
from typing import Any, NamedTuple

from ..context import SOCKET_KEY_PREFIX, Context, current_context, state_keys
from ..draft import encoded
from ..http import Response
from ..message import Message

# Size of a socket's data as JSON. It is written to the log again with each message of the socket.
_DATA_BYTES_MAX = 4096
_REASON_BYTES_MAX = 123
_CLOSE_CODES = (range(1000, 1004), range(1007, 1015), range(3000, 5000))
_CLOSE_UNKNOWN = 4410
_OPENED = {"http-status": "101"}
_UNKNOWN = {"http-status": "410"}

# Has `holder` and `number`, and may have `message`, `user`, `data`, `closing` and `inherited`.
Entry = dict[str, Any]

_log = logging.getLogger("caxton")


def _entry_of(id: str) -> Entry | None:
    entry: Entry | None = current_context().state.get_json(SOCKET_KEY_PREFIX + id)
    return entry


def _store(id: str, entry: Entry) -> None:
    current_context().state.put(SOCKET_KEY_PREFIX + id, entry)


def _send(id: str, content: Any, headers: dict[str, str] | None = None) -> None:
    current_context().send(f"socket:{id}", content, headers=headers)


def _send_close(id: str, code: int, reason: str) -> None:
    _send(id, "", {"http-socket-code": str(code), "http-socket-reason": reason})


class Close(NamedTuple):
    code: int
    reason: str


class Socket:
    __slots__ = ("_last_data", "id", "request", "user")

    def __init__(self, id: str, entry: Entry, request: Message | None = None) -> None:
        self.id = id
        self.user: str | None = entry.get("user")
        self.request = request
        # Stands in for the stored data when the socket is closed.
        self._last_data = entry.get("data")

    def __repr__(self) -> str:
        return f"<Socket {self.id}>"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Socket) and other.id == self.id

    def __hash__(self) -> int:
        return hash(self.id)

    @property
    def data(self) -> Any:
        entry = _entry_of(self.id)
        return self._last_data if entry is None else entry.get("data")

    @data.setter
    def data(self, data: Any) -> None:
        size = len(encoded([data])[1]) - len("[]")
        if size > _DATA_BYTES_MAX:
            raise ValueError(
                f"The data of a socket has {size} bytes as JSON, more than {_DATA_BYTES_MAX}. "
                "Keep more in a variable, by socket.id."
            )
        self._last_data = data
        if (entry := _entry_of(self.id)) is not None:
            _store(self.id, entry | {"data": data})

    def send(self, content: Any) -> None:
        _send(self.id, content)

    def close(self, code: int = 1000, reason: str = "") -> None:
        if not any(code in codes for codes in _CLOSE_CODES):
            raise ValueError(f"{code!r} is no close code of WebSockets. Use 1000, or 4000 to 4399.")
        if len(reason.encode()) > _REASON_BYTES_MAX:
            raise ValueError(f"The reason of a close has at most {_REASON_BYTES_MAX} bytes.")
        entry = _entry_of(self.id)
        if entry is not None and not entry.get("closing"):
            # The entry stays until the node reports the end of the connection.
            _store(self.id, entry | {"closing": True})
            _send_close(self.id, int(code), reason)


class Sockets:
    __slots__ = ()

    def get(self, id: str) -> Socket | None:
        entry = _entry_of(id)
        return None if entry is None or entry.get("closing") else Socket(id, entry)

    def list(self) -> list[Socket]:
        found = (self.get(key.removeprefix(SOCKET_KEY_PREFIX)) for key in state_keys(SOCKET_KEY_PREFIX))
        return [socket for socket in found if socket is not None]

    def broadcast(self, content: Any, *, exclude: Socket | str | None = None) -> None:
        id = exclude.id if isinstance(exclude, Socket) else exclude
        _send("*", content, None if id is None else {"http-socket-except": id})


class Room:
    """Calls the agent's functions for the events of its sockets."""

    def __init__(self, agent: ModuleType) -> None:
        self._agent = agent

    async def receive(self, message: Message, ctx: Context) -> Response | None:
        headers = message.headers
        id = headers["http-socket"]
        match headers["http-socket-event"]:
            case "open":
                return await self._open(id, message, ctx)
            case "resume":
                if (entry := _entry_of(id)) is not None:
                    _store(id, entry | {"holder": headers["http-socket-holder"]})
                ctx.reply("", headers=_UNKNOWN if entry is None else _OPENED)
            case "message":
                await self._message(id, int(headers["http-socket-number"]), message, ctx)
            case "close" | "forget":
                await self._close(id, headers, ctx)
        return None

    async def _call(self, name: str, *arguments: Any) -> Any:
        function = getattr(self._agent, name, None)
        result: Any = function and function(*arguments)
        return await result if hasattr(result, "__await__") else result

    async def _open(self, id: str, message: Message, ctx: Context) -> Response | None:
        entry: Entry = {"holder": message.headers["http-socket-holder"], "number": 0}
        if ctx.user is not None:
            entry["user"] = ctx.user
        _store(id, entry)
        # Tells the node from which point on broadcasts are for this socket too.
        _send(id, "", {"http-socket-event": "open"})
        result = await self._call("on_open", Socket(id, entry, message), ctx)
        if isinstance(result, Response) and result.status >= 300:
            ctx.state.delete(SOCKET_KEY_PREFIX + id)
            return result
        if not ctx._handler.replied:
            ctx.reply("", headers=_OPENED)
        return None

    async def _message(self, id: str, number: int, message: Message, ctx: Context) -> None:
        entry = _entry_of(id)
        if entry is None:
            _send_close(id, _CLOSE_UNKNOWN, "SOCKET_EXPIRED: The actor does not know this socket.")
            # Keeps the acknowledged message as a dead letter. A failure in this turn would undo the close.
            await asyncio.sleep(0.001)
            raise RuntimeError(f"The socket {id} was closed before its message was handled.")
        # The retry of a dead letter has the same id, and a duplicate from the client has another one.
        is_duplicate = number <= entry["number"] and message.id != entry.get("message")
        if not entry.get("closing") and not is_duplicate:
            _store(id, entry | {"number": number, "message": message.id})
            await self._call("on_socket_message", Socket(id, entry), message, ctx)

    async def _close(self, id: str, headers: dict[str, str], ctx: Context) -> None:
        entry = _entry_of(id)
        # The socket may have a newer connection, on another node.
        if entry is None or entry["holder"] != headers["http-socket-holder"]:
            return
        ctx.state.delete(SOCKET_KEY_PREFIX + id)
        if headers["http-socket-event"] == "forget" or entry.get("inherited"):
            return
        close = Close(int(headers["http-socket-code"]), headers.get("http-socket-reason", ""))
        try:
            await self._call("on_close", Socket(id, entry), close, ctx)
        except Exception:
            # A failure would undo the turn, and so bring the socket back.
            _log.exception("on_close failed")
