"""A graph of LangGraph that waits for an approval."""

from typing import Annotated, TypedDict

from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, StateGraph, add_messages
from langgraph.types import Command, interrupt


class State(TypedDict):
    messages: Annotated[list, add_messages]


def draft(state: State):
    return {"messages": [("ai", f"first draft of {state['messages'][-1].content}")]}


def approve(state: State):
    return {"messages": [("ai", f"first verdict: {interrupt('Send it?')}")]}


builder = StateGraph(State).add_sequence([draft, approve]).add_edge(START, "draft")
graph = builder.compile(checkpointer=InMemorySaver())


async def handle(message, ctx):
    way, thread, text = message.text.split()
    config = {"configurable": {"thread_id": thread}}
    given = Command(resume=text) if graph.get_state(config).next else {"messages": [("user", text)]}
    result = graph.invoke(given, config) if way == "sync" else await graph.ainvoke(given, config)
    return [one.content for one in result["messages"]] + [one.value for one in result.get("__interrupt__", ())]
