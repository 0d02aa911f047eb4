/** The packages that come with the interpreter, with nothing installed. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { asset } from "../../src/base/assets.ts";
import {
  BUILT_IN_PACKAGES,
  PYDANTIC_DEPENDENCIES,
} from "../../src/base/bundling/python-built-in.ts";
import { PythonActor } from "./guest.ts";

const PYDANTIC_PAGES = 512;
const VERSIONS = Object.entries({ ...BUILT_IN_PACKAGES, ...PYDANTIC_DEPENDENCIES }).map(
  ([name, version]) => [name === "rpds" ? "rpds-py" : name.replace("_", "-"), version] as const,
);

const MODELS = `
import jiter, pydantic, rpds

class Order(pydantic.BaseModel):
    code: str = pydantic.Field(pattern=r"^[A-Z]\\w+$")
    count: int = pydantic.Field(gt=0)
    tags: set[str] = set()

first = Order.model_validate_json('{"code": "Tea", "count": "2"}')
members = rpds.HashTrieSet("abcdefgh")

def faults(**fields):
    try:
        Order(**fields)
    except pydantic.ValidationError as error:
        return [one["type"] for one in error.errors()]
`;

describe("the packages in the interpreter", () => {
  test("pydantic, jiter and rpds work, and their top level runs once for all actors", () => {
    const actor = new PythonActor(MODELS, PYDANTIC_PAGES);
    expect(actor.run("first.model_dump_json()")).toBe(`'{"code":"Tea","count":2,"tags":[]}'`);
    expect(actor.run("faults(code='tea', count=0)")).toBe(
      "['string_pattern_mismatch', 'greater_than']",
    );
    expect(actor.run("Order.model_json_schema()['required']")).toBe("['code', 'count']");
    expect(actor.run(`jiter.from_json(b'{"a": [1, "te', partial_mode="trailing-strings")`)).toBe(
      "{'a': [1, 'te']}",
    );
    expect(actor.run("len(members.insert('i')), len(members)")).toBe("(9, 8)");
    expect(actor.drewRandom).toBe(false);
  });

  test("the objects of a dataclass that becomes a model are complete", () => {
    const version = (head: string) =>
      `import dataclasses, pydantic\n${head}: title: str; done: bool = False\ntasks = []`;
    const actor = new PythonActor(version("@dataclasses.dataclass\nclass Task"), PYDANTIC_PAGES);
    actor.run("tasks.append(Task('a'))");
    expect(actor.upgrade(version("class Task(pydantic.BaseModel)")).lost).toEqual([]);
    expect(actor.run("tasks[0].done = True", "tasks[0].model_dump()")).toBe(
      "{'title': 'a', 'done': True}",
    );
  });

  test("the compiled packages of LangGraph work, and each actor has its own UUIDs", () => {
    const program = "import meteorjson, ormsgpack, uuid_utils, xxhash";
    const [one, other] = [new PythonActor(program), new PythonActor(program)];
    expect(one.drewRandom).toBe(false);
    expect(one.run("ormsgpack.packb({'a': [1, 'é', 2**40]}).hex()")).toBe(
      "'81a1619301a2c3a9cf0000010000000000'",
    );
    expect(one.run("ormsgpack.unpackb(ormsgpack.packb([-2**40, 0.5, '€😀', b'x']))")).toBe(
      "[-1099511627776, 0.5, '€😀', b'x']",
    );
    expect(one.run("xxhash.xxh3_128_hexdigest(b'')")).toBe("'99aa06d3014798d86001c324468d497f'");
    expect(one.run("uuid_utils.uuid7().version")).toBe("7");
    expect(one.run("uuid_utils.uuid4()")).not.toBe(other.run("uuid_utils.uuid4()"));
    expect(() => one.run("meteorjson.dumps(1)")).toThrow(/compiled code: use json/);
  });

  test("the command line, importlib.metadata and the licences name the same versions", () => {
    const actor = new PythonActor("from importlib.metadata import distributions, version");
    const listed = actor.run("' '.join(sorted(f'{d.name}={d.version}' for d in distributions()))");
    const expected = VERSIONS.map((entry) => entry.join("=")).sort();
    expect(listed).toBe(`'${expected.join(" ")}'`);
    expect(actor.run("version('Pydantic_Core')")).toBe(`'${BUILT_IN_PACKAGES["pydantic_core"]!}'`);
    const notices = readFileSync(asset(".cache/python/notices.txt"), "utf8");
    for (const name of [...VERSIONS.map((entry) => entry.join(" ")), "rust", "pyo3", "regex"]) {
      expect(notices).toMatch(new RegExp(`^==== ${name} .+\n\n\\s*[^=\\s]`, "m"));
    }
  });

  test("an installed pydantic 2 of another version gives way", () => {
    const actor = new PythonActor(
      {
        "agent.py": "import pydantic",
        "pydantic/__init__.py": "raise SystemError('needs another pydantic-core')",
        "pydantic_core/__init__.py": "from ._pydantic_core import *",
        "pydantic_core/_pydantic_core.so": "",
        "typing_extensions.py": "",
      },
      PYDANTIC_PAGES,
    );
    expect(actor.run("pydantic.VERSION, pydantic.TypeAdapter(int).validate_python('1')")).toBe(
      `('${BUILT_IN_PACKAGES["pydantic"]!}', 1)`,
    );
  });

  test("files in pure Python with the name of such a package come first, as pydantic 1 does", () => {
    const actor = new PythonActor({
      "agent.py": "import jiter, pydantic",
      "pydantic/__init__.py": "VERSION = '1.10'",
      "jiter.py": "own = True",
    });
    expect(actor.run("pydantic.VERSION, jiter.own")).toBe("('1.10', True)");
  });

  test("an agent that imports none of them has none in its memory", () => {
    const actor = new PythonActor("import sys");
    const names = JSON.stringify(Object.keys({ ...BUILT_IN_PACKAGES, ...PYDANTIC_DEPENDENCIES }));
    expect(actor.run(`[name for name in ${names} if name in sys.modules]`)).toBe("[]");
    expect(actor.memoryBytes).toBeLessThanOrEqual(12.75 * 2 ** 20);
  });
});
