from dataclasses import dataclass

from caxton import Context, Message


@dataclass
class Issue:
    title: str
    state: str
    updated_at: str


# Each repository is an actor with its own variables. They survive crashes, and new versions of this file.
issues: dict[int, Issue] = {}


async def handle(request: Message, ctx: Context) -> object:
    if request.headers.get("http-method") != "POST":
        return [{"number": number, "title": issue.title} for number, issue in issues.items() if issue.state == "open"]
    # GitHub also sends other events, such as a ping.
    if request.headers.get("x-github-event") != "issues":
        return "ignored\n"
    event = request.json()
    action, issue = event["action"], event["issue"]
    number, title = issue["number"], issue["title"]
    # Deliveries can arrive in any order.
    if number in issues and issue["updated_at"] < issues[number].updated_at:
        return "outdated\n"
    state = "gone" if action in ("deleted", "transferred") else issue["state"]
    issues[number] = Issue(title, state, issue["updated_at"])
    # Other agents and clients can subscribe to this topic. A repeated delivery does not get here.
    if action == "opened":
        ctx.emit("issues.opened", {"repository": ctx.key, "number": number, "title": title})
    return "noted\n"
