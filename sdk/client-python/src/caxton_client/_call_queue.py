"""The order and the ids of the sends and asks of a client. The caller holds the lock of `MessageCalls`."""

import heapq
import os
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ._connection import Attempts
from ._errors import CaxtonError
from ._transport import Metadata, Signal
from .v1.message_pb2 import MessageAnswer, OutgoingMessage

if TYPE_CHECKING:
    from ._exchange import Exchange

_RECEIVERS_MAX = 65_536
"""Number of receivers from which on all free series are forgotten."""


@dataclass(slots=True)
class Series:
    """Gives the ids cx.SERIES.1, cx.SERIES.2 and so on. `OutgoingMessage.id` in message.proto says why."""

    prefix: str
    last: int = 0


def _new_series(receiver: str) -> Series:
    fnv = 0x811C9DC5
    for byte in (f"{receiver}/default" if receiver.count("/") == 1 else receiver).encode():
        fnv = (fnv ^ byte) * 0x01000193 & 0xFFFFFFFF
    return Series(f"cx.{fnv:08x}{os.urandom(8).hex()}.")


@dataclass(slots=True, eq=False)
class Call:
    message: OutgoingMessage
    is_ask: bool
    attempts: Attempts
    signal: Signal
    """Set when the attempt has its outcome."""
    number: int = 0
    metadata: Metadata = ()
    outcome: MessageAnswer | CaxtonError | None = None
    """None tells the caller to make a single call."""
    series: Series | None = None
    exchange: Exchange | None = None
    """The stream that owes an answer."""
    holds_back: bool = False
    is_settled: bool = False


@dataclass
class _Held:
    holders: int = 0
    calls: list[Call] = field(default_factory=list)


class CallQueue:
    """Calls leave in the order in which they were made, also when they are repeated, unless their receiver is held."""

    def __init__(self) -> None:
        self._heap: list[tuple[int, Call]] = []
        self._held: dict[str, _Held] = {}
        self._free: dict[str, list[Series]] = {}
        self._pid = os.getpid()

    def push(self, call: Call) -> None:
        heapq.heappush(self._heap, (call.number, call))

    def peek(self) -> Call | None:
        while self._heap:
            call = self._heap[0][1]
            if not call.is_settled:
                held = self._held.get(call.message.receiver) if self._held else None
                if held is None:
                    return call
                held.calls.append(call)
            heapq.heappop(self._heap)
        return None

    def pop(self) -> Call | None:
        return heapq.heappop(self._heap)[1] if self.peek() else None

    def hold(self, call: Call) -> None:
        """Holds back the calls to the receiver of this call, until `release`."""
        if not call.holds_back and not call.is_settled:
            call.holds_back = True
            self._held.setdefault(call.message.receiver, _Held()).holders += 1

    def release(self, call: Call) -> None:
        if not call.holds_back:
            return
        call.holds_back = False
        held = self._held[call.message.receiver]
        held.holders -= 1
        if not held.holders:
            for each in self._held.pop(call.message.receiver).calls:
                self.push(each)

    def give_id(self, call: Call) -> None:
        """A message without an id can't be sent again safely."""
        if call.message.id:
            return
        if self._pid != os.getpid():
            # After a fork, the server would take the messages of one process for repeats of the other's.
            self._free, self._pid = {}, os.getpid()
        free = self._free.get(call.message.receiver)
        series = call.series = free.pop() if free else _new_series(call.message.receiver)
        series.last += 1
        call.message.id = f"{series.prefix}{series.last}"

    def succeeded(self, call: Call) -> None:
        if call.series:
            if len(self._free) > _RECEIVERS_MAX:
                self._free.clear()
            self._free.setdefault(call.message.receiver, []).append(call.series)
