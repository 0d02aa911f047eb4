"""The interpreter lacks this compiled package. LangGraph imports it for calls to its server; LangSmith does without it."""

from typing import NoReturn


def __getattr__(name: str) -> NoReturn:
    raise AttributeError(f"an agent has no meteorjson.{name}, which is compiled code: use json")
