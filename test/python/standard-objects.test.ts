/** Upgrades of the standard library's objects that hold data. */
import { expect, test } from "vitest";
import { FINE, migration, names, versions } from "./edited-programs.ts";
import { actorAfter } from "./guest.ts";

test.for([
  ["E.Element('feed', title='«a|b»')", "E.SubElement(one, 'item')", "len(one)", "1"],
  [
    "E.ElementTree(E.Element('«a|b»'))",
    "E.SubElement(one.getroot(), 'item')",
    "len(one.getroot())",
    "1",
  ],
  [
    "E.XML('<«a|b»><c/></«a|b»>')",
    "one[0].append(E.XML('<d k=\"1\">x&amp;y</d>'))",
    "one[0][0].text",
    "'x&y'",
  ],
  ["io.StringIO('«a|b»')", "one.write('x')", "one.getvalue()", "'x'"],
  ["array.array('i', [0] * «2|3»)", "one[0] = 1", "one[0]", "1"],
  ["bytearray(«2|3»)", "one[0] = 1", "one[0]", "1"],
] as const)(
  "an edit of a changed native object is refused until it is kept: %s",
  ([value, change, view, kept]) => {
    const [old, next] = versions(`import array, io, xml.etree.ElementTree as E\none = ${value}`);
    const actor = actorAfter(old, change);
    expect(actor.upgrade(`${old}\nmore = 1`)).toMatchObject(FINE);
    expect(names(actor.upgrade(next))).toEqual(["one"]);
    expect(actor.upgrade(next, { keep: ["one"] }).lost).toEqual([]);
    expect(actor.run(view)).toBe(kept);
  },
);

test.for([
  [
    "class Log(logging.Handler):\n    def __init__(self): super().__init__(); self.buffer = []\n    def emit(self, one): self.buffer.append(one.msg)",
    "Log()",
  ],
  [
    "class Log(logging.StreamHandler):\n    def __init__(self): super().__init__(); self.buffer = []\n    def emit(self, one): self.buffer.append(one)",
    "Log()",
  ],
  ["import logging.handlers", "logging.handlers.BufferingHandler(9)"],
] as const)("a log handler keeps its records: %s", ([top, value]) => {
  const code = `import logging\n${top}\nh = ${value}; log = logging.getLogger("ops"); log.addHandler(h)`;
  const actor = actorAfter(code, "log.warning('a')");
  for (const more of ["\nn = 1", migration("v['h']")])
    expect(actor.upgrade(code + more)).toMatchObject(FINE);
  expect(actor.run("log.warning('b') or len(h.buffer)")).toBe("2");
});

test("a lock of the author keeps its fields", () => {
  const code = "import asyncio\nclass Gate(asyncio.Lock): uses = 0\ngate, made = Gate(), []";
  const actor = actorAfter(code, "gate.uses += 1; made.append(Gate()); made[0].uses = 2");
  expect(actor.upgrade(code + migration("[*v.values()]"))).toMatchObject(FINE);
  expect(actor.run("gate.uses, made[0].uses")).toBe("(1, 2)");
});
