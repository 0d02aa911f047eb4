"""A shop in the style of FastAPI's tutorial."""

import asyncio
import hashlib
from collections.abc import AsyncIterable
from contextlib import asynccontextmanager
from typing import Annotated

from caxton import Context, TerminalError, current_context
from fastapi import APIRouter, BackgroundTasks, Cookie, Depends, FastAPI, Form, HTTPException, Request, Response, UploadFile
from fastapi.responses import RedirectResponse, StreamingResponse
from fastapi.sse import EventSourceResponse
from fastapi.staticfiles import StaticFiles
from pydantic import BaseModel
from sse_starlette import EventSourceResponse as StarletteEvents

Ctx = Annotated[Context, Depends(current_context)]


class Item(BaseModel):
    name: str
    price: float


items: dict[int, Item] = {}
starts = []
answering = None


@asynccontextmanager
async def lifespan(app):
    starts.append("first")
    yield {"owner": current_context().key}


app = FastAPI(title="first", lifespan=lifespan)
app.state.requests = 0
router = APIRouter(prefix="/items")


@app.middleware("http")
async def count(request: Request, call_next):
    app.state.requests += 1
    response = await call_next(request)
    response.headers["x-version"] = "first"
    return response


def currency():
    yield "EUR"


@router.put("/{id}", status_code=201)
async def put_item(id: int, item: Item) -> Item:
    items[id] = item
    return item


@router.get("/{id}")
def get_item(id: int, unit: Annotated[str, Depends(currency)], times: int = 1):
    if id not in items:
        raise HTTPException(404, "no such item")
    return f"first: {items[id].name} for {items[id].price * times} {unit}"


app.include_router(router)
app.mount("/static", StaticFiles(directory="static"))


@app.get("/facts/{word}")
def facts(word: str, request: Request):
    state = request.state
    return {"word": word, "user": request.user, "owner": state.owner, "key": state.ctx.key, "url": str(request.url)}


@app.get("/counts")
def counts():
    return {"starts": starts, "requests": app.state.requests}


@app.post("/login")
def login(name: Annotated[str, Form()]):
    response = RedirectResponse("/me", 303)
    response.set_cookie("name", name)
    response.set_cookie("theme", "dark")
    return response


@app.get("/me")
def me(name: Annotated[str, Cookie()], theme: Annotated[str, Cookie()]):
    return [name, theme]


@app.post("/files")
async def upload(file: UploadFile, note: Annotated[str, Form()]):
    return {"name": file.filename, "note": note, "sha256": hashlib.sha256(await file.read()).hexdigest()}


async def send_mail(ctx, sent):
    ctx.state.put("mail", (await sent).text)


def lose_parcel(ctx):
    ctx.state.put("parcel", "lost")
    raise KeyError("parcel")


@app.post("/parcels", status_code=202)
async def parcel(tasks: BackgroundTasks, ctx: Ctx):
    tasks.add_task(lose_parcel, ctx)


@app.post("/letters/{end}")
async def letter(end: str, ctx: Ctx):
    ctx.reply("accepted", headers={"http-status": "404" if end in ("refuses", "breaks") else "202"})
    await asyncio.sleep(0.001)
    raise KeyError("stamp") if end == "raises" else HTTPException(507 if end == "breaks" else 404)


@app.post("/mails", status_code=202)
async def mail(tasks: BackgroundTasks, ctx: Ctx):
    sent = ctx.event("sent", timeout=600)
    tasks.add_task(send_mail, ctx, sent.message)
    return sent.path


@app.get("/wrong")
def wrong():
    return {}["tea"]


@app.get("/closed")
def closed():
    raise TerminalError("closed today")


@app.get("/numbers")
def numbers(status: int = 200):
    return StreamingResponse((f"{n}\n" for n in range(1000)), status, media_type="text/plain")


@app.get("/answer", response_class=EventSourceResponse)
async def answer(ctx: Ctx) -> AsyncIterable[str]:
    global answering
    answering = ctx.stream_id
    word = ctx.event("word", timeout=600)
    yield word.path
    yield (await word.message).text
    yield "end"


@app.get("/menu")
def menu():
    return StarletteEvents(iter([{"data": 1}, {"data": 2}]))


@app.get("/again")
def again(ctx: Ctx):
    return Response(status_code=204) if answering is None else ctx.resume(answering)


@app.get("/endless")
@app.get("/feed")
def endless(ctx: Ctx, name: str = "ticks"):
    async def ticks():
        try:
            yield "tick"
            await asyncio.sleep(600)
        finally:
            ctx.state.put(name, "stopped")

    return StreamingResponse(ticks())
