"""Joins the pieces of inputs, and cuts results into pieces. Each stream of ServeTasks has its own."""

from ._task_attempt import Attempt
from .v1.task_pb2 import TASK_REPORT_KIND_INTERRUPTED, TASK_REPORT_KIND_PIECE, Task, TaskReport


class Pieces:
    def __init__(self) -> None:
        self._received: list[Task] = []
        # The result of which some pieces are written, and the rest of its content.
        self._writing: TaskReport | None = None
        self._rest = memoryview(b"")

    def join(self, item: Task) -> Task | None:
        """Returns the task that an item completes."""
        pieces = self._received if self._received and self._received[0].lease == item.lease else []
        pieces.append(item)
        self._received = pieces if item.is_piece else []
        if item.is_piece:
            return None
        if len(pieces) > 1:
            item.content = b"".join(piece.content for piece in pieces)
        return item

    def cut(self, attempt: Attempt, piece_bytes: int) -> TaskReport | None:
        """Returns the next report to write for the attempt's final one, or None while another result is written."""
        final = attempt.final
        if final is None or not 0 < piece_bytes < attempt.result_bytes:
            return final
        if self._writing is None:
            self._writing, self._rest = final, memoryview(final.content)
        if self._writing is not final:
            return None
        content, self._rest = bytes(self._rest[:piece_bytes]), self._rest[piece_bytes:]
        if self._rest and not attempt.is_ended:
            return TaskReport(lease=final.lease, kind=TASK_REPORT_KIND_PIECE, content=content)
        self._writing, self._rest = None, memoryview(b"")
        if attempt.is_ended:
            return TaskReport(lease=final.lease, kind=TASK_REPORT_KIND_INTERRUPTED)
        return TaskReport(lease=final.lease, kind=final.kind, content_type=final.content_type, content=content)
