"""The errors that agents catch and raise."""

from collections.abc import Iterator


class AskError(Exception):
    """An ask got no reply. `code` says why, such as ASK_TIMEOUT: see docs/reference/errors.md."""

    # The facts of a failed HTTP call: see FailureFact in src/actors/message/http-parts.ts.
    _facts: tuple[str, ...] = ()

    def __init__(self, code: str, reason: str):
        # The text of a refusal is for the first caller, however many agents pass it on.
        super().__init__(reason if code == "AGENT_REFUSED" else f"{code}: {reason}")
        self.code = code


class TerminalError(Exception):
    """Rejects a message for good. A sender that waits gets the text. After a reply or in a retry, it leaves a dead letter."""


class HandlerEnded(AskError):
    """What a failed handler still tries to do."""

    def __init__(self):
        super().__init__("AGENT_FAILED", "this handler has failed: what is left of it can have no effects")


def call_ended(is_cancelled: bool = False) -> AskError:
    """For a task that goes on, and must not take its call for one that has not left."""
    error = AskError("OUTCOME_UNKNOWN", "the call has ended with the handler for which it was made, and may have taken effect")
    error._facts = ("cancelled",) if is_cancelled else ()
    return error


def is_interrupted(error: BaseException) -> bool:
    """Whether a crash or a broken connection has cut a call or a stream, however a package has wrapped the error."""
    asked = (cause for cause in causes_of(error) if isinstance(cause, AskError))
    unknown = [cause for cause in asked if cause.code == "OUTCOME_UNKNOWN"]
    return bool(unknown) and not any("cancelled" in cause._facts for cause in unknown)


def causes_of(error: BaseException) -> Iterator[BaseException]:
    """Yields the error and all that have led to it, also those that `raise ... from None` hides."""
    seen: set[int] = set()
    todo: list[BaseException | None] = [error]
    while todo:
        one = todo.pop()
        if one is not None and id(one) not in seen:
            seen.add(id(one))
            yield one
            todo += (one.__context__, one.__cause__, *(one.exceptions if isinstance(one, BaseExceptionGroup) else ()))
