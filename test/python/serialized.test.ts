/** Objects of the author's classes that a handler has stored as bytes. frameworks.test.ts has those of LangGraph. */
import { expect, test } from "vitest";
import { migration as migrating, versions } from "./edited-programs.ts";
import { actorAfter, type Program, PythonActor, rename } from "./guest.ts";

const HEAD = `import enum, io, pickle
from dataclasses import dataclass
from typing import NamedTuple
`;
const note = (fields: string, name = "Note") => `@dataclass\nclass ${name}:\n ${fields}\n`;
const program = (classes: string, more = "") => `${HEAD}${classes}\nsaved = []\n${more}`;
const NOTE = note("memo: str = ''");
const RENAMED = note("body: str = ''");
const TAGGED = note("memo: str = ''; tags: tuple = ()");
const STORE = "saved.append(pickle.dumps(Note('tea')))";
const LOAD = "[pickle.loads(one) for one in saved]";
const ROLLBACK = { isRollback: true };

function refusal(actor: PythonActor, ...edit: Parameters<PythonActor["upgrade"]>): string {
  return actor
    .upgrade(...edit)
    .lost.map(({ detail }) => detail)
    .join("\n");
}

test.each([
  "pickle.dumps(Note('tea'))",
  "pickle.dumps(Note('tea'), 0)",
  "pickle.dumps(Note('tea'), 2)",
  "bytearray(pickle.dumps(Note('tea')))",
  "pickle.dumps(Note('tea' * 50000))",
  "io.BytesIO(pickle.dumps(Note('tea')))",
  "{'a': (1, pickle.dumps([Other(), Note('tea')]))}",
  String.raw`b'\x93\xa5agent\xa4Note\x81\xa4memo\xa3tea'`,
])("refuses a renamed field of a class in %s", (value) => {
  const other = "class Other: pass\n";
  const actor = actorAfter(program(other + NOTE), `saved.append(${value})`);
  expect(refusal(actor, program(other + RENAMED))).toContain(
    "saved has bytes with serialized objects of agent.Note, but the new code lacks its field memo",
  );
});

test("refuses a removed or renamed class and a required field, also with rename or keep", () => {
  const actor = actorAfter(program(NOTE), STORE);
  expect(refusal(actor, program(""))).toContain("has no class of that name");
  const memo = program(note("memo: str = ''", "Memo"));
  expect(refusal(actor, memo, rename("Note", "Memo"))).toContain("has no class of that name");
  expect(refusal(actor, program(RENAMED), rename("Note.memo", "Note.body"))).toContain("memo");
  expect(refusal(actor, program(RENAMED), { keep: ["saved"] })).toContain("memo");
  const moved = `${HEAD}${RENAMED}notes = []`;
  expect(refusal(actor, moved, rename("saved", "notes"))).toContain("dropOnce: [notes]");
  expect(refusal(actor, program(note("memo: str; at: int")))).toContain("requires the field at");
});

test("accepts a method, an optional field, and bytes that only mention the class", () => {
  const actor = actorAfter(program(NOTE), STORE);
  expect(refusal(actor, program(`${TAGGED} def show(self): print('note')`))).toBe("");
  expect(actor.run(LOAD)).toBe("[Note(memo='tea', tags=())]");
  const text = "saved.extend([b'agent.Note memo', pickle.dumps(['agent', 'Note', 'memo'])])";
  expect(refusal(actorAfter(program(NOTE), text), program(""))).toBe("");
});

test("a moved class needs an alias in its old file, also in later versions", () => {
  const version = (home: string, more = {}): Program => ({
    "agent.py": program(`from ${home} import Note`),
    [`${home}.py`]: HEAD + NOTE,
    ...more,
  });
  const actor = actorAfter(version("state"), STORE);
  expect(refusal(actor, version("other"))).toContain("objects of state.Note");
  expect(refusal(actor, version("other", { "state.py": "from other import Note" }))).toBe("");
  expect(actor.run(LOAD)).toBe("[Note(memo='tea')]");
  expect(refusal(actor, version("other"))).toContain("objects of state.Note");
});

test("a migration or a drop settles it, but only for all variables that have the bytes", () => {
  const more = "also = []\n";
  const migration = `${more}
def convert(variables):
    rows, _ = variables["saved"], variables["also"]
    rows[:] = [pickle.dumps(Note(pickle.loads(one).memo)) for one in rows]
migrations = [convert]`;
  const actor = actorAfter(program(NOTE, more), STORE, "also.append(saved)");
  expect(refusal(actor, program(RENAMED, more), { drop: ["saved"] })).toContain("also has bytes");
  expect(refusal(actor, program(RENAMED, migration))).toBe("");
  expect(actor.run(LOAD)).toBe("[Note(body='tea')]");
  expect(refusal(actor, program("", migration), { drop: ["saved", "also"] })).toBe("");
  expect(actor.run(LOAD)).toBe("[]");
});

test("an enum keeps its stored values, and a named tuple the order of its fields", () => {
  const version = (members: string, fields: string) =>
    program(`class Kind(enum.Enum): ${members}\nclass Point(NamedTuple): ${fields}`);
  const [members, fields] = ["A = 'alpha'; B = 'beta'", "x: int; y: int"];
  const store = "saved.append(pickle.dumps([Kind.A, Point(1, 2)]))";
  const actor = actorAfter(version(members, fields), store);
  expect(refusal(actor, version("B = 'beta'", fields))).toContain("lacks its member A");
  expect(refusal(actor, version("A = 'beta'; B = 'alpha'", fields))).toContain("its member A");
  expect(refusal(actor, version(members, "y: int; x: int"))).toContain("fields with x, y");
  expect(refusal(actor, version("FIRST = 'alpha'", `${fields}; z: int = 0`))).toBe("");
  expect(actor.run(LOAD)).toBe("[[<Kind.FIRST: 'alpha'>, Point(x=1, y=2, z=0)]]");
});

test("an alias of pydantic settles a renamed field in msgpack, but not in a pickle", () => {
  const version = (field: string) =>
    program(`from pydantic import BaseModel, Field\nclass Note(BaseModel): ${field}`);
  const aliased = version("body: str = Field(alias='memo')");
  const packed = new PythonActor(version("memo: str"), 512);
  const pickled = packed.sibling();
  packed.run(String.raw`saved.append(b'\x93\xa5agent\xa4Note\x81\xa4memo\xa3tea')`);
  pickled.run("saved.append(pickle.dumps(Note(memo='tea')))");
  expect(refusal(pickled, aliased)).toContain("lacks its field memo");
  expect(refusal(packed, aliased)).toBe("");
  expect(refusal(packed, version("body: str = ''"))).toContain("lacks its field memo");
});

test("a rollback keeps a pickled new field for the fix", () => {
  const actor = actorAfter(program(TAGGED), "saved.append(pickle.dumps(Note('tea', (1,))))");
  expect(refusal(actor, program(""), ROLLBACK)).toContain("roll back with --restore");
  expect(refusal(actor, program(NOTE), ROLLBACK)).toBe("");
  expect(refusal(actor, program(note("memo: str; labels: tuple = ()")))).toContain("field tags");
  expect(refusal(actor, program(TAGGED))).toBe("");
  expect(actor.run(LOAD)).toBe("[Note(memo='tea', tags=(1,))]");
});

test("a rollback parks the bytes with their variable, and the fix must fit them", () => {
  const actor = actorAfter(program(NOTE), STORE);
  expect(refusal(actor, HEAD, ROLLBACK)).toBe("");
  expect(refusal(actor, program(RENAMED))).toContain("lacks its field memo");
  expect(refusal(actor, program(NOTE))).toBe("");
  expect(actor.run(LOAD)).toBe("[Note(memo='tea')]");
});

test("a field that a rollback has left does not count after handlers have replaced its bytes", () => {
  const actor = actorAfter(program(TAGGED), "saved.append(pickle.dumps(Note('tea', (1,))))");
  expect(refusal(actor, program(NOTE), ROLLBACK)).toBe("");
  actor.run(`saved.clear(); ${STORE}`, "0");
  expect(refusal(actor, program(NOTE, "added = 1"))).toBe("");
});

test("each of several moved classes in one pickle keeps its fields", () => {
  const version = (home: string, fields: string): Program => ({
    "agent.py": program("import state"),
    "state.py": "from other import Note, Order",
    [`${home}.py`]: HEAD + fields + note("note: object", "Order"),
  });
  const store = "saved.append(pickle.dumps(state.Order(state.Note('tea'))))";
  const actor = actorAfter(version("state", NOTE), store);
  expect(refusal(actor, version("other", NOTE))).toBe("");
  expect(refusal(actor, version("other", RENAMED))).toContain("lacks its field memo");
});

test("a frozen dataclass with slots keeps the order of its fields", () => {
  const version = (fields: string, options = "frozen=True, slots=True") =>
    program(`@dataclass(${options})\nclass Note: ${fields}`);
  const [fields, store] = ["y: int; x: int", "saved.append(pickle.dumps(Note(1, 2)))"];
  const actor = actorAfter(version(fields), store);
  expect(refusal(actor, version("x: int; y: int"))).toContain("fields with y, x");
  expect(refusal(actor, version(fields, ""))).toContain("by position");
  expect(refusal(actorAfter(version(fields, ""), store), version(fields))).toContain("by position");
  expect(refusal(actor, version(fields))).toBe("");
});

// prettier-ignore
test.for([
  ["__getstate__", note(`z: int; «y: int; |»x: int
 def __getstate__(self): return [*vars(self).values()]
 def __setstate__(self, state): vars(self).update(zip(self.__match_args__, state))`)],
  ["__reduce__", `class Note:
 def __init__(self, z, «y, |»x): self.x = x; «self.y = y; |»self.z = z; self.cache = {}
 def __reduce__(self): return Note, (self.z, «self.y, |»self.x)`],
] as const)("a positional state keeps its fields: %s", ([, code]) => {
  const [old, next] = versions(program(code));
  const actor = actorAfter(old, "saved.append(pickle.dumps(Note(1, 2, 3)))");
  expect(refusal(actor, `${old}more = 1`)).toBe("");
  expect(refusal(actor, old.replace("self.cache", "self.memo"))).toBe("");
  expect(refusal(actor, next)).toContain("fields with z, y, x");
});

test("a __getstate__ that names its fields lets them change their order", () => {
  const [old, next] = versions(
    program(note("«y: int; x: int|x: int; y: int»\n def __getstate__(self): return vars(self)")),
  );
  expect(refusal(actorAfter(old, "saved.append(pickle.dumps(Note(1, 2)))"), next)).toBe("");
});

test("a __getstate__ may name private fields without their underscore", () => {
  const [old, next] = versions(
    program(`class Note:
 def __init__(self, memo«|, tag=''»): self._memo = memo«|; self._tag = tag»
 def __getstate__(self): return {«|'tag': self._tag, »'memo': self._memo}
 def __setstate__(self, state): self.__init__(**state)`),
  );
  const actor = actorAfter(old, STORE);
  expect(refusal(actor, next)).toBe("");
  expect(actor.run(`vars(${LOAD}[0])`)).toBe("{'_memo': 'tea', '_tag': ''}");
});

test("a migration can't load named fields into a class that reads them by position", () => {
  const [old, next] = versions(
    program(`@dataclass(frozen=True«|, slots=True»)\nclass Note: memo: str
class Old: pass
class Reader(pickle.Unpickler):
 def find_class(self, module, name): return Old`),
  );
  const loading = (code: string) =>
    next + migrating(`v['saved'] = [pickle.dumps(${code}) for one in v['saved']]`);
  const actor = actorAfter(old, STORE);
  expect(refusal(actor, next)).toContain("a class with the old layout");
  expect(() => actor.upgrade(loading("pickle.loads(one)"))).toThrow("a class with the old layout");
  expect(refusal(actor, loading("Note(Reader(io.BytesIO(one)).load().memo)"))).toBe("");
  expect(actor.run(LOAD)).toBe("[Note(memo='tea')]");
  expect(actor.run("Note.__setstate__.__name__")).toBe("'_dataclass_setstate'");
});

test("a __setstate__ that unpacks a new field must read the old bytes too", () => {
  const reading = (state: string) =>
    versions(
      program(`class Note:
 def __init__(self, memo): self.memo = memo; self.n = 1«|; self.tag = ''»
 def __getstate__(self): return self.memo, self.n«|, self.tag»
 def __setstate__(self, state): self.memo, self.n« = state|, self.tag = ${state}»`),
    );
  const actor = actorAfter(reading("state")[0], STORE);
  expect(refusal(actor, reading("state")[1])).toContain("unpacks 3 fields");
  expect(refusal(actor, reading("(*state, '')[:3]")[1])).toBe("");
  expect(actor.run(`${LOAD}[0].memo`)).toBe("'tea'");
});

test("a field in a checkpoint must stay an argument of its constructor", () => {
  const [old, next] = versions(
    program(
      `from dataclasses import field\n${note("memo: str = field(default=''«|, init=False»)")}`,
    ),
  );
  const actor = actorAfter(old, String.raw`saved.append(b'\xa5agent\xa4Note\x81\xa4memo\xa3tea')`);
  expect(refusal(actor, next)).toContain("lacks its field memo");
});
