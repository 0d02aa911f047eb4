"""Reads the records of `writer`."""

import io
import marshal
import struct
from collections import deque
from collections.abc import Callable
from typing import Any

from .classes import Classes, Missing
from .collisions import load
from .exceptions import take_native_state
from .files import is_own
from .makers import has_plain_state, make, restore
from .records import EMPTY, FILL, FORMAT, FORMAT_WITH_PARKED_PACKAGES, HEAD, ITEMS, LEAVES, LONG, MAKE, PICKLED, RESULT, STATE
from .shapes import MAPPING, SEQUENCE, add_items, shapes

# Opcodes of pickle that put the next of `buffers` into the memo. It may be any object.
_REMEMBER_NEXT = b"\x97\x94"
_SPARE_BYTES = 1 << 18


class Reader:
    def __init__(self, pull: Callable[[], bytes | None], classes: Classes) -> None:
        self._pull = pull
        self._part = io.BytesIO()
        self._classes = classes
        self.nodes: list[Any] = [classes.compose]
        # Whether a dict or set in the last list lacks a key, because the new code takes it for another.
        self.has_collision = False
        # By their ids: the author's objects with a built-in base, such as exceptions, that have not got their attributes yet.
        self._unfilled: dict[int, Any] = {}
        if self._take(1)[0] not in (FORMAT, FORMAT_WITH_PARKED_PACKAGES):
            raise ValueError("the variables are from a later release of Caxton. Deploy this version again.")

    def read(self) -> list[Any]:
        """Returns the next list that `Writer.write` got."""
        nodes = self.nodes
        self.has_collision = False
        while True:
            operation, items = self._next()
            if operation == RESULT:
                while self._unfilled:
                    self._classes.fill(self._unfilled.popitem()[1], (), [])
                self._classes.complete_models()
                return list(items)
            if operation == LEAVES:
                nodes += items
            elif operation == EMPTY:
                self._add_empty(items[0], items[1], items[2:])
            elif operation == FILL:
                self._fill(items)
            elif operation == ITEMS:
                self._add(nodes[items[0]], items[1:])
            elif operation == MAKE:
                nodes.append(make(self._classes, items))
                if items[0] == "new" and is_own(type(nodes[-1])) and has_plain_state(nodes[-1]):
                    self._unfilled[id(nodes[-1])] = nodes[-1]
                if isinstance(nodes[-1], frozenset) and items[0] in ("composite", "long"):
                    self.has_collision |= frozenset.__len__(nodes[-1]) < len(items[2] if items[0] == "long" else items[2:])
            elif operation == STATE:
                self._restore(nodes[items[0]], *items[1:])
            elif operation == LONG:
                nodes.append(self._long(*items))

    def _restore(self, node: Any, state: Any, *rest: Any) -> None:
        if isinstance(node, BaseException) and type(state) is dict:
            take_native_state(node, state)
        if self._unfilled.pop(id(node), None) is not None:
            found = {name: value for part in (state if type(state) is tuple else [state]) for name, value in (part or {}).items()}
            self._classes.fill(node, tuple(found), [*found.values()])
            state = None
        if type(node) is Missing:
            node.rest = [state, *rest]
        else:
            restore(node, state, *rest)

    def _take(self, length: int) -> bytes:
        pieces = [self._part.read(length)]
        while length := length - len(pieces[-1]):
            part = self._pull()
            if not part:
                raise ValueError("the exported variables end too early")
            self._part = io.BytesIO(part)
            pieces.append(self._part.read(length))
        return b"".join(pieces)

    def _next(self) -> tuple[int, Any]:
        operation, count, length = HEAD.unpack(self._take(HEAD.size))
        if not operation & PICKLED:
            return operation, marshal.loads(self._take(length))
        nodes = map(self.nodes.__getitem__, struct.unpack(f"<{count}I", self._take(4 * count)))
        items, has_collision = load(_REMEMBER_NEXT * count + self._take(length), [*nodes], self.nodes[0])
        self.has_collision |= has_collision
        return operation ^ PICKLED, items

    def _add(self, node: Any, items: list[Any]) -> None:
        shape = shapes[type(node)]
        if shape.kind < MAPPING:
            return
        length = shape.base.__len__(node) + len(items) // (2 if shape.kind == MAPPING else 1)
        add_items(node, items)
        self.has_collision |= shape.kind != SEQUENCE and shape.base.__len__(node) < length

    def _add_empty(self, limits: dict[int, int | None], names: dict[type, tuple[str, ...]], classes: list[Any]) -> None:
        first = len(self.nodes)
        if names:
            for cls in classes:
                self.nodes.append(shapes[cls].base.__new__(cls))
                self._classes.reserve(self.nodes[-1], names.pop(cls, ()))
        else:
            self.nodes += [shapes[cls].base.__new__(cls) for cls in classes]
        for at, limit in limits.items():
            if shapes[type(self.nodes[first + at])].kind == SEQUENCE:
                deque.__init__(self.nodes[first + at], (), limit)

    def _fill(self, items: list[Any]) -> None:
        at = 1
        for number, length in struct.iter_unpack("<II", items[0]):
            node = self.nodes[number]
            count = items[at]
            values_at, items_at, end = at + 1 + count, at + 1 + 2 * count, at + length
            if type(node) is not dict and type(node) is not list:
                self._classes.fill(node, tuple(items[at + 1 : values_at]), items[values_at:items_at])
            if items_at < end:
                self._add(node, items[items_at:end])
            at = end

    def _long(self, kind: str, length: int, count: int) -> Any:
        """Joins parts without holding them all."""
        if kind == "str":
            # Grows the heap at once. Otherwise the text would be copied each time it reaches the end.
            bytes(length + _SPARE_BYTES)
            text = ""
            for _ in range(count):
                # Python extends a text in place if only one local variable has it.
                text += self._next()[1]
            return text
        target: Any
        if kind == "bytes":
            target = io.BytesIO(bytes(length))
        elif kind == "bytearray":
            target = bytearray(length)
        else:
            from array import array

            target = array(kind, "\0" if kind in "uw" else [0]) * length
        with (target.getbuffer() if kind == "bytes" else memoryview(target)).cast("B") as view:
            at = 0
            for _ in range(count):
                part = self._next()[1]
                view[at : at + len(part)] = part
                at += len(part)
        return target.getvalue() if kind == "bytes" else target
