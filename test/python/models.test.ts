/** Models of pydantic 2 as the content of messages, and in variables that a deployment carries. */
import { beforeAll, describe, expect, test } from "vitest";
import { actorAfter, PythonActor, rename } from "./guest.ts";

/** Returns an actor with enough memory for pydantic that has run these statements. */
function largeActorAfter(code: string, ...lines: string[]): PythonActor {
  const actor = new PythonActor(code, 512);
  actor.run(...lines, "0");
  return actor;
}

const program = (fields: string, more = ""): string => `
from datetime import datetime
from decimal import Decimal
from enum import Enum
import pydantic
from pydantic import BaseModel, ConfigDict, Field, HttpUrl, PrivateAttr, RootModel, TypeAdapter

class Role(Enum):
    USER = "user"

class Message(BaseModel):
    ${fields.replaceAll("; ", "\n    ")}

class Page[T](BaseModel):
    items: list[T]

class Source(BaseModel, frozen=True):
    url: HttpUrl
    at: datetime
    price: Decimal
    role: Role = Field(Role.USER, alias="from")

history: list[Message] = []
pages = []
${more}
`;

test("models keep their data, and get new fields and private attributes", () => {
  const source = `Source(url="https://example.org/", at="2030-01-02T03:04:05+02:00", price="1.50")`;
  const dataclass = (more: string) =>
    `@pydantic.dataclasses.dataclass\nclass Line:\n n: int\n${more}`;
  const settings = (model: string) =>
    `class Settings(BaseModel):\n model: str = "${model}"\n used: int = 0\nsettings = Settings()\nadapter = TypeAdapter(list[Message])\n`;
  const actor = largeActorAfter(
    program("text: str; _reads: int = 0", settings("old") + dataclass("")),
    `history.append(Message(text="tea")); history[0]._reads = 2; settings.used += 1`,
    `pages.extend([Page[Message](items=history), {${source}}, RootModel[list[int]]([1]), Line(1)])`,
    "adapter.dump_json(history)",
  );
  const fields =
    "role: Role = Role.USER; text: str; tags: list[str] = Field(default_factory=list); _reads: int = 0; _seen: set = PrivateAttr(default_factory=set)";
  const next = program(fields, settings("new") + dataclass(" m: int = Field(default=5)"));
  expect(actor.upgrade(next)).toMatchObject({ lost: [], notes: [] });
  expect(actor.run("adapter.dump_json(history), history[0]._reads, history[0]._seen")).toBe(
    `(b'[{"role":"user","text":"tea","tags":[]}]', 2, set())`,
  );
  expect(actor.run("settings, pages[2].root, pages[3]")).toBe(
    "(Settings(model='new', used=1), [1], Line(n=1, m=5))",
  );
  const checks = `type(pages[0]) is Page[Message], pages[0].items[0] is history[0], ${source} in pages[1]`;
  expect(actor.run(checks)).toBe("(True, True, True)");
  const content = "encoded({'sources': pages[1], 'line': pages[3]})[1].decode()";
  expect(JSON.parse(actor.run("from caxton.draft import encoded", content).slice(1, -1))).toEqual({
    sources: [
      { url: "https://example.org/", at: "2030-01-02T03:04:05+02:00", price: "1.50", from: "user" },
    ],
    line: { n: 1, m: 5 },
  });
});

test("an extra of a model becomes a declared field, if it fits", () => {
  const version = (field: string) =>
    program(`model_config = ConfigDict(extra="allow"); ${field}`, "first = Message()");
  const actor = largeActorAfter(
    version(""),
    "history.extend([Message(city='Rome'), Message()]); first.city = 'Oslo'",
  );
  expect(actor.upgrade(version("city: int = 0")).lost).toMatchObject([
    { name: "Message.city" },
    { name: "first" },
  ]);
  expect(actor.upgrade(version("city: str = '?'"))).toMatchObject({ lost: [], notes: [] });
  expect(actor.run("[one.model_dump() for one in (*history, first)]")).toBe(
    "[{'city': 'Rome'}, {'city': '?'}, {'city': 'Oslo'}]",
  );
});

test("a model does not get the placeholders of attributes that model_post_init assigns", () => {
  const actor = largeActorAfter(program("text: str"), "history.append(Message(text='tea'))");
  const version = (name: string) =>
    program(
      `text: str; ${name}: int = 0; def model_post_init(self, _): self.${name} = len(self.text)`,
    );
  for (const name of ["size", "_size"])
    expect(actor.upgrade(version(name)).lost).toMatchObject([{ name: "history" }]);
});

describe("a model as a content", () => {
  let actor: PythonActor;
  beforeAll(() => {
    const more = `
from itertools import count, islice
from math import inf, nan
from typing import Annotated, Iterable
from uuid import UUID
from caxton.draft import encoded

def sent(value):
    try:
        return encoded(value)[1].decode()
    except (TypeError, ValueError) as error:
        return error.code

def of(kind, value, **config):
    fields = {"v": (kind, Field(serialization_alias="V"))}
    return pydantic.create_model("Of", __config__=config, **fields)(v=value)

class Frozen(BaseModel, frozen=True):
    n: Any

class Open(BaseModel, extra="allow"):
    hidden: Any = Field(None, exclude=True)

class Wrapped(BaseModel):
    v: dict
    @pydantic.model_serializer(mode="wrap")
    def wrap(self, handler): return {"data": handler(self)}

class Computed(BaseModel):
    @pydantic.computed_field
    def v(self) -> Any: return [Frozen(n=inf)]

class Short(BaseModel):
    a: Any = None
    b: Any = None
    def model_dump(self, **options): return super().model_dump(exclude_none=True, **options)

@pydantic.dataclasses.dataclass
class Line:
    v: Any

class Point:
    x = 1
    def __eq__(self, other): return self.x == other.x

class Wider(Frozen):
    unwritten: float = inf
    more: Any = None

class Tagged(BaseModel):
    ids: set[UUID]
    parent: Frozen

class Countdown:
    def __init__(self, *items): self.items = [*items]
    def __iter__(self): return self
    def __next__(self):
        if not self.items: raise StopIteration
        return self.items.pop()

class Lazy(BaseModel):
    first: Annotated[Any, pydantic.PlainSerializer(lambda v: [*islice(v, 2)], when_used="json")]
    unwritten: Iterable[int] = Field(default_factory=count, exclude=True)

Coded = Annotated[Any, pydantic.PlainSerializer(lambda v: v.x, when_used="json")]
Lenient = Annotated[float, pydantic.PlainSerializer(lambda v: v if v == v else None, when_used="json")]
First = Annotated[dict, pydantic.PlainSerializer(lambda v: dict([*v.items()][:1]), when_used="json")]
`;
    actor = new PythonActor(`from typing import Any\n${program("v: Any", more)}`, 1024);
  });

  test.each([
    `of(Any, nan)`,
    `of(float, inf)`,
    `of(dict[str, Any], {"a": [1, (2, -inf)]})`,
    `of(set, {1, 2, inf})`,
    `of(dict, {1: "a", "1": "b"})`,
    `of(dict[int | str, int], {1: 1, "1": 2})`,
    `of(Any, [{Role.USER: 1, "user": 2}])`,
    `of(Any, {inf: 1})`,
    `of(Any, {1: Message(v=inf)})`,
    `of(Any, Message(v={1: 1, "1": 2}))`,
    `of(list[Message], [Message(v=1), Message(v=nan)])`,
    `of(Any, [{Frozen(n=1)}, inf])`,
    `of(Any, [{Frozen(n=1)}, {1: 1, "1": 2}])`,
    `Open(more=Message(v=inf))`,
    `Wrapped(v={1: 1, "1": 2})`,
    `Computed()`,
    `Short(b=[inf])`,
    `RootModel[Any](inf)`,
    `Line(inf)`,
    `of(Iterable[Any], [1, nan])`,
    `of(Any, {"a": [(x for x in [inf])]})`,
    `of(Iterable[Iterable[Any]], [[nan]])`,
    `of(Iterable[Any], [Message(v=nan)])`,
    `of(Iterable[Any], [{Frozen(n=1)}, nan])`,
    `of(Iterable[dict], [{1: 1, "1": 2}])`,
    `of(Any, (iter([nan]),))`,
    `of(Any, Countdown(1, nan))`,
    `Lazy(first=iter([1, nan, 2]))`,
    `of(tuple[set[Frozen], Any], ({Frozen(n=1)}, Wider(n=1, unwritten=1, more=nan)))`,
  ])("is refused: %s", (source) => {
    expect(actor.run(`sent(${source})`)).toBe("'INVALID_CONTENT'");
  });

  test.each([
    [
      `of(Any, {1: None, UUID(int=1): Decimal("Infinity")})`,
      `{"V":{"1":null,"00000000-0000-0000-0000-000000000001":"Infinity"}}`,
    ],
    [`of(Any, [datetime(2030, 1, 2), Role.USER, 1.5])`, `{"V":["2030-01-02T00:00:00","user",1.5]}`],
    [`of(list[Lenient], [1, nan])`, `{"V":[1.0,null]}`],
    [`of(Any, [of(Lenient, nan), Open(hidden=Message(v=inf))])`, `{"V":[{"V":null},{}]}`],
    [`of(First, {1: 1, 2: 2})`, `{"V":{"1":1}}`],
    [`of(Any, inf, ser_json_inf_nan="null")`, `{"V":null}`],
    [`of(set[Frozen], {Frozen(n=None)})`, `{"V":[{"n":null}]}`],
    [`of(Iterable[int], iter([1, 2]))`, `{"V":[1,2]}`],
    [
      `of(Any, [HttpUrl("http://a.test"), of(Lenient, nan)])`,
      `{"V":["http://a.test/",{"V":null}]}`,
    ],
    [`HttpUrl("http://a.test")`, `"http://a.test/"`],
    [`of(Coded, Point())`, `{"V":1}`],
    [
      `Tagged(ids={UUID(int=1)}, parent=Wider(n=1))`,
      `{"ids":["00000000-0000-0000-0000-000000000001"],"parent":{"n":1}}`,
    ],
    [`Short(b={1: 2})`, `{"b":{"1":2}}`],
    [`of(Any, Message(v=nan), ser_json_inf_nan="null")`, `{"V":{"v":null}}`],
    [`of(set[Frozen], {Wider(n=1)})`, `{"V":[{"n":1}]}`],
    [`of(tuple[Lenient, Frozen], (nan, Wider(n=1, more=Message(v=inf))))`, `{"V":[null,{"n":1}]}`],
    [`of(Iterable[Any], [None, Frozen(n=None)])`, `{"V":[null,{"n":null}]}`],
    [`of(Iterable[Lenient], [1, nan])`, `{"V":[1.0,null]}`],
    [`of(Iterable[set[Frozen]], [{Frozen(n=None)}])`, `{"V":[[{"n":null}]]}`],
    [`of(Any, Countdown(1, 2))`, `{"V":[2,1]}`],
    [`Lazy(first=iter([1, None, nan]))`, `{"first":[1,null]}`],
  ])("arrives as pydantic writes it: %s", (source, json) => {
    expect(actor.run(`sent(${source})`)).toBe(`'${json}'`);
  });

  test("is left as it was by a refusal, and so is its class", () => {
    const check = `(lambda items: (sent(m := Message(v=[items])), m.v[0] is items, Message(v=nan).model_dump(mode="json")["v"]))(iter([nan]))`;
    expect(actor.run(check)).toBe("('INVALID_CONTENT', True, None)");
  });
});

test("a field of a model that is gone or has no default is refused, and can be renamed", () => {
  const actor = largeActorAfter(program("text: str"), `history.append(Message(text="tea"))`);
  expect(actor.upgrade(program("words: str")).lost).toMatchObject([
    { name: "Message.text", reason: "gone" },
    { detail: expect.stringContaining("lacks the new field words") as string },
  ]);
  actor.upgrade(program("words: str"), rename("Message.text", "Message.words"));
  expect(actor.run("history[0].model_dump(exclude_unset=True)")).toBe("{'words': 'tea'}");
});

test("is_interrupted looks through causes and groups, also if they form a cycle", () => {
  const actor = actorAfter(`
from caxton import AskError, is_interrupted

def wrapped(code):
    inner, outer = OSError(), ValueError()
    inner.__context__, inner.__cause__, outer.__cause__ = AskError(code, ""), outer, inner
    return ExceptionGroup("", [KeyError(), outer])
`);
  const codes = '("OUTCOME_UNKNOWN", "EGRESS_DENIED")';
  expect(actor.run(`[is_interrupted(wrapped(code)) for code in ${codes}]`)).toBe("[True, False]");
});

test("an object is carried whose class extends a Protocol, as those of LangGraph do", () => {
  const code = `
from typing import Protocol
class Saves(Protocol): ...
class Saver(Saves):
    def __init__(self): self.saved = []
saver = Saver()
`;
  const actor = actorAfter(code, "saver.saved.append(Saver())");
  expect(actor.upgrade(code).lost).toEqual([]);
  expect(actor.run("type(saver.saved[0]) is Saver")).toBe("True");
});

test("a member or model that a version lacks stops the upgrade, unless that version can't see it", () => {
  const first = program("role: Role");
  const second = program("role: Role; editor: Role | None = None", "class Bug(BaseModel): n: int");
  const later = second.replace(`USER = "user"`, `USER = "user"\n    ADMIN = "admin"`);
  const actor = largeActorAfter(
    later,
    `history.extend([Message(role="user", editor="admin"), Message(role="admin")])`,
  );
  const lost = { name: "Role.ADMIN", reason: "class", detail: "history[1].role" };
  expect(actor.upgrade(first, { isRollback: true }).lost).toEqual([lost]);
  expect(actor.upgrade(second).lost).toMatchObject([{ name: "Role.ADMIN" }]);
  actor.run("history[1] = Bug(n=1)", "0");
  expect(actor.upgrade(first, { isRollback: true }).lost).toMatchObject([{ name: "Bug" }]);
  actor.run("history.pop()");
  expect(actor.upgrade(first, { isRollback: true }).lost).toEqual([]);
  expect(actor.run("history[0].model_dump_json()")).toBe(`'{"role":"user"}'`);
  actor.upgrade(later);
  expect(actor.run("history[0].editor is Role.ADMIN")).toBe("True");
});

test("a value that no longer fits its field of a model is refused until a migration converts it", () => {
  const actor = largeActorAfter(
    program("tags: str; n: int; wrong: str = ''"),
    `history.append(Message(tags="tea", n=1)); history[0].wrong = 5`,
  );
  const fields = "tags: list[str]; n: float | None; wrong: str | None = ''";
  expect(actor.upgrade(program(fields)).lost).toEqual([
    {
      name: "Message.tags",
      reason: "value",
      detail:
        "history[0].tags holds a value of the type str that does not fit list[str], which the new code declares: convert it in a migration",
    },
  ]);
  const migration = "def wrap(v):\n for m in v['history']: m.tags = [m.tags]\nmigrations = [wrap]";
  expect(actor.upgrade(program(fields, migration))).toMatchObject({ lost: [], notes: [] });
  expect(actor.run("history")).toBe("[Message(tags=['tea'], n=1, wrong=5)]");
});

test("an exception keeps the error of a validation as its context", () => {
  const source = program("text: str", "errors = []");
  const actor = largeActorAfter(
    source,
    "try: Message()\nexcept Exception as error: errors.append(KeyError()); errors[0].__context__ = error",
  );
  expect(actor.upgrade(source).lost).toEqual([]);
  expect(actor.run("errors[0].__context__.error_count()")).toBe("1");
});
