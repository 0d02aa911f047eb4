import asyncio
from dataclasses import dataclass, field

from caxton import Context, Message, TerminalError

APPROVAL_FROM_PRICE = 500
APPROVAL_SECONDS = 3 * 24 * 60 * 60
ATTEMPTS_MAX = 5


@dataclass
class Order:
    item: str
    price: float
    # One of running, waiting, done, cancelled and stuck.
    status: str = "running"
    steps: list[str] = field(default_factory=list)


# Each order is an actor. Its variables, and the place where its code waits, survive crashes.
order: Order | None = None
decision: asyncio.Future[bool] | None = None
finished: asyncio.Task[None] | None = None


async def handle(message: Message, ctx: Context) -> object:
    """Takes an order as JSON, or one of the words status, approve and reject. Answers with the order."""
    global order, finished
    word = message.text.strip()
    if word == "status":
        return order or {"status": "unknown"}
    if word in ("approve", "reject"):
        if decision is None or finished is None:
            raise TerminalError("This order waits for no approval.")
        decision.set_result(word == "approve")
        await asyncio.shield(finished)
        return order
    if order is not None:
        raise TerminalError("This order exists already.")
    order = order_of(message)
    # The sender gets its answer now, and the workflow goes on for as long as it takes.
    ctx.reply(order)
    finished = asyncio.create_task(run(order, ctx))
    await finished
    finished = None
    return None


async def run(it: Order, ctx: Context) -> None:
    undo: list[str] = []
    try:
        await step("reserve", it, ctx)
        undo.insert(0, "release")
        if it.price >= APPROVAL_FROM_PRICE and not await approval(it):
            raise RuntimeError("not approved")
        await step("charge", it, ctx)
        undo.insert(0, "refund")
        await step("ship", it, ctx)
        it.status = "done"
    except Exception as reason:
        # The error ends here. If it left the handler, its turn would be undone, and the status with it.
        ctx.log.warning("cancelling: %s", reason)
        try:
            for name in undo:
                await step(name, it, ctx)
            it.status = "cancelled"
        except Exception:
            ctx.log.exception("a step could not be undone")
            it.status = "stuck"


async def approval(it: Order) -> bool:
    """Waits for a person. The actor needs no memory of the node meanwhile."""
    global decision
    it.status = "waiting"
    decision = asyncio.get_running_loop().create_future()
    try:
        return await asyncio.wait_for(decision, APPROVAL_SECONDS)
    except TimeoutError:
        return False
    finally:
        decision = None
        it.status = "running"


async def step(name: str, it: Order, ctx: Context) -> None:
    """Calls the service of agent.yaml, if there is one. Tries again while the service is busy."""
    if service := ctx.config("service"):
        body = {"order": ctx.key, "item": it.item, "price": it.price}
        for attempt in range(1, ATTEMPTS_MAX + 1):
            response = await ctx.fetch(f"{service}/{name}", method="POST", json=body)
            if response.ok:
                break
            if response.status not in (429, 503) or attempt == ATTEMPTS_MAX:
                raise RuntimeError(f"{name}: status {response.status}")
            await ctx.sleep(2**attempt)
    it.steps.append(name)


def order_of(message: Message) -> Order:
    try:
        match message.json():
            case {"item": str(item), "price": int(price) | float(price)} if price > 0:
                return Order(item, price)
    except ValueError:
        # Text that is no JSON gets the same answer as a wrong order.
        pass
    raise TerminalError('Send {"item": "desk", "price": 900}, status, approve or reject.')
