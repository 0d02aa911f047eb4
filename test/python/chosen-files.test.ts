/** Which files the command line sends for an agent in Python, and which agents it refuses. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { pythonFiles } from "../../cli/python-files.ts";
import { install, writeFiles } from "./environment.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-files-"));

function chosen(source: string) {
  writeFiles(folder, { "agent.py": source });
  const { files, dataFiles, notes } = pythonFiles(folder, "agent.py");
  return { files, notes, modules: Object.keys(files), data: Object.keys(dataFiles).sort() };
}

beforeAll(() => {
  const native = "cpython-313-x86_64-linux-gnu.so";
  install(folder, "fast", {
    "fast/__init__.py": "from . import _core",
    [`fast/_core.${native}`]: "",
  });
  install(folder, "wrapper", { "wrapper/__init__.py": "from fast import run" });
  install(folder, "numpy", { "numpy/__init__.py": "import numpy.linalg", "numpy/linalg.py": "" });
  install(folder, "requests", { "requests/__init__.py": "" });
  install(folder, "tolerant", {
    "tolerant/__init__.py": `"""Example:\nimport fast\n"""\nimport requests\ntry:\n    from . import _speed\nexcept ImportError:\n    pass\ndef array():\n    import numpy\n`,
    [`tolerant/_speed.${native}`]: "",
  });
  install(folder, "bigsdk", { "bigsdk/__init__.py": "#".repeat(5_000_000) });
  install(folder, "checker", { "checker/__init__.py": "" });
  install(folder, "colours", { "colours/__init__.py": "" });
  const frame = {
    "frame/__init__.py": "def model(name):\n    import frame.big\n    return __import__(name)",
    "frame/big.py": "try:\n    import bigsdk\nexcept ImportError:\n    raise",
    "frame/plugin.py": "import checker, colours",
    "frame/words.txt": "",
    "frame/types.pyi": "",
    "frame/tests/test_all.py": "",
  };
  const extras =
    'Requires-Dist: checker; extra == "dev"\nRequires-Dist: Colours>=1; extra == "ui"\n';
  install(folder, "frame", frame, extras);
  install(folder, "pydantic", { "pydantic/__init__.py": "", "pydantic/_internal/x.py": "" });
  install(folder, "typing_extensions", { "typing_extensions.py": "" });
  install(folder, "atlas", { "atlas/__init__.py": "", "atlas/map": new Uint8Array(17 << 20) });
});

afterAll(() => rmSync(folder, { recursive: true }));

test("names every package that can't work, with the way to it and what to use instead", () => {
  writeFiles(folder, { "tools.py": "import wrapper" });
  expect(() => chosen("import requests, tools\nfrom tiktoken import get_encoding")).toThrow(
    expect.objectContaining({
      message: [
        "agent.py imports requests: requests needs sockets, which an agent does not have.",
        "tools.py imports wrapper, which imports fast: fast._core is compiled code, which an agent can't load.",
        "agent.py imports tiktoken: tiktoken has compiled code, which an agent can't load.",
      ].join("\n"),
      hint: expect.stringMatching(/^requests: Use httpx.AsyncClient.*\nfast: .*\ntiktoken: /),
    }),
  );
});

test("does not refuse optional compiled code, and sends nothing of a package that can't work", () => {
  const { modules, files } = chosen(
    "import tolerant\ntry:\n    import fast\nexcept ImportError: pass",
  );
  expect(modules.filter((path) => path.startsWith("numpy"))).toEqual(["numpy.so"]);
  expect(files["numpy.so"]).toContain("math.sumprod");
  expect(modules).toContain("tolerant/_speed.so");
});

test("does not take a file of the author for a package that can't work", () => {
  writeFiles(folder, { "redis.py": "", "regex.py": "" });
  const { modules, notes } = chosen("import redis, regex");
  expect([modules, notes]).toEqual([["agent.py", "redis.py", "regex.py"], []]);
});

test.for(["psycopg", "psycopg2", "asyncpg", "pymysql", "pymongo", "playwright", "pandas"])(
  "the refusal of %s points to tasks",
  (name) => {
    const hint = expect.stringContaining("ctx.task (docs/agents/tasks.md)") as string;
    expect(() => chosen(`import ${name}`)).toThrow(expect.objectContaining({ hint }));
  },
);

test("warns of the author's imports that deploy but can't work", () => {
  const source = `import subprocess, tolerant\ndef query():\n    from psycopg import connect\nEXAMPLE = """\nimport pandas\n"""`;
  expect(chosen(source).notes).toEqual([
    expect.stringMatching(/^warning: agent.py imports subprocess: .* needs processes.*ctx\.task/),
    expect.stringMatching(/^warning: agent.py imports psycopg: .* needs sockets.*ctx\.task/),
  ]);
});

test("sends data, metadata and modules for computed names, but no tests and no tools", () => {
  expect(chosen("import frame").data).toEqual([
    "colours-1.2.dist-info/METADATA",
    "colours/__init__.py",
    "frame-1.2.dist-info/METADATA",
    "frame/plugin.py",
    "frame/words.txt",
  ]);
});

test("sends a large optional package only if the agent uses or names it", () => {
  const sends = (source: string) => chosen(source).modules.includes("bigsdk/__init__.py");
  expect(sends("import frame")).toBe(false);
  expect(chosen("import frame").files["bigsdk.so"]).toContain("Add 'import bigsdk'");
  expect(sends('import frame\nframe.model("bigsdk:small")')).toBe(true);
  expect(sends("import frame.big")).toBe(true);
});

test("sends only those files of the author that the code names, and no hidden ones", () => {
  const paths = [
    "page.html",
    "prompts/first.txt",
    "prompts/other.txt",
    "notes.txt",
    ".env",
    "a/.env",
  ];
  writeFiles(folder, Object.fromEntries(paths.map((path) => [path, "text"])));
  const source = `open("page.html"); Path("prompts") / 'first.txt'; open(".env"); open("a/.env"); open("../notes.txt")`;
  expect(chosen(source).data).toEqual(["page.html", "prompts/first.txt"]);
});

test("leaves pydantic to the interpreter, and notes what differs from this machine", () => {
  const { modules, data, notes } = chosen("import pydantic, typing_extensions, atlas");
  expect(modules).toEqual(["agent.py", "atlas/__init__.py"]);
  expect(data).toEqual(["atlas-1.2.dist-info/METADATA"]);
  expect(notes).toEqual([
    "The data files of atlas are not sent, because they have more than 16 MiB.",
    expect.stringMatching(/interpreter's pydantic 2\.\S+, not the installed 1\.2\.$/),
  ]);
});

test.for([
  'directory="static"',
  '\n    html=True,\n    directory="static",\n',
  'directory=os.path.join(\n    os.path.dirname(__file__),\n    "static")',
  '\n    html=True,  # 1) pages\n    directory="static",\n',
])("sends the folder of StaticFiles(%j)", (args) => {
  writeFiles(folder, { "static/app.css": "" });
  expect(chosen(`files = StaticFiles(${args})`).data).toEqual(["static/app.css"]);
});

test.for([
  ['app.mount("/s", StaticFiles(directory=FOLDER), name="static")', ["static/app.css"]],
  ['StaticFiles(directory=find("("))\nprint("static")', []],
] as const)("seeks the folder up to the last line of the call in %j", ([source, expected]) => {
  writeFiles(folder, { "static/app.css": "" });
  expect(chosen(source).data).toEqual(expected);
});
