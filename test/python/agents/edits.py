"""Agents of LangGraph and openai, built in the usual places. Each answers with its prompt, its tool's result and a schema."""

import functools
from typing import Annotated, TypedDict

import openai
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.tools import tool
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, StateGraph, add_messages
from langgraph.prebuilt import ToolNode, create_react_agent, tools_condition
from pydantic import BaseModel

PROMPT = "first prompt"


class Model(BaseChatModel):
    """Calls the tool, and then says what it was given."""

    _llm_type = "echo"

    def bind_tools(self, tools, **options):
        return self.bind(parameters=[*tools[0].tool_call_schema.model_fields])

    def _generate(self, messages, stop=None, run_manager=None, parameters=(), **options):
        if messages[-1].type == "tool":
            answer = AIMessage(f"{messages[0].content}, {messages[-1].content}, {parameters[-1]}")
        else:
            answer = AIMessage("", tool_calls=[{"name": "price", "args": {"item": messages[-1].content}, "id": "t"}])
        return ChatResult(generations=[ChatGeneration(message=answer)])


@tool
def price(item: str, first_option: int = 0) -> str:
    """Returns the first price of an item."""
    return f"first price of {item}"


class State(TypedDict):
    messages: Annotated[list, add_messages]


def think(state: State):
    return {"messages": [model.bind_tools([price]).invoke([("system", PROMPT), *state["messages"]])]}


def build(checkpointer):
    builder = StateGraph(State).add_node(think).add_node("tools", ToolNode([price]))
    builder.add_edge(START, "think").add_conditional_edges("think", tools_condition).add_edge("tools", "think")
    return builder.compile(checkpointer=checkpointer)


model = Model()
saver = InMemorySaver()
top = create_react_agent(model, [price], prompt=PROMPT, checkpointer=InMemorySaver())
late = shared = None


def top_graph():
    return top


def late_graph():
    global late
    if late is None:
        late = build(InMemorySaver())
    return late


def shared_graph():
    global shared
    if shared is None:
        shared = create_react_agent(model, [price], prompt=PROMPT, checkpointer=saver)
    return shared


@functools.cache
def cached_graph():
    return create_react_agent(model, [price], prompt=PROMPT, checkpointer=saver)


class Price(BaseModel):
    item: str
    first_option: int = 0


client = None
TOOLS = [openai.pydantic_function_tool(Price, name="price")]
history = [{"role": "system", "content": PROMPT}]


async def ask_openai(item):
    global client
    client = client or openai.AsyncOpenAI(base_url="$URL/v1", default_headers={"x-version": "first"})
    history.append({"role": "user", "content": item})
    call = (await client.chat.completions.create(model="m", messages=history, tools=TOOLS)).choices[0].message
    result = f"{client.default_headers['x-version']} price of {item}"
    history.extend([call, {"role": "tool", "tool_call_id": call.tool_calls[0].id, "content": result}])
    history.append((await client.chat.completions.create(model="m", messages=history)).choices[0].message)
    parameters = [*TOOLS[0]["function"]["parameters"]["properties"]]
    return [f"{history[0]['content']}, {result}, {parameters[-1]}", len(history) - 1]


async def handle(message, ctx):
    _, name, item = message.text.split()
    if name == "openai":
        return await ask_openai(item)
    graph = globals()[f"{name}_graph"]()
    result = await graph.ainvoke({"messages": [("user", item)]}, {"configurable": {"thread_id": name}})
    return [result["messages"][-1].content, len(result["messages"])]
