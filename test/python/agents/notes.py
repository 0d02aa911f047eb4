"""A graph of LangGraph whose checkpoints have objects of the author's classes."""

import operator
from typing import Annotated, TypedDict

from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, StateGraph
from pydantic import AliasChoices, BaseModel, Field  # noqa: F401

from models import Tag


class Note(BaseModel):
    memo: str = ""


class State(TypedDict):
    notes: Annotated[list, operator.add]


saver = InMemorySaver()
graph = StateGraph(State).add_node("idle", lambda state: {}).add_edge(START, "idle").compile(checkpointer=saver)


async def handle(message, ctx):
    given = {"notes": [Note(memo=message.text), Tag(message.text)] if message.text else []}
    return [repr(one) for one in (await graph.ainvoke(given, {"configurable": {"thread_id": "1"}}))["notes"]]
