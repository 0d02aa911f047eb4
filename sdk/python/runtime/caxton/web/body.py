"""The body of a request."""

from ..context import Context
from ..message import Message


class Body:
    def __init__(self, message: Message, ctx: Context) -> None:
        self._message = message
        self.length: int | None = len(message.content)
        self.has_more = True

    async def read(self) -> bytes:
        self.has_more = False
        return self._message.content
