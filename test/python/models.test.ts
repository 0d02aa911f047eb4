/** Models of pydantic 2 as the content of messages, and in variables that a deployment carries. */
import { expect, test } from "vitest";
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
